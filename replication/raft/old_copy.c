/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A member whose disk was put back to an older copy of itself (config.forgot). It may have voted in
 * terms, and acknowledged entries, that it knows nothing of any more: had it a vote at once, it
 * could elect a leader that lacks what was committed with its help. So it earns its vote.
 *
 *   ASKS ---- a leader answers a read of ours: ----> FOLLOWS ---- it holds the log up ----> trusted
 *             a quorum without us follows it                      to the read's index
 *
 * That quorum shares a node with every one that this node may have been part of, and was with that
 * leader after this node came back: its log has all that was committed before. Until then this node
 * acknowledges nothing, and until it is trusted it does not vote. It asks READ like any
 * follower that wants to read (6.4), and says what for: a leader that has no room for an entry of
 * its own term, and waits for this very node to make some, cannot answer reads. Its last entry will
 * do: whatever was committed is not behind that.
 *
 * Of two voters the other one was part of every decision, and has everything: this node votes for
 * it, and counts for it, at once. It takes the other one's word that they are two (RAFT_PAIR): the
 * group may have grown since the copy was made. It cannot have without the other one's log. While
 * the voters change, that must be so in each of the two sets that this node is in.
 *
 * More generally, a set of voters is a blocking set if the remaining voters are no majority. One of
 * its nodes then took part in every decision. This node votes for a candidate that a blocking set
 * has voted for (RAFT_OLD_COPY), and a leader that a blocking set follows answers its read. Two
 * intact voters out of four can thus continue with the help of a third.
 *
 * The node may still have the best log, for example if it had earned its vote before another
 * restart. It may therefore stand, but its own vote does not count. Winning proves that its log is
 * complete.
 */
#include "replication/raft/raft_priv.h"

static bool raft_old_copy_leads(uint8_t type)
{
	return type == RAFT_PRE_VOTE || type == RAFT_VOTE || type == RAFT_APPEND ||
	       type == RAFT_HEARTBEAT || type == RAFT_SNAPSHOT;
}

/* is_pair: nothing was decided by one of the set `to` without this node. */
static bool is_pair(const struct raft *r, uint8_t to)
{
	const uint8_t sets[] = { r->conf.voters, r->conf.voters_old };
	uint8_t self = raft_bit(r->config.node);

	if ((to & ~raft_voters(r)) != 0)
		return raft_bits(raft_voters(r)) <= 2;
	for (uint32_t i = 0; i < ARRAY_LEN(sets); i++)
		if ((sets[i] & to) && (raft_bits(sets[i]) > 2 || !(sets[i] & self)))
			return false;
	return true;
}

static bool has_blocking_votes(const struct raft *r, enum raft_type type)
{
	uint8_t self = r->lacks_vote ? 0 : raft_bit(r->config.node);

	return (type == RAFT_PRE_VOTE || type == RAFT_VOTE) &&
	       raft_tally_blocks(&r->conf, r->tally.granted | self);
}

uint8_t raft_old_copy_flag(const struct raft *r, uint8_t to, enum raft_type type)
{
	/* Among suspect disks, a stale candidate may need the votes of all other nodes. */
	if (!raft_old_copy_leads((uint8_t)type) || (r->lacks_vote && !r->config.lossy_disk))
		return 0;
	return (uint8_t)((!r->lacks_vote && is_pair(r, to) ? RAFT_PAIR : 0) |
			 (has_blocking_votes(r, type) ? RAFT_OLD_COPY | RAFT_BLANK : 0));
}

void raft_old_copy_hear(struct raft *r, uint8_t from, const struct raft_message *m)
{
	if (!raft_old_copy_leads(m->type))
		return;
	if (m->flags & RAFT_PAIR)
		r->regain_pair = from;
	else if (r->regain_pair == from)
		r->regain_pair = RAFT_NODE_NONE;
}

bool raft_old_copy_has_no_vote(const struct raft *r, uint8_t to, const struct raft_message *m)
{
	return r->lacks_vote && r->regain_pair != to && !(m->flags & RAFT_OLD_COPY);
}

bool raft_old_copy_votes_expired(const struct raft *r)
{
	return r->now_ns >= r->silent_ns + r->config.election_ns + r->config.heartbeat_ns;
}

bool raft_lacks_vote(const struct raft *r)
{
	return r->lacks_vote;
}

/*
 * raft_old_copy_told: the leader of this term is the newest. Whoever else this node may have voted
 * for in it has lost: it votes for the one that won.
 */
void raft_old_copy_told(struct raft *r, uint64_t index)
{
	if (!(r->lacks_vote || r->suspect) || index == 0 || r->leader == RAFT_NODE_NONE)
		return;
	/* The leader before may have had more, which was never committed. */
	r->regain_index = index;
	r->regain_term = r->term;
	if (r->vote != RAFT_NODE_NONE)
		return;
	r->vote = r->leader;
	r->hard_dirty = true;
}

void raft_old_copy_asked(struct raft *r, uint8_t from, uint64_t id)
{
	struct raft_peer *p = &r->peers[from];

	if (p->regain_round != 0 && p->regain_id == id)
		return; /* it asks again; the round is under way */
	p->regain_id = id;
	p->regain_round = r->round + 1;
	r->regaining |= raft_bit(from);
	r->round_wanted = true;
}

/* Whether a quorum has acknowledged the round, or a blocking set without the requesting node. */
static bool is_followed(const struct raft *r, uint8_t node, uint64_t round)
{
	uint8_t followers = raft_bit(r->config.node);

	if (round <= r->quorum_round)
		return true;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != node && r->peers[n].round >= round)
			followers |= raft_bit(n);
	return round <= r->round && (raft_tally_blocks(&r->conf, followers) ||
				     raft_suspect_confirms(r, followers, round));
}

void raft_old_copy_pump(struct raft *r, struct raft_actions *a)
{
	for (uint8_t n = 0; n < NODES_MAX && raft_room(a); n++) {
		struct raft_peer *p = &r->peers[n];
		struct raft_message *m;

		if (p->regain_round == 0 || !is_followed(r, n, p->regain_round))
			continue;
		m = raft_send(r, a, raft_bit(n), RAFT_READ_ACK);
		m->id = p->regain_id;
		m->index = r->last;
		m->flags = RAFT_OLD_COPY;
		p->regain_round = 0;
		r->regaining &= (uint8_t)~raft_bit(n);
	}
}

/*
 * may_ask: a vote that this node gave just before it stopped may still elect somebody, until that
 * candidate begins a new term. An answer of before would say nothing about that leader's log.
 */
static bool may_ask(const struct raft *r)
{
	return raft_old_copy_votes_expired(r) && r->regain_term != r->term &&
	       r->read_head >= r->regain_asked;
}

/* The node may have forgotten a seal, so it needs an entry or a seal of the leader's term again. */
static bool has_reached_term(const struct raft *r)
{
	return (r->durable >= r->base && raft_log_term(r, r->durable) >= r->regain_term) ||
	       (r->sealed_term >= r->regain_term && raft_hard_durable(r));
}

void raft_old_copy_settle(struct raft *r)
{
	if (r->role != RAFT_FOLLOWER || r->leader == RAFT_NODE_NONE)
		return;
	if (may_ask(r) && raft_read_ask(r, RAFT_READ_OLD_COPY))
		r->regain_asked = r->read_tail;
	if (r->regain_index != 0 && !r->is_void && r->restoring == 0 &&
	    min_u64(r->durable, r->matched) >= r->regain_index && has_reached_term(r))
		r->lacks_vote = r->suspect = false;
}
