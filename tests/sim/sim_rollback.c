/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_rollback.h"

#include "tests/sim/sim.h"

#define RESTARTS_NS 12000000ull /* a node with a stale disk starts twice, in about this time */

static uint8_t all_nodes(const struct sim *s)
{
	return (uint8_t)((1u << s->plan.nodes) - 1);
}

/* Cut all links between two sets of nodes. */
static void separate(struct sim *s, uint8_t left, uint8_t right, uint64_t length_ns)
{
	struct script_event e = { .kind = SCRIPT_cut, .n = SIM_CLASS_ALL, .length_ns = length_ns };

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (left & sim_bit(n))
			e.arg |= (uint64_t)right << n * NODES_MAX;
		if (right & sim_bit(n))
			e.arg |= (uint64_t)left << n * NODES_MAX;
	}
	sim_fault_happen(s, e);
}

static uint64_t copy(struct sim *s, struct sim_rollback *r)
{
	r->node = (uint8_t)rng_below(&s->fault_rng, s->plan.nodes);
	if (s->plan.nodes < 3 || !sim_view_whole(s))
		return SIM_NEVER;
	/* The last step restores the copy, long before this time. */
	sim_fault_happen(s, (struct script_event) { .kind = SCRIPT_old_copy,
						    .node = r->node,
						    .more = rng_chance(&s->fault_rng, 500000),
						    .length_ns = s->plan.safety_ns });
	r->step = ROLLBACK_ISOLATE;
	return s->now_ns + s->plan.service.heartbeat_ns;
}

static uint64_t isolate(struct sim *s, struct sim_rollback *r)
{
	uint64_t length_ns = s->plan.service.rollback.length_ns;

	if (s->node[r->node].copy_ns == SIM_NEVER) {
		r->step = ROLLBACK_COPY;
		return SIM_NEVER;
	}
	if (!sim_copy_is_outdated(s, r->node))
		return s->now_ns + s->plan.service.heartbeat_ns;
	r->minority = 0;
	while (__builtin_popcount(r->minority) < (s->plan.nodes - 1) / 2)
		r->minority |= sim_bit((uint8_t)rng_below(&s->fault_rng, s->plan.nodes)) &
			       ~sim_bit(r->node);
	separate(s, r->minority, all_nodes(s) & ~r->minority, length_ns);
	r->step = ROLLBACK_RESTORE;
	return s->now_ns + length_ns;
}

static uint64_t restore(struct sim *s, struct sim_rollback *r)
{
	uint8_t side = r->minority | sim_bit(r->node);
	uint64_t length_ns = rng_range(&s->fault_rng, RESTARTS_NS / 2, 2 * RESTARTS_NS);

	sim_fault_happen(s, (struct script_event) { .kind = SCRIPT_restore, .node = r->node });
	separate(s, side, all_nodes(s) & ~side, length_ns);
	r->step = ROLLBACK_COPY;
	return SIM_NEVER;
}

uint64_t sim_rollback_draw(struct sim *s)
{
	struct sim_rollback *r = &s->rollback;

	switch (r->step) {
	case ROLLBACK_COPY:
		return copy(s, r);
	case ROLLBACK_ISOLATE:
		return isolate(s, r);
	case ROLLBACK_RESTORE:
		break;
	}
	return restore(s, r);
}
