/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/change.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/user.h"
#include "mgmt/os/waiter.h"
#include "replication/core/types.h"

#define WAIT_NS	  600000000000ull
#define HINT_MS	  2000u /* a new node not heard for so long may not have been started */
#define REPEAT_MS 1000u /* doubles with each repetition, as an attempt can interrupt service */
#define NAME_TEXT 64u

/* A node that is asked may know only what was before the command: a newer state must say so. */
static bool countermanded(struct change_goal *goal, const struct node_status *answer)
{
	uint64_t revision = answer->cluster.revision;

	if (!goal->wanted || revision < goal->revision)
		return false;
	bool wanted = goal->wanted(members_at(answer, goal->node));
	if (!wanted)
		return goal->seen_wanted && revision > goal->revision;
	goal->seen_wanted = true;
	goal->revision = revision;
	return false;
}

/* Each new state once, on standard error. */
static void progress(const struct change_goal *goal, const struct node_status *answer,
		     char last[NAME_TEXT])
{
	const struct member_status *member = members_at(answer, goal->node);
	char now[NAME_TEXT];

	if (goal->node >= NODES_MAX)
		return;
	snprintf(now, sizeof(now), "%s%s%s", member ? members_display_role(member) : "removed",
		 member ? " " : "", member ? members_display_state(member) : "");
	if (strcmp(now, last) == 0)
		return;
	memcpy(last, now, NAME_TEXT);
	output_note("node %u (%s): %s, epoch %" PRIu64, (unsigned)goal->node,
		    member ? member->name : "-", now, answer->cluster.epoch);
}

static const struct node_status *look(const json_t *sockets)
{
	const struct status_set *answers = ask_statuses(sockets);
	const struct node_status *best = node_status_ref(answers->best);

	status_set_free(answers);
	return best;
}

enum ended { ENDED_NOT, ENDED_DONE, ENDED_COUNTERMANDED, ENDED_TOO_SMALL };

/* Prints the error if so. The cluster learns a node's size only after it has been added. */
static bool is_too_small(const struct change_goal *goal, const struct node_status *answer)
{
	const json_t *reason = member_status_or_empty(members_at(answer, goal->node))->too_small;

	if (!goal->needs_data || !json_is_object(reason))
		return false;
	(void)output_fail(CTL_EXIT_CONFLICT, "CAIRN-0205", ask_text(reason, CTL_FIELD_CURE, NULL),
			  "%s", ask_text(reason, CTL_FIELD_TEXT, ""));
	return true;
}

static int read_wait(const struct ctl_call *call, uint64_t *patience_ns)
{
	return args_duration(call, "wait", (struct ctl_range) { 0, 86400000000000ull },
			     patience_ns);
}

int change_options(const struct ctl_call *call)
{
	uint64_t unused_ns;
	int rc = read_wait(call, &unused_ns);

	if (!rc && args_option(call, "witness") && args_option(call, "learner"))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0608", "use only one of these options",
				   "--witness and --learner are mutually exclusive");
	return rc ? rc : ask_timeout(call, &unused_ns);
}

/* look_once: true: there is no more to wait for. */
static bool look_once(const json_t *sockets, struct change_goal *goal, char last[NAME_TEXT],
		      enum ended *ret_ended)
{
	const struct node_status *answer = look(sockets);

	if (answer) {
		progress(goal, answer, last);
		if (goal->reached(goal, answer))
			*ret_ended = ENDED_DONE;
		else if (countermanded(goal, answer))
			*ret_ended = ENDED_COUNTERMANDED;
		else if (is_too_small(goal, answer))
			*ret_ended = ENDED_TOO_SMALL;
		else if (goal->hint && clock_now_ms() > goal->hint_ms) {
			const struct member_status *member = members_at(answer, goal->node);

			if (member && !member->is_heard)
				output_note("%s", goal->hint);
			goal->hint = NULL;
		}
	}
	node_status_unref(answer);
	return *ret_ended != ENDED_NOT;
}

static int repeat_command(const struct ctl_call *call, const char *arguments)
{
	const struct node_status *answer;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	return rc;
}

int change_await(const struct ctl_call *call, struct change_goal *goal)
{
	uint64_t patience_ns = WAIT_NS, started = clock_now_ms(), repeat_ms = REPEAT_MS;
	enum ended ended = ENDED_NOT;
	char last[NAME_TEXT] = "";
	json_t *sockets;
	int rc = read_wait(call, &patience_ns);

	if (rc || args_option(call, "no-wait"))
		return rc;
	rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	struct waiter waiter = waiter_until(started + patience_ns / 1000000, WAITER_BACKOFF);

	goal->hint_ms = started + HINT_MS;
	while (!rc && !look_once(sockets, goal, last, &ended)) {
		if (goal->repeat && clock_now_ms() - started >= repeat_ms) {
			rc = repeat_command(call, goal->repeat);
			repeat_ms = 2 * (clock_now_ms() - started);
		}
		if (!waiter_pause(&waiter))
			break;
	}
	json_decref(sockets);
	if (rc)
		return rc;
	if (ended == ENDED_DONE)
		return CTL_EXIT_OK;
	if (ended == ENDED_TOO_SMALL)
		return CTL_EXIT_CONFLICT;
	if (ended == ENDED_COUNTERMANDED)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0610",
				   "cairnctl events; cairnctl node list",
				   "the change to node %u was committed, but a later command "
				   "cancelled it before it completed",
				   (unsigned)goal->node);
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0605", "cairnctl status; cairnctl events",
			   "the change was committed but is not complete after %" PRIu64 " ms%s",
			   clock_now_ms() - started,
			   goal->repeat ? "" : "; it continues in the background");
}

const char *change_done_text(const char *done)
{
	static const char *const texts[][2] = {
		{ "agreed on", "committed" },
		{ "a member again", "back in service" },
		{ "found there", "reachable at the new address" },
		{ "open for programs", "open to clients" },
		{ "the machine starts again", "rebooting" },
	};

	for (size_t i = 0; i < ARRAY_LEN(texts); i++)
		if (strcmp(done, texts[i][0]) == 0)
			return texts[i][1];
	return done;
}

int change_report(const struct ctl_call *call, const char *what, uint64_t started_ms)
{
	double seconds = (double)(clock_now_ms() - started_ms) / 1000;

	if (args_option(call, "no-wait"))
		what = "agreed on";
	if (call->format == CTL_JSON)
		return output_json("cairn.done/1",
				   json_pack("{s:s, s:I}", "done", what, "duration_ms",
					     (json_int_t)(clock_now_ms() - started_ms)));
	output_note("%s, %.1f s", change_done_text(what), seconds);
	return output_flush();
}

/* ---- confirmation ---------------------------------------------------------------------------- */

int change_confirm(const struct ctl_call *call, const struct node_status *answer, const char *what)
{
	return change_confirm_name(
		call,
		node_status_text_or(node_status_or_empty(answer)->cluster.name, "the cluster"),
		what);
}

int change_confirm_name(const struct ctl_call *call, const char *name, const char *what)
{
	char line[NAME_TEXT];
	uint32_t unused;

	if (args_option(call, "yes"))
		return CTL_EXIT_OK;
	if (!user_is_terminal(STDIN_FILENO))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0606",
				   "add --yes to skip the confirmation",
				   "%s: not confirmed, and standard input is not a terminal", what);
	fprintf(stderr,
		"%s\n"
		"to confirm, type the cluster's name, %s: ",
		what, name);
	user_open("-", &unused);
	if (fgets(line, sizeof(line), stdin)) {
		line[strcspn(line, "\n")] = 0;
		if (strcmp(line, name) == 0)
			return CTL_EXIT_OK;
	}
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0606", NULL, "%s: not confirmed", what);
}
