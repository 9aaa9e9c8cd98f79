/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of the scheduled backups, as the nodes' daemons know it. */

#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 250u

static const char *node_name(const json_t *answer)
{
	return ask_text(json_object_get(answer, CTL_FIELD_NODE), "name",
			ask_text(answer, "socket", "?"));
}

static int fail_node(const json_t *answer, const char *text)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_SCHEDULE_UNHEALTHY,
			   "correct the cause, then run: cairnctl backups take", "%s: %s",
			   node_name(answer), text);
}

int backups_fail_no_snapshot(const char *name)
{
	return output_fail(CTL_EXIT_WARNINGS, ERROR_BACKUP_NO_SNAPSHOT,
			   "run cairnctl backups take under a lighter write load",
			   "'%s' " BACKUP_NO_SNAPSHOT, name);
}

/* Returns -1 if the node has no result for the request yet. */
static int read_result(const json_t *answer, uint64_t requested_s)
{
	const json_t *b = json_object_get(answer, BACKUP_SCHEDULE_FIELD);

	if (ask_number(b, "requested_s") < requested_s)
		return -1;
	if (ask_number(b, "newest_s") >= requested_s) {
		output_note("stored %s in %s", ask_text(b, "newest", ""),
			    ask_text(b, "destination", ""));
		return json_is_false(json_object_get(b, "snapshot"))
			       ? backups_fail_no_snapshot(ask_text(b, "newest", ""))
			       : CTL_EXIT_OK;
	}
	return json_object_get(b, "error") ? fail_node(answer, ask_text(b, "error", "")) : -1;
}

int backups_await(const json_t *sockets, uint64_t requested_s, uint64_t wait_ms)
{
	const struct waiter waiter = waiter_start(wait_ms, POLL_MS);
	uint32_t answered;
	int rc = -1;

	output_note("waiting for the backup, which continues if this command is interrupted");
	while (rc < 0 && waiter_pause(&waiter)) {
		json_t *answers = ask_all(sockets, CTL_PATH_STATUS, &answered);

		for (size_t i = 0; i < json_array_size(answers) && rc < 0; i++)
			rc = read_result(json_array_get(answers, i), requested_s);
		json_decref(answers);
	}
	return rc >= 0 ? rc
		       : output_fail(CTL_EXIT_UNKNOWN, ERROR_SCHEDULE_UNHEALTHY,
				     "check later with: cairnctl backups status",
				     "the backup has not finished within --wait, and continues");
}

static const char *state_of(const json_t *answer, const json_t *b)
{
	if (!json_object_get(answer, CTL_FIELD_NODE))
		return ASK_UNREACHABLE;
	if (!b)
		return "NONE";
	if (json_object_get(b, "error"))
		return "FAILED";
	if (json_object_get(b, "late"))
		return "OVERDUE";
	if (json_is_true(json_object_get(b, "paused")))
		return "PAUSED";
	return json_is_true(json_object_get(b, "running")) ? "RUNNING" : "OK";
}

static json_t *make_row(const json_t *answer, const json_t *b)
{
	const char *loss =
		json_object_get(answer, BACKUP_LOSS_FIELD)
			? backup_promise_interval(max_u64(ask_number(answer, BACKUP_LOSS_FIELD), 1))
			: NULL;

	return json_pack("{s:s*, s:O*, s:s, s:s, s:O*, s:s*, s:O*, s:O*}", "LOSS", loss, "RECORDER",
			 json_object_get(json_object_get(b, "recorder"), "role"), "NODE",
			 node_name(answer), "STATE", state_of(answer, b), "DESTINATION",
			 json_object_get(b, "destination"), "EVERY",
			 b ? backup_promise_interval(ask_number(b, "every_s")) : NULL, "KEEP",
			 json_object_get(b, "keep"), "NEWEST", json_object_get(b, "newest"));
}

static int judge(const json_t *answers)
{
	const json_t *answer;
	bool scheduled = false, is_active = false;
	int rc = CTL_EXIT_OK;
	size_t i;

	json_array_foreach(answers, i, answer)
	{
		const json_t *b = json_object_get(answer, BACKUP_SCHEDULE_FIELD);
		const char *problem = ask_text(b, "error", ask_text(b, "late", NULL));

		scheduled |= b != NULL;
		is_active |= b && !json_is_true(json_object_get(b, "paused"));
		if (problem)
			rc = fail_node(answer, problem);
	}
	if (!rc && scheduled && !is_active)
		return output_fail(
			CTL_EXIT_FAILED, ERROR_SCHEDULE_UNHEALTHY, "run cairnctl health",
			"the backups are paused, because no node that has responded is serving");
	return scheduled ? rc
			 : output_fail(CTL_EXIT_NOT_FOUND, ERROR_SCHEDULE_UNAVAILABLE,
				       "run cairnctl backups schedule", "no backups are scheduled");
}

int backups_show(const struct ctl_call *call)
{
	const char *columns[] = { "NODE",   "STATE", "DESTINATION", "EVERY", "KEEP",
				  "NEWEST", NULL,    "LOSS",	    NULL };
	json_t *rows = pool_keep(json_array()), *sockets, *answer;
	const json_t *recipients = NULL;
	int rc = ask_sockets(call, &sockets);
	uint32_t answered;
	size_t i;

	if (rc)
		return rc;
	const json_t *answers = pool_keep(ask_all(pool_keep(sockets), CTL_PATH_STATUS, &answered));

	if (answered == 0)
		return ask_fail_silent(call);
	json_array_foreach(answers, i, answer)
	{
		const json_t *b = json_object_get(answer, BACKUP_SCHEDULE_FIELD);
		json_t *node = json_pack("{s:s, s:s}", "name", node_name(answer), "state",
					 state_of(answer, b));

		recipients = recipients ? recipients : json_object_get(b, "recipients");
		if (json_object_get(b, "continuous_s"))
			columns[6] = "RECORDER";
		json_object_set(node, "loss_s", json_object_get(answer, BACKUP_LOSS_FIELD));
		json_object_update(pool_keep(node), (json_t *)b);
		json_array_append_new(rows, call->format == CTL_JSON ? json_incref(node)
								     : make_row(answer, b));
	}
	if (call->format == CTL_JSON)
		rc = output_json("cairn.backups/1", json_pack("{s:O}", "nodes", rows));
	else
		output_rows(call->format, call->no_header, columns, rows);
	rc = rc ? rc : output_flush();
	if (recipients && args_option(call, "hosts")) /* a node is not meant to have the key */
		backups_warn_of_key(recipients);
	return rc ? rc : judge(answers);
}
