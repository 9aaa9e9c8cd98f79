/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/node.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/outage.h"
#include "mgmt/os/waiter.h"

#define ANSWER_MS 3000u
#define POLL_MS	  50u
#define WAIT_NS	  60000000000ull

static bool is_named(const struct node_status *answer, const char *text)
{
	uint64_t number;

	return strcmp(answer->node.name, text) == 0 ||
	       (args_u64(text, &number) && answer->node.id == number);
}

/* names_of: of those that answer, for a message. */
static void names_of(const struct status_set *answers, char *out, size_t bytes)
{
	size_t n = 0;

	out[0] = '\0';
	STATUS_SET_FOREACH (answer, answers) {
		if (answer->node.exists && n < bytes)
			n += (size_t)snprintf(out + n, bytes - n, "%s%s", n ? ", " : "",
					      answer->node.name);
	}
}

/* choose: the node of that name or number, or, without one, the only one there is. */
static int choose(const struct ctl_call *call, const struct status_set *answers,
		  const struct node_status **ret_node)
{
	const char *text = call->argument_count ? call->argument[0] : NULL;
	size_t found = 0;
	char names[200];

	STATUS_SET_FOREACH (answer, answers) {
		if (answer->node.exists && (!text || is_named(answer, text))) {
			*ret_node = answer;
			found++;
		}
	}
	names_of(answers, names, sizeof(names));
	if (names[0] == '\0')
		return ask_fail_silent(call);
	if (found > 1 || (!text && answers->count > 1))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0612", "specify a node name or --socket",
				   "several nodes are reachable from this machine: %s", names);
	if (found == 0)
		return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0604",
				   "run the command on that node's machine, or specify --socket",
				   "cannot reach a cairnd for node '%s'; reachable nodes: %s", text,
				   names);
	return CTL_EXIT_OK;
}

static int fail_refused(const json_t *body)
{
	const json_t *error = json_object_get(body, CTL_FIELD_ERROR);
	const char *id = ask_text(error, CTL_FIELD_ID, "CAIRN-0303");

	return output_fail(strcmp(id, "CAIRN-0307") == 0 ? CTL_EXIT_CONFLICT : CTL_EXIT_FAILED, id,
			   ask_text(error, CTL_FIELD_CURE, NULL), "%s",
			   ask_text(error, CTL_FIELD_TEXT, "refused"));
}

static bool is_one_of(const char *state, const char *const *states)
{
	for (; *states; states++)
		if (strcmp(state, *states) == 0)
			return true;
	return false;
}

/* on_its_way: a state that goes on by itself. STALLED: it may only have been held up. */
static bool on_its_way(const char *state, bool stop)
{
	static const char *const starting[] = {
		CTL_STATE_STOPPING,   CTL_STATE_STOPPED, CTL_STATE_STARTING,
		CTL_STATE_RECOVERING, CTL_STATE_WAITING, CTL_STATE_STALLED,
		CTL_NODE_JOINING,     CTL_NODE_OUT,	 NULL
	};
	static const char *const stopped[] = { CTL_STATE_STOPPED, CTL_STATE_FAILED, NULL };

	return stop ? !is_one_of(state, stopped) : is_one_of(state, starting);
}

/* await: until it is where it was to go; every state on the way is told. */
static int await(const char *socket, const char *name, bool stop, uint64_t wait_ns)
{
	static const char *const failed[] = { CTL_STATE_FAILED, CTL_STATE_DISK_FAILED, NULL };
	struct waiter waiter = waiter_start(wait_ns / 1000000, POLL_MS);
	char error[HTTP_CLIENT_ERROR_BYTES], last[32] = "";

	while (true) {
		json_t *body;
		long status;
		int rc = http_client_request(socket, CTL_PATH_STATUS, false, ANSWER_MS, &status,
					     &body, error);

		if (rc == 0) {
			const struct node_status *now = node_status_parse(body);
			const char *state = node_status_text_or(now->state, "?");

			if (strcmp(state, last) != 0)
				output_note("%s %s", name, state);
			snprintf(last, sizeof(last), "%s", state);
			node_status_unref(now);
			json_decref(body);
			if (!on_its_way(last, stop))
				break;
		}
		if (!waiter_pause(&waiter))
			return output_fail(
				CTL_EXIT_FAILED, "CAIRN-0613",
				"the operation continues in the background; check cairnctl status",
				"%s is %s after %.0f s", name, rc == 0 ? last : "not responding",
				(double)wait_ns / 1e9);
	}
	if (stop || !is_one_of(last, failed))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0107", "run cairnctl status to see the cause",
			   "%s is %s", name, last);
}

/* POST to the chosen node and wait for the result. `wait_ns` is the default of --wait. */
static int act(const struct ctl_call *call, const char *path, uint64_t wait_ns)
{
	char error[HTTP_CLIENT_ERROR_BYTES];
	json_t *sockets, *body;
	const struct status_set *answers;
	const struct node_status *node = NULL;
	long status;
	int rc = args_duration(call, "wait", (struct ctl_range) { 0, 86400000000000ull }, &wait_ns);

	if (!rc)
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	answers = ask_statuses(sockets);
	json_decref(sockets);
	rc = choose(call, answers, &node);
	if (!rc && (strcmp(path, CTL_PATH_STOP) == 0 ||
		    strncmp(path, CTL_PATH_RESTART, strlen(CTL_PATH_RESTART)) == 0))
		rc = outage_confirm(call, answers, node->node.id, OUTAGE_STOP);
	if (!rc) {
		const char *socket = node->socket;
		const char *name = node->node.name;

		rc = http_client_request(socket, path, true, ANSWER_MS, &status, &body, error);
		if (rc < 0) {
			bool unsent = rc == -ENOENT || rc == -ECONNREFUSED || rc == -EACCES;

			rc = output_fail(unsent ? CTL_EXIT_UNREACHABLE : CTL_EXIT_UNKNOWN,
					 "CAIRN-0602", "cairnctl status", "cairnd on %s: %s", name,
					 error);
		} else {
			rc = status >= 400 ? fail_refused(body) : CTL_EXIT_OK;
			json_decref(body);
		}
		if (!rc && wait_ns > 0)
			rc = await(socket, name, strcmp(path, CTL_PATH_STOP) == 0, wait_ns);
	}
	status_set_free(answers);
	return rc;
}

int node_start(const struct ctl_call *call)
{
	return act(call, CTL_PATH_START, WAIT_NS);
}

int node_stop(const struct ctl_call *call)
{
	return act(call, CTL_PATH_STOP, WAIT_NS);
}

static int act_as_owner(const struct ctl_call *call, const char *route, uint64_t wait_ns)
{
	char path[ASK_PATH_BYTES];
	uint64_t owner = 0;
	int rc = args_number(call, "owner", (struct ctl_range) { 1, UINT32_MAX }, &owner);

	snprintf(path, sizeof(path), "%s?owner=%" PRIu64, route, owner);
	return rc ? rc : act(call, path, wait_ns);
}

int node_restart(const struct ctl_call *call)
{
	return act_as_owner(call, CTL_PATH_RESTART, WAIT_NS);
}

int node_lock(const struct ctl_call *call)
{
	if (!args_option(call, "owner"))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0304",
				   "add --owner with a positive number of your choice",
				   "node lock requires --owner");
	return act_as_owner(call, args_option(call, "release") ? CTL_PATH_UNLOCK : CTL_PATH_LOCK,
			    0);
}
