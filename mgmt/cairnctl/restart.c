/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/restart.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/clock.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/members.h"
#include "replication/core/types.h"

#define ANSWER_MS  3000u
#define WAIT_NS	   600000000000ull
#define LAG_MAX	   4096u /* a Raft follower that lags by more updates is not caught up */
#define TEXT_BYTES 160u

struct restart {
	json_t *sockets;
	json_t *answers; /* latest status from each socket */
	json_t *plan;	 /* cluster status when the command started */
	uint64_t wait_ms;
	bool force;
};

static void refresh(struct restart *r)
{
	uint32_t answered;

	json_decref(r->answers);
	r->answers = ask_all(r->sockets, CTL_PATH_STATUS, &answered);
}

static const json_t *part(const json_t *answer, const char *group, const char *name)
{
	return json_object_get(json_object_get(answer, group), name);
}

/* The status from the node's own daemon, or NULL if it did not respond. */
static const json_t *own_status(const struct restart *r, uint64_t node)
{
	const json_t *answer;
	size_t i;

	json_array_foreach(r->answers, i, answer)
	{
		if (json_equal(part(answer, CTL_FIELD_CLUSTER, "id"),
			       part(r->plan, CTL_FIELD_CLUSTER, "id")) &&
		    ask_number(json_object_get(answer, CTL_FIELD_NODE), "id") == node)
			return answer;
	}
	return NULL;
}

static uint64_t incarnation_of(const json_t *own)
{
	return members_incarnation(json_object_get(own, CTL_FIELD_NODE));
}

static bool in_service(const json_t *node)
{
	return members_state_is(node, CTL_STATE_SERVING) ||
	       members_state_is(node, CTL_NODE_VOTING) || members_state_is(node, CTL_NODE_LEARNER);
}

/*
 * Whether the node and all healthy peers agree that its current incarnation is in service. If not,
 * `text` gives the reason.
 */
static bool is_healthy(const struct restart *r, const json_t *member, char text[TEXT_BYTES])
{
	const char *name = ask_text(member, "name", "?");
	uint64_t node = members_number(member);
	const json_t *own = own_status(r, node), *other;
	size_t i;

	snprintf(text, TEXT_BYTES, "%s is %s", name,
		 ask_text(own, CTL_FIELD_STATE, ASK_UNREACHABLE));
	if (!in_service(own))
		return false;
	if (members_state_is(own, CTL_NODE_LEARNER))
		return true; /* no quorum depends on a learner */
	snprintf(text, TEXT_BYTES, "%s is unhealthy", name);
	if (!json_is_true(json_object_get(own, CTL_FIELD_HEALTHY)))
		return false;
	json_array_foreach(r->answers, i, other)
	{
		const json_t *seen = members_at(other, node);
		const json_t *lag = json_array_get(json_object_get(other, "lag"), node);

		if (!json_is_true(json_object_get(other, CTL_FIELD_HEALTHY)))
			continue;
		snprintf(text, TEXT_BYTES, "%s is %s according to %s", name,
			 in_service(seen) ? "catching up"
					  : ask_text(seen, CTL_FIELD_STATE, "unknown"),
			 ask_text(json_object_get(other, CTL_FIELD_NODE), "name", "?"));
		if (!in_service(seen) || members_incarnation(seen) != incarnation_of(own) ||
		    json_integer_value(lag) > LAG_MAX)
			return false;
	}
	return true;
}

static bool all_healthy(const struct restart *r, char text[TEXT_BYTES])
{
	const json_t *best = ask_best(r->answers), *member;
	size_t i;

	json_array_foreach(json_object_get(best ? best : r->plan, CTL_FIELD_MEMBERS), i, member)
	{
		if (members_is_wanted(member) && !is_healthy(r, member, text))
			return false;
	}
	snprintf(text, TEXT_BYTES, "a membership change is in progress");
	return best && members_settled(best);
}

/* Whether the cluster keeps serving with any one node down. */
static bool can_spare_one(const json_t *status)
{
	const json_t *c = json_object_get(status, CTL_FIELD_CLUSTER);

	return ask_number(c, "voters_heard") > ask_number(c, "voters") / 2 + 1 &&
	       ask_number(c, "members") > ask_number(c, "copies_min");
}

static int check(const struct ctl_call *call, const struct restart *r)
{
	const json_t *member;
	char text[TEXT_BYTES];
	size_t i;

	json_array_foreach(json_object_get(r->plan, CTL_FIELD_MEMBERS), i, member)
	{
		if (members_is_wanted(member) && !own_status(r, members_number(member)))
			return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0604",
					   "start cairnd, or list all machines with --hosts "
					   "root@a,root@b,root@c",
					   "cannot reach cairnd on %s; nothing was restarted",
					   ask_text(member, "name", "?"));
	}
	if (!all_healthy(r, text))
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0619",
				   "run cairnctl status to see the cause",
				   "%s; nothing was restarted", text);
	if (can_spare_one(ask_best(r->answers)))
		return CTL_EXIT_OK;
	if (r->force)
		return change_confirm(call, r->plan,
				      "--force: each restart will interrupt service");
	return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0619",
			   "add a node, or accept the interruption with --force",
			   "this cluster cannot serve with one node down; nothing was restarted");
}

/* Returns false with `error` set on failure, in which case the node may still restart. */
static bool request_restart(const char *socket, char error[HTTP_CLIENT_ERROR_BYTES])
{
	static const char *const words[] = { "node", "restart", "--wait", "0s", NULL };
	json_t *body;
	long status;
	FILE *out;
	int rc;

	if (hosts_name(socket)) {
		rc = hosts_run(hosts_name(socket), words, 4 * ANSWER_MS, &out, error);
		if (rc >= 0)
			fclose(out);
		return rc == 0;
	}
	if (http_client_request(socket, CTL_PATH_RESTART, true, ANSWER_MS, &status, &body, error) <
	    0)
		return false;
	snprintf(error, HTTP_CLIENT_ERROR_BYTES, "%s",
		 ask_trouble(body) ? ask_trouble(body) : "refused");
	json_decref(body);
	return status < 400;
}

static int fail(const char *name, const char *why)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0620", "run cairnctl status for details",
			   "stopped at %s: %s; no further node was restarted", name, why);
}

/* Restart one node of a healthy cluster, and wait until all nodes are healthy again. */
static int restart_one(struct restart *r, uint64_t node)
{
	const char *name = members_name(r->plan, node);
	const json_t *own = own_status(r, node);
	uint64_t before = incarnation_of(own), began_ms = clock_now_ms();
	char text[HTTP_CLIENT_ERROR_BYTES] = "it has left the cluster";

	if (!r->force && !can_spare_one(ask_best(r->answers)))
		return fail(name, "the cluster can no longer serve without it");
	output_note("%s: restarting", name);
	if (!own || !request_restart(ask_text(own, "socket", ""), text))
		return fail(name, text);
	for (;;) {
		clock_pause(began_ms);
		refresh(r);
		own = own_status(r, node);
		if (all_healthy(r, text) && incarnation_of(own) > before)
			break;
		if (members_state_is(own, CTL_STATE_FAILED) ||
		    members_state_is(own, CTL_STATE_DISK_FAILED))
			return fail(name,
				    ask_text(json_array_get(
						     json_object_get(own, CTL_FIELD_WARNINGS), 0),
					     CTL_FIELD_TEXT, text));
		if (clock_now_ms() - began_ms >= r->wait_ms)
			return fail(name, all_healthy(r, text) ? "it has not restarted yet" : text);
	}
	output_note("%s: healthy after %.1f s", name, (double)(clock_now_ms() - began_ms) / 1000);
	return CTL_EXIT_OK;
}

/* Restart the leader last, so that only one election is needed. */
static int restart_all(struct restart *r)
{
	const json_t *member;
	int rc = CTL_EXIT_OK;
	size_t i;

	for (int leads = 0; leads < 2; leads++) {
		json_array_foreach(json_object_get(r->plan, CTL_FIELD_MEMBERS), i, member)
		{
			if (rc || json_is_true(json_object_get(member, "leader")) != leads)
				continue;
			if (members_is_wanted(
				    members_at(ask_best(r->answers), members_number(member))))
				rc = restart_one(r, members_number(member));
			else
				output_note("%s: skipped because it is drained or being removed",
					    ask_text(member, "name", "?"));
		}
	}
	return rc;
}

int restart_cluster(const struct ctl_call *call)
{
	uint64_t wait_ns = WAIT_NS, began_ms = clock_now_ms();
	struct restart r = { 0 };
	int rc = args_duration(call, "wait", (struct ctl_range) { 1000000, 86400000000000ull },
			       &wait_ns);

	if (!rc)
		rc = ask_cluster(call, &r.plan);
	if (!rc)
		rc = ask_sockets(call, &r.sockets);
	if (!rc) {
		r.wait_ms = wait_ns / 1000000;
		r.force = args_option(call, "force") != NULL;
		refresh(&r);
		rc = check(call, &r);
	}
	if (!rc)
		rc = restart_all(&r);
	json_decref(r.sockets);
	json_decref(r.answers);
	json_decref(r.plan);
	return rc ? rc : change_report(call, "all restarted", began_ms);
}
