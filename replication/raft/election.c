/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Elections (Ongaro and Ousterhout 5.2, 5.4.1; dissertation 3.4, 3.10, 9.6).
 *
 *              timeout               a majority would vote        a majority voted
 *   FOLLOWER -----------> PRE_CANDIDATE -----------> CANDIDATE -----------> LEADER
 *      ^  |                                            ^   |                  |
 *      |  +------- the leader asks for it (3.10) ------+   | timeout:         |
 *      |                                                   | PRE_CANDIDATE    |
 *      +---- a leader is heard, a newer term, no quorum, the disk ------------+
 *
 * A voter promises a leader it hears not to vote for anybody else for election_ns (9.6); leases
 * rest on that (6.4.1). The one exception is a vote that the leader itself asked for. It names the
 * heartbeat round in which the leader did, and a voter that has heard a later round refuses: so the
 * leader can be sure, after a transfer that failed, that nobody will act on it any more.
 */
#include "replication/raft/raft_priv.h"

#define COLD_TERMS 64u /* more than the lost end of a log is likely to span */

/* This many election timeouts let the anchor's side repeat an election whose vote was split. */
#define CUT_OFF_ELECTIONS 3u

static const uint8_t raft_moves[] = {
	[RAFT_FOLLOWER] = 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_CANDIDATE,
	[RAFT_PRE_CANDIDATE] =
		1u << RAFT_FOLLOWER | 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_CANDIDATE,
	[RAFT_CANDIDATE] = 1u << RAFT_FOLLOWER | 1u << RAFT_PRE_CANDIDATE | 1u << RAFT_LEADER,
	[RAFT_LEADER] = 1u << RAFT_FOLLOWER,
};

void raft_election_move(struct raft *r, enum raft_role to)
{
	must(raft_moves[r->role] & 1u << to);
	r->role = to;
	r->tally = (struct raft_tally) { 0 };
	if (raft_suspect_flag(r) & RAFT_OLD_COPY)
		r->tally.stale = raft_bit(r->config.node);
}

void raft_election_rearm(struct raft *r, uint64_t least_ns)
{
	if (r->is_cut_off)
		least_ns = max_u64(least_ns, CUT_OFF_ELECTIONS * r->config.election_ns);
	r->election_at_ns = r->now_ns + least_ns + raft_random(r, r->config.election_ns);
}

/* raft_election_term: a new term begins here; what was of the old one is void. */
static void raft_election_term(struct raft *r, uint32_t term, uint8_t vote)
{
	r->term = term;
	r->vote = vote;
	r->hard_dirty = true;
	r->matched = r->commit;
	r->beat_round = r->early_last = 0;
	r->agreed = false;
	r->resign_to = RAFT_NODE_NONE;
	r->reject_due = r->ack_due = r->ack_now = r->beat_ack_due = false;
	r->asked_by = 0;
	for (uint8_t i = 0; i < NODES_MAX; i++) {
		r->peers[i].vote = RAFT_OWED_NOTHING;
		if (r->peers[i].pre_vote != RAFT_OWED_NOTHING)
			r->asked_by |= raft_bit(i);
	}
	r->counters.term_changes++;
}

/* raft_election_follow: a follower of nobody. */
static void raft_election_follow(struct raft *r)
{
	if (r->role == RAFT_LEADER) {
		r->counters.step_downs++;
		r->ready = r->settled = r->noop_due = r->round_wanted = false;
		r->beat_due = r->notice_due = r->leaving = r->regaining = r->sealed_peers = 0;
		r->lease_end_ns = r->relay_ns = r->relay_above = 0;
		r->transfer_to = RAFT_NODE_NONE;
		r->transfer_sent = r->transfer_due = false;
		r->matched = r->commit;
		raft_election_rearm(r, r->config.election_ns);
	}
	if (r->role != RAFT_FOLLOWER)
		raft_election_move(r, RAFT_FOLLOWER);
	if (r->leader != RAFT_NODE_NONE)
		raft_read_refuse_all(r);
	r->leader = RAFT_NODE_NONE;
}

void raft_election_adopt(struct raft *r, uint32_t term)
{
	must(term > r->term);
	raft_election_follow(r);
	raft_election_term(r, term, RAFT_NODE_NONE);
}

void raft_election_step_down(struct raft *r)
{
	must(r->role == RAFT_LEADER);
	raft_election_follow(r);
}

void raft_election_resign(struct raft *r)
{
	uint8_t best = raft_conf_best(r);
	uint64_t round = r->round;

	raft_election_step_down(r);
	r->resign_to = best;
	r->resign_id = round;
	/* The others first. */
	raft_election_rearm(r, 2 * r->config.election_ns);
}

bool raft_election_heard_leader(struct raft *r, uint8_t from, uint64_t round)
{
	bool alive = round > r->beat_round;

	if (r->role == RAFT_LEADER || (r->leader != RAFT_NODE_NONE && r->leader != from))
		return false;
	if (r->leader == RAFT_NODE_NONE && !alive)
		return false;
	if (r->role != RAFT_FOLLOWER)
		raft_election_move(r, RAFT_FOLLOWER);
	if (r->leader == RAFT_NODE_NONE) {
		raft_append_follow(r);
		r->leader = from;
		r->cold = false;
		r->relay_ns = 0;
		r->leader_down = false;
	}
	if (alive) {
		r->beat_round = max_u64(r->beat_round, round);
		r->protected_ns = r->now_ns + r->config.election_ns;
		r->promised_term = r->term;
		r->promised_round = round;
		raft_election_rearm(r, r->config.election_ns + r->patience_ns);
	}
	return true;
}

/*
 * raft_election_may: a voter with data. One that the newest conf leaves out still leads until that
 * is committed (4.2.2): perhaps nobody else has it, and others need its vote.
 */
static bool raft_election_may(const struct raft *r)
{
	uint8_t may = raft_voters(r) & (uint8_t)~r->conf.witnesses;
	struct raft_conf before;

	if (r->conf_index > r->commit) {
		raft_log_conf_at(r, r->conf_index - 1, &before);
		may |= (before.voters | before.voters_old) & (uint8_t)~before.witnesses;
		may &= (uint8_t)~r->conf.witnesses;
	}
	return may & raft_bit(r->config.node);
}

static bool raft_election_can_stand(const struct raft *r)
{
	if (r->failed || r->diverged || r->term >= RAFT_TERM_MAX || r->now_ns < r->silent_ns)
		return false;
	if ((r->config.passive || !raft_election_may(r) || r->stripped != 0) &&
	    !raft_relay_is_due(r))
		return false;
	if (r->is_void && !raft_relay_is_due(r))
		return false;
	if (r->lacks_vote && !raft_old_copy_votes_expired(r))
		return false;
	/* A snapshot that is not in place yet: what this node has is hard to say. */
	if (r->restoring != 0 || r->durable < r->base)
		return false;
	return r->now_ns < raft_disk_ns(r);
}

/*
 * An absent voter may have entries of terms that a restarted supporter's disk has lost.
 * If the group used such a term again, that voter would mistake its entries for the new ones. The
 * step varies, because the lost term may itself have followed such a step.
 */
static uint32_t next_term(const struct raft *r, bool skips)
{
	uint64_t step = COLD_TERMS + (r->config.seed + 97ull * r->config.incarnation) % 1024;

	return (uint32_t)min_u64(r->term + (skips ? step : 1), RAFT_TERM_MAX);
}

/*
 * If only one voter has a log, nothing shows whether its disk has lost terms. A learner that relays
 * does not know whether that disk was suspect.
 */
static bool is_term_unconfirmed(const struct raft *r)
{
	uint8_t self = raft_bit(r->config.node);
	uint8_t with_log = (r->tally.granted | self) & raft_voters(r);
	bool may_be_suspect = r->config.suspect || !(raft_voters(r) & self);

	return r->cold && may_be_suspect && raft_bits(with_log) == 1;
}

/* raft_election_campaign: a new term, its own vote (5.2). */
static void raft_election_campaign(struct raft *r, uint32_t term, bool by_transfer, uint64_t id)
{
	must(term > r->term);
	raft_election_move(r, RAFT_CANDIDATE);
	raft_election_term(r, term, r->config.node);
	r->leader = RAFT_NODE_NONE;
	r->by_transfer = by_transfer;
	r->transfer_id = id;
	r->retry_ns = r->now_ns;
	raft_election_rearm(r, r->config.election_ns);
	r->counters.elections++;
}

/* raft_election_stand: asks whether it could win before it disturbs anybody (9.6). */
static void raft_election_stand(struct raft *r)
{
	raft_election_move(r, RAFT_PRE_CANDIDATE);
	r->retry_ns = r->now_ns;
	r->counters.pre_votes++;
}

void raft_election_tick(struct raft *r)
{
	raft_election_follow(r);
	raft_election_rearm(r, r->config.election_ns);
	if (!raft_election_may(r))
		raft_relay_on_timeout(r);
	if (raft_election_can_stand(r))
		raft_election_stand(r);
}

/* raft_election_current: the candidate's log is not behind ours (5.4.1). */
static bool raft_election_current(const struct raft *r, const struct raft_message *m)
{
	uint32_t term = raft_log_term(r, r->last);

	if (m->index != 0 && m->index < r->newest_result) /* a sealed candidate sends 0 */
		return false;
	if (r->sealed_term > term)
		return m->log_term >= r->sealed_term;
	return m->log_term > term || (m->log_term == term && m->index >= r->last);
}

/* raft_election_promised: this node promised a leader to vote for nobody else yet (9.6). */
static bool raft_election_promised(const struct raft *r)
{
	return r->role == RAFT_LEADER || r->now_ns < r->protected_ns;
}

/* Whether this node has no log, although its ID may have voted and acknowledged entries. */
static bool is_blank(const struct raft *r)
{
	return r->conf.voters == 0 && !r->first_disk && !r->lacks_vote;
}

/*
 * A new voter's disk may lose its whole log unnoticed. Like an old copy, it can still vote for a
 * candidate that a blocking set has voted for. It helps to bootstrap a group only if the user has
 * set RAFT_BLANK alone, for an election that must be unanimous (membership/founding.h).
 */
static bool needs_no_memory(const struct raft_message *m)
{
	return (m->flags & RAFT_BLANK) && (m->log_term > 1 || !(m->flags & RAFT_OLD_COPY));
}

/*
 * raft_election_may_not_vote: it may have promised what it does not know of: it just started
 * (6.4.1), or its disk is a blank one, and others remember a vote of the last.
 */
static bool raft_election_may_not_vote(const struct raft *r, uint8_t from,
				       const struct raft_message *m)
{
	return r->now_ns < r->silent_ns || (is_blank(r) && !needs_no_memory(m)) ||
	       raft_old_copy_has_no_vote(r, from, m);
}

/*
 * raft_election_yield: all stand at once when they hear that their leader is down; they would each
 * have one vote. Of two the lower number goes on.
 */
static void raft_election_yield(struct raft *r, uint8_t to)
{
	if (r->role == RAFT_CANDIDATE || (r->role == RAFT_PRE_CANDIDATE && to > r->config.node))
		return;
	raft_election_follow(r);
	raft_election_rearm(r, r->config.election_ns);
	r->leader_down = false; /* once: it may hear nobody, and ask for ever */
}

/*
 * PreVote (9.6): a question. It changes nothing here but what is owed (R-PREVOTE-PURE), or, when
 * the leader is down, who else stands.
 */
void raft_election_on_pre_vote(struct raft *r, uint8_t from, const struct raft_message *m)
{
	struct raft_peer *p = &r->peers[from];
	bool yes = m->term > r->term && !raft_election_promised(r) && raft_election_current(r, m);

	if (!raft_election_current(r, m))
		raft_relay_on_shorter_log(r, m);
	if (raft_election_may_not_vote(r, from, m))
		return;
	r->asked_by |= raft_bit(from);
	p->pre_vote = yes ? RAFT_OWED_YES : RAFT_OWED_NO;
	p->pre_vote_term = m->term;
	p->pre_vote_id = (uint32_t)m->id;
	if (yes && r->leader_down)
		raft_election_yield(r, from);
}

/* raft_election_by_leader: the leader this voter has promised asked for this vote itself. */
static bool raft_election_by_leader(const struct raft *r, const struct raft_message *m)
{
	bool leads = r->role == RAFT_LEADER;
	uint64_t heard = leads ? r->round : r->promised_round;
	uint32_t term = leads ? r->term : r->promised_term;

	return (m->flags & RAFT_TRANSFER) && m->term == term + 1 && m->id >= heard;
}

/* RequestVote (5.2, 5.4.1). */
void raft_election_on_vote(struct raft *r, uint8_t from, const struct raft_message *m)
{
	bool promised = raft_election_promised(r) && !raft_election_by_leader(r, m);

	if (raft_election_may_not_vote(r, from, m))
		return;
	/* The promise holds in every term: a newer one may have been heard of in between. */
	if (promised && m->term == r->term && r->vote == RAFT_NODE_NONE)
		return;
	if (m->term > r->term) {
		if (promised)
			return; /* not even its term counts (9.6) */
		raft_election_adopt(r, m->term);
	}
	r->asked_by |= raft_bit(from);
	if (m->term < r->term || r->leader != RAFT_NODE_NONE || !raft_election_current(r, m) ||
	    (r->vote != RAFT_NODE_NONE && r->vote != from)) {
		r->peers[from].vote = RAFT_OWED_NO;
		r->counters.votes_refused++;
		return;
	}
	if (r->vote == RAFT_NODE_NONE) {
		r->vote = from;
		r->hard_dirty = true;
		r->counters.votes_granted++;
	}
	r->peers[from].vote = RAFT_OWED_YES;
	raft_election_rearm(r, r->config.election_ns);
}

void raft_peer_down(struct raft *r, uint8_t node, uint64_t now_ns)
{
	if (r->role != RAFT_FOLLOWER || r->leader != node)
		return;
	r->now_ns = max_u64(r->now_ns, now_ns);
	raft_election_follow(r);
	r->protected_ns = 0;
	r->leader_down = true;
	r->election_at_ns = r->now_ns;
}

static void count_vote(struct raft *r, uint8_t from, const struct raft_message *m)
{
	r->tally.granted |= m->flags & RAFT_BLANK ? 0 : raft_bit(from);
	r->tally.blank |= m->flags & RAFT_BLANK ? raft_bit(from) : 0;
	r->tally.suspect |= m->flags & RAFT_SUSPECT ? raft_bit(from) : 0;
	r->tally.stale |= m->flags & RAFT_OLD_COPY ? raft_bit(from) : 0;
	r->tally.cold |= m->flags & RAFT_COLD ? raft_bit(from) : 0;
	r->tally.pair |= m->flags & RAFT_PAIR ? raft_bit(from) : 0;
}

/* Answers: a promise of a vote is not a vote. */
void raft_election_on_vote_ack(struct raft *r, uint8_t from, const struct raft_message *m)
{
	if (m->flags & RAFT_REJECT) {
		if (m->type == RAFT_PRE_VOTE_ACK)
			raft_cold_start_on_refusal(r);
		if ((m->flags & RAFT_VOID) && raft_election_stands(r))
			r->tally.abstained |= raft_bit(from);
	} else if (m->type == RAFT_PRE_VOTE_ACK) {
		bool mine = r->role == RAFT_PRE_CANDIDATE && m->term == r->term + 1;

		/* An old copy may have led this very term: responses from that time must not count.
		 */
		mine &= !r->lacks_vote || m->id == r->config.incarnation;
		if (mine)
			count_vote(r, from, m);
	} else if (r->role == RAFT_CANDIDATE && m->term == r->term) {
		count_vote(r, from, m);
	}
}

/* TimeoutNow (3.10). */
void raft_election_on_timeout_now(struct raft *r, uint8_t from, const struct raft_message *m)
{
	if (r->role != RAFT_FOLLOWER || r->leader != from || m->term != r->term || r->lacks_vote)
		return;
	/* A late one: the leader has gone on since, and counts on our promise again. */
	if (m->id < r->beat_round || !raft_election_can_stand(r))
		return;
	raft_election_follow(r);
	raft_election_campaign(r, r->term + 1, true, m->id);
}

static void raft_election_lead(struct raft *r)
{
	raft_election_move(r, RAFT_LEADER);
	r->leader = r->config.node;
	r->cold = r->lacks_vote = r->suspect = false;
	r->leader_down = false;
	r->counters.leaderships++;
	raft_append_lead(r);
	raft_conf_lead(r);
	raft_read_lead(r);
	if (r->relay_ns != 0)
		raft_relay_lead(r);
}

void raft_election_settle(struct raft *r)
{
	uint8_t self = raft_bit(r->config.node);
	uint8_t flags = (uint8_t)(raft_suspect_flag(r) | (r->cold ? RAFT_COLD : 0) |
				  (r->lacks_vote ? RAFT_OLD_COPY : 0));
	enum raft_verdict verdict = raft_tally_decide(&r->tally, &r->conf, self, flags);
	bool won = verdict >= RAFT_WON_ALL_COLD;
	bool skips_terms = verdict != RAFT_WON || is_term_unconfirmed(r);

	/* A node that cannot win still sends pre-votes, because they make other nodes relay. */
	won &= r->last >= r->newest_result;
	if (r->role == RAFT_PRE_CANDIDATE && !raft_cold_start_waits(r, verdict) && won)
		raft_election_campaign(r, next_term(r, skips_terms), false, 0);
	else if (r->role == RAFT_CANDIDATE && raft_hard_durable(r) && won)
		raft_election_lead(r);
}

/*
 * One of two voters that lacks the candidate's joint configuration proves that it is uncommitted.
 * The new voters have then decided nothing, and a stale candidate needs no blocking set of them.
 */
static uint8_t pair_flag(const struct raft *r, uint8_t candidate)
{
	uint8_t both = raft_bit(r->config.node) | raft_bit(candidate);

	return !r->lacks_vote && r->conf.voters == both && r->conf.voters_old == 0 ? RAFT_PAIR : 0;
}

/* raft_election_answer: what is owed to one candidate. */
static void raft_election_answer(struct raft *r, uint8_t node, struct raft_actions *a)
{
	struct raft_peer *p = &r->peers[node];
	uint8_t refusal = RAFT_REJECT | raft_suspect_abstention(r);
	uint8_t grant = (uint8_t)(raft_suspect_flag(r) | (is_blank(r) ? RAFT_BLANK : 0));
	struct raft_message *m;

	grant |= pair_flag(r, node);
	if (p->pre_vote != RAFT_OWED_NOTHING) {
		bool yes = p->pre_vote == RAFT_OWED_YES && p->pre_vote_term > r->term;

		m = raft_send(r, a, raft_bit(node), RAFT_PRE_VOTE_ACK);
		m->flags = (uint8_t)(yes ? grant : refusal);
		m->flags |= r->cold ? RAFT_COLD : 0;
		m->flags |= raft_suspect_flag(r);
		m->id = p->pre_vote_id;
		if (yes)
			m->term = p->pre_vote_term;
		p->pre_vote = RAFT_OWED_NOTHING;
	}
	if (p->vote != RAFT_OWED_NOTHING) {
		m = raft_send(r, a, raft_bit(node), RAFT_VOTE_ACK);
		m->flags = (uint8_t)(p->vote == RAFT_OWED_YES ? grant : refusal);
		p->vote = RAFT_OWED_NOTHING;
	}
	r->asked_by &= (uint8_t)~raft_bit(node);
}

static void raft_election_ask(struct raft *r, struct raft_actions *a)
{
	bool pre = r->role == RAFT_PRE_CANDIDATE;
	uint8_t to = raft_voters(r) & (uint8_t) ~(r->tally.granted | raft_bit(r->config.node));
	uint64_t index = r->durable;
	struct raft_message *m;

	r->retry_ns = r->now_ns + r->config.heartbeat_ns;
	if (to == 0)
		return;
	m = raft_send(r, a, to, pre ? RAFT_PRE_VOTE : RAFT_VOTE);
	if (pre)
		m->term = r->term + 1;
	if (pre && r->lacks_vote)
		m->id = r->config.incarnation;
	m->index = index; /* what is durable, nothing else */
	m->log_term = raft_log_term(r, index);
	if (r->sealed_term > m->log_term) {
		m->log_term = r->sealed_term;
		m->index = 0;
	}
	if (!pre && r->by_transfer) {
		m->flags |= RAFT_TRANSFER;
		m->id = r->transfer_id;
	}
}

/* raft_election_asking: it stands, and what it says about itself is on the disk. */
bool raft_election_asking(const struct raft *r)
{
	if (!raft_election_stands(r))
		return false;
	return raft_hard_durable(r) && r->durable >= r->base;
}

bool raft_election_pump(struct raft *r, struct raft_actions *a)
{
	bool durable = raft_hard_durable(r);

	for (uint8_t i = 0; i < NODES_MAX && durable; i++) {
		const struct raft_peer *p = &r->peers[i];

		if (p->pre_vote == RAFT_OWED_NOTHING && p->vote == RAFT_OWED_NOTHING)
			continue;
		if (a->count + 2 > RAFT_ACTIONS_MAX)
			return true;
		raft_election_answer(r, i, a);
	}
	if (raft_election_asking(r) && r->now_ns >= r->retry_ns) {
		if (!raft_room(a))
			return true;
		raft_election_ask(r, a);
	}
	return false;
}

bool raft_election_pump_resign(struct raft *r, struct raft_actions *a)
{
	if (!raft_hard_durable(r))
		return false;
	if (!raft_room(a))
		return true;
	raft_send(r, a, raft_bit(r->resign_to), RAFT_TIMEOUT_NOW)->id = r->resign_id;
	r->resign_to = RAFT_NODE_NONE;
	return false;
}
