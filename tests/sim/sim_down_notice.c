/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The supervisors of a cluster with the production view service: who has seen the dataplane of its
 * node end tells the others. Never of a process that lives: a pause, a stopped clock and a cut look
 * alike from outside, and nobody speaks of those. But the word may be lost, come twice, or come
 * when the node runs again. And nodes that are stopped in good order, which tell the others
 * themselves. Drawn from the crash: a trace holds that, not these.
 */
#include "dataplane/telemetry/control.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_service.h"

#define SOON_NS 50000ull   /* up to 64 times that, on average */
#define LATE_NS 3000000ull /* beyond the outage */
#define TOLD_NS \
	6000000ull /* as measured: docs/reference/benchmarks.md, When only the dataplane dies */
#define STREAM	  192u
#define GOODBYE	  224u
#define LOST_PPM  200000u
#define TWICE_PPM 200000u
#define LATE_PPM  250000u

static void send(struct sim *s, const struct sim_down_notice *o)
{
	struct sim_service *v = &s->service;

	if (v->down_notice_count < SIM_DOWN_NOTICES)
		v->down_notice[v->down_notice_count++] = *o;
}

/* tell_all: everybody hears it soon. */
static void tell_all(struct sim *s, uint8_t node, struct rng *r)
{
	for (uint8_t to = 0; to < s->plan.nodes; to++) {
		struct sim_down_notice o = { .node = node,
					     .to = to,
					     .incarnation = s->node[node].incarnation,
					     .disk_id = s->service.node[node].disk_id,
					     .ns = s->now_ns + 1 + rng_below(r, TOLD_NS) };

		if (to != node)
			send(s, &o);
	}
}

void sim_down_notice_goodbye(struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];
	struct rng r = rng_make(s->seed ^ n->tear, GOODBYE + node);

	if (!s->plan.service.on || !rng_chance(&r, s->plan.service.down_notice_ppm) ||
	    max_u64(n->paused_ns, n->ready_ns) > s->now_ns)
		return;
	sim_node_calm(s, node);
	worker_end(n->worker[0].worker, sim_node_clock(s, node));
	s->service.goodbyes++;
	sim_trace(s, "node %u says that it ends", node);
}

void sim_down_notice_write(struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];
	struct rng r = rng_make(s->seed ^ n->tear, STREAM + node);

	if (s->failover && sim_failover_is_told(s->failover->kind))
		tell_all(s, node, &r);
	if (!rng_chance(&r, s->plan.service.down_notice_ppm))
		return;
	for (uint8_t to = 0; to < s->plan.nodes; to++) {
		uint32_t copies = rng_chance(&r, LOST_PPM) ? 0 : 1;

		copies += rng_chance(&r, TWICE_PPM);
		for (uint32_t i = 0; i < copies && to != node; i++) {
			uint64_t mean_ns = SOON_NS << rng_below(&r, 7);
			struct sim_down_notice o = { .node = node,
						     .to = to,
						     .incarnation = n->incarnation,
						     .disk_id = s->service.node[node].disk_id };

			o.ns = s->now_ns + 1 + rng_exponential(&r, mean_ns);
			if (rng_chance(&r, LATE_PPM))
				o.ns += n->outage_ns + rng_exponential(&r, LATE_NS);
			send(s, &o);
		}
	}
}

uint64_t sim_down_notice_due_ns(const struct sim *s)
{
	uint64_t due_ns = SIM_NEVER;

	for (uint32_t i = 0; i < s->service.down_notice_count; i++)
		due_ns = min_u64(due_ns, s->service.down_notice[i].ns);
	return due_ns;
}

/*
 * Like cairnd, accepts a notice only for the registered disk and for no unknown incarnation
 * (down_notice_judge). An outdated one passes, because cairnd's view of the state may lag.
 */
static void arrive(struct sim *s, const struct sim_down_notice *o)
{
	const struct membership *m = sim_node_service(s, o->to);
	const struct membership_node *known;

	if (!m || s->node[o->to].ready_ns > s->now_ns)
		return;
	known = &membership_state(m)->node[o->node];
	if (known->want == WANT_NONE || known->disk_id != o->disk_id)
		return;
	if (o->incarnation > max_u32(known->incarnation, membership_peer(m, o->node)->incarnation))
		return;
	control_peer_down(s->node[o->to].control, o->node, o->incarnation);
	s->service.peer_down++;
	sim_event(s, (uint64_t)o->incarnation << 16 | (uint64_t)o->to << 8 | o->node);
	sim_trace_detail(s, "node %u is told that incarnation %u of node %u has ended", o->to,
			 o->incarnation, o->node);
}

void sim_down_notice_turn(struct sim *s)
{
	struct sim_service *v = &s->service;

	for (uint32_t i = 0; i < v->down_notice_count;) {
		struct sim_down_notice o = v->down_notice[i];

		if (o.ns > s->now_ns) {
			i++;
			continue;
		}
		v->down_notice[i] = v->down_notice[--v->down_notice_count];
		arrive(s, &o);
	}
}
