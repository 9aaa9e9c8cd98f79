/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl log list and info. */
#include <stdlib.h>

#include "mgmt/cli/ask.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/log/log_priv.h"
#include "replication/core/space/hosted_space.h"
#include "replication/core/time_units.h"

static json_t *text_or_null(const char *text)
{
	return text[0] ? kv_text(text, strlen(text)) : json_null();
}

static const char *state_of(const struct cairn_log_status *s)
{
	if (s->stop == CAIRN_LOG_DAMAGED)
		return "damaged";
	if (!s->exists)
		return "deleted";
	return s->restoring ? "restoring" : s->has_writer ? "open" : "closed";
}

static json_t *describe(const struct log_access *a, const struct log_summary *summary)
{
	const struct cairn_log_status *s = cairn_log_status(a->log);

	return json_pack("{s:s, s:s, s:o, s:o, s:I, s:I, s:I, s:o, s:I, s:I, s:I}", "name", a->name,
			 "state", state_of(s), "application", text_or_null(s->application),
			 "writer", text_or_null(s->has_writer ? s->writer : ""), "term",
			 (json_int_t)s->term, "trimmed", (json_int_t)s->trimmed, "committed",
			 (json_int_t)s->committed, "snapshot",
			 s->has_snapshot ? json_integer((json_int_t)s->snapshot_position)
					 : json_null(),
			 "snapshot_bytes", (json_int_t)s->snapshot_bytes, "keys",
			 (json_int_t)summary->keys, "bytes", (json_int_t)summary->bytes);
}

static int list(const struct ctl_call *call, struct log_access *a)
{
	static const char *const columns[] = { "name",	    "state", "application", "writer",
					       "committed", "keys",  "bytes",	    NULL };
	struct log_summaries all = { 0 };
	enum cairn_status status = log_access_list(a->client, NULL, a->patience_ns, &all);
	int rc = status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);
	json_t *rows = json_array();

	for (size_t i = 0; i < all.count && !rc; i++) {
		a->name = all.logs[i].name;
		rc = log_access_open(a,
				     (struct cairn_log_options) { .from = CAIRN_LOG_FROM_NOWHERE },
				     CLOG_FOR_APPLICATION);
		if (!rc)
			json_array_append_new(rows, describe(a, &all.logs[i]));
	}
	free(all.logs);
	if (!rc && call->format == CTL_JSON)
		return output_json("cairn.logs/1", json_pack("{s:o}", "logs", rows));
	if (!rc)
		output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	return rc ? rc : output_flush();
}

int log_command_list(const struct ctl_call *call)
{
	return log_run(call, list);
}

static int read_pins(const struct log_access *a, json_t *pins)
{
	for (uint32_t i = 0; i < CAIRN_LOG_PINS_MAX; i++) {
		uint8_t key[CLOG_KEY_BYTES];
		uint32_t bytes = clog_key_write(
			a->name, (struct clog_key) { CLOG_KEY_PIN, .number = i }, key);
		struct clog_pin_value pin;
		struct cairn_result r;

		if (cairn_get(a->client, (struct cairn_bytes) { key, bytes }, &r) > CAIRN_NOT_FOUND)
			return kv_scan_fail(r.status);
		if (r.status != CAIRN_OK || r.value_bytes != sizeof(pin))
			continue;
		memcpy(&pin, r.value, sizeof(pin));
		pin.instance[sizeof(pin.instance) - 1] = '\0';
		json_array_append_new(pins, json_pack("{s:o, s:I, s:I}", "instance",
						      text_or_null(pin.instance), "position",
						      (json_int_t)pin.place.position, "ttl_ms",
						      (json_int_t)(r.number / NSEC_PER_MSEC)));
	}
	return CTL_EXIT_OK;
}

static void print_fields(const struct ctl_call *call, json_t *object, const json_t *pins)
{
	static const char *const columns[] = { "field", "value", NULL };
	json_t *rows = json_array(), *value;
	const char *field;
	size_t i;

	json_object_foreach(object, field, value) json_array_append_new(
		rows, json_pack("{s:s, s:O}", "field", field, "value", value));
	json_array_foreach(pins, i, value)
	{
		const char *instance = json_string_value(json_object_get(value, "instance"));

		json_array_append_new(
			rows, json_pack("{s:s, s:o}", "field", "pin", "value",
					json_sprintf("%lld %s",
						     json_integer_value(
							     json_object_get(value, "position")),
						     instance ? instance : "-")));
	}
	output_rows(call->format, true, columns, rows);
	json_decref(rows);
}

/* Returns whether a daemon reports an owner, or JSON null if none reports on the database. */
static json_t *has_owner(const struct ctl_call *call, const char *name)
{
	uint32_t answered;
	json_t *sockets = ask_local_sockets(call), *found = json_null();
	json_t *answers = ask_all(sockets, CTL_PATH_HOSTED, &answered);
	const json_t *answer, *database;
	size_t i, j;

	json_array_foreach(answers, i, answer)
	{
		json_array_foreach(json_object_get(answer, "databases"), j, database)
		{
			bool is_owned = json_is_integer(json_object_get(database, "owner"));

			if (strcmp(ask_text(database, "name", ""), name) == 0)
				found = json_boolean(is_owned || json_is_true(found));
		}
	}
	json_decref(answers);
	json_decref(sockets);
	return found;
}

/* The owner of an idle hosted database sends no heartbeats, so its silence proves nothing. */
static json_t *liveness_of(const struct ctl_call *call, struct log_access *a)
{
	const size_t prefix_bytes = strlen(HOSTED_LOG_PREFIX);

	if (log_writer_is_alive(a))
		return json_true();
	if (strncmp(a->name, HOSTED_LOG_PREFIX, prefix_bytes) != 0 ||
	    !cairn_log_status(a->log)->has_writer)
		return json_false();
	return has_owner(call, a->name + prefix_bytes);
}

static int info(const struct ctl_call *call, struct log_access *a)
{
	struct log_summaries all = { 0 };
	enum cairn_status status = log_access_list(a->client, a->name, a->patience_ns, &all);
	struct log_summary summary = all.count ? all.logs[0] : (struct log_summary) { 0 };
	json_t *pins = json_array(), *alive, *o;
	int rc = status == CAIRN_OK ? read_pins(a, pins) : kv_scan_fail(status);

	free(all.logs);
	if (!rc && summary.keys == 0)
		rc = log_access_require(a);
	if (rc) {
		json_decref(pins);
		return rc;
	}
	alive = liveness_of(call, a);
	o = describe(a, &summary);
	json_object_set_new(o, "writer_alive", alive);
	if (call->format == CTL_JSON) {
		json_object_set_new(o, "pins", pins);
		return output_json("cairn.log/1", o);
	}
	print_fields(call, o, pins);
	json_decref(o);
	json_decref(pins);
	return output_flush();
}

int log_command_info(const struct ctl_call *call)
{
	return log_run(call, info);
}
