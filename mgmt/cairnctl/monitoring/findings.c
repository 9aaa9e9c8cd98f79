/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/findings.h"

#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/common/problem.h"
#include "replication/core/types.h"

enum rank { RANK_CAUSE, RANK_CLUSTER, RANK_OWN, RANK_PEER, RANK_NOTICE, RANK_COUNT };

struct merge {
	const struct status_set *answers;
	const struct node_status *best;
	json_t *ranked[RANK_COUNT];
};

static bool has_id(const json_t *finding, enum problem_id id)
{
	char code[16];

	return strcmp(ask_text(finding, CTL_FIELD_ID, ""), problem_code(id, code)) == 0;
}

static bool is_about_cluster(const json_t *w)
{
	return has_id(w, PROBLEM_NO_QUORUM) || has_id(w, PROBLEM_READ_ONLY) ||
	       has_id(w, PROBLEM_RECOVERING) || has_id(w, PROBLEM_UNRESTORED) ||
	       has_id(w, PROBLEM_AWAITING_NODES) || has_id(w, PROBLEM_AWAITING_FOUNDERS) ||
	       has_id(w, PROBLEM_VIEW_STUCK);
}

static bool is_guess(const json_t *w)
{
	return has_id(w, PROBLEM_PEERS_NOT_LINKED) || has_id(w, PROBLEM_NODE_OUT);
}

/* A report of a cut link concerns two nodes, so it may name neither as its subject. */
static bool is_observation(const json_t *w)
{
	return json_object_get(w, CTL_FIELD_ABOUT) || has_id(w, PROBLEM_LINK_CUT);
}

static bool same_field(const json_t *a, const json_t *b, const char *name)
{
	return json_equal(json_object_get(a, name), json_object_get(b, name));
}

static json_t *find_equal(const struct merge *m, const json_t *finding)
{
	for (enum rank rank = 0; rank < RANK_COUNT; rank++)
		for (size_t i = 0; i < json_array_size(m->ranked[rank]); i++) {
			json_t *other = json_array_get(m->ranked[rank], i);

			if (same_field(other, finding, CTL_FIELD_ID) &&
			    same_field(other, finding, CTL_FIELD_TEXT) &&
			    (same_field(other, finding, CTL_FIELD_CURE) || rank == RANK_CLUSTER ||
			     rank == RANK_PEER))
				return other;
		}
	return NULL;
}

/* In a removed node's own fix, HOST is its machine. Elsewhere it is one that the user chooses. */
static json_t *complete_fix(const struct node_status *answer, const json_t *w, const char *cure)
{
	const char *host = hosts_name(answer->socket), *at;
	json_t *fix = json_string(cure);

	while (host && has_id(w, PROBLEM_REMOVED) && (at = strstr(cure, " HOST"))) {
		const char *text = json_string_value(fix);
		json_t *next = json_sprintf("%.*s %s%s", (int)(strlen(text) - strlen(at)), text,
					    host, at + strlen(" HOST"));

		json_decref(fix);
		fix = next;
		cure = at + strlen(" HOST");
	}
	return fix;
}

/* `cure` replaces the warning's fix unless it is NULL. */
static void add(struct merge *m, enum rank rank, const struct node_status *answer, const json_t *w,
		const char *cure)
{
	const char *name = node_status_text_or(answer->node.name, "-");
	json_t *finding =
		json_pack("{s:[s], s:s, s:s, s:o, s:O*}", "nodes", name, CTL_FIELD_ID,
			  ask_text(w, CTL_FIELD_ID, "-"), CTL_FIELD_TEXT,
			  ask_text(w, CTL_FIELD_TEXT, ""), CTL_FIELD_CURE,
			  complete_fix(answer, w, cure ? cure : ask_text(w, CTL_FIELD_CURE, "-")),
			  CTL_FIELD_ABOUT, json_object_get(w, CTL_FIELD_ABOUT));
	json_t *equal = find_equal(m, finding), *names = json_object_get(equal, "nodes");
	const char *last = json_string_value(json_array_get(names, json_array_size(names) - 1));

	if (!equal)
		json_array_append(m->ranked[rank], finding);
	else if (rank != RANK_CLUSTER && rank != RANK_PEER && strcmp(last, name) != 0)
		json_array_append_new(names, json_string(name));
	json_decref(finding);
}

/* Returns whether every node that the cluster misses was stopped by an operator. */
static bool only_stopped_are_missing(const struct merge *m)
{
	bool any = false;

	MEMBER_STATUS_FOREACH (member, m->best) {
		if (member->is_heard)
			continue;
		if (!node_status_is(members_own_status(m->answers, member->node),
				    CTL_STATE_STOPPED))
			return false;
		any = true;
	}
	return any;
}

static bool is_listed(const json_t *list, const json_t *w)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *other = json_array_get(list, i);

		if (same_field(other, w, CTL_FIELD_ID) &&
		    (!json_object_get(w, CTL_FIELD_ABOUT) || same_field(other, w, CTL_FIELD_ABOUT)))
			return true;
	}
	return false;
}

/* The usual fixes of these findings suggest a disaster recovery. */
static void add_cluster_finding(struct merge *m, const struct node_status *answer, const json_t *w)
{
	bool lacks_nodes = has_id(w, PROBLEM_NO_QUORUM) || has_id(w, PROBLEM_RECOVERING);

	if (answer != m->best && has_id(w, PROBLEM_NO_QUORUM) && members_have_quorum(m->best))
		add(m, RANK_CAUSE, answer, w,
		    "the other nodes have a quorum, so check this node's network link");
	else if (answer == m->best || !(lacks_nodes || has_id(w, PROBLEM_READ_ONLY) ||
					is_listed(m->ranked[RANK_CLUSTER], w)))
		add(m, RANK_CLUSTER, answer, w,
		    lacks_nodes && only_stopped_are_missing(m) ? "start the stopped nodes" : NULL);
}

/* The best informed node observes its peers. Any other node counts only for itself. */
static void add_observation(struct merge *m, const struct node_status *answer, const json_t *w)
{
	const json_t *about = json_object_get(w, CTL_FIELD_ABOUT);
	const struct node_status *own =
		about ? members_own_status(m->answers, (uint64_t)json_integer_value(about)) : NULL;
	bool reports_own_cause =
		members_is_down(own) && json_array_size(node_status_or_empty(own)->warnings) > 0;

	if (own != answer && is_guess(w) && reports_own_cause)
		return;
	if (answer == m->best || !m->best || (own == answer && !is_listed(m->ranked[RANK_PEER], w)))
		add(m, RANK_PEER, answer, w, NULL);
}

static void add_answer(struct merge *m, const struct node_status *answer)
{
	const json_t *w;
	size_t i;

	json_array_foreach(answer->warnings, i, w)
	{
		if (is_about_cluster(w))
			add_cluster_finding(m, answer, w);
		else if (is_observation(w))
			add_observation(m, answer, w);
		else
			add(m, members_is_down(answer) ? RANK_CAUSE : RANK_OWN, answer, w, NULL);
	}
	json_array_foreach(answer->notices, i, w)
	{
		add(m, RANK_NOTICE, answer, w, NULL);
	}
}

json_t *findings_merge(const struct status_set *answers)
{
	struct merge m = { .answers = answers, .best = answers->best };
	json_t *findings = json_array();

	for (enum rank rank = 0; rank < RANK_COUNT; rank++)
		m.ranked[rank] = json_array();
	if (m.best)
		add_answer(&m, m.best);
	STATUS_SET_FOREACH (answer, answers)
		if (answer != m.best)
			add_answer(&m, answer);
	for (enum rank rank = 0; rank < RANK_COUNT; rank++) {
		json_array_extend(findings, m.ranked[rank]);
		json_decref(m.ranked[rank]);
	}
	return findings;
}
