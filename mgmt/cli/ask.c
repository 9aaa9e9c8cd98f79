/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/ask.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/lab_file.h"
#include "mgmt/cli/local_node.h"
#include "mgmt/common/place.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

#define ANSWER_MS      3000u
#define POLL_MS	       5u
#define RETRY_MS       50u
#define RETRY_GRACE_MS 500u
#define KNOWS_MS       1000u
#define FORMING_MS     60000u /* a restore follows the first start of the nodes */
#define COMMAND_MS     10000u

/* The latest result of ask_all for a daemon below the floor, or NULL. */
static json_t *outdated;

const char *ask_text(const json_t *object, const char *name, const char *other)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : other;
}

uint64_t ask_number(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);

	if (json_is_string(value))
		return strtoull(json_string_value(value), NULL, 10);
	return json_is_integer(value) ? (uint64_t)json_integer_value(value) : 0;
}

const char *ask_trouble(const json_t *answer)
{
	return ask_text(json_object_get(answer, CTL_FIELD_ERROR), CTL_FIELD_TEXT,
			ask_text(answer, "reason", NULL));
}

bool ask_is_outdated(const json_t *answer)
{
	return strstr(ask_text(answer, "reason", ""), ACCESS_ERROR_OUTDATED) != NULL;
}

json_t *ask_host_sockets(void)
{
	json_t *sockets = json_array();
	glob_t found;

	if (glob(CTL_RUNTIME_DEFAULT "/*/" CTL_SOCKET_NAME, 0, NULL, &found) == 0) {
		for (size_t i = 0; i < found.gl_pathc; i++)
			json_array_append_new(sockets, json_string(found.gl_pathv[i]));
		globfree(&found);
	}
	return sockets;
}

/* named_socket: --socket, CAIRN_SOCKET; NULL: neither. */
static const char *named_socket(const struct ctl_call *call)
{
	const char *path = args_option(call, "socket");

	if (!path)
		path = chosen_cluster()->socket;
	return path && *path ? path : NULL;
}

int ask_sockets(const struct ctl_call *call, json_t **ret_sockets)
{
	const char *path = named_socket(call);
	struct local_node_diagnosis word;
	char dir[LAB_DIR_BYTES];
	int rc;

	if (args_option(call, "hosts"))
		return hosts_sockets(args_option(call, "hosts"), ret_sockets);
	if (path) {
		*ret_sockets =
			json_pack("[o]", json_sprintf("%s%s", hosts_name(path) ? "./" : "", path));
		return CTL_EXIT_OK;
	}
	rc = lab_file_dir(call, dir);
	if (rc)
		return rc;
	if (lab_file_exists(dir))
		return lab_file_sockets(dir, ret_sockets);
	*ret_sockets = ask_host_sockets();
	if (json_array_size(*ret_sockets) > 0)
		return CTL_EXIT_OK;
	json_decref(*ret_sockets);
	*ret_sockets = NULL;
	if (local_node_diagnose(&word))
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0601", word.cure, "%s", word.text);
	return output_fail(
		CTL_EXIT_UNREACHABLE, "CAIRN-0601",
		"name a node with --host, save its cluster with cairnctl context set, specify a "
		"--socket, or create a test cluster with cairnctl lab up",
		"cannot find cairnd: no lab in '%s' and no socket in %s", dir, CTL_RUNTIME_DEFAULT);
}

json_t *ask_local_sockets(const struct ctl_call *call)
{
	char dir[LAB_DIR_BYTES];
	json_t *sockets = NULL;

	if (named_socket(call) || (lab_file_dir(call, dir) == CTL_EXIT_OK && lab_file_exists(dir)))
		(void)ask_sockets(call, &sockets);
	else
		sockets = ask_host_sockets();
	return sockets ? sockets : json_array();
}

void ask_notify(const struct ctl_call *call, const char *path)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	json_t *sockets = ask_local_sockets(call), *socket, *body;
	long status;
	size_t i;

	json_array_foreach(sockets, i, socket)
	{
		if (http_client_request(json_string_value(socket), path, true, ANSWER_MS, &status,
					&body, error) == 0)
			json_decref(body);
	}
	json_decref(sockets);
}

int ask_fail_silent(const struct ctl_call *call)
{
	const char *path = named_socket(call);
	struct local_node_diagnosis word;
	char dir[LAB_DIR_BYTES];
	int rc = path ? CTL_EXIT_OK : lab_file_dir(call, dir);

	if (rc)
		return rc;
	if (outdated)
		return access_error_fail_outdated(ask_text(outdated, "socket", ""),
						  ask_trouble(outdated));
	if (args_option(call, "hosts"))
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0602",
				   "run 'cairnctl --host HOST status' to see the cause",
				   "cannot query any of the hosts '%s'",
				   args_option(call, "hosts"));
	if (path)
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0602", "start cairnd",
				   "no cairnd is responding at '%s'", path);
	if (!lab_file_exists(dir) && local_node_diagnose(&word))
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0602", word.cure, "%s", word.text);
	return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0602",
			   "cairnctl lab status; cairnctl lab start", "no cairnd is responding");
}

/* Callers index the answers like the sockets, so no error text may cost an element. */
static json_t *unreachable(const char *error)
{
	json_t *reason = json_string(error);

	return json_pack("{s:s, s:o}", CTL_FIELD_STATE, ASK_UNREACHABLE, "reason",
			 reason ? reason : json_string("(not UTF-8)"));
}

json_t *ask_all(const json_t *sockets, const char *path, uint32_t *ret_answered)
{
	size_t count = json_array_size(sockets);
	struct http_client_question *q = calloc(count + 1, sizeof(*q));
	json_t *answers = json_array();

	must(q != NULL && answers != NULL);
	for (size_t i = 0; i < count; i++) {
		q[i].socket_path = json_string_value(json_array_get(sockets, i));
		q[i].path = path;
		q[i].timeout_ms = ANSWER_MS;
	}
	http_client_at_once(q, count);
	*ret_answered = 0;
	for (size_t i = 0; i < count; i++) {
		json_t *answer = q[i].body;

		*ret_answered += answer != NULL;
		if (!answer)
			answer = unreachable(q[i].error);
		json_object_set(answer, "socket", json_array_get(sockets, i));
		json_array_append_new(answers, answer);
		if (ask_is_outdated(answer)) {
			json_decref(outdated);
			outdated = json_incref(answer);
		}
	}
	free(q);
	return answers;
}

struct status_set *ask_statuses(const json_t *sockets)
{
	uint32_t answered;
	json_t *answers = ask_all(sockets, CTL_PATH_STATUS, &answered);
	struct status_set *statuses = status_set_parse(answers);

	json_decref(answers);
	return statuses;
}

int ask_timeout(const struct ctl_call *call, uint64_t *timeout_ns)
{
	return args_duration(call, "timeout", (struct ctl_range) { 1000000, 3600000000000ull },
			     timeout_ns);
}

/* patience_ms: for an agreement: --timeout; else --wait, where it is given; else what is usual. */
static uint64_t patience_ms(const struct ctl_call *call, uint64_t usual_ms)
{
	uint64_t ns = usual_ms * 1000000;

	if (args_option(call, "timeout"))
		ask_timeout(call, &ns);
	else if (args_option(call, "wait"))
		args_duration(call, "wait", (struct ctl_range) { 0, UINT64_MAX }, &ns);
	else if (args_has_trait(call, CTL_RESTORES))
		ns = FORMING_MS * 1000000ull;
	return ns / 1000000;
}

int ask_cluster(const struct ctl_call *call, const struct node_status **ret_answer)
{
	json_t *sockets;
	size_t answered;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	/* A node that is stalled just now knows nothing for a moment. */
	struct waiter waiter =
		waiter_start(max_u64(patience_ms(call, KNOWS_MS), KNOWS_MS), RETRY_MS);

	do {
		const struct status_set *answers = ask_statuses(sockets);

		*ret_answer = node_status_ref(answers->best);
		answered = answers->answered;
		status_set_free(answers);
	} while (!*ret_answer && answered != 0 && waiter_pause(&waiter));
	json_decref(sockets);
	if (*ret_answer)
		return CTL_EXIT_OK;
	if (answered == 0)
		return ask_fail_silent(call);
	return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0603", "cairnctl status",
			   "none of the responding nodes has cluster information");
}

bool ask_has_local_ports(const struct node_status *answer)
{
	uint64_t port = 0;

	/* The place is marked with the first port. A udp: node has a port only for itself. */
	for (size_t i = 0; i < NODES_MAX && port == 0; i++)
		port = answer->local.port[i];
	return port != 0 && port <= UINT16_MAX &&
	       place_is_here(answer->local.place, (uint16_t)port);
}

const struct node_status *ask_local(const struct ctl_call *call, const struct node_status *answer)
{
	const struct node_status *local = NULL;
	json_t *sockets;

	if (ask_has_local_ports(answer))
		return node_status_ref(answer);
	/* The node that knows the cluster best may be elsewhere, though its socket is here. */
	if (ask_sockets(call, &sockets) != CTL_EXIT_OK)
		return NULL;
	const struct status_set *answers =
		json_array_size(sockets) > 1 ? ask_statuses(sockets) : status_set_new();

	STATUS_SET_FOREACH (other, answers)
		if (!local && strcmp(other->cluster.id, answer->cluster.id) == 0 &&
		    ask_has_local_ports(other))
			local = node_status_ref(other);
	status_set_free(answers);
	json_decref(sockets);
	return local;
}

/* ---- commands -------------------------------------------------------------------------------- */

static enum ctl_exit exit_of(const char *id)
{
	static const struct {
		const char *id;
		enum ctl_exit code;
	} codes[] = {
		{ "CAIRN-0304", CTL_EXIT_USAGE },	{ "CAIRN-0305", CTL_EXIT_UNREACHABLE },
		{ "CAIRN-0311", CTL_EXIT_UNREACHABLE }, { "CAIRN-0312", CTL_EXIT_UNREACHABLE },
		{ "CAIRN-0313", CTL_EXIT_UNKNOWN },	{ "CAIRN-0314", CTL_EXIT_NOT_FOUND },
		{ "CAIRN-0315", CTL_EXIT_CONFLICT },	{ "CAIRN-0316", CTL_EXIT_CONFLICT },
		{ "CAIRN-0317", CTL_EXIT_CONFLICT },	{ "CAIRN-0318", CTL_EXIT_CONFLICT },
		{ "CAIRN-0319", CTL_EXIT_CONFLICT },	{ "CAIRN-0320", CTL_EXIT_USAGE },
	};

	for (size_t i = 0; i < ARRAY_LEN(codes); i++)
		if (strcmp(codes[i].id, id) == 0)
			return codes[i].code;
	return CTL_EXIT_FAILED;
}

struct attempt {
	const char *socket;
	uint64_t end_ms;
	json_t *error; /* of the answer, when it was refused */
};

/*
 * One request. CTL_EXIT_OK and *ret_body; FAILED: refused, the error is kept; UNREACHABLE: it was
 * not sent; UNKNOWN: it was, or may have been.
 */
static int request(struct attempt *a, const char *path, bool post, json_t **ret_body)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	long status;
	json_t *body;

	int rc = http_client_request(a->socket, path, post, ANSWER_MS, &status, &body, error);
	if (rc < 0) {
		json_decref(a->error);
		a->error = json_pack("{s:s, s:s, s:s}", CTL_FIELD_ID, "CAIRN-0602", CTL_FIELD_TEXT,
				     error, CTL_FIELD_CURE, "cairnctl status");
		return rc == -ENOENT || rc == -ECONNREFUSED || rc == -EACCES ? CTL_EXIT_UNREACHABLE
									     : CTL_EXIT_UNKNOWN;
	}
	if (status < 400) {
		*ret_body = body;
		return CTL_EXIT_OK;
	}
	json_decref(a->error);
	a->error = json_incref(json_object_get(body, CTL_FIELD_ERROR));
	json_decref(body);
	return CTL_EXIT_FAILED;
}

/* CTL_EXIT_OK: done. UNREACHABLE: certainly nothing happened. UNKNOWN. FAILED: refused. */
static int try_once(struct attempt *a, const char *arguments)
{
	char path[ASK_PATH_BYTES + 32];
	json_t *body = NULL;
	int rc;

	snprintf(path, sizeof(path), CTL_PATH_COMMAND "?%s", arguments);
	rc = request(a, path, true, &body);
	if (rc != CTL_EXIT_OK)
		return rc;
	snprintf(path, sizeof(path), CTL_PATH_COMMAND "?command=%s",
		 ask_text(body, "command", "0"));
	for (struct waiter waiter = waiter_until(a->end_ms, POLL_MS);;) {
		bool done = json_is_true(json_object_get(body, "done"));

		json_decref(body);
		body = NULL;
		if (done)
			return CTL_EXIT_OK;
		if (!waiter_pause(&waiter))
			return CTL_EXIT_UNKNOWN;
		rc = request(a, path, false, &body);
		if (rc != CTL_EXIT_OK)
			return rc == CTL_EXIT_UNREACHABLE ? CTL_EXIT_UNKNOWN : rc;
	}
}

/*
 * not_now: certainly nothing happened, and later it may: the asked node dies, a leader is missing.
 */
static bool not_now(const struct attempt *a, int rc)
{
	static const char *const ids[] = { "CAIRN-0305", "CAIRN-0311", "CAIRN-0312" };
	const char *id = ask_text(a->error, CTL_FIELD_ID, "");

	for (size_t i = 0; i < ARRAY_LEN(ids); i++)
		if (rc == CTL_EXIT_FAILED && strcmp(id, ids[i]) == 0)
			return true;
	return rc == CTL_EXIT_UNREACHABLE;
}

/* ask_elsewhere: the node that knows best now; *answer stays when nobody knows the cluster. */
static void ask_elsewhere(struct attempt *a, const json_t *sockets,
			  const struct node_status **answer)
{
	const struct status_set *answers = ask_statuses(sockets);

	if (answers->best) {
		node_status_unref(*answer);
		*answer = node_status_ref(answers->best);
		a->socket = answers->best->socket;
	}
	status_set_free(answers);
}

/*
 * Retry until the command is applied or refused, or the timeout expires. An attempt that is cut off
 * has an unknown outcome. A retry therefore starts only if the previous attempt would fit in the
 * remaining time, and it may exceed the timeout slightly.
 */
static int try_long(const struct ctl_call *call, struct attempt *a,
		    const struct node_status **answer, const char *arguments)
{
	const uint64_t end_ms = a->end_ms;
	json_t *sockets;
	bool told = false;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	for (;;) {
		uint64_t began_ms = clock_now_ms(), now_ms;

		rc = try_once(a, arguments);
		now_ms = clock_now_ms();
		if (!not_now(a, rc) || now_ms + (now_ms - began_ms) + RETRY_MS >= end_ms)
			break;
		a->end_ms = end_ms + RETRY_GRACE_MS;
		if (!told)
			output_note("not committed yet, retrying: %s",
				    ask_text(a->error, CTL_FIELD_TEXT, "no response"));
		told = true;
		clock_sleep_ms(RETRY_MS);
		ask_elsewhere(a, sockets, answer);
	}
	json_decref(sockets);
	return rc;
}

int ask_command(const struct ctl_call *call, const struct node_status *answer,
		const char *arguments)
{
	struct attempt a = { .socket = answer->socket };
	const struct node_status *asked = node_status_ref(answer);
	uint64_t unused_ns;
	const char *id;
	int rc = ask_timeout(call, &unused_ns);

	if (!rc) {
		a.end_ms = clock_now_ms() + patience_ms(call, COMMAND_MS);
		rc = try_long(call, &a, &asked, arguments);
	}
	node_status_unref(asked);
	id = ask_text(a.error, CTL_FIELD_ID, "CAIRN-0313");
	if (rc == CTL_EXIT_FAILED)
		rc = exit_of(id);
	if (rc == CTL_EXIT_UNKNOWN)
		output_fail(CTL_EXIT_UNKNOWN, "CAIRN-0313", "cairnctl node list; cairnctl events",
			    "timed out; the command may have been applied, or may apply later");
	else if (rc != CTL_EXIT_OK)
		output_fail((enum ctl_exit)rc, id, ask_text(a.error, CTL_FIELD_CURE, NULL), "%s",
			    ask_text(a.error, CTL_FIELD_TEXT, "refused"));
	json_decref(a.error);
	return rc;
}
