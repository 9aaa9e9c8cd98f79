/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/cluster_verify.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/hosted/hosted.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/problem.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"
#include "replication/core/types.h"

#define ANSWER_MS   5000u
#define PROGRESS_MS 10000u
#define TEXT_BYTES  512u

struct run {
	const char *socket;
	struct waiter waiter;
	uint64_t progress_ms;
	json_t *answer; /* the latest response */
};

static int fail(enum ctl_exit code, enum problem_id id, const char *text)
{
	char name[16];

	return output_fail(code, problem_code(id, name), problem_default_cure(id), "%s", text);
}

/* ---- running --------------------------------------------------------------------------------- */

/* Prefers a node that serves. Any other node explains in its response why it cannot verify. */
static const struct node_status *choose_node(const struct status_set *answers)
{
	STATUS_SET_FOREACH (answer, answers)
		if (node_status_is(answer, CTL_STATE_SERVING) && answer->is_healthy)
			return answer;
	STATUS_SET_FOREACH (answer, answers)
		if (answer->node.exists)
			return answer;
	return NULL;
}

static bool is_error(const json_t *answer, enum problem_id id)
{
	char code[16];

	return strcmp(ask_text(json_object_get(answer, CTL_FIELD_ERROR), CTL_FIELD_ID, ""),
		      problem_code(id, code)) == 0;
}

/* Replaces run->answer. A response that another run is in progress is not a failure. */
static int request(struct run *run, bool post)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	const json_t *refusal;
	long status;

	json_decref(run->answer);
	run->answer = NULL;
	if (http_client_request(run->socket, CTL_PATH_VERIFY, post, ANSWER_MS, &status,
				&run->answer, error) < 0)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_DAEMON_NO_RESPONSE,
				   "cairnctl status", "cairnd at %s: %s", run->socket, error);
	if (status < 400 || is_error(run->answer, PROBLEM_VERIFY_RUNNING))
		return CTL_EXIT_OK;
	refusal = json_object_get(run->answer, CTL_FIELD_ERROR);
	return output_fail(CTL_EXIT_UNREACHABLE, ask_text(refusal, CTL_FIELD_ID, "-"),
			   ask_text(refusal, CTL_FIELD_CURE, NULL), "%s",
			   ask_text(refusal, CTL_FIELD_TEXT, "cairnd refused the request"));
}

static int pause_run(struct run *run)
{
	uint64_t now_ms = clock_now_ms();

	if (!waiter_pause(&run->waiter))
		return output_fail(
			CTL_EXIT_UNREACHABLE, ERROR_VERIFY_INCOMPLETE, "use a longer --timeout",
			"the comparison did not finish in time; it continues on the node");
	if (now_ms >= run->progress_ms + PROGRESS_MS) {
		run->progress_ms = now_ms;
		if (is_error(run->answer, PROBLEM_VERIFY_RUNNING))
			output_note("waiting for an earlier comparison to finish");
		else
			output_note("%" PRIu64 " keys compared so far",
				    ask_number(run->answer, "keys"));
	}
	return CTL_EXIT_OK;
}

/* Waits for the result of a run that starts after this call. */
static int run_to_end(struct run *run)
{
	uint64_t pid;
	int rc = request(run, true);

	while (rc == 0 && is_error(run->answer, PROBLEM_VERIFY_RUNNING)) {
		rc = pause_run(run);
		if (rc == 0)
			rc = request(run, true);
	}
	pid = ask_number(run->answer, "pid");
	while (rc == 0 && !json_is_true(json_object_get(run->answer, "done"))) {
		rc = pause_run(run);
		if (rc == 0)
			rc = request(run, false);
		if (rc == 0 && ask_number(run->answer, "pid") != pid)
			rc = fail(CTL_EXIT_UNREACHABLE, PROBLEM_VERIFY_INCOMPLETE,
				  "the dataplane restarted during the comparison");
	}
	return rc;
}

/* ---- output ---------------------------------------------------------------------------------- */

static struct cairn_bytes key_of(const json_t *difference, uint8_t key[KEY_BYTES_MAX])
{
	const char *hex = ask_text(difference, "key_hex", "");
	size_t bytes = min_u64(strlen(hex) / 2, KEY_BYTES_MAX);

	for (size_t i = 0; i < bytes; i++)
		key[i] = (uint8_t)((unsigned)escape_hex(hex[2 * i]) << 4 |
				   (unsigned)escape_hex(hex[2 * i + 1]));
	return (struct cairn_bytes) { key, bytes };
}

/* Escapes all but printable ASCII as `kv list` does, so that a key cannot break the table. */
static json_t *escaped(struct cairn_bytes key)
{
	const uint8_t *in = key.data;
	char text[4 * KEY_BYTES_MAX + 1];
	size_t at = 0;

	for (size_t i = 0; i < key.bytes; i++) {
		if (in[i] < ' ' || in[i] > '~' || in[i] == '\\')
			at += (size_t)snprintf(text + at, sizeof(text) - at, "\\x%02x", in[i]);
		else
			text[at++] = (char)in[i];
	}
	return json_stringn(text, at);
}

static const char *names(const json_t *nodes, char out[TEXT_BYTES])
{
	const json_t *node;
	size_t i, at = 0;

	out[0] = '\0';
	json_array_foreach((json_t *)nodes, i, node)
	{
		if (i < NODES_MAX)
			at += (size_t)snprintf(out + at, TEXT_BYTES - at, "%s%.31s", i ? "," : "",
					       ask_text(node, "name", "?"));
	}
	return out;
}

static bool names_node(const json_t *nodes, const json_t *replica)
{
	const json_t *node;
	size_t i;

	json_array_foreach((json_t *)nodes, i, node)
	{
		if (ask_number(node, "node") == ask_number(replica, "node"))
			return true;
	}
	return false;
}

/* One row for each replica of each differing key. */
static void print_rows(const struct ctl_call *call, const json_t *differences)
{
	static const char *const columns[] = { "KEY",  "DIFFERENCE", "NODE", "VERSION",
					       "HASH", "SUSPECT",    NULL };
	json_t *rows = json_array(), *difference, *replica;
	uint8_t key[KEY_BYTES_MAX];
	size_t i, k;

	json_array_foreach((json_t *)differences, i, difference)
	{
		const json_t *suspects = json_object_get(difference, "suspects");

		json_array_foreach(json_object_get(difference, "replicas"), k, replica)
			json_array_append_new(
				rows, json_pack("{s:o, s:s, s:s, s:s, s:s, s:s}", "KEY",
						escaped(key_of(difference, key)), "DIFFERENCE",
						ask_text(difference, "kind", "-"), "NODE",
						ask_text(replica, "name", "?"), "VERSION",
						ask_text(replica, "version", "absent"), "HASH",
						ask_text(replica, "hash", "-"), "SUSPECT",
						names_node(suspects, replica) ? "yes" : "no"));
	}
	if (json_array_size(rows) != 0)
		output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
}

static int print_json(const json_t *answer)
{
	json_t *object = json_deep_copy(answer), *difference;
	uint8_t key[KEY_BYTES_MAX];
	size_t i;

	json_array_foreach(json_object_get(object, "differences"), i, difference)
	{
		struct cairn_bytes bytes = key_of(difference, key);

		json_object_set_new(difference, "key", kv_text(bytes.data, bytes.bytes));
		json_object_del(difference, "key_hex");
	}
	json_object_del(object, CTL_FIELD_SCHEMA);
	json_object_del(object, "pid");
	json_object_del(object, "run");
	json_object_del(object, "done");
	return output_json("cairn.cluster-verify/1", object);
}

static int report_incomplete(const json_t *answer)
{
	const json_t *omitted = json_object_get(answer, "not_compared"), *node;
	char text[TEXT_BYTES];
	size_t i;

	json_array_foreach((json_t *)omitted, i, node)
		output_note("%s was not compared: %s", ask_text(node, "name", "?"),
			    ask_text(node, "reason", "?"));
	snprintf(text, sizeof(text),
		 "the comparison is incomplete (replicas not compared: %zu, shards not finished: "
		 "%" PRIu64 ", keys not decided: %" PRIu64 ")",
		 json_array_size(omitted), ask_number(answer, "unfinished_shards"),
		 ask_number(answer, "undecided"));
	return fail(CTL_EXIT_UNREACHABLE, PROBLEM_VERIFY_INCOMPLETE, text);
}

static int report(const struct ctl_call *call, const json_t *answer)
{
	const json_t *differences = json_object_get(answer, "differences");
	uint64_t differing = ask_number(answer, "differing"), keys = ask_number(answer, "keys");
	char list[TEXT_BYTES], code[16];
	int rc;

	if (call->format == CTL_JSON) {
		rc = print_json(answer);
	} else {
		print_rows(call, differences);
		if (json_is_true(json_object_get(answer, "equal")))
			printf("the replicas are equal: %" PRIu64 " keys compared on %s\n", keys,
			       names(json_object_get(answer, "compared"), list));
		rc = output_flush();
	}
	if (!json_is_true(json_object_get(answer, "complete")))
		rc = report_incomplete(answer);
	if (differing == 0)
		return rc;
	return output_fail(CTL_EXIT_FAILED, problem_code(PROBLEM_REPLICAS_DIFFER, code),
			   "overwrite or delete the listed keys, or rebuild each suspect node as "
			   "described in docs/guides/verification.md",
			   "the replicas differ in %" PRIu64 " of %" PRIu64
			   " keys (%zu listed); suspect nodes: %s",
			   differing, keys, json_array_size(differences),
			   names(json_object_get(answer, "suspects"), list));
}

/* ---- hosted databases ---- */

static bool has_nodes(const json_t *database, const char *field)
{
	return json_array_size(json_object_get(database, field)) != 0;
}

static int report_hosted(const struct ctl_call *call, const json_t *database)
{
	const char *name = ask_text(database, "name", "");
	char list[TEXT_BYTES], text[2 * TEXT_BYTES], code[16];

	if (has_nodes(database, "differing"))
		return output_fail(CTL_EXIT_FAILED, problem_code(PROBLEM_REPLICAS_DIFFER, code),
				   "the standbys reload the owner's data automatically; run the "
				   "command again to confirm that",
				   "the hosted database %s differed from its owner on %s", name,
				   names(json_object_get(database, "differing"), list));
	if (has_nodes(database, "not_compared")) {
		snprintf(text, sizeof(text), "the hosted database %.31s was not compared on %s",
			 name, names(json_object_get(database, "not_compared"), list));
		return fail(CTL_EXIT_UNREACHABLE, PROBLEM_VERIFY_INCOMPLETE, text);
	}
	if (call->format != CTL_JSON)
		printf("the servers of the hosted database %s are equal on %s\n", name,
		       names(json_object_get(database, "compared"), list));
	return output_flush();
}

/* The owners take their requests from the catalog, which a viewer may not change. */
static int report_all(const struct ctl_call *call, const struct run *run, bool has_hosted)
{
	json_t *hosted =
		has_hosted && !call->read_only ? hosted_verify(call, run->waiter.end_ms) : NULL;
	const json_t *database;
	size_t i;

	if (hosted)
		json_object_set_new(run->answer, "hosted", hosted);
	else if (has_hosted)
		output_note("hosted databases are not compared for a viewer");
	int rc = report(call, run->answer);

	json_array_foreach(hosted, i, database)
	{
		int own = report_hosted(call, database);

		rc = rc == CTL_EXIT_OK || own == CTL_EXIT_FAILED ? own : rc;
	}
	return rc;
}

int cluster_verify(const struct ctl_call *call)
{
	struct run run = { .progress_ms = clock_now_ms() };
	uint64_t timeout_ns = 0;
	json_t *sockets;
	int rc = args_duration(call, "timeout",
			       (struct ctl_range) { NSEC_PER_MSEC, SEC_PER_DAY * NSEC_PER_SEC },
			       &timeout_ns);

	if (rc == 0)
		rc = ask_sockets(call, &sockets);
	if (rc != 0)
		return rc;
	const struct status_set *answers = ask_statuses(sockets);
	const struct node_status *node = choose_node(answers);

	json_decref(sockets);
	run.socket = node_status_or_empty(node)->socket;
	run.waiter = waiter_start(timeout_ns ? timeout_ns / NSEC_PER_MSEC : WAITER_FOREVER,
				  WAITER_BACKOFF);
	rc = node ? run_to_end(&run) : ask_fail_silent(call);
	if (rc == 0)
		rc = report_all(call, &run, node_status_or_empty(node)->hosted != NULL);
	json_decref(run.answer);
	status_set_free(answers);
	return rc;
}
