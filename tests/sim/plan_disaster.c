/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Seeds that are about their end: two to five nodes with a short history, mostly without faults, so
 * that many of them can be run.
 */
#include "tests/sim/plan.h"

#define MS 1000000ull

void plan_disaster(struct plan *p, uint64_t seed, uint32_t nodes)
{
	struct rng rng = rng_make(seed, 15), *r = &rng;
	enum plan_profile profile = rng_chance(r, 500000) ? PROFILE_RAFT : PROFILE_SERVICE;
	struct plan_service *v = &p->service;

	if (nodes == 0)
		nodes = (uint32_t)RNG_PICK(r, 2, 3, 3, 3, 4, 5, 5);
	plan_draw(p, seed, nodes, profile);
	p->ops = (uint32_t)RNG_PICK(r, 30, 100, 1000);
	p->keys = (uint32_t)min_u64(p->keys, 8);
	p->counters = (uint32_t)min_u64(p->counters, p->keys);
	p->read_keys = 0;
	p->large_ppm = 0;
	p->scan_ns = 0;
	p->worker.sessions_max = 32;
	/* Addresses are changed by the disaster. */
	v->move_ppm = 0;
	v->old_copy.every_ns = 0;
	if (v->founders > 2 && v->witness == 0 && rng_chance(r, 250000))
		v->witness = (uint8_t)rng_range(r, 1, v->founders);
	if (!rng_chance(r, 200000))
		plan_no_faults(p);
}
