/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl locks: lists locks and elections with their holders and waiters. */
#include <stdlib.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/lease/kv_lease.h"

#define OPERATIONS 64u

struct listing {
	enum ctl_format format;
	json_t *items; /* one per lock for JSON, and otherwise one row per request */
};

static json_t *escaped_cell(struct cairn_bytes bytes)
{
	char *line = NULL;
	size_t length = 0;
	FILE *out = open_memstream(&line, &length);
	json_t *cell;

	if (!out)
		output_no_memory();
	kv_text_print_key(out, bytes, true);
	if (fclose(out) != 0)
		output_no_memory();
	cell = json_stringn(line + KV_TEXT_MARK_BYTES, length - KV_TEXT_MARK_BYTES - 1);
	free(line);
	return cell;
}

static void add_row(struct listing *l, struct cairn_bytes name, const struct cairn_leader *request,
		    bool is_holder)
{
	const struct cairn_bytes value = { request->value, request->value_bytes };

	json_array_append_new(l->items,
			      json_pack("{s:o, s:s, s:o, s:o, s:o?}", "NAME", escaped_cell(name),
					"STATE", is_holder ? "holder" : "waiter", "TOKEN",
					json_sprintf("%" PRIu64, request->token), "LEASE",
					json_sprintf(LEASE_ID_FORMAT, request->lease), "VALUE",
					value.bytes != 0 ? escaped_cell(value) : NULL));
}

static void add_json(struct listing *l, struct cairn_bytes name, const struct cairn_leader *request,
		     bool is_holder)
{
	json_t *o = json_pack("{s:o, s:o, s:o}", "token", json_sprintf("%" PRIu64, request->token),
			      "lease", json_sprintf(LEASE_ID_FORMAT, request->lease), "value",
			      kv_text(request->value, request->value_bytes));
	const json_t *last = json_array_get(l->items, json_array_size(l->items) - 1);

	if (is_holder)
		json_array_append_new(l->items, json_pack("{s:o, s:o, s:[]}", "name",
							  kv_text(name.data, name.bytes), "holder",
							  o, "waiters"));
	else
		json_array_append_new(json_object_get(last, "waiters"), o);
}

static void add(void *context, struct cairn_bytes name, const struct cairn_leader *request,
		bool is_holder)
{
	struct listing *l = context;

	(l->format == CTL_JSON ? add_json : add_row)(l, name, request, is_holder);
}

static int print(const struct ctl_call *call, json_t *items)
{
	static const char *const columns[] = { "NAME", "STATE", "TOKEN", "LEASE", "VALUE", NULL };

	if (call->format == CTL_JSON)
		return output_json("cairn.locks/1", json_pack("{s:O}", "locks", items));
	output_rows(call->format, call->no_header, columns, items);
	return output_flush();
}

static int fail(struct cairn_bytes prefix, enum cairn_status status)
{
	struct kv_reason r = kv_lease_reason(status);

	if (status == CAIRN_DENIED)
		r = (struct kv_reason) { r.id, "the credential may not read all these names",
					 "pass a prefix that the credential may read" };
	return output_fail(kv_exit(status), r.id, r.cure, "locks '%s': %s: %s",
			   kv_text_show(prefix), cairn_status_name(status), r.text);
}

int kv_locks(const struct ctl_call *call)
{
	struct listing listing = { call->format, NULL };
	struct cairn_bytes prefix = cairn_text("");
	enum cairn_status status;
	struct kv_target target;
	int rc = CTL_EXIT_OK;

	if (call->argument_count != 0 && call->argument[0][0])
		rc = kv_lock_name(call->argument[0], &prefix);
	if (!rc)
		rc = kv_connect(call, OPERATIONS, &target);
	if (rc)
		return rc;
	listing.items = json_array();
	status = direct_lock_list(target.client, prefix, add, &listing);
	cairn_close(target.client);
	rc = status == CAIRN_OK ? print(call, listing.items) : fail(prefix, status);
	json_decref(listing.items);
	return rc;
}
