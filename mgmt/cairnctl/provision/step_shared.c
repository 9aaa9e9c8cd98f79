/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and changes the shared configuration through the local node. */
#include <errno.h>
#include <string.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 50u
#define WAIT_MS 20000u

static bool try_read(const struct config *c, uint64_t since_ns, struct shared_config *ret_shared)
{
	*ret_shared = (struct shared_config) { 0 };
	bool done = shared_config_read(c, since_ns, ret_shared);

	pool_keep(ret_shared->entries);
	return done;
}

json_t *step_read_shared(const struct config *c, struct shared_config *ret_shared)
{
	uint64_t since_ns = clock_now_ns();
	struct waiter waiter = waiter_start(WAIT_MS, POLL_MS);

	do {
		if (try_read(c, since_ns, ret_shared))
			return NULL;
	} while (waiter_pause(&waiter));
	return step_error(CTL_EXIT_UNREACHABLE, ERROR_SHARED_NO_QUORUM, "check cairnctl health",
			  "no majority of the nodes confirms the cluster's configuration");
}

static bool have_same(json_t *names, const json_t *a, const json_t *b)
{
	const char *name;
	json_t *unused;

	json_object_foreach(names, name, unused)
	{
		const json_t *x = json_object_get(a, name), *y = json_object_get(b, name);

		if (x != y && !json_equal(x, y))
			return false;
	}
	return true;
}

/* A concurrent command may have made the same change, so an equal value also counts. */
static bool is_stored(json_t *entries, const struct shared_config *before,
		      const struct shared_config *now)
{
	const char *name;
	json_t *entry;

	json_object_foreach(entries, name, entry)
	{
		if (json_equal(shared_config_get(before, name, "id"),
			       shared_config_get(now, name, "id")) ||
		    !json_equal(json_object_get(entry, "value"),
				shared_config_get(now, name, "value")))
			return false;
	}
	return true;
}

static json_t *fail_proposal(int error)
{
	if (error == EFBIG)
		return step_error(CTL_EXIT_USAGE, ERROR_SHARED_TOO_LARGE,
				  "omit unneeded certificates",
				  pool_text("the cluster's configuration would exceed %u KiB; "
					    "nothing was changed",
					    SHARED_TEXT_BYTES >> 10));
	return step_error(CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED,
			  "correct the cause, then run the command again",
			  pool_text("cannot write to the runtime directory: %s", strerror(error)));
}

json_t *step_publish(const struct config *c, const struct shared_config *shared, json_t *entries)
{
	struct waiter waiter = waiter_start(WAIT_MS, POLL_MS);
	struct shared_config now;

	do {
		if (!try_read(c, shared->status.confirmed_ns, &now))
			continue;
		if (is_stored(entries, shared, &now))
			return pool_keep(
				json_pack("{s:I}", "revision",
					  (json_int_t)ask_number(now.entries, "revision")));
		if (!have_same(entries, now.entries, shared->entries))
			return step_error(CTL_EXIT_CONFLICT, ERROR_SHARED_CHANGED,
					  "run the command again",
					  "a concurrent change has superseded this one");
		int rc = shared_config_propose(c, &now, entries);

		if (rc < 0)
			return fail_proposal(-rc);
	} while (waiter_pause(&waiter));
	return step_error(
		CTL_EXIT_UNKNOWN, ERROR_SHARED_NO_QUORUM,
		"check cairnctl health and the nodes' free disk space, then run the command again",
		"no majority of the nodes has stored the change, which may still take effect");
}

static void edit_node(const struct shared_config *s, const json_t *request, uint32_t node,
		      json_t *entries)
{
	json_t *host = json_array_get(json_object_get(request, "hosts"), node);
	const json_t *known = shared_config_of_node(s, "host", node);

	if (shared_config_is_host(json_string_value(host)) && !json_equal(host, known) &&
	    (!known || json_is_true(json_object_get(request, "replace"))))
		shared_config_put_node(s, "host", node, host, entries);
	if (!(ask_number(request, "absent") >> node & 1))
		return;
	json_t *missed = pool_keep(json_array());
	json_t *change = json_pack("{s:b, s:I}", "operator", json_object_get(request, "by") != NULL,
				   "time_ms", (json_int_t)clock_unix_ms());

	json_object_update_missing(change, json_object_get(request, "change"));
	json_array_extend(missed, shared_config_of_node(s, "settings", node));
	const json_t *last = json_array_get(missed, json_array_size(missed) - 1);

	/* Repeating a command does not lengthen the list. */
	if (last && have_same(json_object_get(request, "change"), last, change))
		json_array_remove(missed, json_array_size(missed) - 1);
	json_array_append_new(missed, change);
	shared_config_put_node(s, "settings", node, missed, entries);
}

json_t *step_share(struct step_machine *m, const json_t *request)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT), *entries = pool_keep(json_object());
	struct shared_config shared;

	if (error)
		return error;
	if (strcmp(step_cluster(m), ask_text(request, "cluster", "")) != 0 ||
	    !shared_state_exists(&m->config))
		return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, "check the list of hosts",
				  "the machine does not share this cluster's configuration");
	error = step_read_shared(&m->config, &shared);
	for (uint32_t node = 0; node < NODES_MAX && !error; node++)
		if (shared.status.disk[node] != 0)
			edit_node(&shared, request, node, entries);
	return error ? error : step_publish(&m->config, &shared, entries);
}
