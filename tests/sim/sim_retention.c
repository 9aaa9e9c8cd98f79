/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_retention.h"

#include "dataplane/worker_priv.h"

/* Test whether a pass that ends at `segment` would relocate the entry. */
static bool is_relocated_by(struct store *store, uint32_t index, uint32_t segment)
{
	struct entry *e;

	store_next_in(store, &index, segment, 1, &e);
	return e != NULL;
}

static bool retains_keys(const struct log *l)
{
	uint32_t end = store_usage(l->store).keys_end;

	for (uint32_t i = 0; i < end; i++) {
		const struct entry *e = store_entry(l->store, i);

		if (e && e->version != 0 &&
		    (is_relocated_by(l->store, i, l->ring.below - 1) ||
		     !is_relocated_by(l->store, i, wal_segment(l->wal))))
			return false;
	}
	return true;
}

static bool retains_checkpoints(const struct log *l)
{
	uint32_t units = l->base->shard_count + (l->service ? 1u : 0u);

	/* Until the first checkpoint, the complete history from segment 1 takes its place. */
	for (uint32_t i = 0; i < units; i++)
		if (max_u32(l->ring.checkpoint_segment[i], 1) < l->ring.below)
			return false;
	return true;
}

void sim_retention_check(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_worker *w = &s->node[node].worker[worker];
	const struct log *l = &w->worker->log;
	uint32_t open = wal_segment(l->wal);
	const char *fault = NULL;

	if (l->base->failed || open == 0)
		return;
	if (!retains_checkpoints(l))
		fault = "has released a current checkpoint";
	else if (open != w->verified_segment && !retains_keys(l))
		fault = "has a key that compaction will not relocate";
	w->verified_segment = open;
	if (fault)
		sim_fail(s, FAILURE_STALL,
			 "X-RETAINED: log %u of node %u %s; it retains segments %u to %u", worker,
			 node, fault, l->ring.below, open);
}
