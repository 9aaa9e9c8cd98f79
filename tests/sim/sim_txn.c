/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_txn.h"

#include <stdlib.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/lease/lease.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "replication/core/slot.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_adversary.h"
#include "tests/sim/sim_cuts.h"
#include "tests/sim/sim_space.h"

#define US	1000ull
#define LOOK_NS (500 * US)

struct sim_txn {
	struct sim *sim; /* NULL while the coordinators are destroyed */
	struct rng rng;
	uint32_t death_ppm; /* per turn of a client */
	uint64_t think_ns;  /* mean pause of a slot */
	uint64_t due_ns[TXN_LOAD_SLOTS];
	uint64_t look_ns; /* the stores are not searched for locks again before this time */
	struct txn_client *client[SIM_CLIENTS_MAX];
	struct txn_load load;
	struct sim_feed feed;
	struct sim_cuts cuts;
};

struct sim_txn *sim_txn_create(void)
{
	struct sim_txn *t = calloc(1, sizeof(*t));

	must(t != NULL);
	return t;
}

void sim_txn_stop(struct sim_txn *t)
{
	t->sim = NULL;
	sim_feed_stop(&t->feed);
	sim_cuts_stop(&t->cuts);
	for (uint32_t i = 0; i < SIM_CLIENTS_MAX; i++) {
		txn_client_destroy(t->client[i]);
		t->client[i] = NULL;
	}
}

void sim_txn_destroy(struct sim_txn *t)
{
	sim_txn_stop(t);
	free(t);
}

/* ---- clients --------------------------------------------------------------------------------- */

static void end_slot(struct sim *s, uint64_t slot, enum status status)
{
	const struct txn_load_slot *at = &s->txn->load.slot[slot];

	s->ops_open--;
	s->txn->due_ns[slot] = s->now_ns + rng_exponential(&s->txn->rng, s->txn->think_ns);
	sim_event(s, slot << 8 | status);
	sim_trace_detail(s, "txn group %d operation %d ends %s",
			 (int)(at->group - s->txn->load.group),
			 at->op ? (int)(at->op - at->group->op) : -1, status_name(status));
}

static void on_txn_done(void *context, struct txn *txn, uint64_t slot)
{
	struct sim_txn *t = context;

	if (lease_client_takes(txn))
		return;
	if (t->sim && (slot & SIM_FLOOD_TAG)) {
		sim_flood_txn_done(t->sim, txn, slot);
	} else if (t->sim) {
		txn_load_end_txn(&t->load, (uint32_t)slot);
		end_slot(t->sim, slot, txn->status);
	} else if (slot & SIM_FLOOD_TAG) {
		txn_program_finish(txn);
	}
}

void sim_txn_done(struct sim *s, const struct client_completion *done)
{
	txn_load_end_single(&s->txn->load, done);
	end_slot(s, done->tag - TXN_LOAD_TAG, done->status);
}

/* Locks take many round trips, and block the sequencer meanwhile. These seeds mostly avoid them. */
static void favour_sequencer(struct sim_txn *t, struct txn_load_options *options)
{
	options->mostly_code = true;
	options->full_values = rng_chance(&t->rng, 200000);
	options->large_values &= rng_chance(&t->rng, 300000);
	t->think_ns /= 4;
	t->death_ppm /= 4;
}

void sim_txn_reset(struct sim *s)
{
	struct txn_load_options options = { .full_values = true,
					    .code = s->plan.sequenced,
					    .no_txns = s->plan.no_transactions };
	struct sim_txn *t = s->txn;

	if (s->plan.txn_think_ns == 0)
		return;
	t->sim = s;
	t->rng = rng_make(s->seed, 72);
	t->death_ppm = (uint32_t)RNG_PICK(&t->rng, 0, 500, 3000);
	t->look_ns = 0;
	options.long_keys = s->plan.net.mtu_seed == 0 && rng_chance(&t->rng, 300000);
	options.large_values = rng_chance(&t->rng, 400000);
	options.ttl_ms = (uint32_t)RNG_PICK(&t->rng, 0, 2, 10);
	t->think_ns = s->plan.txn_think_ns;
	if (s->plan.sequenced && rng_chance(&t->rng, 700000))
		favour_sequencer(t, &options);
	txn_load_init(&t->load, &options, s->seed, &s->now_ns);
	if (s->plan.watches)
		sim_feed_start(s, &t->feed, &t->load);
	if (s->plan.cuts)
		sim_cuts_start(s, &t->cuts, &t->load, t->feed.client);
	memset(t->due_ns, 0, sizeof(t->due_ns));
	for (uint32_t i = 0; i < s->plan.clients; i++) {
		struct txn_client_config config = { .core = s->client[i].core,
						    .done = on_txn_done,
						    .context = t };

		config.ops_max = (uint32_t)RNG_PICK(&t->rng, 3, SIM_TXN_OPS - TXN_LOAD_SLOTS);
		config.ops_max += sim_flood_ops(s, i);
		config.split_bytes = (uint32_t)RNG_PICK(&t->rng, 0, 0, 100);
		config.list_items = s->plan.upgrade == 0 && (s->seed / 4 + i) % 3 == 0 &&
				    s->client[i].core->config.release == RELEASE_CURRENT;
		config.sequenced =
			options.mostly_code || (options.code && rng_chance(&t->rng, 850000));
		s->client[i].core->locked_reads.consults = (s->seed + i) % 4 != 0;
		t->client[i] = txn_client_create(&config);
		must(t->client[i] != NULL);
	}
	sim_lease_start(s, t->client);
}

static void start_slot(struct sim *s, uint32_t client, uint32_t slot)
{
	struct sim_txn *t = s->txn;
	struct txn_load_route route = { .core = s->client[client].core, .txns = t->client[client] };

	route.server = (uint8_t)rng_below(&t->rng, s->plan.nodes);
	if (!sim_view_holds(s, route.server))
		route.server = (uint8_t)((route.server + 1) % s->plan.nodes);
	route.clock_lag_ns = s->now_ns - sim_client_clock(s, client);
	route.timeout_ns = 3 * s->plan.timeout_ns;
	if (t->load.options.mostly_code && rng_chance(&t->rng, 700000))
		route.timeout_ns = s->plan.timeout_ns; /* so that an outage blocks fewer slots */
	if (rng_chance(&t->rng, 30000))
		route.timeout_ns = rng_range(&t->rng, 50 * US, 2000 * US);
	t->due_ns[slot] = SIM_NEVER;
	if (s->phase == PHASE_FAULTS)
		s->ops_open += txn_load_start(&t->load, slot, &route);
}

uint64_t sim_txn_turn(struct sim *s, uint32_t client)
{
	struct sim_txn *t = s->txn;
	uint64_t due_ns;

	if (!t->sim)
		return SIM_NEVER;
	/* The coordinator then drops its jobs. Their requests in flight may still be executed. */
	if (s->phase == PHASE_FAULTS && rng_chance(&t->rng, t->death_ppm))
		s->client[client].core->identity++;
	for (uint32_t i = client; i < TXN_LOAD_SLOTS; i += s->plan.clients)
		if (t->due_ns[i] <= s->now_ns)
			start_slot(s, client, i);
	due_ns = sim_flood_turn(s, client, t->client[client]);
	txn_client_poll(t->client[client], sim_client_clock(s, client));
	txn_client_check(t->client[client]);
	if (client == 0 && s->plan.watches)
		due_ns = min_u64(due_ns, sim_feed_turn(s, &t->feed));
	if (client == 0)
		due_ns = min_u64(due_ns, sim_cuts_turn(s, &t->cuts));
	for (uint32_t i = client; i < TXN_LOAD_SLOTS; i += s->plan.clients)
		due_ns = min_u64(due_ns, t->due_ns[i]);
	return due_ns;
}

void sim_txn_report(void *context, const struct abandoned_lock *lock)
{
	struct sim_node *n = context;
	struct sim *s = n->sim;
	uint8_t node = (uint8_t)(n - s->node);
	uint32_t client = s->plan.clients - 1 - node % s->plan.clients;

	/*
	 * A real resolver has its own client, which ends with its node. Here, a flood's jobs would
	 * lengthen its timeout to seconds, and its request to a dead node would hold the window of
	 * the client that checks availability.
	 */
	if (client == 0 && s->plan.flood_ops != 0)
		client = s->plan.clients - 1;
	client =
		sim_adversary_local_client(s, client); /* the resolver's credential in production */
	sim_trace_detail(s, "n%u reports a lock of %llx", node, (unsigned long long)lock->holder);
	txn_resolve(s->txn->client[client], lock, node, sim_client_clock(s, client));
	s->client[client].due_ns = s->now_ns;
}

/* ---- final checks ---------------------------------------------------------------------------- */

static bool watches_agree(struct sim *s, uint32_t index)
{
	uint8_t name[KEY_BYTES_MAX];
	uint16_t bytes = txn_load_name(&s->txn->load, index, name);

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!sim_node_holds(s, n))
			continue;
		struct store *store = sim_stores_of(s, n, name, bytes);
		const struct entry *e =
			store_find(store, store_hash(store, name, bytes), name, bytes);

		if ((!e || e->state == HERMES_VALID) &&
		    !sim_feed_agrees(&s->txn->feed, index, e && entry_exists(e) ? e : NULL))
			return false;
	}
	return true;
}

/* Returns a store that contains a lock or record, or NULL. */
static struct store *find_locked_store(struct sim *s)
{
	for (uint32_t i = 0; i < s->plan.nodes * (uint32_t)s->plan.workers; i++) {
		uint8_t node = (uint8_t)(i / s->plan.workers);
		struct store *store =
			sim_node_holds(s, node) && i % s->plan.workers < sim_workers(s, node)
				? worker_store(s->node[node].worker[i % s->plan.workers].worker)
				: NULL;

		for (uint32_t k = store ? store_usage(store).keys_end : 0; k-- > 0;)
			if (store_entry(store, k) && entry_is_locked(store_entry(store, k)))
				return store;
	}
	return NULL;
}

bool sim_txn_has_lock(struct sim *s)
{
	return s->txn->sim && find_locked_store(s);
}

bool sim_txn_resolved(struct sim *s)
{
	if (!s->txn->sim)
		return true;
	if (s->now_ns < s->txn->look_ns || !sim_cuts_are_idle(&s->txn->cuts))
		return false;
	if (find_locked_store(s)) {
		s->txn->look_ns = s->now_ns + LOOK_NS;
		return false;
	}
	for (uint32_t i = 0; s->plan.watches && i < SIM_FEED_KEYS; i++) {
		if (!watches_agree(s, i)) {
			s->txn->look_ns = s->now_ns + LOOK_NS;
			return false;
		}
	}
	return true;
}

/* A Hermes key that is Invalid at some node has no settled state until a client reads it. */
static void read_final(struct sim *s, uint32_t index)
{
	uint8_t name[KEY_BYTES_MAX];
	uint16_t bytes = txn_load_name(&s->txn->load, index, name);
	const struct entry *first = NULL;
	uint32_t seen = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct store *store =
			sim_node_holds(s, n) ? sim_stores_of(s, n, name, bytes) : NULL;
		const struct entry *e =
			store ? store_find(store, store_hash(store, name, bytes), name, bytes)
			      : NULL;

		if (!store || (e && e->state != HERMES_VALID))
			continue;
		e = e && entry_exists(e) ? e : NULL;
		if (seen++ == 0)
			first = e;
		if (!e != !first ||
		    (e && (e->value_bytes != first->value_bytes ||
			   memcmp(entry_value(e), entry_value(first), e->value_bytes) != 0)))
			sim_violation(s, "T-EQUAL: node %u differs on key %.3s", n, name);
	}
	if (seen != 0)
		txn_load_final(&s->txn->load, index, first);
}

void sim_txn_quiet(struct sim *s)
{
	for (uint32_t i = 0; s->txn->sim && i < (s->txn->load.current + 1) * CHECK_TXN_KEYS; i++)
		read_final(s, i);
}

void sim_txn_verify(struct sim *s)
{
	if (s->txn->sim && !txn_load_check(&s->txn->load))
		sim_violation(s, "%s", s->txn->load.violation);
}

void sim_txn_count(const struct sim *s, struct sim_totals *totals)
{
	if (!s->txn->sim)
		return;
	totals->watch_events += s->txn->feed.events;
	totals->watch_snapshots += s->txn->feed.snapshots;
	totals->cuts += s->txn->cuts.count;
	totals->txn_commits += s->txn->load.commits;
	totals->sequenced += s->txn->load.verdicts;
	totals->txn_snapshots += s->txn->load.snapshots;
	for (uint32_t i = 0; i < s->plan.clients; i++)
		totals->txn_resolved += txn_client_resolved(s->txn->client[i]);
	for (uint32_t i = 0; i < TXN_LOAD_GROUPS; i++)
		totals->ops += s->txn->load.group[i].count;
}
