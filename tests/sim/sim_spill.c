/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_spill.h"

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

void sim_spill_advance(struct sim *s, struct sim_worker *w)
{
	if (s->plan.worker.spill.slots == 0)
		return;
	sim_disk_slow(w->spill_disk, s->plan.spill_slowness, SIM_NEVER);
	s->spill_transfers += sim_disk_advance(w->spill_disk, s->now_ns);
}

const uint8_t *sim_spill_piece(const struct bodies *b, uint32_t body, uint32_t piece)
{
	if (body_is_loaded(b, body))
		return body_piece(b, body, piece);
	return sim_disk_image(b->spill->config.disk) +
	       (size_t)body_spill_slot(b, body) * SPILL_SLOT_BYTES + (size_t)piece * PIECE_BYTES;
}
