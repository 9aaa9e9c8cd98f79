/* SPDX-License-Identifier: Apache-2.0 */
/* Disks that lose durable records. The rig releases the node from the promises in them. */
#include "tests/raft/rig_priv.h"

void rig_roll_back(struct rig *rig, uint8_t node, uint32_t keep)
{
	struct rig_node *n = &rig->node[node];
	const struct rig_mirror *m = &n->mirror;

	must(!n->up);
	must(keep <= n->record_count);
	must(keep == 0 || keep >= n->checkpoint_count);
	n->lost_index = max_u64(n->lost_index, m->last);
	n->lost_term = max_u32(n->lost_term, m->term);
	n->record_count = n->durable_count = n->told_count = keep;
	n->checkpoint_count = min_u32(n->checkpoint_count, keep);
	n->arena_used = keep == 0 ? 0 : n->records[keep - 1].offset + n->records[keep - 1].bytes;
	rig_log_rebuild(rig, n);
	n->promised_term = min_u32(n->promised_term, m->term);
	for (uint32_t term = m->term + (m->vote != RAFT_NODE_NONE); term <= rig->term_max; term++)
		n->terms[term].vote = 0;
	rig->rollbacks++;
}
