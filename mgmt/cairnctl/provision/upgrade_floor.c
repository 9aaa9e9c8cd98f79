/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/upgrade_floor.h"

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/floor.h"

static int fail_host(const char *host, const char *reason)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_BELOW_FLOOR,
			   "upgrade the cluster to " FLOOR_VERSION
			   " first, with the cairnctl of that release",
			   "%s: %s; nothing was changed", host, reason);
}

int upgrade_floor_check_host(const char *host, const struct node_status *status)
{
	return ask_is_outdated(status->json) ? fail_host(host, status->trouble) : CTL_EXIT_OK;
}

/* The nodes that are absent. version_held_by would also list all that await this upgrade. */
static const char *absent_nodes(const struct node_status *best)
{
	const char *names = "";

	MEMBER_STATUS_FOREACH (member, best) {
		if (!member->is_heard)
			names = pool_text("%s%s%s", names, names[0] ? ", " : "", member->name);
	}
	return names;
}

static int fail_version(const struct node_status *best, const char *version)
{
	const char *absent = absent_nodes(best);

	return output_fail(CTL_EXIT_CONFLICT, ERROR_BELOW_FLOOR,
			   pool_text("upgrade every node to " FLOOR_VERSION
				     " first, and start or remove the nodes that hold the version "
				     "back%s%s",
				     absent[0] ? ": " : "", absent),
			   "the cluster version is %s, but an upgraded node serves only "
			   "from " FLOOR_VERSION " on; nothing was changed",
			   version);
}

int upgrade_floor_check_plan(const struct installer *i, const struct node_status *best)
{
	const char *version = node_status_or_empty(best)->cluster.version;
	/* A node that was upgraded too early must be able to return. */
	bool installs_floor = strncmp(i->to, FLOOR_VERSION, strlen(FLOOR_VERSION)) == 0;

	if (floor_exceeds(i->from))
		return fail_host(i->host.name, pool_text(ACCESS_ERROR_OUTDATED " (%s)", i->from));
	if (floor_exceeds(i->to))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_BELOW_FLOOR,
				   "name the files of " FLOOR_VERSION " or a later release",
				   "this cairnctl cannot install %s; nothing was changed", i->to);
	if (version[0] && floor_exceeds(version) && !installs_floor)
		return fail_version(best, version);
	return CTL_EXIT_OK;
}
