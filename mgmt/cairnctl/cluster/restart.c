/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/restart.h"

#include <signal.h>
#include <string.h>

#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/outage.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/problem.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"
#include "replication/core/types.h"

#define ANSWER_MS 3000u
#define WAIT_NS	  (600 * NSEC_PER_SEC)
#define LAG_MAX	  4096u /* a Raft follower that lags by more updates is not caught up */

void restart_refresh(struct restart *r)
{
	uint32_t answered;

	json_decref(r->answers);
	r->answers = ask_all(r->sockets, CTL_PATH_STATUS, &answered);
	if (!r->plan)
		r->plan = json_incref(ask_best(r->answers));
}

static const json_t *part(const json_t *answer, const char *group, const char *name)
{
	return json_object_get(json_object_get(answer, group), name);
}

const json_t *restart_own_status(const struct restart *r, uint64_t node)
{
	const json_t *answer;
	size_t i;

	json_array_foreach(r->answers, i, answer)
	{
		if (json_equal(part(answer, CTL_FIELD_CLUSTER, "id"),
			       part(r->plan, CTL_FIELD_CLUSTER, "id")) &&
		    ask_node_id(answer) == node)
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
static bool is_healthy(const struct restart *r, const json_t *member, char text[RESTART_TEXT_BYTES])
{
	const char *name = ask_text(member, "name", "?");
	uint64_t node = members_number(member);
	const json_t *own = restart_own_status(r, node), *other;
	size_t i;

	snprintf(text, RESTART_TEXT_BYTES, "%s is %s", name,
		 ask_text(own, CTL_FIELD_STATE, ASK_UNREACHABLE));
	if (!in_service(own))
		return false;
	if (members_state_is(own, CTL_NODE_LEARNER))
		return true; /* no quorum depends on a learner */
	snprintf(text, RESTART_TEXT_BYTES, "%s is unhealthy", name);
	if (!json_is_true(json_object_get(own, CTL_FIELD_HEALTHY)))
		return false;
	json_array_foreach(r->answers, i, other)
	{
		const json_t *seen = members_at(other, node);
		const json_t *lag = json_array_get(json_object_get(other, "lag"), node);

		if (!json_is_true(json_object_get(other, CTL_FIELD_HEALTHY)))
			continue;
		snprintf(text, RESTART_TEXT_BYTES, "%s is %s according to %s", name,
			 in_service(seen) ? "catching up"
					  : ask_text(seen, CTL_FIELD_STATE, "unknown"),
			 ask_text(json_object_get(other, CTL_FIELD_NODE), "name", "?"));
		if (!in_service(seen) || members_incarnation(seen) != incarnation_of(own) ||
		    json_integer_value(lag) > LAG_MAX)
			return false;
	}
	return true;
}

bool restart_all_healthy(const struct restart *r, char text[RESTART_TEXT_BYTES])
{
	const json_t *best = ask_best(r->answers), *member;
	size_t i;

	json_array_foreach(json_object_get(best ? best : r->plan, CTL_FIELD_MEMBERS), i, member)
	{
		if (members_is_wanted(member) && !is_healthy(r, member, text))
			return false;
	}
	snprintf(text, RESTART_TEXT_BYTES, "a membership change is in progress");
	return best && members_settled(best);
}

/* Whether the cluster keeps serving while each of these nodes is down in turn. */
static bool can_spare(const struct restart *r, uint32_t nodes)
{
	struct problem p;

	for (uint64_t node = 0; node < NODES_MAX; node++)
		if ((nodes >> node & 1) &&
		    members_is_wanted(members_at(ask_best(r->answers), node)) &&
		    outage_follows(r->answers, node, OUTAGE_STOP, &p))
			return false;
	return true;
}

/* Validate a node's configuration file, and add the node to those to lock. */
static int enlist(struct restart *r, const json_t *member)
{
	const char *name = ask_text(member, "name", "?");
	const char *socket =
		ask_text(restart_own_status(r, members_number(member)), "socket", NULL);
	char text[HTTP_CLIENT_ERROR_BYTES];
	int rc = CTL_EXIT_OK;
	json_t *body;
	long status;

	if (!socket ||
	    http_client_request(socket, CTL_PATH_CHECK, false, ANSWER_MS, &status, &body, text) < 0)
		return output_fail(
			CTL_EXIT_UNREACHABLE, ERROR_NODE_NOT_FOUND,
			"start cairnd, or list all machines with --hosts root@a,root@b,root@c",
			"cannot reach cairnd on %s; nothing was restarted", name);
	const json_t *error = json_object_get(body, CTL_FIELD_ERROR);

	if (!error)
		json_array_append_new(r->lock.sockets, json_string(socket));
	else
		rc = output_fail(CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
				 ask_text(error, CTL_FIELD_CURE, NULL),
				 "%s could not start again: %s; nothing was restarted", name,
				 ask_text(error, CTL_FIELD_TEXT, "?"));
	json_decref(body);
	return rc;
}

int restart_take_lock(struct restart *r)
{
	char text[HTTP_CLIENT_ERROR_BYTES];
	int rc = CTL_EXIT_OK;

	for (uint64_t node = 0; !rc && node < NODES_MAX; node++)
		if (members_is_wanted(members_at(r->plan, node)))
			rc = enlist(r, members_at(r->plan, node));
	if (rc)
		return rc;
	kv_signal_catch();
	rc = (r->waits_for_lock ? restart_lock_await : restart_lock_hold)(&r->lock, text);
	if (rc == CTL_EXIT_CONFLICT)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
				   problem_default_cure(PROBLEM_RESTART_LOCKED),
				   "another rolling restart is in progress; nothing was restarted");
	if (rc)
		return output_fail(CTL_EXIT_FAILED, ERROR_RESTART_STOPPED,
				   "check that you can run cairnctl as an operator on every node",
				   "cannot take the restart lock: %s; nothing was restarted", text);
	return CTL_EXIT_OK;
}

int restart_check(const struct ctl_call *call, struct restart *r)
{
	char text[RESTART_TEXT_BYTES];

	restart_refresh(r);
	if (!restart_all_healthy(r, text))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
				   "run cairnctl status to see the cause",
				   "%s; nothing was restarted", text);
	if (can_spare(r, r->nodes))
		return CTL_EXIT_OK;
	if (r->force)
		return change_confirm(call, r->plan,
				      "--force: each restart will interrupt service");
	return output_fail(CTL_EXIT_CONFLICT, ERROR_RESTART_REFUSED,
			   "add a node, or accept the interruption with --force",
			   "this cluster cannot serve with one node down; nothing was restarted");
}

static int fail(const char *name, const char *why)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_RESTART_STOPPED,
			   "run cairnctl status for details",
			   "stopped at %s: %s; no further node was restarted", name, why);
}

/* Whether every standby of a hosted database is ready, apart from those that have failed. */
static bool standbys_are_warm(const struct restart *r, char text[RESTART_TEXT_BYTES])
{
	const json_t *answer, *database;
	size_t i, k;

	json_array_foreach(r->answers, i, answer)
	{
		json_array_foreach(json_object_get(answer, CTL_FIELD_HOSTED), k, database)
		{
			snprintf(text, RESTART_TEXT_BYTES,
				 "the hosted database %s is not ready on %s",
				 ask_text(database, "name", "?"),
				 ask_text(json_object_get(answer, CTL_FIELD_NODE), "name", "?"));
			if (json_is_true(json_object_get(database, "warming")))
				return false;
		}
	}
	return true;
}

/* Whether each node could take over a continuous backup that is working. */
static bool recorders_are_ready(const struct restart *r)
{
	for (size_t i = 0; i < json_array_size(r->answers); i++) {
		const json_t *b =
			json_object_get(json_array_get(r->answers, i), BACKUP_SCHEDULE_FIELD);

		if (json_object_get(b, "continuous_s") && !json_object_get(b, "late") &&
		    !json_object_get(b, "error") &&
		    strcmp(ask_text(json_object_get(b, "recorder"), "role", "joining"),
			   "joining") == 0)
			return false;
	}
	return true;
}

/* Whether a hosted database that was healthy on the node still exists, but is not healthy now. */
static bool lost_database(const json_t *before, const json_t *own, char text[RESTART_TEXT_BYTES])
{
	const json_t *old, *now;
	size_t i, k;

	json_array_foreach(json_object_get(before, CTL_FIELD_HOSTED), i, old)
	{
		json_array_foreach(json_object_get(own, CTL_FIELD_HOSTED), k, now)
		{
			snprintf(text, RESTART_TEXT_BYTES, "its hosted database %s is unhealthy",
				 ask_text(now, "name", "?"));
			if (json_equal(json_object_get(old, "id"), json_object_get(now, "id")) &&
			    json_is_true(json_object_get(old, CTL_FIELD_HEALTHY)) &&
			    json_is_false(json_object_get(now, CTL_FIELD_HEALTHY)))
				return true;
		}
	}
	return false;
}

/* Whether the node has restarted since `before`, and has lost no gateway or hosted database. */
static bool is_back(const json_t *before, const json_t *own, char text[RESTART_TEXT_BYTES])
{
	snprintf(text, RESTART_TEXT_BYTES, "it has not restarted yet");
	if (incarnation_of(own) <= incarnation_of(before))
		return false;
	if (lost_database(before, own, text))
		return false;
	snprintf(text, RESTART_TEXT_BYTES, "its Redis gateway is unhealthy");
	return !json_is_true(part(before, CTL_FIELD_REDIS, CTL_FIELD_HEALTHY)) ||
	       !json_is_false(part(own, CTL_FIELD_REDIS, CTL_FIELD_HEALTHY));
}

/*
 * Wait until the lock is held and all nodes are healthy. If `before` is not NULL, it is the node's
 * status before a restart, which must also be complete.
 */
static int await_healthy(struct restart *r, uint64_t node, const json_t *before)
{
	const char *name = members_name(r->plan, node);
	struct waiter waiter = waiter_start(r->wait_ms, WAITER_BACKOFF);
	char text[HTTP_CLIENT_ERROR_BYTES];

	for (;;) {
		int rc = restart_lock_hold(&r->lock, text);

		if (rc == CTL_EXIT_CONFLICT)
			return fail(name, "another rolling restart has taken over the lock");
		restart_refresh(r);
		const json_t *own = restart_own_status(r, node);

		if (kv_signal_caught())
			return fail(name, "interrupted by a signal");
		if (!rc && restart_all_healthy(r, text) &&
		    (r->force || standbys_are_warm(r, text)) &&
		    (!before || is_back(before, own, text)) &&
		    (!before || r->force || recorders_are_ready(r) ||
		     clock_now_ms() - waiter.started_ms >= r->wait_ms / 2))
			return CTL_EXIT_OK;
		if (members_state_is(own, CTL_STATE_FAILED) ||
		    members_state_is(own, CTL_STATE_DISK_FAILED))
			return fail(name,
				    ask_text(json_array_get(
						     json_object_get(own, CTL_FIELD_WARNINGS), 0),
					     CTL_FIELD_TEXT, text));
		if (!waiter_pause(&waiter))
			return fail(name, text);
	}
}

/* Restart one node of a healthy cluster, and wait until all nodes are healthy again. */
static int restart_one(struct restart *r, uint64_t node)
{
	const char *name = members_name(r->plan, node);
	char text[HTTP_CLIENT_ERROR_BYTES] = "it has left the cluster";
	int rc = r->prepare ? r->prepare(r, node) : CTL_EXIT_OK;

	if (!rc)
		rc = await_healthy(r, node, NULL);
	if (rc)
		return rc;
	uint64_t began_ms = clock_now_ms();

	if (!r->force && !can_spare(r, 1u << node))
		return fail(name, "the cluster can no longer serve without it");
	json_t *before = json_deep_copy(restart_own_status(r, node));

	output_note("%s: restarting", name);
	if (before && r->act)
		rc = r->act(r, node);
	else if (!before || restart_lock_restart(&r->lock, ask_text(before, "socket", ""), text))
		rc = fail(name, text);
	if (!rc)
		rc = await_healthy(r, node, before);
	json_decref(before);
	if (!rc)
		output_note("%s: healthy after %.1f s", name,
			    (double)(clock_now_ms() - began_ms) / MSEC_PER_SEC);
	return rc;
}

/* The leader and the holder of the gateway's address restart last, so each role moves once. */
static int turn_of(const struct restart *r, const json_t *member)
{
	const json_t *first = json_array_get(json_object_get(r->plan, "addresses"), 0);

	if (json_is_null(json_object_get(first, "database")) &&
	    json_equal(json_object_get(first, "holder"), json_object_get(member, "node")))
		return 2;
	return json_is_true(json_object_get(member, "leader"));
}

int restart_all(struct restart *r)
{
	const json_t *member;
	int rc = CTL_EXIT_OK;
	size_t i;

	for (int turn = 0; turn < 3; turn++) {
		json_array_foreach(json_object_get(r->plan, CTL_FIELD_MEMBERS), i, member)
		{
			if (rc || turn_of(r, member) != turn ||
			    !(r->nodes >> members_number(member) % NODES_MAX & 1))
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

int restart_open(const struct ctl_call *call, struct restart *r)
{
	uint64_t wait_ns = WAIT_NS;
	int rc = args_duration(call, "wait",
			       (struct ctl_range) { NSEC_PER_MSEC, SEC_PER_DAY * NSEC_PER_SEC },
			       &wait_ns);

	*r = (struct restart) { .wait_ms = wait_ns / NSEC_PER_MSEC,
				.force = args_option(call, "force") != NULL,
				.nodes = UINT32_MAX };
	restart_lock_init(&r->lock);
	if (!rc)
		rc = ask_sockets(call, &r->sockets);
	if (!rc)
		restart_refresh(r);
	return rc;
}

void restart_close(struct restart *r)
{
	restart_lock_release(&r->lock);
	json_decref(r->sockets);
	json_decref(r->answers);
	json_decref(r->plan);
	if (kv_signal_caught()) /* scripts expect termination by the signal */
		raise(kv_signal_caught());
}

int restart_cluster(const struct ctl_call *call)
{
	uint64_t began_ms = clock_now_ms();
	struct restart r;
	int rc = restart_open(call, &r);

	if (!rc && !r.plan) {
		rc = ask_cluster(call, &r.plan);
		restart_refresh(&r);
	}
	if (!rc)
		rc = restart_take_lock(&r);
	if (!rc)
		rc = restart_check(call, &r);
	if (!rc)
		rc = restart_all(&r);
	restart_close(&r);
	return rc ? rc : change_report(call, "all restarted", began_ms);
}
