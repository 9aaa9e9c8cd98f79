/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of the scheduled backups, as the nodes' daemons know it. */

#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 250u

static const char *node_name(const struct node_status *answer)
{
	return node_status_text_or(answer->node.name, answer->socket);
}

static int fail_node(const struct node_status *answer, const char *text)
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
static int read_result(const struct node_status *answer, uint64_t requested_s)
{
	const json_t *b = answer->backups;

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
	int rc = -1;

	output_note("waiting for the backup, which continues if this command is interrupted");
	while (rc < 0 && waiter_pause(&waiter)) {
		const struct status_set *answers = ask_statuses(sockets);

		for (size_t i = 0; i < answers->count && rc < 0; i++)
			rc = read_result(answers->node[i], requested_s);
		status_set_free(answers);
	}
	return rc >= 0 ? rc
		       : output_fail(CTL_EXIT_UNKNOWN, ERROR_SCHEDULE_UNHEALTHY,
				     "check later with: cairnctl backups status",
				     "the backup has not finished within --wait, and continues");
}

static const char *state_of(const struct node_status *answer, const json_t *b)
{
	if (!answer->node.exists)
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

static json_t *make_row(const struct node_status *answer, const json_t *b)
{
	const char *loss = answer->backup_loss_s != STATUS_UNKNOWN
				   ? backup_promise_interval(max_u64(answer->backup_loss_s, 1))
				   : NULL;

	return json_pack("{s:s*, s:O*, s:s, s:s, s:O*, s:s*, s:O*, s:O*}", "LOSS", loss, "RECORDER",
			 json_object_get(json_object_get(b, "recorder"), "role"), "NODE",
			 node_name(answer), "STATE", state_of(answer, b), "DESTINATION",
			 json_object_get(b, "destination"), "EVERY",
			 b ? backup_promise_interval(ask_number(b, "every_s")) : NULL, "KEEP",
			 json_object_get(b, "keep"), "NEWEST", json_object_get(b, "newest"));
}

static int judge(const struct status_set *answers)
{
	bool scheduled = false, is_active = false;
	int rc = CTL_EXIT_OK;

	STATUS_SET_FOREACH (answer, answers) {
		const json_t *b = answer->backups;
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
	json_t *rows = pool_keep(json_array()), *sockets;
	const json_t *recipients = NULL;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	const struct status_set *answers = pool_keep_statuses(ask_statuses(pool_keep(sockets)));

	if (answers->answered == 0)
		return ask_fail_silent(call);
	STATUS_SET_FOREACH (answer, answers) {
		const json_t *b = answer->backups;
		json_t *node = json_pack("{s:s, s:s}", "name", node_name(answer), "state",
					 state_of(answer, b));

		recipients = recipients ? recipients : json_object_get(b, "recipients");
		if (json_object_get(b, "continuous_s"))
			columns[6] = "RECORDER";
		if (answer->backup_loss_s != STATUS_UNKNOWN)
			json_object_set_new(node, "loss_s",
					    json_integer((json_int_t)answer->backup_loss_s));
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
