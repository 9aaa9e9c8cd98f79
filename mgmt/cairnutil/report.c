/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/common/error_id.h"

#define HEX_DIGITS "0123456789abcdef"

json_t *report_u64(const char *format, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), strcmp(format, "x") == 0 ? "%016" PRIx64 : "%" PRIu64, value);
	return json_string(text);
}

json_t *report_nodes(uint8_t set)
{
	json_t *list = json_array();

	for (int n = 0; n < (int)NODES_MAX; n++)
		if (set >> n & 1)
			json_array_append_new(list, json_integer(n));
	return list;
}

json_t *report_shards(const struct survivor *s, uint16_t stream)
{
	uint16_t streams = s->stream[0].sb.stream_count;
	json_t *list = json_array();
	struct report r;

	survivor_report(s, &r);
	for (uint16_t shard = stream; shard < r.shard_count; shard += streams) {
		const struct report_shard *at = &r.shard[shard];
		json_t *j = json_pack("{si so}", "shard", shard, "last", report_u64("u", at->last));

		if (r.engine == ENGINE_RAFT) {
			json_object_set_new(j, "log_term", json_integer(at->log_term));
			json_object_set_new(j, "term", json_integer(at->term));
			json_object_set_new(j, "sealed_term", json_integer(at->sealed_term));
			json_object_set_new(j, "version", report_u64("u", at->version));
			json_object_set_new(j, "copying", json_boolean(at->copying));
			json_object_set_new(j, "voters", report_nodes(at->conf.voters));
			json_object_set_new(j, "voters_before", report_nodes(at->conf.voters_old));
		}
		if (at->seen)
			json_array_append_new(list, j);
		else
			json_decref(j);
	}
	return list;
}

json_t *report_state(const struct survivor *s)
{
	uint8_t bytes[MEMBERSHIP_STATE_BYTES];
	char text[2 * MEMBERSHIP_STATE_BYTES + 1] = "";
	size_t count = membership_state_encode(bytes, &s->state);

	for (size_t i = 0; i < count; i++) {
		text[2 * i] = HEX_DIGITS[bytes[i] >> 4];
		text[2 * i + 1] = HEX_DIGITS[bytes[i] & 15];
	}
	return json_string(text);
}

void report_add_log_state(struct report *r, const char *state, bool damaged)
{
	if (strcmp(state, "unreadable") == 0)
		r->forgot = true;
	else if (strcmp(state, "copy") != 0)
		r->damaged |= damaged;
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* Reads an integer or a numeric string. Clears *ok if the field is neither. */
static uint64_t parse_number(const json_t *j, const char *name, int base, bool *ok)
{
	const json_t *value = json_object_get(j, name);
	const char *text = json_string_value(value);
	char *end = NULL;
	uint64_t n = 0;

	if (text)
		n = strtoull(text, &end, base);
	else if (json_is_integer(value) && json_integer_value(value) >= 0)
		return (uint64_t)json_integer_value(value);
	if (!end || end == text || *end != 0)
		*ok = false;
	return n;
}

static bool state_decode(const char *text, struct membership_state *ret_state)
{
	uint8_t bytes[MEMBERSHIP_STATE_BYTES] = { 0 };
	size_t digits = text ? strlen(text) : 0;

	if (digits % 2 != 0 || digits > 2 * sizeof(bytes))
		return false;
	for (size_t i = 0; i < digits; i++) {
		const char *digit = strchr(HEX_DIGITS, text[i]);

		if (!digit)
			return false;
		bytes[i / 2] = (uint8_t)(bytes[i / 2] << 4 | (uint8_t)(digit - HEX_DIGITS));
	}
	return membership_state_decode(bytes, (uint32_t)(digits / 2), ret_state);
}

/* Converts an array of node IDs to a bitmap. */
static uint8_t parse_nodes(const json_t *list)
{
	uint8_t set = 0;

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *j = json_array_get(list, i);
		json_int_t node = json_is_integer(j) ? json_integer_value(j) : -1;

		if (node >= 0 && node < (json_int_t)NODES_MAX)
			set |= (uint8_t)(1u << node);
	}
	return set;
}

static void parse_view(const json_t *view, struct report *r, bool *ok)
{
	if (!view)
		return;
	r->agreed = true;
	r->view_last = parse_number(view, "last", 10, ok);
	r->view_term = (uint32_t)parse_number(view, "term", 10, ok);
	r->state_index = parse_number(view, "revision", 10, ok);
	r->state_term = (uint32_t)parse_number(view, "state_term", 10, ok);
	r->conf.voters = parse_nodes(json_object_get(view, "voters"));
	r->conf.voters_old = parse_nodes(json_object_get(view, "voters_before"));
	*ok &= state_decode(json_string_value(json_object_get(view, "state")), &r->state);
	*ok &= r->view_last <= RAFT_INDEX_MAX && r->view_term <= RAFT_TERM_MAX;
}

static void parse_shard(const json_t *j, struct report *r, bool *ok)
{
	uint64_t shard = parse_number(j, "shard", 10, ok);
	struct report_shard *s = &r->shard[shard % SHARDS_MAX];

	*ok &= shard < r->shard_count && !s->seen;
	s->seen = true;
	s->last = parse_number(j, "last", 10, ok);
	if (r->engine != ENGINE_RAFT)
		return;
	s->term = (uint32_t)parse_number(j, "term", 10, ok);
	s->log_term = (uint32_t)parse_number(j, "log_term", 10, ok);
	if (json_object_get(j, "sealed_term"))
		s->sealed_term = (uint32_t)parse_number(j, "sealed_term", 10, ok);
	if (json_object_get(j, "version"))
		s->version = parse_number(j, "version", 10, ok);
	s->copying = json_is_true(json_object_get(j, "copying"));
	s->conf.voters = parse_nodes(json_object_get(j, "voters"));
	s->conf.voters_old = parse_nodes(json_object_get(j, "voters_before"));
	*ok &= s->last <= RAFT_INDEX_MAX && s->term <= RAFT_TERM_MAX;
}

static void parse_identity(const json_t *j, struct report *r, bool *ok)
{
	const char *engine = json_string_value(json_object_get(j, "engine"));

	r->cluster = parse_number(j, "cluster", 16, ok);
	r->disk_id = parse_number(j, "device_id", 16, ok);
	r->generation = parse_number(j, "generation", 10, ok);
	if (json_object_get(j, "cluster_before"))
		r->before = parse_number(j, "cluster_before", 16, ok);
	r->incarnation = (uint32_t)parse_number(j, "incarnation", 10, ok);
	r->shard_count = (uint16_t)parse_number(j, "shard_count", 10, ok);
	r->node = (uint8_t)parse_number(j, "node", 10, ok);
	r->engine = engine && strcmp(engine, "raft") == 0 ? ENGINE_RAFT : ENGINE_HERMES;
	r->witness = json_is_true(json_object_get(j, "witness"));
	r->begun = json_is_true(json_object_get(j, "recovery_begun"));
	r->joining = json_is_true(json_object_get(j, "joining"));
	*ok &= engine && r->node < NODES_MAX && r->shard_count <= SHARDS_MAX &&
	       r->incarnation <= INCARNATION_MAX;
	parse_view(json_object_get(j, "view"), r, ok);
}

static bool parse_report(const json_t *root, struct report *r)
{
	const json_t *streams = json_object_get(root, "streams"), *j, *shards, *shard;
	bool ok = json_array_size(streams) != 0;
	const char *state;
	size_t i, k;

	json_array_foreach(streams, i, j)
	{
		state = json_string_value(json_object_get(j, "state"));
		report_add_log_state(r, state ? state : "",
				     !json_is_false(json_object_get(j, "damaged")));
		if (i == 0 && r->damaged && json_object_get(j, "state") &&
		    !json_object_get(j, "generation"))
			return true; /* without a superblock there are no other fields */
		if (i == 0)
			parse_identity(j, r, &ok);
		r->forgot |= json_is_true(json_object_get(j, "old_copy"));
		shards = json_object_get(j, "shards");
		ok &= r->damaged || json_is_array(shards);
		json_array_foreach(shards, k, shard) parse_shard(shard, r, &ok);
	}
	return ok;
}

int report_load(const char *path, struct report *ret_report)
{
	struct report r = { 0 };
	json_error_t error;
	json_t *root = json_load_file(path, 0, &error);
	bool ok = root && parse_report(root, &r);

	json_decref(root);
	if (!ok)
		return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_RECOVERY_REPORT_INVALID,
				      "create the report on the node with this release: cairnutil "
				      "inspect --data DIR -o json > FILE",
				      "%s: %s", path,
				      root ? "not a report on a data directory" : error.text);
	*ret_report = r;
	return 0;
}

bool report_detect(const char *path)
{
	FILE *f = fopen(path, "re");
	int c = f ? fgetc(f) : EOF;

	if (f)
		fclose(f);
	return c == '{';
}

/* ---- reports of several nodes ---------------------------------------------------------------- */

int report_gather(const struct cairnutil_options *o, struct report *reports, const char **from,
		  uint32_t *ret_count)
{
	uint32_t count = 0;
	int rc = 0;

	if (o->folder_count + o->file_count > NODES_MAX)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_USAGE,
				      "specify each node only once",
				      "%u data directories and reports were given, but a cluster "
				      "has at most %u nodes",
				      o->folder_count + o->file_count, NODES_MAX);
	for (uint32_t i = 0; rc == 0 && i < o->folder_count; i++) {
		from[count] = o->folder[i];
		rc = cairnutil_look(o->folder[i], &reports[count++]);
	}
	for (uint32_t i = 0; rc == 0 && i < o->file_count; i++) {
		from[count] = o->file[i];
		rc = report_load(o->file[i], &reports[count++]);
	}
	*ret_count = count;
	return rc;
}

static int fail_outdated(const struct report *reports, uint32_t count)
{
	const struct report *best = &reports[0];
	char cure[160];

	for (uint32_t i = 1; i < count; i++)
		if (reports[i].state.epoch > best->state.epoch)
			best = &reports[i];
	snprintf(cure, sizeof(cure),
		 "bring a member back; if all are permanently lost, stop node %u and run there: "
		 "cairnutil recover --unsafe --config FILE --outdated",
		 best->node);
	return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_RECOVERY_NO_DATA, cure,
			      "none of these nodes is an up-to-date member of the newest known "
			      "view, so their data may be stale or incomplete");
}

int report_plan(const struct report *reports, const char *const *from, uint32_t count,
		struct plan *ret_plan)
{
	static const struct {
		const char *text, *cure;
	} messages[] = {
		[PLAN_FOREIGN] = { "the report is from a different cluster than the first, or "
				   "repeats a node",
				   "leave it out" },
		[PLAN_HALF_RECOVERED] = { "either this node or the first one has had an unsafe "
					  "recovery, "
					  "but not both",
					  "if the recovered node has not served since, undo its "
					  "recovery "
					  "(" CAIRNUTIL_RUNBOOK
					  ") and create new reports; otherwise omit "
					  "the node that was not recovered" },
		[PLAN_WITNESS] = { "the node is a witness, which stores no data",
				   "leave it out, and reformat that node once the others are "
				   "serving" },
		[PLAN_DAMAGED] = { "the node has a damaged log",
				   "leave it out, and reformat that node once the others are "
				   "serving; to keep writes that only a damaged log holds, use "
				   "recover --salvage --merge instead" },
		[PLAN_EMPTY] = { "the node has no cluster data, because its disk is new or its "
				 "damaged log was replaced",
				 "leave it out, and reformat that node once the others are "
				 "serving; to keep writes that only a damaged log holds, use "
				 "recover --salvage --merge instead" },
		[PLAN_SPLIT_BRAIN] = { "the node has the same cluster ID as another, but their "
				       "clusters "
				       "were bootstrapped separately",
				       "omit either the new disks or the old ones, and format none "
				       "until "
				       "the cluster serves; see " CAIRNUTIL_RUNBOOK },
		[PLAN_REPLACED] = { "the disk was replaced, or its node was removed from the "
				    "cluster",
				    "leave it out" },
		[PLAN_IN_PROGRESS] = { "the report was created after a recovery had started on the "
				       "node",
				       "use the earlier report, or create one from the original "
				       "logs: "
				       "cairnutil inspect --data DIR/before-ID -o json" },
	};
	uint32_t at = 0;
	enum plan_verdict verdict = plan_make(reports, count, ret_plan, &at);

	if (verdict == PLAN_MADE)
		return 0;
	if (verdict == PLAN_OUTDATED)
		return fail_outdated(reports, count);
	if (verdict == PLAN_PARTIAL_SHARD)
		return cairnutil_fail(
			CAIRNUTIL_CONFLICT, ERROR_RECOVERY_NO_DATA,
			"add another node's report, or merge the logs with recover --salvage",
			"none of these nodes has a complete replica of shard %u", at);
	return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_RECOVERY_NO_DATA, messages[verdict].cure,
			      "%s: %s", from[at], messages[verdict].text);
}
