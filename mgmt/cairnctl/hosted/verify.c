/* SPDX-License-Identifier: Apache-2.0 */
/* The part of `cluster verify` that compares the servers of hosted databases. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/cli/ask.h"
#include "mgmt/os/waiter.h"

#define SILENT_MS 15000u /* without a change in the owner's record */

static int request_pass(struct manager *m, struct hosted_catalog *catalog, void *ret_request)
{
	struct hosted_definition *d = hosted_catalog_find(catalog, m->name);

	if (!d)
		return manager_fail_missing(m);
	*(uint8_t *)ret_request = ++d->compare_request;
	return CTL_EXIT_OK;
}

/* A new owner ignores earlier requests. The result is empty if no owner has finished a pass. */
static struct hosted_comparison await_pass(struct manager *m, uint64_t end_ms, uint8_t *ret_owner)
{
	struct waiter waiter =
		waiter_until(min_u64(end_ms, clock_now_ms() + SILENT_MS), WAITER_BACKOFF);
	struct hosted_owner now, last = { 0 };
	uint8_t request = 0;

	while (waiter_pause(&waiter)) {
		if (!manager_read_owner(m, m->name, &now) || now.role != HOSTED_ROLE_OWNER)
			continue;
		if (!now.comparison.is_supported ||
		    (now.instance != last.instance && manager_update(m, request_pass, &request)))
			break;
		/* A later request of another command has the same effect. */
		if (now.instance == last.instance &&
		    (int8_t)(now.comparison.request - request) >= 0) {
			*ret_owner = now.node;
			return now.comparison;
		}
		if (now.instance != last.instance || now.beat != last.beat)
			waiter.end_ms = min_u64(end_ms, clock_now_ms() + SILENT_MS);
		last = now;
	}
	return (struct hosted_comparison) { 0 };
}

static json_t *verify(struct manager *m, const json_t *database, uint64_t end_ms)
{
	json_t *compared = json_array(), *differing = json_array(), *omitted = json_array();
	uint8_t owner = HOSTED_NO_NODE;
	const struct hosted_comparison result = await_pass(m, end_ms, &owner);
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(database, "nodes"), i, node)
	{
		uint64_t id = ask_number(node, "node") % NODES_MAX;
		json_t *name = json_pack("{s:I, s:O}", "node", (json_int_t)id, "name",
					 json_object_get(node, "name"));

		json_array_append_new(
			id == owner || (result.compared >> id & 1) ? compared : omitted, name);
		if (result.differing >> id & 1)
			json_array_append(differing, name);
	}
	return json_pack("{s:s, s:o, s:o, s:o}", "name", m->name, "compared", compared, "differing",
			 differing, "not_compared", omitted);
}

json_t *hosted_verify(const struct ctl_call *call, uint64_t end_ms)
{
	json_t *results = json_array();
	const json_t *database;
	struct manager m;
	size_t i;

	if (manager_open(&m, call) == CTL_EXIT_OK)
		json_array_foreach(json_object_get(m.best, "databases"), i, database)
		{
			m.name = ask_text(database, "name", "");
			if (strcmp(ask_text(database, "phase", ""), "ready") == 0 &&
			    json_array_size(json_object_get(database, "nodes")) > 1)
				json_array_append_new(results, verify(&m, database, end_ms));
		}
	manager_close(&m);
	return results;
}
