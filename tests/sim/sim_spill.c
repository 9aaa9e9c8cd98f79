/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_spill.h"

#include <errno.h>

#include "replication/core/transfer/pieces.h"

struct blockdev *sim_spill_start(const struct sim *s, struct sim_worker *w, uint64_t seed)
{
	struct sim_disk_options options = s->plan.disk;

	if (s->plan.worker.spill.slots == 0)
		return NULL;
	if (!w->spill_disk)
		w->spill_disk =
			sim_disk_create((uint64_t)SIM_SPILL_SLOTS * SPILL_SLOT_BYTES, 0, NULL);
	options.undo = options.in_order = false;
	sim_disk_reset(w->spill_disk, seed, &options);
	sim_disk_advance(w->spill_disk, s->now_ns);
	return w->spill_disk;
}

/* Flips one bit of each slot that is being read. A second call restores it. */
static void flip_reads(const struct spill *spill, uint64_t word)
{
	for (uint64_t reads = spill->running & ~spill->writing; reads != 0; reads &= reads - 1) {
		size_t slot = spill->buffers[__builtin_ctzll(reads)].slot;
		uint8_t *data = sim_disk_image(spill->config.disk) + slot * SPILL_SLOT_BYTES;

		data[word / 8 % max_u32(spill->slots[slot].bytes, 1)] ^= (uint8_t)(1u << word % 8);
	}
}

/*
 * Only the worker sees the damage, because the checkers read the same device. It must find it in
 * this iteration, because the faults of other nodes may not allow a later crash.
 */
void sim_spill_advance(struct sim *s, uint8_t node, struct sim_worker *w)
{
	if (s->plan.worker.spill.slots == 0)
		return;
	const struct spill *spill = store_bodies(worker_store(w->worker))->spill;
	bool damages = spill && s->node[node].has_bad_spill && spill->unchecked == 0 &&
		       !sim_fault_precious(s, node);

	sim_disk_slow(w->spill_disk, s->plan.spill_slowness, SIM_NEVER);
	if (damages)
		flip_reads(spill, rng_mix(s->node[node].tear));
	s->spill_transfers += sim_disk_advance(w->spill_disk, s->now_ns);
	if (damages)
		flip_reads(spill, rng_mix(s->node[node].tear));
}

void sim_spill_on_failure(const void *any_node, int error)
{
	struct sim *s = ((const struct sim_node *)any_node)->sim;

	if (error != -EBADMSG || !s->stepping || !s->node[s->stepping_node].has_bad_spill)
		return;
	s->spill_failures++;
	sim_trace(s, "node %u finds its spill file damaged", s->stepping_node);
	longjmp(s->step, 1);
}

const uint8_t *sim_spill_piece(const struct bodies *b, uint32_t body, uint32_t piece)
{
	if (body_is_loaded(b, body))
		return body_piece(b, body, piece);
	return sim_disk_image(b->spill->config.disk) +
	       (size_t)body_spill_slot(b, body) * SPILL_SLOT_BYTES + (size_t)piece * PIECE_BYTES;
}
