/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Seeds that are about their end: two to five nodes with a short history, mostly without faults, so
 * that many of them can be run.
 */
#include "tests/sim/plan_switches.h"

/* The disaster changes addresses and damages disks itself, and its checks know only plain keys. */
uint64_t plan_disaster_switches(void)
{
	return plan_switches_named(
		"raft,witness,grow,onecopy,confirmed,shards,mtu,timeouts,loss,"
		"duplicates,delay,garble,partition,crash,pause,ioerror,slow,"
		"commands,baddisk");
}

void plan_disaster(struct plan *p, uint64_t seed, struct plan_choice choice)
{
	struct rng rng = rng_make(seed, 15), *r = &rng;
	uint32_t nodes = (uint32_t)RNG_PICK(r, 2, 3, 3, 3, 4, 5, 5);

	if (choice.nodes == 0)
		choice.nodes = nodes;
	if (rng_chance(r, 250000))
		choice.with |= plan_switches_named("witness");
	if (rng_chance(r, 500000))
		choice.with |= plan_switches_named("onecopy");
	if (!rng_chance(r, 200000))
		choice.without |= plan_switches_flagged(SWITCH_FAULT) & ~choice.with;
	choice.without |= ~plan_disaster_switches();
	plan_swarm(p, seed, &choice);
	p->ops = (uint32_t)RNG_PICK(r, 30, 100, 1000);
	p->clients = (uint32_t)rng_range(r, 8, SIM_CLIENTS_MAX);
	p->keys = min_u32(p->keys, 8);
	p->counters = min_u32(p->counters, p->keys);
	p->worker.sessions_max = 32;
	p->audit_batches = 0;
	p->final_check = false;
}
