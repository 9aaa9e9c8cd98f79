/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_raft.h"

#include <stdlib.h>

#include "replication/core/crc.h"
#include "replication/core/replica_common.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/core/wire/wire.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

struct sim_rafts {
	uint32_t count;
	struct sim_group group[SIM_GROUPS_MAX];
};

struct sim_rafts *sim_raft_create(void)
{
	return calloc(1, sizeof(struct sim_rafts));
}

void sim_raft_destroy(struct sim_rafts *rafts)
{
	for (uint32_t i = 0; rafts && i < SIM_GROUPS_MAX; i++)
		free(rafts->group[i].log);
	free(rafts);
}

/*
 * entry_at: makes room as the log grows. If a table ended before the log does, what was seen last
 * would pass for the newest: members that have left long ago would still be counted on.
 */
static struct sim_log_entry *entry_at(struct sim_group *g, uint64_t index)
{
	uint64_t room = max_u64(g->room, 1024);

	index -= g->first;
	must(index < SIM_LOG_MAX);
	while (room <= index)
		room *= 2;
	if (room != g->room) {
		g->log = realloc(g->log, room * sizeof(g->log[0]));
		must(g->log != NULL);
		memset(g->log + g->room, 0, (room - g->room) * sizeof(g->log[0]));
		g->room = room;
	}
	return &g->log[index];
}

/* Return a copy of an entry, which is all zero if no node has shown it. */
static struct sim_log_entry entry_of(const struct sim_group *g, uint64_t index)
{
	return index - g->first < g->room ? g->log[index - g->first] : (struct sim_log_entry) { 0 };
}

static void clear(struct sim_group *g)
{
	if (g->room != 0)
		memset(g->log, 0, g->room * sizeof(g->log[0]));
	g->first = g->committed = g->data_index = g->elections = 0;
	g->conf = (struct raft_conf) { 0 };
	g->conf_index = g->leader_term = 0;
	g->have_voted = g->awaited = 0;
	memset(g->leader, 0, sizeof(g->leader));
	memset(g->member, 0, sizeof(g->member));
}

void sim_raft_reset(struct sim_rafts *rafts, uint32_t groups)
{
	for (uint32_t i = 0; i < SIM_GROUPS_MAX; i++)
		clear(&rafts->group[i]);
	rafts->count = groups;
}

void sim_raft_recovered(struct sim_rafts *rafts, uint32_t group, uint64_t index,
			const struct raft_conf *conf, uint8_t survivors)
{
	struct sim_group *g = &rafts->group[group];

	clear(g);
	g->first = g->committed = g->conf_index = index;
	g->conf = *conf;
	g->awaited = survivors & (uint8_t)~conf->voters;
}

bool sim_raft_awaits_survivors(const struct sim_rafts *rafts, uint32_t group)
{
	return rafts->group[group].awaited != 0;
}

uint64_t sim_raft_first(const struct sim_rafts *rafts, uint32_t group)
{
	return rafts->group[group].first;
}

uint64_t sim_raft_committed(const struct sim_rafts *rafts, uint32_t group)
{
	return rafts->group[group].committed;
}

uint32_t sim_raft_term(const struct sim_rafts *rafts, uint32_t group, uint64_t index)
{
	return entry_of(&rafts->group[group], index).term;
}

uint64_t sim_raft_held(const struct sim_rafts *rafts, uint32_t group, uint8_t node)
{
	return rafts->group[group].member[node].held.index;
}

uint64_t sim_raft_elections(const struct sim_rafts *rafts)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < rafts->count; i++)
		sum += rafts->group[i].elections;
	return sum;
}

uint64_t sim_raft_elections_of(const struct sim_rafts *rafts, uint32_t group)
{
	return rafts->group[group].elections;
}

uint32_t sim_raft_counts_on(const struct sim_rafts *rafts, uint8_t node)
{
	for (uint32_t i = SIM_GROUP_VIEW + 1; i < rafts->count; i++) {
		const struct raft_conf *c = &rafts->group[i].conf;

		if ((c->voters | c->voters_old | c->learners) >> node & 1)
			return i;
	}
	return 0;
}

static const char *group_name(uint32_t group, char out[16])
{
	snprintf(out, 16, group == SIM_GROUP_VIEW ? "views" : "shard %u", (uint16_t)(group - 1));
	return out;
}

/* hash_of: what all must agree on; a witness's copy has lost the data, and says nothing of it. */
static uint64_t hash_of(const struct raft_entry *e)
{
	uint64_t hash = (uint64_t)e->kind << 56 | e->term;

	return hash ^ (uint64_t)crc32c(e->data, e->bytes) << 24 ^ (uint64_t)e->bytes << 8;
}

/* see_conf: this one is committed. */
static void see_conf(struct sim_group *g, uint64_t index, const struct raft_conf *conf)
{
	if (index <= g->conf_index)
		return;
	g->conf_index = index;
	g->conf = *conf;
	if (conf->voters_old == 0)
		g->awaited &= (uint8_t)~conf->voters;
}

/* see_committed: R-STATE-SAFE: what is committed at one index is the same at all, for ever. */
static void see_committed(struct sim *s, uint8_t node, uint32_t group, const struct raft *r,
			  uint64_t index)
{
	struct sim_group *g = &s->rafts->group[group];
	struct sim_log_entry *kept = entry_at(g, index);
	struct raft_conf conf;
	struct raft_entry e;
	char name[16];

	raft_entry(r, index, &e);
	if (e.kind == RAFT_ENTRY_CONF && raft_conf_decode(e.data, &conf))
		see_conf(g, index, &conf);
	if (e.kind == RAFT_ENTRY_DATA)
		g->data_index = max_u64(g->data_index, index);
	if (kept->term == 0)
		kept->term = e.term;
	if (kept->hash == 0 && !(e.flags & RAFT_STRIPPED))
		kept->hash = hash_of(&e);
	if ((kept->term != e.term || (!(e.flags & RAFT_STRIPPED) && kept->hash != hash_of(&e))) &&
	    !sim_loss_explains(s, node, group))
		sim_violation(s,
			      "R-STATE-SAFE: %s: node %u has committed another entry at index "
			      "%llu (term %u, was %u)",
			      group_name(group, name), node, (unsigned long long)index, e.term,
			      kept->term);
}

/* hold: a disk that is replaced later was a copy all the same. */
static void hold(struct sim_raft_member *m, uint64_t index, uint32_t term)
{
	struct sim_held *acked = &m->acked_in[term % SIM_TERMS_KEPT];

	if (term != acked->term || index > acked->index)
		*acked = (struct sim_held) { index, term };
	if (term > m->held.term || (term == m->held.term && index > m->held.index))
		m->held = (struct sim_held) { index, term };
}

/* see_durable: what its disk holds for sure. */
static void see_durable(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	uint64_t index = raft_match(r, node);
	struct raft_entry e;

	if (index <= raft_base(r))
		return;
	raft_entry(r, index, &e);
	hold(&s->rafts->group[group].member[node], index, e.term);
}

/* A response to a newer leader does not withdraw an acknowledgement to the leader of `term`. */
static bool holds(const struct sim_group *g, uint32_t node, uint64_t index, uint32_t term)
{
	const struct sim_raft_member *m = &g->member[node];
	const struct sim_held *acked = &m->acked_in[term % SIM_TERMS_KEPT];

	return (m->held.index >= index && m->held.term >= entry_of(g, index).term) ||
	       (acked->index >= index && acked->term == term);
}

/* copies_of: disks of data nodes, learners too, that hold the committed entry (log matching). */
static uint32_t copies_of(const struct sim_group *g, const struct raft *r, uint64_t index)
{
	const struct raft_conf *c = raft_conf(r);
	uint8_t data = (c->voters | c->voters_old | c->learners) & (uint8_t)~c->witnesses;
	uint32_t copies = 0;

	for (uint32_t n = 0; n < NODES_MAX; n++)
		copies += (data >> n & 1) && holds(g, n, index, raft_term(r));
	return copies;
}

static uint8_t copies_wanted(struct sim *s, uint8_t node, uint32_t group)
{
	const struct replica *r =
		group == SIM_GROUP_VIEW ? NULL : sim_node_replica(s, node, (uint16_t)(group - 1));

	return r ? replica_view(r)->copies_min : 0;
}

/* look_copies: M-MIN-SIZE: what a leader commits is on as many disks as its view asks for. */
static void look_copies(struct sim *s, uint8_t node, uint32_t group, const struct raft *r,
			uint64_t index)
{
	struct sim_group *g = &s->rafts->group[group];
	uint32_t wanted = copies_wanted(s, node, group);
	struct raft_entry e;
	uint32_t copies;
	char name[16];

	if (wanted > g->member[node].copies)
		wanted = g->member[node].copies; /* the view may be of this very round */
	raft_entry(r, index, &e);
	if (e.kind != RAFT_ENTRY_DATA || wanted < 2 || raft_role(r) != RAFT_LEADER ||
	    raft_conf_index(r) > g->member[node].commit)
		return;
	copies = copies_of(g, r, index);
	if (copies < wanted)
		sim_violation(s,
			      "M-MIN-SIZE: %s: node %u commits entry %llu with %u copies, %u "
			      "are asked for",
			      group_name(group, name), node, (unsigned long long)index, copies,
			      wanted);
}

/*
 * decided_in: the first to know is the leader whose followers' disks decided it; perhaps it stepped
 * down in the same round, and what it counted was an entry of its own term (5.4.2).
 */
static uint32_t decided_in(const struct raft *r)
{
	struct raft_entry e;

	if (raft_role(r) == RAFT_LEADER || raft_commit(r) <= raft_base(r))
		return raft_term(r);
	raft_entry(r, raft_commit(r), &e);
	return e.term;
}

static void look_commit(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	struct sim_group *g = &s->rafts->group[group];
	struct sim_raft_member *m = &g->member[node];
	uint64_t commit = raft_commit(r);
	char name[16];

	if (commit < m->commit)
		sim_violation(s, "R-STATE-SAFE: %s: node %u takes its commit index back to %llu",
			      group_name(group, name), node, (unsigned long long)commit);
	for (uint64_t i = max_u64(max_u64(m->commit, g->first), raft_base(r)) + 1;
	     i <= commit && !s->violated; i++)
		see_committed(s, node, group, r, i);
	for (uint64_t i = max_u64(g->committed, raft_base(r)) + 1;
	     i <= commit && group != SIM_GROUP_VIEW && !s->violated; i++)
		look_copies(s, node, group, r, i);
	m->commit = commit;
	/* The one that the first log begins with is no entry, and others may have left the log. */
	if (raft_conf_index(r) <= commit)
		see_conf(g, raft_conf_index(r), raft_conf(r));
	g->have_voted = (g->have_voted & (uint8_t)~g->conf.learners) | g->conf.voters;
	for (uint64_t i = g->committed + 1; i <= commit; i++)
		entry_at(g, i)->decided = decided_in(r);
	g->committed = max_u64(g->committed, commit);
}

static bool has_all_data(const struct sim_group *g, const struct raft *r)
{
	struct raft_entry e;

	if (g->data_index <= raft_base(r))
		return true;
	if (g->data_index > raft_last(r))
		return false;
	raft_entry(r, g->data_index, &e);
	return e.term == entry_of(g, g->data_index).term;
}

/*
 * An entry without client data may have its second copy on a witness. The cluster waits for a
 * witness only until the timer expires.
 */
static bool is_loss_explained(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	const struct sim_group *g = &s->rafts->group[group];

	if (group != SIM_GROUP_VIEW && g->conf.witnesses != 0 && has_all_data(g, r))
		s->loss.is_guarded = false;
	return sim_loss_explains(s, node, group);
}

/*
 * look_complete: R-LEADER-COMPLETE: who leads has all that was committed in terms before its own.
 * Votes that come late may still make a leader of an old term: it may miss what was committed after
 * that, older entries among it. A node whose disk has lost a whole term may win that term again,
 * and then also lacks what it had committed in it.
 */
static void look_complete(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	struct sim_group *g = &s->rafts->group[group];
	uint64_t due = g->committed;
	struct raft_entry e;
	char name[16];

	while (due > g->first && entry_of(g, due).decided > raft_term(r))
		due--;
	if (raft_last(r) < due) {
		if (is_loss_explained(s, node, group, r))
			return;
		sim_violation(s,
			      "R-LEADER-COMPLETE: %s: node %u leads in term %u with entries up "
			      "to %llu, %llu are committed",
			      group_name(group, name), node, raft_term(r),
			      (unsigned long long)raft_last(r), (unsigned long long)due);
		return;
	}
	if (due <= raft_base(r) || entry_of(g, due).term == 0)
		return;
	raft_entry(r, due, &e);
	if (e.term != entry_of(g, due).term && !is_loss_explained(s, node, group, r))
		sim_violation(s,
			      "R-LEADER-COMPLETE: %s: node %u leads in term %u with another "
			      "entry at %llu",
			      group_name(group, name), node, raft_term(r), (unsigned long long)due);
}

/* look_leader: R-ONE-LEADER. */
static void look_leader(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	struct sim_group *g = &s->rafts->group[group];
	uint32_t term = raft_term(r);
	uint64_t *leader = &g->leader[term % SIM_TERMS_KEPT];
	char name[16];

	if (*leader >> 8 != term) {
		*leader = (uint64_t)term << 8 | node;
		g->elections++;
		g->leader_term = max_u32(g->leader_term, term);
		sim_trace(s, "%s: node %u leads in term %u", group_name(group, name), node, term);
	}
	if ((*leader & 0xff) != node && !sim_loss_explains(s, node, group))
		sim_violation(s, "R-ONE-LEADER: %s: nodes %u and %u lead in term %u",
			      group_name(group, name), (uint32_t)(*leader & 0xff), node, term);
	look_complete(s, node, group, r);
}

void sim_raft_look(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	struct sim_raft_member *m = &s->rafts->group[group].member[node];
	bool led = m->role == RAFT_LEADER && m->term == raft_term(r);
	char name[16];

	if (raft_term(r) < m->term)
		sim_violation(s, "R-TERM-MONO: %s: node %u goes from term %u to %u",
			      group_name(group, name), node, m->term, raft_term(r));
	m->term = raft_term(r);
	m->role = (uint8_t)raft_role(r);
	see_durable(s, node, group, r);
	if (m->role == RAFT_LEADER && !led)
		look_leader(s, node, group, r);
	if (raft_commit(r) != m->commit)
		look_commit(s, node, group, r);
	m->copies = copies_wanted(s, node, group);
	sim_voters_check(s, node, group, r, &m->voters_wait);
}

/* on_vote: R-VOTE-ONCE, over restarts, too. */
static void on_vote(struct sim *s, uint8_t node, uint8_t candidate, uint32_t group, uint32_t term)
{
	struct sim_raft_member *m = &s->rafts->group[group].member[node];
	uint64_t *vote = &m->vote[term % SIM_TERMS_KEPT];
	uint64_t cast = (uint64_t)term << 8 | candidate;
	char name[16];

	if (*vote >> 8 == term && *vote != cast)
		sim_violation(s, "R-VOTE-ONCE: %s: node %u votes for %u and for %u in term %u",
			      group_name(group, name), node, (uint32_t)(*vote & 0xff), candidate,
			      term);
	*vote = cast;
	m->promised_term = (uint32_t)max_u64(m->promised_term, term);
}

void sim_raft_frame(struct sim *s, uint8_t node, const struct wire_header *h, uint32_t group,
		    const struct raft_message *m)
{
	struct sim_raft_member *member = &s->rafts->group[group].member[node];
	bool accepts = !(m->flags & RAFT_REJECT);

	if (m->type == RAFT_VOTE_ACK && accepts)
		on_vote(s, node, h->to, group, m->term);
	else if (m->type == RAFT_VOTE)
		on_vote(s, node, node, group, m->term);
	if ((m->type != RAFT_APPEND_ACK && m->type != RAFT_HEARTBEAT_ACK) || !accepts)
		return;
	if (m->flags & RAFT_VOID)
		return; /* what is committed, not what it has */
	if (m->term > member->acked_term) {
		member->acked_term = m->term;
		member->acked = 0;
	}
	if (m->term == member->acked_term)
		member->acked = max_u64(member->acked, m->index);
	hold(member, m->index, m->term);
}

void sim_raft_started(struct sim *s, uint8_t node, uint32_t group, const struct raft *r)
{
	struct sim_group *g = &s->rafts->group[group];
	struct sim_raft_member *m = &g->member[node];
	char name[16];

	/* An entry of the term in which it was acknowledged, committed: it can never have gone. */
	if (m->acked != 0 && m->acked <= g->committed &&
	    entry_of(g, m->acked).term == m->acked_term && raft_last(r) < m->acked)
		sim_violation(s,
			      "R-DURABLE-ACK: %s: node %u has acknowledged entries up to %llu "
			      "and comes back with %llu",
			      group_name(group, name), node, (unsigned long long)m->acked,
			      (unsigned long long)raft_last(r));
	if (raft_term(r) < m->promised_term)
		sim_violation(s,
			      "R-DURABLE-ACK: %s: node %u has voted in term %u and comes back "
			      "in term %u",
			      group_name(group, name), node, m->promised_term, raft_term(r));
	m->term = raft_term(r);
	m->role = RAFT_FOLLOWER;
	m->copies = 0;
	m->commit = 0;
	look_commit(s, node, group, r);
}

void sim_raft_lied(struct sim *s, uint8_t node)
{
	for (uint32_t i = 0; i < s->rafts->count; i++) {
		struct sim_raft_member *m = &s->rafts->group[i].member[node];
		struct sim_held held = m->held;

		memset(m, 0, sizeof(*m));
		m->held = held;
		m->forgotten_term = s->rafts->group[i].leader_term;
	}
}

bool sim_raft_lost_vote_matters(const struct sim_rafts *rafts, uint32_t group, uint8_t node)
{
	const struct sim_group *g = &rafts->group[group];

	return entry_of(g, g->committed).decided < g->member[node].forgotten_term;
}

uint8_t sim_raft_voters(const struct sim_rafts *rafts, uint32_t group)
{
	return rafts->group[group].conf.voters | rafts->group[group].conf.voters_old;
}

uint8_t sim_raft_removed_voters(const struct sim *s)
{
	const struct sim_group *g = &s->rafts->group[SIM_GROUP_VIEW];

	return g->have_voted & (uint8_t) ~(g->conf.voters | g->conf.learners);
}

void sim_raft_applied(struct sim *s, uint8_t node, uint32_t group, uint64_t index, uint32_t digest)
{
	struct sim_log_entry *kept;
	char name[16];

	if (index < sim_raft_first(s->rafts, group))
		return;
	kept = entry_at(&s->rafts->group[group], index);
	if (kept->state == 0)
		kept->state = digest;
	if (kept->state != digest)
		sim_violation(s, "C-EQUAL: %s: node %u has another state than others at index %llu",
			      group_name(group, name), node, (unsigned long long)index);
}

void sim_raft_shown(struct sim_rafts *rafts, uint32_t group, uint64_t index, uint32_t key,
		    bool deleted)
{
	struct sim_log_entry *kept;

	if (index < sim_raft_first(rafts, group))
		return;
	kept = entry_at(&rafts->group[group], index);
	kept->key = (uint8_t)(key + 1);
	kept->deleted = deleted;
}

uint32_t sim_raft_key(const struct sim_rafts *rafts, uint32_t group, uint64_t index,
		      bool *ret_deleted)
{
	struct sim_log_entry kept = entry_of(&rafts->group[group], index);

	if (kept.key == 0)
		return SIM_NONE;
	*ret_deleted = kept.deleted;
	return kept.key - 1u;
}
