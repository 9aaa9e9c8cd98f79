/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_pauses.h"

#include <stdlib.h>

#include "tests/sim/plan_switches.h"
#include "tests/sim/sim.h"

#define US     1000ull
#define MS     1000000ull
#define SECOND 1000000000ull

#define PAUSE_NS       (150 * MS)
#define HICCUP_GAP_NS  (100 * MS) /* the mean, for each disk */
#define LIGHT_LOAD_OPS 3000u
#define HICCUP_RUN_NS  (10 * SECOND)

enum scenario_fault {
	STALL_LEADER,	/* the disk of the view service's leader */
	STALL_FOLLOWER, /* the disk of another data node */
	STALL_TWO,	/* both of those */
	STALL_ALL,
	PAUSE_MACHINE,
	CUT_DATA_NODES, /* into two halves that both reach the witness */
	CUT_AT_RANDOM,	/* links at random, but a majority of the nodes stays fully connected */
	CUT_TO_RING,
	HICCUPS,
};

enum scenario_claim { SHORT_PAUSE, NO_EXCLUSION, ONE_NODE_SERVES_ALL, RARE_EXCLUSIONS };

enum scenario_option {
	WITNESS = 1,
	ALL_COPIES = 2,	  /* copies_min is the number of nodes */
	FULL_BUFFERS = 4, /* the stalled node soon has no log buffer left */
	ONE_WRITER = 8,	  /* whose blocked write leaves the other disks idle */
	RAFT_ONLY = 16,
	SHARED_ONLY = 32,
	SEGMENT_END = 64, /* the stall begins when the log needs a new segment */
	FAIL_OVER = 128,  /* clients may leave their nodes, and the wait of each write counts */
};

static const struct scenario {
	const char *name;
	enum scenario_fault fault;
	enum scenario_claim claim;
	uint8_t nodes, options;
} scenarios[] = {
	{ "leader stalls", STALL_LEADER, SHORT_PAUSE, 3, 0 },
	{ "follower stalls", STALL_FOLLOWER, SHORT_PAUSE, 3, 0 },
	{ "leader stalls with full buffers", STALL_LEADER, SHORT_PAUSE, 3, FULL_BUFFERS },
	{ "follower stalls with full buffers", STALL_FOLLOWER, SHORT_PAUSE, 3, FULL_BUFFERS },
	{ "follower stalls at the end of a segment", STALL_FOLLOWER, SHORT_PAUSE, 3, SEGMENT_END },
	{ "leader stalls under clients that fail over", STALL_LEADER, SHORT_PAUSE, 3, FAIL_OVER },
	{ "leader stalls beside a witness", STALL_LEADER, SHORT_PAUSE, 4, WITNESS },
	{ "follower stalls beside a witness", STALL_FOLLOWER, SHORT_PAUSE, 4, WITNESS },
	{ "two of five stall", STALL_TWO, SHORT_PAUSE, 5, 0 },
	{ "two of three stall", STALL_TWO, NO_EXCLUSION, 3, 0 },
	{ "a needed copy stalls", STALL_FOLLOWER, NO_EXCLUSION, 3, ALL_COPIES },
	{ "all stall", STALL_ALL, NO_EXCLUSION, 3, 0 },
	{ "all stall under one writer", STALL_ALL, NO_EXCLUSION, 3, ONE_WRITER },
	{ "a machine pauses", PAUSE_MACHINE, NO_EXCLUSION, 3, SHARED_ONLY },
	{ "cut between two data nodes", CUT_DATA_NODES, ONE_NODE_SERVES_ALL, 3, WITNESS },
	{ "cut between two pairs", CUT_DATA_NODES, ONE_NODE_SERVES_ALL, 5, WITNESS | RAFT_ONLY },
	{ "cuts at random", CUT_AT_RANDOM, ONE_NODE_SERVES_ALL, 5, RAFT_ONLY },
	{ "cuts leave a ring", CUT_TO_RING, ONE_NODE_SERVES_ALL, 5, RAFT_ONLY },
	{ "hiccups", HICCUPS, RARE_EXCLUSIONS, 3, 0 },
};

/* The timers of mgmt/common/config_timers.c, and the hardware that goes with them. */
static const struct machine {
	const char *name;
	uint64_t election_ns, lease_ns, detect_ns, slow_ns, slow_floor_ns, stall_ns, idle_ns;
	uint64_t disk_ns, hiccup_min_ns;
	uint64_t pause_max_ns;
} machines[] = {
	{ "dedicated", 20 * MS, 40 * MS, 30 * MS, 250 * MS, 1 * MS, 30 * MS, 0, 15 * US, 400 * US,
	  50 * MS },
	{ "shared", 150 * MS, 300 * MS, 200 * MS, 2000 * MS, 50 * MS, 150 * MS, 40 * MS, 500 * US,
	  2 * MS, 250 * MS },
};

struct run {
	struct sim_failover hooks; /* first, because the hooks find the run through it */
	const struct scenario *scenario;
	const struct machine *machine;
	uint8_t victims;	   /* bitmap */
	uint64_t evictions_before; /* the fault */
	uint64_t hiccup_longest_ns;
};

static struct run *run_of(const struct sim *s)
{
	return (struct run *)s->failover;
}

static void adapt_plan(struct sim *s)
{
	const struct machine *m = run_of(s)->machine;
	uint8_t options = run_of(s)->scenario->options;
	struct plan *p = &s->plan;
	struct plan_service *v = &p->service;

	v->election_ns = m->election_ns;
	v->lease_ns = m->lease_ns;
	v->detect_ns = m->detect_ns;
	v->slow_ns = m->slow_ns;
	v->slow_floor_ns = m->slow_floor_ns;
	v->stall_ns = m->stall_ns;
	v->idle_ns = m->idle_ns;
	v->witness = options & WITNESS ? p->nodes : 0;
	v->copies_min = (uint8_t)(options & WITNESS ? p->nodes / 2 : p->nodes / 2 + 1);
	p->disk.latency_base_ns = m->disk_ns;
	p->disk.latency_tail_ns = m->disk_ns / 3;
	if (options & ALL_COPIES)
		v->copies_min = p->nodes;
	if (options & FULL_BUFFERS) {
		p->worker.wal.batch_bytes_max = WORKER_BATCH_BYTES_MIN;
		p->value_bytes_max = VALUE_BYTES_MAX;
	}
	if (options & FAIL_OVER) {
		p->any_ppm = 1000000;
		p->failover_ns = m->pause_max_ns / 2;
		p->retransmit_ns = p->failover_ns / 7;
		p->timeout_ns = 5 * SECOND;
	}
	if (options & ONE_WRITER) {
		p->clients = 1;
		p->slots = 2; /* the other one reads */
	}
	if (!(options & FULL_BUFFERS) && run_of(s)->scenario->fault != HICCUPS)
		p->ops = LIGHT_LOAD_OPS;
	/* The run ends with the operations, so they must outlast the window. */
	p->safety_ns = run_of(s)->hooks.end_ns + MS;
	p->think_ns = p->safety_ns * p->clients * p->slots / p->ops * 11 / 10;
}

/* ---- faults ---------------------------------------------------------------------------------- */

static uint8_t data_node_count(const struct sim *s)
{
	return (uint8_t)(s->plan.nodes - (s->plan.service.witness != 0));
}

static void stall_disk(struct sim *s, uint8_t node, uint64_t until_ns)
{
	for (uint16_t w = 0; w < sim_workers(s, node); w++)
		sim_disk_stall(s->node[node].worker[w].disk, until_ns);
}

static uint8_t choose_victims(struct sim *s, enum scenario_fault fault)
{
	uint32_t count = data_node_count(s);
	uint32_t leader = sim_service_role(s, SIM_ROLE_LEADER, 0);
	uint32_t follower = (leader + 1 + (uint32_t)rng_below(&s->fault_rng, count - 1)) % count;

	must(leader < count);
	if (fault == STALL_ALL)
		return (uint8_t)((1u << count) - 1);
	return (uint8_t)((fault != STALL_FOLLOWER ? 1u << leader : 0) |
			 (fault != STALL_LEADER ? 1u << follower : 0));
}

/* Stalls that begin together end before slow_ms has passed, at slightly different times. */
static void stall_victims(struct sim *s, struct run *run)
{
	uint64_t threshold_ns = run->machine->stall_ns;
	uint64_t length_ns = run->hooks.window_ns;

	if (run->scenario->claim == NO_EXCLUSION)
		length_ns = rng_range(&s->fault_rng, threshold_ns / 2, 4 * threshold_ns);
	if (run->victims == 0)
		run->victims = choose_victims(s, run->scenario->fault);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		uint64_t delay_ns = rng_below(&s->fault_rng, threshold_ns / 4);

		if (run->victims & sim_bit(n))
			stall_disk(s, n, s->now_ns + length_ns + delay_ns);
	}
}

static void cut_link(struct sim *s, uint8_t a, uint8_t b)
{
	sim_net_cut(s->net, a, b, SIM_CLASS_ALL, SIM_NEVER);
	sim_net_cut(s->net, b, a, SIM_CLASS_ALL, SIM_NEVER);
}

/* Positions are those of a random order of the data nodes, and a is below b. */
static bool is_cut(struct sim *s, enum scenario_fault fault, uint8_t a, uint8_t b)
{
	uint8_t count = data_node_count(s);

	if (fault == CUT_DATA_NODES)
		return a < count / 2 && b >= count / 2;
	if (fault == CUT_TO_RING)
		return b - a != 1 && b - a != count - 1;
	return b > count / 2 && rng_chance(&s->fault_rng, 500000);
}

static void cut_links(struct sim *s, enum scenario_fault fault)
{
	uint8_t count = data_node_count(s), order[NODES_MAX] = { 0 };

	for (uint8_t n = 0; n < count; n++) {
		uint64_t position = rng_below(&s->fault_rng, n + 1u);

		order[n] = order[position];
		order[position] = n;
	}
	for (uint8_t b = 0; b < count; b++)
		for (uint8_t a = 0; a < b; a++)
			if (is_cut(s, fault, a, b))
				cut_link(s, order[a], order[b]);
}

/* A Pareto distribution with exponent 3: one in 1,000 lengths is above ten times the minimum. */
static uint64_t draw_hiccup_ns(struct rng *r, uint64_t min_ns)
{
	uint64_t uniform = rng_next(r) >> 4, cube_root = 0;

	for (uint64_t bit = 1u << 19; bit != 0; bit >>= 1) {
		uint64_t larger = cube_root | bit;

		if (larger * larger * larger <= uniform)
			cube_root = larger;
	}
	return (min_ns << 20) / (cube_root + 1);
}

static void inject_hiccup(struct sim *s, struct run *run)
{
	uint8_t node = (uint8_t)rng_below(&s->fault_rng, s->plan.nodes);
	uint64_t length_ns = draw_hiccup_ns(&s->fault_rng, run->machine->hiccup_min_ns);

	stall_disk(s, node, s->now_ns + length_ns);
	run->hiccup_longest_ns = max_u64(run->hiccup_longest_ns, length_ns);
	run->hooks.pause_ns =
		s->now_ns + 1 + rng_exponential(&s->fault_rng, HICCUP_GAP_NS / s->plan.nodes);
}

/* The pause begins during a slow write, which completes while the process cannot notice it. */
static void pause_machine(struct sim *s)
{
	uint8_t node = (uint8_t)rng_below(&s->fault_rng, s->plan.nodes);

	stall_disk(s, node, s->now_ns + PAUSE_NS + 10 * MS);
	sim_node_pause(s, node, s->now_ns + PAUSE_NS, false);
}

/* Postpones the fault until a few more writes leave the victim's segment too short for a step. */
static bool awaits_segment_end(struct sim *s, struct run *run)
{
	uint32_t spare_records = 6 + s->seed % 8; /* of the largest size: two to four blocks */
	const struct wal *wal;

	if (run->victims == 0)
		run->victims = choose_victims(s, run->scenario->fault);
	wal = worker_wal(s->node[__builtin_ctz(run->victims)].worker[0].worker);
	run->hooks.pause_ns = SIM_NEVER;
	if (!wal_segment_fits(wal, ACTIONS_MAX + spare_records))
		return false;
	run->hooks.at_ns = run->hooks.pause_ns = s->now_ns + 20 * US;
	return true;
}

static void inject(struct sim *s)
{
	struct run *run = run_of(s);

	if (!run->hooks.done)
		run->evictions_before = s->service.evictions;
	if ((run->scenario->options & SEGMENT_END) && awaits_segment_end(s, run))
		return;
	switch (run->scenario->fault) {
	case STALL_LEADER:
	case STALL_FOLLOWER:
	case STALL_TWO:
	case STALL_ALL:
		stall_victims(s, run);
		break;
	case PAUSE_MACHINE:
		pause_machine(s);
		break;
	case CUT_DATA_NODES:
	case CUT_AT_RANDOM:
	case CUT_TO_RING:
		cut_links(s, run->scenario->fault);
		break;
	case HICCUPS:
		inject_hiccup(s, run);
		break;
	}
}

/* ---- what the history shows ------------------------------------------------------------------ */

/* Returns the longest time from a write at a healthy node to the next success for its key. */
static uint64_t longest_pause_ns(const struct sim *s, const struct run *run)
{
	uint64_t success_ns[SIM_KEYS_MAX], longest_ns = 0;
	const struct sim_failover *f = &run->hooks;

	for (uint32_t key = 0; key < SIM_KEYS_MAX; key++)
		success_ns[key] = f->end_ns;
	for (uint32_t i = s->op_count; i-- > 0;) {
		const struct check_op *op = &s->op[i];
		uint8_t server = s->op_more[i].server;
		bool is_healthy = server < data_node_count(s) && !(run->victims & sim_bit(server));
		bool is_in_window = op->start_ns >= f->at_ns - run->machine->stall_ns &&
				    op->start_ns < f->at_ns + f->window_ns / 2;

		if ((run->scenario->options & FAIL_OVER) && is_in_window)
			longest_ns =
				max_u64(longest_ns, min_u64(op->end_ns, f->end_ns) - op->start_ns);
		if (op->kind == CHECK_GET || !is_healthy)
			continue;
		if (op->outcome == STATUS_OK)
			success_ns[op->key] = min_u64(success_ns[op->key], op->end_ns);
		if (is_in_window)
			longest_ns = max_u64(longest_ns, success_ns[op->key] - op->start_ns);
	}
	return longest_ns;
}

/* Returns the time after the fault from which the node has promptly served every key. */
static uint64_t serves_all_after_ns(const struct sim *s, const struct run *run, uint8_t node)
{
	const struct sim_failover *f = &run->hooks;
	uint64_t since_ns = f->at_ns, written = 0;

	for (uint32_t i = 0; i < s->op_count; i++) {
		const struct check_op *op = &s->op[i];
		bool is_served = op->outcome == STATUS_OK || op->outcome == STATUS_NOT_FOUND;

		if (s->op_more[i].server != node || op->start_ns < f->at_ns ||
		    op->start_ns >= f->at_ns + f->window_ns)
			continue;
		if (!is_served || op->end_ns - op->start_ns > run->machine->election_ns) {
			since_ns = max_u64(since_ns, is_served ? op->end_ns : op->start_ns);
			written = 0;
		} else if (op->kind != CHECK_GET) {
			written |= 1ull << op->key;
		}
	}
	if (written + 1 != 1ull << (s->plan.keys - s->plan.read_keys))
		return f->window_ns;
	return since_ns - f->at_ns;
}

static uint64_t measure(const struct sim *s, const struct run *run)
{
	uint64_t least_ns = UINT64_MAX;

	switch (run->scenario->claim) {
	case SHORT_PAUSE:
		return longest_pause_ns(s, run);
	case NO_EXCLUSION:
	case RARE_EXCLUSIONS:
		return s->service.evictions - run->evictions_before;
	case ONE_NODE_SERVES_ALL:
		for (uint8_t n = 0; n < data_node_count(s); n++)
			least_ns = min_u64(least_ns, serves_all_after_ns(s, run, n));
		break;
	}
	return least_ns;
}

/* ---- many seeds ------------------------------------------------------------------------------ */

struct batch {
	const struct scenario *scenario;
	const struct machine *machine;
	bool raft;
	uint32_t seeds;
	uint64_t *result; /* by seed */
	uint64_t worst_seed, worst, hiccup_longest_ns;
};

static uint64_t window_ns(const struct batch *b)
{
	switch (b->scenario->claim) {
	case SHORT_PAUSE:
		return 4 * b->machine->pause_max_ns;
	case NO_EXCLUSION:
		return 6 * b->machine->stall_ns;
	case ONE_NODE_SERVES_ALL:
		return 2 * SECOND + 10 * b->machine->election_ns;
	case RARE_EXCLUSIONS:
		break;
	}
	return HICCUP_RUN_NS;
}

static bool run_seed(struct sim *s, struct batch *b, uint64_t seed, uint64_t *ret_result)
{
	/* The leaders of Raft shards spread out after ten election timeouts. */
	uint64_t settled_ns = (b->raft ? 18 : 8) * b->machine->election_ns;
	struct rng r = rng_make(seed, 5);
	struct sim_totals totals = { 0 };
	struct run run = { .hooks = { .at_ns = settled_ns + rng_below(&r, 40 * MS),
				      .window_ns = window_ns(b),
				      .pause_ns = SIM_NEVER,
				      .adapt_plan = adapt_plan,
				      .inject = inject },
			   .scenario = b->scenario,
			   .machine = b->machine };
	bool passed;

	run.hooks.end_ns = run.hooks.at_ns + run.hooks.window_ns + 100 * MS;
	s->failover = &run.hooks;
	s->choice = (struct plan_choice) { .profile = PROFILE_PRODUCTION,
					   .nodes = b->scenario->nodes,
					   .with = plan_switches_named(b->raft ? "raft" : "") };
	passed = sim_run(s, seed, &totals);
	if (!passed || !run.hooks.done)
		printf("  seed %llu: VIOLATION: %s\n", (unsigned long long)seed,
		       passed ? "the load ended before the fault" : s->violation);
	*ret_result = measure(s, &run);
	if (*ret_result >= b->worst) {
		b->worst = *ret_result;
		b->worst_seed = seed;
	}
	b->hiccup_longest_ns = max_u64(b->hiccup_longest_ns, run.hiccup_longest_ns);
	s->failover = NULL;
	return passed && run.hooks.done;
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* Prints the results, and returns whether they support the scenario's claim. */
static bool judge(const struct batch *b)
{
	uint64_t sum = 0, median_ns, tail_ns;
	double hours = (double)b->seeds * HICCUP_RUN_NS / SECOND / 3600;

	qsort(b->result, b->seeds, sizeof(*b->result), compare);
	for (uint32_t i = 0; i < b->seeds; i++)
		sum += b->result[i];
	if (b->scenario->claim == RARE_EXCLUSIONS) {
		printf("%llu exclusions in %.2f hours, longest hiccup %.1f ms",
		       (unsigned long long)sum, hours, (double)b->hiccup_longest_ns / MS);
		return (double)sum < hours;
	}
	if (b->scenario->claim == NO_EXCLUSION) {
		printf("%llu exclusions", (unsigned long long)sum);
		return sum == 0;
	}
	median_ns = b->result[b->seeds / 2];
	tail_ns = b->result[b->seeds * 999ull / 1000];
	printf("%s, p50 %.1f, p99.9 %.1f, max %.1f ms",
	       b->scenario->claim == SHORT_PAUSE ? "writes pause"
						 : "one node serves every key after",
	       (double)median_ns / MS, (double)tail_ns / MS, (double)b->worst / MS);
	if (b->scenario->claim == SHORT_PAUSE)
		return tail_ns <= b->machine->pause_max_ns;
	return b->worst <= window_ns(b) / 2;
}

static bool run_batch(struct sim *s, struct batch *b, const char *name, uint64_t from)
{
	bool passed = true;

	b->result = calloc(b->seeds, sizeof(*b->result));
	must(b->result != NULL);
	for (uint32_t i = 0; i < b->seeds; i++)
		passed &= run_seed(s, b, from + i, &b->result[i]);
	printf("%s: ", name);
	if (!judge(b)) {
		printf("; NOT KEPT, worst with seed %llu", (unsigned long long)b->worst_seed);
		passed = false;
	}
	putchar('\n');
	fflush(stdout);
	free(b->result);
	return passed;
}

static bool applies(const struct batch *b)
{
	if ((b->scenario->options & RAFT_ONLY) && !b->raft)
		return false;
	return !(b->scenario->options & SHARED_ONLY) || b->machine->detect_ns > PAUSE_NS;
}

bool sim_pauses_run(struct sim *s, uint64_t from, uint32_t seeds, const char *filter)
{
	bool passed = true, has_run = false;

	for (uint32_t i = 0; i < ARRAY_LEN(scenarios) * 4; i++) {
		struct batch b = { .scenario = &scenarios[i / 4],
				   .machine = &machines[i / 2 % 2],
				   .raft = i % 2 != 0,
				   .seeds = seeds };
		bool is_optional = b.scenario->claim == RARE_EXCLUSIONS;
		char name[96];

		snprintf(name, sizeof(name), "%s %s %s", b.scenario->name, b.machine->name,
			 b.raft ? "raft" : "hermes");
		if (!applies(&b) || (filter && !strstr(name, filter)))
			continue;
		if (is_optional && !(filter && strstr(filter, b.scenario->name)))
			continue;
		passed &= run_batch(s, &b, name, from);
		has_run = true;
	}
	if (!has_run)
		fprintf(stderr,
			"cairn-sim: no scenario matches '%s'; omit --scenario to see them\n",
			filter);
	return passed && has_run;
}
