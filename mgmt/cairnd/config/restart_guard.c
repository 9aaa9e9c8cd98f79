/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/config/restart_guard.h"

#include <errno.h>
#include <unistd.h>

#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/config/config_capacity.h"
#include "mgmt/cairnd/node/config_machine.h"
#include "mgmt/cairnd/node/resources.h"
#include "replication/core/time_units.h"

int restart_guard_check_lock(const struct restart_guard *g, uint64_t owner, uint64_t now_ns,
			     struct problem *p)
{
	if (now_ns >= g->expires_ns || g->owner == owner)
		return 0;
	return problem_set(p, PROBLEM_RESTART_LOCKED, "a rolling restart is already in progress");
}

int restart_guard_lock(struct restart_guard *g, uint64_t owner, uint64_t now_ns, struct problem *p)
{
	int rc = restart_guard_check_lock(g, owner, now_ns, p);

	if (rc == 0)
		*g = (struct restart_guard) { owner, now_ns + CTL_RESTART_LOCK_MS * NSEC_PER_MSEC };
	return rc;
}

void restart_guard_unlock(struct restart_guard *g, uint64_t owner)
{
	if (g->owner == owner)
		g->expires_ns = 0;
}

static int check_capacity(const struct api_view *view, const struct config *next, struct problem *p)
{
	if (config_capacity_check_change(view, next, p) < 0)
		return -EINVAL;
	return api_hosted_check_config(view, next, p);
}

int restart_guard_check_config(const struct api_view *view, const struct config *next,
			       struct problem *p)
{
	const struct config *c = view->config;
	char log[CONFIG_PATH_BYTES + 32];
	struct problem tolerated;

	/* A node that is down takes new settings without a trial, so it would not roll back. */
	if (config_machine_cuts_off_host(next, c->file, p) &&
	    !config_machine_cuts_off_host(c, c->file, &tolerated))
		return -EINVAL;
	if (api_hosted_check_ports(view, next, p) < 0)
		return -EINVAL;
	/* An unhealthy node's disk may hang, and reading from it would block cairnd. */
	if (!api_healthy(view) && strcmp(api_state(view), CTL_NODE_LEARNER) != 0)
		return 0;
	config_stream_path(next, 0, log);
	if (strcmp(next->node_data, c->node_data) != 0 && access(log, F_OK) < 0)
		return problem_set(p, PROBLEM_WRONG_DATA, "%s: [node] data \"%s\" contains no log",
				   c->file, next->node_data);
	/* A finding that also applies to the running configuration does not prevent a start. */
	if (config_machine(next, c->file, p) < 0 &&
	    (p->id == PROBLEM_KEY_FILE || config_machine(c, c->file, &tolerated) == 0 ||
	     tolerated.id != p->id))
		return -EINVAL;
	return view->region ? check_capacity(view, next, p) : 0;
}

int restart_guard_check_memory(const struct api_view *view, const struct config *next,
			       struct problem *p)
{
	return api_healthy(view) ? resources_check_restart(view, next, p) : 0;
}

int restart_guard_check_file(const struct api_view *view, struct problem *p)
{
	struct config next;

	if (config_load(view->config->file, &next, p) < 0)
		return -EINVAL;
	if (restart_guard_check_config(view, &next, p) < 0)
		return -EINVAL;
	return restart_guard_check_memory(view, &next, p);
}

int restart_guard_check(const struct restart_guard *g, uint64_t owner, const struct api_view *view,
			struct problem *p)
{
	if (!api_healthy(view))
		return 0;
	if (restart_guard_check_lock(g, owner, view->now_ns, p) < 0)
		return -EINVAL;
	return restart_guard_check_file(view, p);
}
