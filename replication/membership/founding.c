/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/membership_priv.h"
#include "replication/membership/split_brain.h"

uint8_t founding_registered(const struct membership *m)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		set |= membership_disk_id_of(m, n) != 0 ? membership_bit(n) : 0;
	return set;
}

bool founding_is_pending(const struct membership *m)
{
	return m->latest.revision == 1;
}

/* A stale disk needs a leader to regain its vote, so it cannot replace an unregistered one. */
static bool needs_unregistered_vote(const struct membership *m)
{
	uint8_t running = watch_running(m), registered = founding_registered(m);
	uint8_t voting = running & registered;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (identity_is_stale(m, n))
			voting &= (uint8_t)~membership_bit(n);
	return (running & ~registered) != 0 && !raft_conf_quorum(raft_conf(m->raft), voting);
}

bool membership_awaits_founders(const struct membership *m)
{
	const bool is_leaderless_majority =
		raft_leader(m->raft) == RAFT_NODE_NONE && watch_hears_majority(m);

	return is_leaderless_majority && !split_brain_must_wait(m) && needs_unregistered_vote(m);
}

uint8_t founding_on_message(struct membership *m, const struct membership_event *ev)
{
	const struct membership_node *sender = membership_node_of(m, ev->from);
	uint8_t flags = ev->message->flags;

	if (ev->message->type != RAFT_PRE_VOTE_ACK && ev->message->type != RAFT_VOTE_ACK)
		return flags;
	/* The first leader registers the disks that elected it, even if they never report. */
	if (founding_is_pending(m) && ev->message->term >= raft_term(m->raft))
		m->peer_disk_id[ev->from] = ev->disk_id;
	if (sender->disk_id == 0)
		return m->life[ev->from].founder == ev->disk_id ? flags : flags | RAFT_BLANK;
	/*
	 * The Raft core distrusts the vote of an empty log, because its node could be the successor
	 * of a removed voter. The first disk that was registered for an ID is no successor.
	 */
	if (sender->floor == 0 && sender->disk_id == ev->disk_id)
		flags &= (uint8_t)~RAFT_BLANK;
	return flags;
}

void founding_override(struct membership *m)
{
	m->self.may_found = true;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		m->life[n].founder = watch_alive(m, n) ? m->peer_disk_id[n] : 0;
}
