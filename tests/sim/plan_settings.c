/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/plan_settings.h"

/* Production's delay is 1.5 election timeouts on dedicated machines, and less on shared ones. */
void plan_settings_lazy(struct plan *p, struct rng *r)
{
	p->worker.lazy_ns = p->service.election_ns * RNG_PICK(r, 2, 15) / 10;
}

/* The longest interval that a node accepts is a quarter of the default election timeout. */
void plan_settings_paced(struct plan *p, struct rng *r)
{
	p->worker.wal.interval_ns = p->service.election_ns / RNG_PICK(r, 4, 10, 40, 40);
}

void plan_settings_vary(struct plan *p, struct rng *r)
{
	struct worker_config *c = &p->worker;

	c->wal.batch_bytes_max = (uint32_t)RNG_PICK(r, 160 << 10, 256 << 10, 1 << 20);
	c->scrub_ns *= RNG_PICK(r, 0, 1, 10);
	c->join_floor_bytes_per_s = (16u << 20) / p->shards;
	c->port_base = (uint16_t)rng_range(r, 1024, 30000);
	c->secret[0] = rng_next(r);
	c->secret[1] = rng_next(r);
	c->slice_keys = (uint32_t)RNG_PICK(r, 4, 4, 64);
	p->gather_ns = c->retransmit_ns * RNG_PICK(r, 0, 1, 2) / 8;
}
