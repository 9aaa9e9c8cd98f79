/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Leader completeness (5.4.3) says that a leader holds every committed entry, but it assumes that
 * disks keep what they have acknowledged. A follower whose committed entries contradict its leader
 * therefore has evidence of a loss, and may hold the only copy of those entries. It ignores the
 * group from then on. membership/evidence.h describes what its node does.
 */
#include "replication/raft/raft_priv.h"

/* Whether a log with `term` at `index` differs from this node's committed entries. */
static bool contradicts(const struct raft *r, uint64_t index, uint32_t term)
{
	uint64_t commit = max_u64(r->commit, min_u64(r->proven, r->last));

	if (index == 0 || index > commit)
		return false;
	/* Terms never decrease along a log. */
	return index < r->base ? term > r->base_term : term != raft_log_term(r, index);
}

bool raft_divergence_check(struct raft *r, const struct raft_message *m)
{
	r->diverged = contradicts(r, m->index, m->log_term) ||
		      (m->type == RAFT_APPEND && contradicts(r, m->entry.index, m->entry.term));
	return r->diverged;
}

void raft_set_proven(struct raft *r, uint64_t index)
{
	r->proven = index <= r->last ? index : 0;
}

void raft_note_result(struct raft *r, uint64_t index)
{
	r->newest_result = max_u64(r->newest_result, index);
}

bool raft_has_diverged(const struct raft *r)
{
	return r->diverged;
}
