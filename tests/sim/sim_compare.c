/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_compare.h"

#include "dataplane/worker_priv.h"
#include "replication/core/replica_common.h"
#include "replication/core/slot.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define PLANT_STREAM 0x706c616eu
#define ATTEMPTS_MAX 5u

static const uint8_t planted_key[] = "planted";

enum plant_kind { PLANT_VALUE, PLANT_VERSION, PLANT_MISSING, PLANT_EXTRA, PLANT_KINDS };

struct plant {
	enum plant_kind kind;
	uint16_t shard;
	uint8_t nodes, victim, driver;
	uint8_t suspects;   /* that the nodes must name now */
	uint64_t evictions; /* before the difference was planted */
};

static struct verify_slot slots[SIM_NODES_MAX][SIM_QUEUES_MAX];
static bool is_planted;

void sim_compare_worker(uint8_t node, struct worker_config *config)
{
	struct verify_slot *slot = &slots[node][config->worker_index];

	is_planted = false;
	if (config->verify.timeout_ns == 0)
		return;
	memset(slot, 0, offsetof(struct verify_slot, run.difference));
	config->verify.slot = slot;
}

bool sim_compare_is_planted(void)
{
	return is_planted;
}

/* The sequencer must know of every tombstone that has raised another member's version floor. */
static void check_rank(struct sim *s, uint8_t node, uint16_t worker)
{
	const struct worker *w = s->node[node].worker[worker].worker;

	for (uint16_t i = 0; i < w->base.shard_count; i++) {
		const struct replica *own = w->base.own[i], *lead;
		uint8_t lowest = own->member ? (uint8_t)__builtin_ctz(own->view.members) : node;

		if (lowest == node || !s->node[lowest].up ||
		    !s->node[lowest].worker[w->base.shard[i] % sim_workers(s, lowest)].worker)
			continue;
		lead = sim_node_replica(s, lowest, w->base.shard[i]);
		if (lead && lead->member && lead->view.epoch == own->view.epoch &&
		    own->floor > max_u64(lead->floor, lead->deleted_version))
			sim_violation(s, "Q-RANK: node %u does not know the floor %llu of node %u",
				      lowest, (unsigned long long)own->floor, node);
	}
}

void sim_compare_look(struct sim *s, uint8_t node, uint16_t worker)
{
	const struct worker *w = s->node[node].worker[worker].worker;

	if (s->plan.sequenced && !sim_is_raft(s))
		check_rank(s, node, worker);
	for (uint16_t i = 0; i < w->base.shard_count && !is_planted; i++) {
		const struct verify_result *result = &w->verify.shard[w->base.shard[i]].result;

		if (result->suspects != 0)
			sim_fail(s, FAILURE_FALSE_ALARM,
				 "V-QUIET: node %u reports that nodes %#x differ in shard %u", node,
				 result->suspects, w->base.shard[i]);
	}
}

/* ---- a planted difference -------------------------------------------------------------------- */

static struct worker *worker_of(struct sim *s, const struct plant *p, uint8_t node)
{
	return s->node[node].worker[p->shard % sim_workers(s, node)].worker;
}

/* Runs the next event of the nodes. Clients and faults have ended. */
static void step(struct sim *s)
{
	uint64_t ns = sim_net_next_ns(s->net);
	uint32_t due = SIM_NONE;
	struct sim_delivery delivery;

	for (uint32_t i = 0; i < s->plan.nodes * (uint32_t)s->plan.workers; i++) {
		if (i % s->plan.workers < sim_workers(s, i / s->plan.workers) &&
		    s->node[i / s->plan.workers].worker[i % s->plan.workers].due_ns < ns) {
			ns = s->node[i / s->plan.workers].worker[i % s->plan.workers].due_ns;
			due = i;
		}
	}
	must(ns != SIM_NEVER);
	s->now_ns = max_u64(s->now_ns, ns);
	sim_net_set_now(s->net, s->now_ns);
	if (due != SIM_NONE) {
		sim_node_poll(s, (uint8_t)(due / s->plan.workers),
			      (uint16_t)(due % s->plan.workers));
		return;
	}
	delivery = sim_net_pop(s->net);
	sim_trace_frame(s, &delivery);
	if (delivery.to < s->plan.nodes)
		sim_node_arrival(s, &delivery);
	else
		sim_net_release(s->net, &delivery);
}

/*
 * The view service may evict a node for a random disk latency. A restart would remove the planted
 * key from that node, so the check ends without a result.
 */
static bool is_over(const struct sim *s, const struct plant *p)
{
	return s->violated || s->service.evictions != p->evictions;
}

/* Returns false if the condition does not come true in time. */
static bool run_until(struct sim *s, const struct plant *p,
		      bool (*condition)(struct sim *, const struct plant *))
{
	uint64_t end_ns = s->now_ns + sim_recovery_bound_ns(s);

	while (!is_over(s, p) && s->now_ns < end_ns && !condition(s, p))
		step(s);
	return s->now_ns < end_ns;
}

/* The key exists only in memory, so no other check and no part of the log knows of it. */
static bool insert(struct sim *s, const struct plant *p, uint8_t node)
{
	struct store *store = worker_store(worker_of(s, p, node));
	uint8_t value[24] = "the same on all replicas";
	bool is_victim = node == p->victim;
	struct entry *e;

	if (p->kind == (is_victim ? PLANT_MISSING : PLANT_EXTRA))
		return true;
	e = store_insert(store, store_hash(store, planted_key, sizeof(planted_key)), planted_key,
			 sizeof(planted_key), sizeof(value));
	if (!e)
		return false;
	value[s->seed % sizeof(value)] ^= is_victim && p->kind == PLANT_VALUE;
	entry_set_value(e, value, sizeof(value), 0);
	e->version = is_victim && p->kind == PLANT_VERSION ? 2 : 1;
	e->writer = writer_make(0, 1);
	store_seal(store, e);
	return true;
}

static void remove_planted(struct sim *s, const struct plant *p)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct store *store = p->nodes >> n & 1 ? worker_store(worker_of(s, p, n)) : NULL;
		struct entry *e;

		if (!store)
			continue;
		e = store_find(store, store_hash(store, planted_key, sizeof(planted_key)),
			       planted_key, sizeof(planted_key));
		if (e)
			store_remove(store, e);
	}
}

static struct verify_slot *driver_slot(struct sim *s, const struct plant *p)
{
	return &slots[p->driver][p->shard % sim_workers(s, p->driver)];
}

static bool run_is_over(struct sim *s, const struct plant *p)
{
	return driver_slot(s, p)->completed == driver_slot(s, p)->requested;
}

static bool all_name_suspects(struct sim *s, const struct plant *p)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct verify_slot *slot = &slots[n][p->shard % sim_workers(s, n)];
		struct verify_status status;
		uint32_t version;

		must(seqlock_read(&slot->status_seq, slot->status, &status, sizeof(status),
				  &version));
		if ((p->nodes >> n & 1) && status.suspects != p->suspects)
			return false;
	}
	return true;
}

/* Returns false if the run was incomplete, as it may be while a replica is still catching up. */
static bool check_run(struct sim *s, const struct plant *p)
{
	struct verify_slot *slot = driver_slot(s, p);
	const struct verify_run *run = &slot->run;
	const struct verify_difference *d = &run->difference[0];

	slot->requested++;
	if (!run_until(s, p, run_is_over))
		sim_fail(s, FAILURE_STALL, "V-FOUND: the pass of node %u does not end", p->driver);
	if (is_over(s, p) || run->unfinished != 0 || run->undecided != 0 ||
	    (run->omitted & p->nodes) != 0)
		return false;
	if (run->differing != 1 || run->listed != 1 || run->suspects != p->suspects ||
	    d->key_bytes != sizeof(planted_key) || memcmp(d->key, planted_key, d->key_bytes) != 0)
		sim_violation(s,
			      "V-FOUND: node %u reports %llu keys and nodes %#x for a difference "
			      "of kind %u at node %u",
			      p->driver, (unsigned long long)run->differing, run->suspects, p->kind,
			      p->victim);
	return true;
}

/* Makes each pause within a pass longer than the interval between passes, if passes are short. */
static void slow_passes_down(struct sim *s, const struct plant *p)
{
	if (store_usage(worker_store(worker_of(s, p, p->driver))).keys > VERIFY_BATCH_MAX)
		return;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct worker_config *c = &worker_of(s, p, n)->base.config;

		c->verify.interval_ns = 1;
		c->verify.step_ns = c->housekeeping_ns;
	}
}

/* A narrow link multiplies the pauses, and the time allowed for a pass does not cover that. */
static void limit_narrow_pauses(struct sim *s, const struct plant *p)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct worker_config *c = &worker_of(s, p, n)->base.config;
		uint64_t step_ns = c->housekeeping_ns / VERIFY_NARROW_STEPS;

		if (c->queue_ns != 0)
			c->verify.step_ns = min_u64(c->verify.step_ns, step_ns);
	}
}

static bool hears(struct sim *s, const struct plant *p, uint8_t node, uint8_t peer)
{
	const struct replica *r = worker_replica(worker_of(s, p, node), p->shard);
	uint8_t recent = replica_hears(r, r->now_ns, 2 * r->config.hello_ns);

	return (replica_progress(r).peers & recent & sim_bit(peer)) != 0;
}

/*
 * Frames that were delayed across the final restart can point a node to a peer's former MAC
 * address. ARP corrects that within several HELLO intervals, which can outlast all attempts.
 */
static bool driver_is_connected(struct sim *s, const struct plant *p)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((p->nodes >> n & 1) && n != p->driver &&
		    !(hears(s, p, p->driver, n) && hears(s, p, n, p->driver)))
			return false;
	return true;
}

static void check_planted(struct sim *s, struct plant *p)
{
	uint32_t attempts = 0;

	p->suspects = __builtin_popcount(p->nodes) == 2 ? p->nodes : sim_bit(p->victim);
	while (!check_run(s, p) && !is_over(s, p)) {
		if (++attempts == ATTEMPTS_MAX)
			sim_fail(s, FAILURE_STALL, "V-FOUND: node %u completes no pass", p->driver);
		if (!run_until(s, p, driver_is_connected))
			sim_fail(s, FAILURE_STALL, "V-FOUND: node %u stays cut off from a peer",
				 p->driver);
	}
	if (!run_until(s, p, all_name_suspects))
		sim_violation(s, "V-SHARED: not every node names nodes %#x", p->suspects);
	remove_planted(s, p);
	p->suspects = 0;
	if (s->seed % 4 == 0)
		slow_passes_down(s, p);
	limit_narrow_pauses(s, p);
	if (!run_until(s, p, all_name_suspects))
		sim_fail(s, FAILURE_FALSE_ALARM, "V-SHARED: the alarm does not clear");
	s->planted += !is_over(s, p);
}

/* Reconciliation after the final restart must not meet the planted key. */
static bool all_are_reconciled(struct sim *s, const struct plant *p)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((p->nodes >> n & 1) &&
		    replica_status(worker_replica(worker_of(s, p, n), p->shard)).unverified)
			return false;
	return true;
}

static uint8_t pick_node(struct rng *rng, uint8_t nodes)
{
	for (uint64_t skip = rng_below(rng, (uint32_t)__builtin_popcount(nodes)); skip > 0; skip--)
		nodes &= nodes - 1;
	return (uint8_t)__builtin_ctz(nodes);
}

void sim_compare_plant(struct sim *s)
{
	struct rng rng = rng_make(s->seed, PLANT_STREAM);
	struct plant p = {
		.kind = (enum plant_kind)rng_below(&rng, PLANT_KINDS),
		.shard = slot_shard_of_key(planted_key, sizeof(planted_key), s->plan.shards),
		.evictions = s->service.evictions,
	};
	uint32_t audit_batches = s->plan.audit_batches;
	bool fits = true;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		p.nodes |= sim_node_holds(s, n) ? sim_bit(n) : 0;
	if (s->plan.worker.verify.timeout_ns == 0 || __builtin_popcount(p.nodes) < 2)
		return;
	p.victim = pick_node(&rng, p.nodes);
	p.driver = pick_node(&rng, p.nodes);
	if (sim_is_raft(s) && sim_node_applied(s, p.victim, p.shard) < 2)
		return;
	if (!run_until(s, &p, all_are_reconciled))
		sim_fail(s, FAILURE_STALL, "V-FOUND: a member of shard %u stays unverified",
			 p.shard);
	if (is_over(s, &p))
		return;
	sim_trace(s, "a difference of kind %u is planted at node %u", p.kind, p.victim);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		fits &= !(p.nodes >> n & 1) || insert(s, &p, n);
	is_planted = true;
	s->plan.audit_batches = 0;
	if (fits)
		check_planted(s, &p);
	remove_planted(s, &p);
	s->plan.audit_batches = audit_batches;
}
