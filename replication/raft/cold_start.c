/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The first election after all members have restarted. A power failure may have cost one disk its
 * last writes without anyone noticing. That node and a lagging one are a majority, and would elect
 * a leader that lacks committed entries although a third node holds them.
 *
 * A node is cold until it has known a leader. If a candidate and all its supporters are cold, it
 * waits for the pre-vote of every voter, which only the most complete log receives. After
 * config.restart_wait_ns it settles for a quorum. That time runs concurrently with any wait for
 * suspect disks (suspect.c).
 */
#include "replication/raft/raft_priv.h"

/* Election timeouts within which a voter that has just rejected a pre-vote stands itself. */
#define HEAD_START_ELECTIONS 4u

void raft_cold_start_on_refusal(struct raft *r)
{
	/* That voter has a better log. Its own wait must end first. */
	if (r->cold && !r->cold_outranked) {
		r->cold_outranked = true;
		r->cold_until_ns = 0;
	}
}

bool raft_cold_start_waits(struct raft *r, enum raft_verdict verdict)
{
	must(r->role == RAFT_PRE_CANDIDATE);
	if (r->cold && verdict != RAFT_NO_QUORUM && r->cold_until_ns == 0)
		r->cold_until_ns =
			r->now_ns + r->config.restart_wait_ns +
			(r->cold_outranked ? HEAD_START_ELECTIONS * r->config.election_ns : 0);
	return verdict == RAFT_WON_ALL_COLD && r->now_ns < r->cold_until_ns;
}
