/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/system.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/outage.h"
#include "mgmt/cli/user.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

#define SYSTEM_SOCKET "/run/cairn-system.sock"
#define ANSWER_BYTES  16384u
#define INPUT_BYTES   65536u

struct system {
	int socket;
	char text[ANSWER_BYTES]; /* of the answer, without its last line */
};

/* ---- asking the machine ---------------------------------------------------------------------- */

static int begin(struct system *s)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = SYSTEM_SOCKET };

	s->socket = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (s->socket >= 0 && connect(s->socket, (struct sockaddr *)&address, sizeof(address)) == 0)
		return CTL_EXIT_OK;
	if (errno == ENOENT)
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0909",
			"use cairnctl status, or cairnctl cluster upgrade to update packages",
			"this machine is not a Cairn appliance");
	if (errno == EACCES)
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0909",
				   "run the command as root or as a member of the group cairn",
				   "this user is not allowed to manage system images");
	return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0912",
			   "try again, or use the appliance console", "'%s': %s", SYSTEM_SOCKET,
			   strerror(errno));
}

static bool send_all(const struct system *s, const char *data, size_t bytes)
{
	while (bytes > 0) {
		ssize_t n = send(s->socket, data, bytes, MSG_NOSIGNAL);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return false;
		data += n;
		bytes -= (size_t)n;
	}
	return true;
}

/* Sends the line "VERB NAME [OPTION]". The option may be NULL. */
static bool send_request(const struct system *s, const struct ctl_call *call, const char *verb,
			 const char *option)
{
	char line[64];
	int n = snprintf(line, sizeof(line), "%s %s%s%s\n", verb, call->by ? call->by : "local",
			 option ? " " : "", option ? option : "");

	return send_all(s, line, (size_t)n);
}

/* send_input: until it ends, or the machine wants no more: then its answer says why. */
static int send_input(const struct system *s, int input, const char *path)
{
	bool shown = user_is_terminal(STDERR_FILENO);
	uint64_t sent = 0, mib = 0;
	static char data[INPUT_BYTES];
	ssize_t n;

	while ((n = read(input, data, sizeof(data))) != 0) {
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return output_fail(CTL_EXIT_FAILED, "CAIRN-0414",
					   "specify a readable file; nothing has changed",
					   "'%s': %s", path, strerror(user_errno(errno)));
		if (!send_all(s, data, (size_t)n))
			break;
		sent += (uint64_t)n;
		if (shown && sent >> 20 != mib) {
			mib = sent >> 20;
			fprintf(stderr, "\r%llu MiB", (unsigned long long)mib);
		}
	}
	if (mib)
		fprintf(stderr, "\r          \r");
	return CTL_EXIT_OK;
}

/* fail_refused: with the machine's reason: a line, and "  fix: " and a cure. */
static int fail_refused(struct system *s, int code)
{
	char *cure = strstr(s->text, "\n  fix: ");
	const char *id = code == CTL_EXIT_CONFLICT	? "CAIRN-0910"
			 : code == CTL_EXIT_UNREACHABLE ? "CAIRN-0911"
							: "CAIRN-0912";

	if (cure) {
		*cure = '\0';
		cure += strlen("\n  fix: ");
		cure[strcspn(cure, "\n")] = '\0';
	}
	return output_fail(code == CTL_EXIT_CONFLICT || code == CTL_EXIT_UNREACHABLE
				   ? (enum ctl_exit)code
				   : CTL_EXIT_FAILED,
			   id, cure ? cure : "check the appliance console", "%s", s->text);
}

/* hear: the answer, to its end. Closes the socket. */
static int hear(struct system *s, const struct ctl_call *call)
{
	bool changes = call->command->effect == CTL_CHANGES;
	size_t have = 0;
	char *last;
	ssize_t n;

	shutdown(s->socket, SHUT_WR);
	while (have < sizeof(s->text) - 1 &&
	       ((n = recv(s->socket, s->text + have, sizeof(s->text) - 1 - have, 0)) > 0 ||
		(n < 0 && errno == EINTR)))
		have += n > 0 ? (size_t)n : 0;
	close(s->socket);
	if (have > 0 && s->text[have - 1] == '\n')
		have--;
	s->text[have] = '\0';
	last = strrchr(s->text, '\n');
	last = last ? last + 1 : s->text;
	char *end = last > s->text ? last - 1 : last;

	if (strcmp(last, "done") == 0) {
		*end = '\0';
		return CTL_EXIT_OK;
	}
	if (strncmp(last, "failed ", 7) == 0) {
		int code = (int)strtol(last + 7, NULL, 10);

		*end = '\0';
		return fail_refused(s, code);
	}
	return output_fail(changes ? CTL_EXIT_UNKNOWN : CTL_EXIT_UNREACHABLE, "CAIRN-0912",
			   "cairnctl system status",
			   "the response from the appliance was incomplete");
}

/* change: asks for it, and says what came of it. path: a file to send; NULL: none. */
static int change(const struct ctl_call *call, const char *verb, const char *path, const char *done)
{
	static struct system s;
	uint64_t started = clock_now_ms();
	uint32_t unused;
	int rc, input = -1;

	if (path) {
		input = user_open(path, &unused);
		if (input < 0)
			return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_NOT_FOUND,
					   "CAIRN-0421",
					   "specify a readable file, or - for standard input",
					   "'%s': %s", path, strerror(errno));
	}
	rc = begin(&s);
	if (rc)
		return rc;
	if (send_request(&s, call, verb, NULL) && path)
		rc = send_input(&s, input, path);
	if (!rc)
		rc = hear(&s, call);
	if (rc)
		return rc;
	if (call->format == CTL_JSON)
		return output_json("cairn.done/1",
				   json_pack("{s:s, s:s, s:I}", "done", done, "text", s.text,
					     "duration_ms",
					     (json_int_t)(clock_now_ms() - started)));
	output_note("%s", s.text[0] ? s.text : change_done_text(done));
	return output_flush();
}

/* ---- commands -------------------------------------------------------------------------------- */

static json_t *systems_of(char *text)
{
	json_t *systems = json_array();
	char *rest, *line = strtok_r(text, "\n", &rest);

	for (; line; line = strtok_r(NULL, "\n", &rest)) {
		char *word[4], *more = line;

		for (size_t i = 0; i < ARRAY_LEN(word); i++) {
			word[i] = strsep(&more, "\t");
			word[i] = word[i] ? word[i] : "";
		}
		json_array_append_new(systems,
				      json_pack("{s:s, s:s, s:b, s:b}", "release", word[0], "state",
						word[1], "runs", strcmp(word[2], "yes") == 0,
						"next", strcmp(word[3], "yes") == 0));
	}
	return systems;
}

static json_t *rows_of(const json_t *systems)
{
	json_t *rows = json_array();
	const json_t *system;
	size_t i;

	json_array_foreach((json_t *)systems, i, system)
	{
		json_array_append_new(
			rows,
			json_pack("{s:O, s:O, s:s, s:s}", "RELEASE",
				  json_object_get(system, "release"), "STATE",
				  json_object_get(system, "state"), "RUNS",
				  json_is_true(json_object_get(system, "runs")) ? "yes" : "no",
				  "NEXT",
				  json_is_true(json_object_get(system, "next")) ? "yes" : "no"));
	}
	return rows;
}

int system_status(const struct ctl_call *call)
{
	static const char *const columns[] = { "RELEASE", "STATE", "RUNS", "NEXT", NULL };
	static struct system s;
	json_t *systems, *rows;
	int rc = begin(&s);

	if (rc)
		return rc;
	send_request(&s, call, "status", NULL);
	rc = hear(&s, call);
	if (rc)
		return rc;
	char *facts = strstr(s.text, "signatures "); /* the first line after the images */
	bool required = facts && strstr(facts, "signatures required");
	bool secure_boot = facts && strstr(facts, "secure-boot on");
	const char *encryption = "off";

	if (facts && strstr(facts, "encryption on"))
		encryption = "on";
	else if (facts && strstr(facts, "encryption partial"))
		encryption = "partial";
	if (facts)
		*facts = '\0';
	systems = systems_of(s.text);
	if (call->format == CTL_JSON)
		return output_json("cairn.system/1",
				   json_pack("{s:o, s:b, s:s, s:b}", "systems", systems,
					     "signatures_required", required, "encryption",
					     encryption, "secure_boot", secure_boot));
	rows = rows_of(systems);
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	json_decref(systems);
	rc = output_flush();
	output_note("update signatures are %s", required ? "required" : "not required");
	output_note("encryption at rest is %s", encryption);
	output_note("Secure Boot is %s", secure_boot ? "on" : "off");
	return rc;
}

static int print_recovery_key(const struct ctl_call *call, const char *option)
{
	static struct system s;
	int rc = begin(&s);

	if (rc)
		return rc;
	send_request(&s, call, "recovery-key", option);
	rc = hear(&s, call);
	if (rc)
		return rc;
	if (call->format == CTL_JSON)
		return output_json("cairn.recovery_key/1", json_pack("{s:s}", "key", s.text));
	puts(s.text);
	return output_flush();
}

int system_recovery_key(const struct ctl_call *call)
{
	return print_recovery_key(call, NULL);
}

int system_rotate_recovery_key(const struct ctl_call *call)
{
	return print_recovery_key(call, "rotate");
}

int system_update(const struct ctl_call *call)
{
	return change(call, "update", call->argument[0], "written");
}

int system_back(const struct ctl_call *call)
{
	return change(call, "back", NULL, "changed");
}

/* sick: a node beside the one that answers that does not do its part; NULL: all others are well. */
static const struct member_status *sick(const struct node_status *answer)
{
	MEMBER_STATUS_FOREACH (member, answer)
		if (member->node != answer->node.id &&
		    !members_state_is(member, CTL_STATE_SERVING) &&
		    !members_state_is(member, CTL_NODE_VOTING) &&
		    !members_state_is(member, CTL_NODE_LEARNER))
			return member;
	return NULL;
}

/* check_others: this machine is about to be away for a while. */
static int check_others(const struct ctl_call *call)
{
	bool force = args_option(call, "force") != NULL;
	const struct member_status *member;
	const struct node_status *answer = NULL;
	int rc = CTL_EXIT_OK;

	if (force && args_option(call, "yes"))
		return CTL_EXIT_OK;
	rc = ask_cluster(call, &answer);
	if (force) {
		rc = change_confirm(call, answer, "--force: the cluster may become unavailable");
	} else if (rc) {
		output_note(
			"the health of the other nodes is unknown; use --force to restart anyway");
	} else if ((member = sick(answer))) {
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0913",
				 "wait until cairnctl health reports HEALTHY, or use --force",
				 "node %s is %s, so restarting this machine may make the cluster "
				 "unavailable",
				 member->name, member->state);
	} else {
		const struct status_set *answers = status_set_of(answer);

		rc = outage_confirm(call, answers, answer->node.id, OUTAGE_STOP);
		status_set_free(answers);
	}
	node_status_unref(answer);
	return rc;
}

int system_restart(const struct ctl_call *call)
{
	int rc = check_others(call);

	return rc ? rc : change(call, "restart", NULL, "the machine starts again");
}
