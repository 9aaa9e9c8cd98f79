/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/restart.h"

#include <signal.h>
#include <string.h>

#include "mgmt/cli/change.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/outage.h"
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
	status_set_free(r->answers);
	r->answers = ask_statuses(r->sockets);
	if (!r->plan)
		r->plan = node_status_ref(r->answers->best);
}

const struct node_status *restart_own_status(const struct restart *r, uint64_t node)
{
	const char *cluster = node_status_or_empty(r->plan)->cluster.id;

	STATUS_SET_FOREACH (answer, r->answers)
		if (cluster[0] && strcmp(answer->cluster.id, cluster) == 0 &&
		    answer->node.id == node)
			return answer;
	return NULL;
}

static bool in_service(const char *state)
{
	return strcmp(state, CTL_STATE_SERVING) == 0 || strcmp(state, CTL_NODE_VOTING) == 0 ||
	       strcmp(state, CTL_NODE_LEARNER) == 0;
}

/*
 * Whether the node and all healthy peers agree that its current incarnation is in service. If not,
 * `text` gives the reason.
 */
static bool is_healthy(const struct restart *r, const struct member_status *member,
		       char text[RESTART_TEXT_BYTES])
{
	const char *name = member->name;
	const struct node_status *own = node_status_or_empty(restart_own_status(r, member->node));

	snprintf(text, RESTART_TEXT_BYTES, "%s is %s", name,
		 node_status_text_or(own->state, ASK_UNREACHABLE));
	if (!in_service(own->state))
		return false;
	if (node_status_is(own, CTL_NODE_LEARNER))
		return true; /* no quorum depends on a learner */
	snprintf(text, RESTART_TEXT_BYTES, "%s is unhealthy", name);
	if (!own->is_healthy)
		return false;
	STATUS_SET_FOREACH (other, r->answers) {
		const struct member_status *seen =
			member_status_or_empty(members_at(other, member->node));
		uint64_t lag = other->lag[member->node % NODES_MAX];
		bool is_lagging = lag != STATUS_UNKNOWN && lag > LAG_MAX;

		if (!other->is_healthy)
			continue;
		snprintf(text, RESTART_TEXT_BYTES, "%s is %s according to %s", name,
			 in_service(seen->state) ? "catching up"
						 : node_status_text_or(seen->state, "unknown"),
			 other->node.name);
		if (!in_service(seen->state) || seen->incarnation != own->node.incarnation ||
		    is_lagging)
			return false;
	}
	return true;
}

bool restart_all_healthy(const struct restart *r, char text[RESTART_TEXT_BYTES])
{
	const struct node_status *best = r->answers->best;

	MEMBER_STATUS_FOREACH (member, best ? best : r->plan) {
		if (members_is_wanted(member) && !is_healthy(r, member, text))
			return false;
	}
	snprintf(text, RESTART_TEXT_BYTES, "a membership change is in progress");
	return best && members_settled(best);
}

bool restart_healthy_suffice(const struct restart *r)
{
	const struct node_status *best = node_status_or_empty(r->answers->best);
	char text[RESTART_TEXT_BYTES];
	uint64_t voters = 0, members = 0;

	MEMBER_STATUS_FOREACH (member, best) {
		if (!is_healthy(r, member, text))
			continue;
		voters += member->is_voter;
		members += member->is_data_member;
	}
	return voters > best->cluster.voters / 2 && members >= best->cluster.copies_min &&
	       members_settled(best);
}

/* Whether the cluster keeps serving while each of these nodes is down in turn. */
static bool can_spare(const struct restart *r, uint32_t nodes)
{
	struct problem p;

	for (uint64_t node = 0; node < NODES_MAX; node++)
		if ((nodes >> node & 1) && members_is_wanted(members_at(r->answers->best, node)) &&
		    outage_follows(r->answers, node, OUTAGE_STOP, &p))
			return false;
	return true;
}

/* Validate a node's configuration file, and add the node to those to lock. */
static int enlist(struct restart *r, const struct member_status *member)
{
	const char *name = member->name;
	const struct node_status *own = restart_own_status(r, member->node);
	const char *socket = own ? own->socket : NULL;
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
	const json_t *database;
	size_t k;

	STATUS_SET_FOREACH (answer, r->answers) {
		json_array_foreach(answer->hosted, k, database)
		{
			snprintf(text, RESTART_TEXT_BYTES,
				 "the hosted database %s is not ready on %s",
				 ask_text(database, "name", "?"), answer->node.name);
			if (json_is_true(json_object_get(database, "warming")))
				return false;
		}
	}
	return true;
}

/* Whether each node could take over a continuous backup that is working. */
static bool recorders_are_ready(const struct restart *r)
{
	STATUS_SET_FOREACH (answer, r->answers) {
		const json_t *b = answer->backups;

		if (json_object_get(b, "continuous_s") && !json_object_get(b, "late") &&
		    !json_object_get(b, "error") &&
		    strcmp(ask_text(json_object_get(b, "recorder"), "role", "joining"),
			   "joining") == 0)
			return false;
	}
	return true;
}

/* Whether a hosted database that was healthy on the node still exists, but is not healthy now. */
static bool lost_database(const struct node_status *before, const struct node_status *own,
			  char text[RESTART_TEXT_BYTES])
{
	const json_t *old, *now;
	size_t i, k;

	json_array_foreach(before->hosted, i, old)
	{
		json_array_foreach(own->hosted, k, now)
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
static bool is_back(const struct node_status *before, const struct node_status *own,
		    char text[RESTART_TEXT_BYTES])
{
	snprintf(text, RESTART_TEXT_BYTES, "it has not restarted yet");
	if (!own || own->node.incarnation <= before->node.incarnation)
		return false;
	if (lost_database(before, own, text))
		return false;
	snprintf(text, RESTART_TEXT_BYTES, "its Redis gateway is unhealthy");
	return !before->redis.is_healthy || !own->redis.is_unhealthy;
}

/*
 * Wait until the lock is held and all nodes are healthy. If `before` is not NULL, it is the node's
 * status before a restart, which must also be complete.
 */
static int await_healthy(struct restart *r, uint64_t node, const struct node_status *before)
{
	const char *name = members_name(r->plan, node);
	struct waiter waiter = waiter_start(r->wait_ms, WAITER_BACKOFF);
	char text[HTTP_CLIENT_ERROR_BYTES];

	for (;;) {
		int rc = restart_lock_hold(&r->lock, text);

		if (rc == CTL_EXIT_CONFLICT)
			return fail(name, "another rolling restart has taken over the lock");
		restart_refresh(r);
		if (kv_signal_caught())
			return fail(name, "interrupted by a signal");
		uint32_t remaining = r->nodes;
		int repair_rc = r->repair && !rc ? r->repair(r) : CTL_EXIT_OK;

		if (repair_rc)
			return repair_rc;
		if (r->nodes != remaining) {
			waiter = waiter_start(r->wait_ms, WAITER_BACKOFF);
			continue;
		}
		const struct node_status *own = restart_own_status(r, node);

		if (!rc && restart_all_healthy(r, text) &&
		    (r->force || standbys_are_warm(r, text)) &&
		    (!before || is_back(before, own, text)) &&
		    (!before || r->force || recorders_are_ready(r) ||
		     clock_now_ms() - waiter.started_ms >= r->wait_ms / 2))
			return CTL_EXIT_OK;
		if (node_status_is(own, CTL_STATE_FAILED) ||
		    node_status_is(own, CTL_STATE_DISK_FAILED))
			return fail(name,
				    ask_text(json_array_get(node_status_or_empty(own)->warnings, 0),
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
	if (rc || !(r->nodes >> node & 1))
		return rc;
	uint64_t began_ms = clock_now_ms();

	if (!r->force && !can_spare(r, 1u << node))
		return fail(name, "the cluster can no longer serve without it");
	const struct node_status *before = node_status_ref(restart_own_status(r, node));

	output_note("%s: restarting", name);
	if (before && r->act)
		rc = r->act(r, node);
	else if (!before || restart_lock_restart(&r->lock, before->socket, text))
		rc = fail(name, text);
	if (!rc)
		rc = await_healthy(r, node, before);
	node_status_unref(before);
	if (!rc)
		output_note("%s: healthy after %.1f s", name,
			    (double)(clock_now_ms() - began_ms) / MSEC_PER_SEC);
	return rc;
}

/* The leader and the holder of the gateway's address restart last, so each role moves once. */
static int turn_of(const struct restart *r, const struct member_status *member)
{
	const struct address_status *first = r->plan->address;

	if (r->plan->address_count > 0 && !first->database && first->holder == member->node)
		return 2;
	return member->is_leader;
}

int restart_all(struct restart *r)
{
	int rc = CTL_EXIT_OK;

	for (int turn = 0; turn < 3; turn++) {
		MEMBER_STATUS_FOREACH (member, r->plan) {
			if (rc || turn_of(r, member) != turn ||
			    !(r->nodes >> member->node % NODES_MAX & 1))
				continue;
			if (members_is_wanted(members_at(r->answers->best, member->node)))
				rc = restart_one(r, member->node);
			else
				output_note("%s: skipped because it is drained or being removed",
					    member->name);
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
	status_set_free(r->answers);
	node_status_unref(r->plan);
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
	if (!rc) {
		restart_refresh(&r);
		rc = restart_check(call, &r);
	}
	if (!rc)
		rc = restart_all(&r);
	restart_close(&r);
	return rc ? rc : change_report(call, "all restarted", began_ms);
}
