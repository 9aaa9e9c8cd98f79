/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_freeze.h"

#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

/* A freeze waits for a promising victim, but takes any after RETRIES_MAX tries on average. */
#define RETRIES_MAX	40u
#define CLIENT_RETRY_NS 50000ull

static uint32_t machine_of_client(const struct sim *s, uint32_t client)
{
	return s->plan.nodes + client;
}

/* ---- drawing --------------------------------------------------------------------------------- */

/* Three quarters of the freezes last for at least the plan's length. */
static struct script_event draw_freeze(struct sim *s, uint32_t machine, uint64_t length_ns)
{
	struct rng *r = &s->fault_rng;
	struct script_event e = { .kind = SCRIPT_freeze, .node = (uint8_t)machine };

	e.length_ns = rng_chance(r, 750000) ? rng_range(r, length_ns, 2 * length_ns)
					    : rng_range(r, 1, length_ns);
	e.n = (uint32_t)RNG_PICK(r, 0, FREEZE_LOSES_NODES, FREEZE_LOSES_NODES,
				 FREEZE_LOSES_NODES | FREEZE_LOSES_CLIENTS);
	e.arg = rng_exponential(r, 2 * length_ns);
	return e;
}

/* Whether the node could serve a read if it trusted its clock, and two peers could go on. */
static bool is_ready_victim(struct sim *s, uint8_t node)
{
	uint32_t peers = 0;
	bool has_lease = false;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		peers += n != node && sim_node_runs(s, n) &&
			 (!sim_view_holds(s, n) || sim_view_member(s, n));
	if (peers < 2 || !sim_node_runs(s, node))
		return false;
	for (uint16_t shard = 0; sim_node_holds(s, node) && shard < s->plan.shards; shard++)
		has_lease |= replica_lease_end_ns(sim_node_replica(s, node, shard)) >
			     sim_node_clock(s, node);
	return has_lease;
}

uint64_t sim_freeze_draw_node(struct sim *s, uint8_t node)
{
	bool takes_any = rng_below(&s->fault_rng, RETRIES_MAX) == 0;

	for (uint8_t i = 0; i < s->plan.nodes; i++) {
		uint8_t next = (uint8_t)((node + i) % s->plan.nodes);

		if (sim_node_is_virtual(s, next) && (takes_any || is_ready_victim(s, next))) {
			sim_fault_happen(s, draw_freeze(s, next, s->plan.node_freeze.length_ns));
			return SIM_NEVER;
		}
	}
	return takes_any ? SIM_NEVER : s->now_ns + s->plan.service.heartbeat_ns;
}

/*
 * Client 0 runs the simulator's own checks. The holder of a lock or of a log's lease needs a
 * running clock to notice that its time is up, so those workloads pause their clients in their own
 * way.
 */
static bool can_freeze(const struct sim *s, uint32_t client)
{
	return client != 0 && !sim_lease_is_host(s, client) && !sim_logs_is_actor(s, client);
}

static bool has_open_update(const struct sim *s, uint32_t client)
{
	for (uint32_t i = s->op_count; i-- > 0 && s->op_count - i <= s->ops_open + SIM_SLOTS_MAX;)
		if (s->op[i].client == client && s->op[i].end_ns == 0 && s->op[i].kind != CHECK_GET)
			return true;
	return false;
}

uint64_t sim_freeze_draw_client(struct sim *s)
{
	uint32_t first = (uint32_t)rng_below(&s->fault_rng, s->plan.clients);
	bool takes_any = rng_below(&s->fault_rng, RETRIES_MAX) == 0;

	for (uint32_t i = 0; i < s->plan.clients; i++) {
		uint32_t client = (first + i) % s->plan.clients;
		uint32_t machine = machine_of_client(s, client);

		if (can_freeze(s, client) && !sim_freeze_is_frozen(s, machine) &&
		    (takes_any || has_open_update(s, client))) {
			sim_fault_happen(s,
					 draw_freeze(s, machine, s->plan.client_freeze.length_ns));
			return SIM_NEVER;
		}
	}
	return takes_any ? SIM_NEVER : s->now_ns + CLIENT_RETRY_NS;
}

/* ---- freezing and thawing -------------------------------------------------------------------- */

void sim_freeze_inject(struct sim *s, const struct script_event *e)
{
	struct sim_freeze *f = &s->freeze[e->node];
	uint64_t end_ns = s->now_ns + e->length_ns;
	bool is_node = e->node < s->plan.nodes;

	if (sim_freeze_is_frozen(s, e->node))
		return;
	if (is_node ? !sim_node_is_virtual(s, e->node) || !sim_node_runs(s, e->node)
		    : !can_freeze(s, e->node - s->plan.nodes))
		return;
	if (f->wall_fix_ns <= s->now_ns)
		f->wall_lost_ns = 0;
	f->end_ns = end_ns;
	f->lost_ns += e->length_ns;
	f->wall_lost_ns += e->length_ns;
	f->wall_fix_ns = end_ns + e->arg;
	f->loses = e->n;
	if (is_node) {
		s->frozen_nodes++;
		sim_node_pause(s, e->node, end_ns, false);
		sim_node_stop_clocks(s, e->node, end_ns);
	} else {
		s->frozen_clients++;
		s->client[e->node - s->plan.nodes].due_ns = end_ns;
	}
}

void sim_freeze_thaw(struct sim *s, uint32_t machine)
{
	struct sim_freeze *f = &s->freeze[machine];

	if (!sim_freeze_is_frozen(s, machine))
		return;
	f->lost_ns -= f->end_ns - s->now_ns;
	f->wall_lost_ns -= f->end_ns - s->now_ns;
	f->end_ns = s->now_ns;
	if (machine < s->plan.nodes)
		sim_node_stop_clocks(s, (uint8_t)machine, s->now_ns);
	else
		s->client[machine - s->plan.nodes].due_ns = s->now_ns;
}

bool sim_freeze_is_frozen(const struct sim *s, uint32_t machine)
{
	return s->now_ns < s->freeze[machine].end_ns;
}

bool sim_freeze_loses(const struct sim *s, const struct sim_delivery *delivery)
{
	uint32_t sender =
		delivery->from < s->plan.nodes ? FREEZE_LOSES_NODES : FREEZE_LOSES_CLIENTS;

	return sim_freeze_is_frozen(s, delivery->to) && (s->freeze[delivery->to].loses & sender);
}

bool sim_freeze_has_frozen_client(const struct sim *s)
{
	for (uint32_t client = 0; client < s->plan.clients; client++)
		if (sim_freeze_is_frozen(s, machine_of_client(s, client)))
			return true;
	return false;
}

uint32_t sim_freeze_resuming_node(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_freeze_is_frozen(s, n) && sim_view_holds(s, n) &&
		    s->freeze[n].end_ns - s->now_ns <= s->plan.service.heartbeat_ns)
			return n;
	return SIM_NONE;
}

/* ---- clocks ---------------------------------------------------------------------------------- */

uint64_t sim_freeze_wall_ns(const struct sim *s, uint32_t machine)
{
	const struct sim_freeze *f = &s->freeze[machine];

	return s->now_ns >= f->wall_fix_ns ? s->now_ns
					   : max_u64(s->now_ns, f->end_ns) - f->wall_lost_ns;
}

uint64_t sim_client_clock(const struct sim *s, uint32_t client)
{
	const struct sim_freeze *f = &s->freeze[machine_of_client(s, client)];

	return max_u64(s->now_ns, f->end_ns) - f->lost_ns;
}

uint64_t sim_client_true_ns(const struct sim *s, uint32_t client, uint64_t deadline_ns)
{
	uint64_t lost_ns = s->freeze[machine_of_client(s, client)].lost_ns;

	return deadline_ns > SIM_NEVER - lost_ns ? SIM_NEVER : deadline_ns + lost_ns;
}
