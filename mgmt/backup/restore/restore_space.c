/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_space.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/os/waiter.h"

#define REPORT_MS 5000u /* for the figures of nodes that have just started */
#define MIB	  (1u << 20)

struct amount {
	uint64_t bytes, keys, snapshot_bytes;
};

/*
 * In a full cluster, other keys also occupy a safety margin that nodes do not report as reservable.
 * Its backup must fit with the same settings, so 1/margin of the demand is disregarded.
 */
static const struct reservable {
	const char *field, *unit, *setting;
	bool counts_keys, may_spill;
	uint64_t margin;
} resources[] = {
	{ "reservable_bytes", "MiB of store memory", "[memory] value_bytes", false, true, 16 },
	{ "reservable_keys", "keys", "[memory] keys_max", true, false, 16 },
	{ "reservable_log_bytes", "MiB of write-ahead log", "[storage] wal_bytes", false, false,
	  5 },
};

void restore_space_note(struct restore_space *s, const struct backup_record *r)
{
	if (r->kind != BACKUP_VALUE)
		return;
	if (hidden_match(r->key, r->key_bytes, HOSTED_CATALOG_KEY) == r->key_bytes) {
		(void)hosted_catalog_decode(r->value, r->value_bytes, &s->catalog);
	} else if (!hosted_owns_key(r->key, r->key_bytes) &&
		   !key_is_disposable((struct cairn_bytes) { r->key, r->key_bytes }) &&
		   (r->expires_ms == 0 || r->expires_ms > kv_ttl_now_ms())) {
		s->keys++;
		s->bytes += r->key_bytes + r->value_bytes;
	}
}

/* Adds the reservations of the databases in `c` that `except` does not have. */
static void add_reserved(struct amount *sum, const struct hosted_catalog *c,
			 const struct hosted_catalog *except)
{
	for (const struct hosted_definition *d = c->database; d < c->database + c->count; d++) {
		if (except && hosted_catalog_find(except, d->name))
			continue;
		sum->bytes += d->reserved_bytes;
		sum->snapshot_bytes += hosted_snapshot_bytes(d->reserved_bytes, d->memory_bytes);
		sum->keys += d->reserved_keys;
	}
}

/* Returns the sockets of the local daemons that belong to the cluster. */
static json_t *find_daemons(const struct restore_space *s)
{
	const struct status_set *statuses = ask_statuses(s->sockets);
	json_t *own = json_array();

	for (size_t i = 0; i < statuses->count; i++)
		if (strtoull(statuses->node[i]->cluster.id, NULL, 16) ==
		    cairn_cluster(s->target->client))
			json_array_append(own, json_array_get(s->sockets, i));
	status_set_free(statuses);
	return own;
}

/* Returns the figures of the serving data nodes by name. Waits briefly for the other nodes. */
static json_t *query_nodes(const struct restore_space *s)
{
	json_t *sockets = find_daemons(s), *nodes = json_object(), *answer, *node;
	struct waiter waiter = waiter_start(REPORT_MS, WAITER_BACKOFF);
	size_t wanted = 1, i, k;
	uint32_t answered;

	while (json_array_size(sockets) != 0) {
		json_t *answers = ask_all(sockets, CTL_PATH_HOSTED, &answered);

		json_array_foreach(answers, i, answer)
		{
			wanted = max_u64(wanted, json_array_size(json_object_get(answer, "nodes")));
			json_array_foreach(json_object_get(answer, "nodes"), k, node)
			{
				if (json_is_true(json_object_get(node, "serves")))
					json_object_set(nodes, ask_text(node, "name", "?"), node);
			}
		}
		json_decref(answers);
		if (json_object_size(nodes) >= wanted || !waiter_pause(&waiter))
			break;
	}
	json_decref(sockets);
	return nodes;
}

static int check_resource(const struct restore_space *s, const json_t *node,
			  const struct reservable *r, struct amount reserved)
{
	uint64_t unit = r->counts_keys ? 1 : MIB;
	uint64_t hosted = r->counts_keys ? reserved.keys : reserved.bytes;
	uint64_t others = !s->is_empty ? 0 : r->counts_keys ? s->keys : s->bytes;
	uint64_t left = (uint64_t)max_i64(json_integer_value(json_object_get(node, r->field)), 0);
	char fix[160];

	if (r->may_spill)
		hosted -= min_u64(reserved.snapshot_bytes, ask_number(node, "spill_bytes"));
	if (hosted + others - (hosted + others) / r->margin <= left)
		return CTL_EXIT_OK;
	snprintf(fix, sizeof(fix), "raise %s with cairnctl config set, then run the restore again",
		 r->setting);
	return feedback_fail(
		s->target->feedback, CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT, fix,
		"the backup does not fit on %s: hosted databases would reserve %" PRIu64
		" %s and other data needs %" PRIu64 ", but only %" PRIu64 " are available",
		ask_text(node, "name", "?"), (hosted + unit - 1) / unit, r->unit,
		(others + unit - 1) / unit, left / unit);
}

static int check_nodes(const struct restore_space *s, struct amount reserved)
{
	json_t *nodes = query_nodes(s), *node;
	int rc = CTL_EXIT_OK;
	const char *name;

	if (json_object_size(nodes) == 0)
		feedback_warn(
			s->target->feedback,
			"cannot check that the hosted databases fit, because this machine "
			"is not a serving node of the cluster; run cairnctl health afterwards");
	json_object_foreach(nodes, name, node)
	{
		for (size_t i = 0; !rc && i < ARRAY_LEN(resources); i++)
			rc = check_resource(s, node, &resources[i], reserved);
	}
	json_decref(nodes);
	return rc;
}

int restore_space_check(const struct restore_space *s)
{
	struct amount before = { 0 }, after = { 0 };
	struct hosted_catalog current = { 0 };
	struct cairn_result result;

	if (s->catalog.count == 0)
		return CTL_EXIT_OK;
	enum cairn_status status =
		cairn_get(s->target->client, cairn_text(HOSTED_CATALOG_KEY), &result);

	if (status == CAIRN_OK)
		(void)hosted_catalog_decode(result.value, result.value_bytes, &current);
	else if (status != CAIRN_NOT_FOUND)
		return kv_scan_report(s->target->feedback, status);
	const struct hosted_catalog *preferred = s->force ? &s->catalog : &current;

	add_reserved(&before, &current, NULL);
	add_reserved(&after, preferred, NULL);
	add_reserved(&after, s->force ? &current : &s->catalog, preferred);
	return after.bytes <= before.bytes && after.keys <= before.keys ? CTL_EXIT_OK
									: check_nodes(s, after);
}
