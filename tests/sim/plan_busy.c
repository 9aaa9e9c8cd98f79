/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Seeds in which clients write all they can, often more than a node can copy. The only fault: one
 * node is away for a while.
 */
#include "tests/sim/plan_switches.h"

#define SECOND_NS	 1000000000ull
#define COPY_BYTES_PER_S (8u << 20) /* the slowest */

/* A node is back after so many election times, and so many copies of everything. */
#define RETURN_ELECTIONS 200u
#define RETURN_COPIES	 15u

#define OUTCOME_BYTES 32u  /* of one request in a snapshot's session table */
#define ENTRY_MIN_NS  250u /* clients commit no more than one Raft entry in this time */

/*
 * Duration of a rate-limited Raft snapshot transfer. Each pass fetches the sessions and the keys.
 * The throttle halves the commit rate after every second pass, until a pass spans at most half of
 * the log in memory. Three more passes come before the first halving and after the last.
 */
static uint64_t throttled_transfer_ns(const struct plan *p)
{
	uint64_t bytes = (uint64_t)p->ballast * VALUE_BYTES_MAX +
			 (uint64_t)p->clients * p->worker.session_window * OUTCOME_BYTES;
	uint64_t pass_ns = bytes * SECOND_NS / p->worker.join_bytes_per_s;
	uint64_t passes = 3;

	for (uint64_t span = pass_ns / ENTRY_MIN_NS; span > p->service.entries_max / 2; span /= 2)
		passes += 2;
	return passes * pass_ns;
}

void plan_busy(struct plan *p, uint64_t seed, struct plan_choice choice)
{
	struct rng rng = rng_make(seed, 17), *r = &rng;
	struct plan_service *v = &p->service;

	if (choice.nodes == 0)
		choice.nodes = (uint32_t)RNG_PICK(r, 3, 3, 3, 5);
	if (rng_chance(r, 500000))
		choice.with |= plan_switches_named("raft");
	plan_swarm(p, seed, &choice);
	p->crash = (struct plan_fault) { 2 * v->election_ns, 10 * v->election_ns };
	p->final_check = p->calm_founding = false;
	p->audit_batches = 0;
	p->clients = (uint32_t)rng_range(r, 6, SIM_CLIENTS_MAX);
	v->entries_max = (uint32_t)RNG_PICK(r, 256, 256, 1024);
	p->safety_ns = 100 * v->election_ns;

	/* The other load only looks on. */
	p->ops = 1000;
	plan_spread_load(p);

	p->ballast = p->ballast_busy = (uint32_t)RNG_PICK(r, 300, 1000);
	p->ballast_again = p->ballast_burst = UINT32_MAX;
	p->ballast_slots = (uint32_t)RNG_PICK(r, 1, 4, 8);
	p->segment_bytes = 1 << 20;
	p->log_bytes = 32 << 20;
	p->worker.store.keys_max = 1 << 15;
	p->worker.store.blob_bytes = 32 << 20;
	p->worker.ops_max = 256;
	p->worker.held_max = 1024;
	p->worker.sessions_max = 32;
	p->worker.join_bytes_per_s = RNG_PICK(r, 0, 1, 4) * COPY_BYTES_PER_S;
	p->return_ns = RETURN_COPIES * SECOND_NS * p->ballast * VALUE_BYTES_MAX / COPY_BYTES_PER_S;
	if (v->engine == ENGINE_RAFT && p->worker.join_bytes_per_s != 0)
		p->return_ns = max_u64(p->return_ns, throttled_transfer_ns(p));
	p->return_ns += RETURN_ELECTIONS * v->election_ns;
}
