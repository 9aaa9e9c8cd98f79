/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The first election after all members have restarted. A power failure may have cost one disk its
 * last writes without anyone noticing. That node and a lagging one are a majority, and would elect
 * a leader that lacks committed entries although a third node holds them.
 *
 * A candidate therefore waits for the pre-vote of every voter, which only the most complete log
 * receives. After config.restart_wait_ns it settles for a quorum, unless too many of those disks
 * are suspect (suspect.c). The wait does not apply once the candidate or one of its supporters has
 * known a leader since it started.
 */
#include "replication/raft/raft_priv.h"

/* Election timeouts within which a voter that has just rejected a pre-vote stands itself. */
#define HEAD_START_ELECTIONS 4u

void raft_cold_start_on_pre_vote_ack(struct raft *r, const struct raft_message *m)
{
	if (!(m->flags & RAFT_REJECT)) {
		r->cold &= (m->flags & RAFT_COLD) != 0;
	} else if (m->term <= r->term && !r->cold_outranked) {
		/* That voter has a better log. Its own wait must end first. */
		r->cold_outranked = true;
		r->cold_until_ns = 0;
	}
}

bool raft_cold_start_waits(struct raft *r)
{
	if (!r->cold || (raft_voters(r) & ~r->votes) == 0)
		return false;
	if (r->cold_until_ns == 0)
		r->cold_until_ns =
			r->now_ns + r->config.restart_wait_ns +
			(r->cold_outranked ? HEAD_START_ELECTIONS * r->config.election_ns : 0);
	if (!raft_suspect_votes_suffice(r))
		return true;
	return r->now_ns < r->cold_until_ns;
}
