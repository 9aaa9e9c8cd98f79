/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A disk is suspect after an unclean stop of its machine: it may have lost its last flushed writes
 * without a trace. If at most one disk does so, a set of nodes is covered by one of its trusted
 * disks or by two of its suspect disks. Once every majority is covered, the responding nodes
 * know every committed entry and every term that had a leader. With config.lossy_disk, a stale
 * disk covers nothing, because it is not the one disk that may have failed unnoticed.
 *
 * A suspect node votes, but flags its vote. Every election needs votes that cover every majority
 * (tally.c). The user can end that wait with raft_trust().
 *
 * The node stops being suspect like a stale one (old_copy.c): the leader confirms that it is
 * current, and the node obtains the leader's log. With config.lossy_disk it acknowledges nothing
 * before that confirmation, because it may have lost the term that deposed this leader. It only
 * reports which heartbeat it has received, so that suspect nodes can confirm a leader together.
 */
#include "replication/raft/raft_priv.h"

bool raft_is_suspect(const struct raft *r)
{
	return r->suspect;
}

void raft_trust(struct raft *r)
{
	r->suspect = false;
}

bool raft_withholds_promises(const struct raft *r)
{
	return r->lacks_vote || (r->config.lossy_disk && r->suspect);
}

uint8_t raft_suspect_flag(const struct raft *r)
{
	if (r->config.lossy_disk && r->lacks_vote)
		return RAFT_SUSPECT | RAFT_OLD_COPY;
	return r->suspect ? RAFT_SUSPECT : 0;
}

/*
 * A witness may have an entry whose data no disk has any more. It can then neither vote nor relay
 * its log. If all data nodes have voted, no further node could supply that data, unless the group
 * has a learner. A learner counts as a copy, and relays its log if it has the entry.
 */
uint8_t raft_suspect_abstention(const struct raft *r)
{
	bool is_witness = r->conf.witnesses & raft_bit(r->config.node);
	bool is_stuck = r->config.strip && r->relay_ns == 0 && r->leader == RAFT_NODE_NONE;

	return is_witness && is_stuck && !(r->conf.learners & ~r->conf.witnesses) ? RAFT_VOID : 0;
}

bool raft_suspect_pump(struct raft *r, struct raft_actions *a)
{
	struct raft_message *m;

	if (!r->beat_ack_due || !r->config.lossy_disk)
		return false;
	if (!raft_room(a))
		return true;
	/* The leader does not count a response that has RAFT_REJECT. */
	m = raft_send(r, a, raft_bit(r->leader), RAFT_HEARTBEAT_ACK);
	m->flags = RAFT_REJECT | RAFT_SUSPECT | raft_suspect_flag(r);
	m->id = r->beat_round;
	r->beat_ack_due = false;
	return false;
}

void raft_suspect_on_heartbeat_ack(struct raft *r, uint8_t from, const struct raft_message *m)
{
	if (r->role == RAFT_LEADER && m->id <= r->round && m->id >= r->peers[from].suspect_round) {
		r->peers[from].suspect_round = m->id;
		r->peers[from].is_stale = m->flags & RAFT_OLD_COPY;
	}
}

bool raft_suspect_confirms(const struct raft *r, uint8_t followers, uint64_t round)
{
	uint8_t suspects = 0, stale = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (r->peers[n].suspect_round >= round)
			suspects |= raft_bit(n);
		if (r->peers[n].is_stale)
			stale |= raft_bit(n);
	}
	suspects &= (uint8_t)~followers;
	return suspects != 0 &&
	       raft_conf_is_covered(&r->conf, followers | suspects, suspects, stale & suspects);
}
