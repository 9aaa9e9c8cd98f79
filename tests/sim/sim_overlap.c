/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_overlap.h"

#include "tests/sim/sim.h"

#define BURST_MAX      4u
#define WAIT_ELECTIONS 5u /* election timeouts for which a fault waits for a rejoin */
#define WAIT_POLL_NS   100000ull
#define LATE_RECOVERS  5u /* with LATE_ELECTIONS, longer than the wait for missing nodes */
#define LATE_ELECTIONS 8u

static uint8_t rejoining_nodes(struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_node_is_rejoining(s, n))
			set |= sim_bit(n);
	return set;
}

/* ---- drawing --------------------------------------------------------------------------------- */

/* Prefer a node that the others depend on: one that is running and is not catching up. */
static uint8_t draw_victim(struct sim *s)
{
	uint8_t node = 0;

	for (uint32_t tries = 0; tries < 4; tries++) {
		node = (uint8_t)rng_below(&s->fault_rng, s->plan.nodes);
		if (s->node[node].up && !sim_node_is_rejoining(s, node))
			break;
	}
	return node;
}

static void crash(struct sim *s, uint8_t node, uint64_t outage_ns)
{
	struct script_event e = { .kind = SCRIPT_crash, .node = node, .length_ns = outage_ns };

	e.length_ns += rng_below(&s->fault_rng, outage_ns / 4 + 1);
	e.arg = rng_next(&s->fault_rng);
	sim_fault_happen(s, e);
}

static void damage(struct sim *s, enum script_kind kind, uint8_t node)
{
	struct rng *r = &s->fault_rng;
	struct script_event e = { .kind = (uint8_t)kind, .node = node };

	e.other = (uint8_t)rng_below(r, sim_workers(s, node));
	e.n = (uint32_t)rng_range(r, 1, RNG_PICK(r, 4, SIM_DISK_UNDO_MAX, SIM_DISK_UNDO_MAX));
	e.arg = rng_next(r);
	sim_fault_happen(s, e);
}

/* Undrain a drained node if there is one, and otherwise drain the victim. */
static void toggle_drain(struct sim *s, uint8_t victim)
{
	struct script_event e = { .kind = SCRIPT_command, .other = VERB_DRAIN, .more = victim };

	e.node = draw_victim(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (s->service.newest.node[n].flags & MEMBER_DRAINED) {
			e.other = VERB_UNDRAIN;
			e.more = n;
		}
	}
	sim_fault_happen(s, e);
}

/* Crash one node, several or all, and perhaps damage the disk of the first. */
static void draw_fault(struct sim *s, uint8_t victim)
{
	const struct plan_overlap *p = &s->plan.overlap;
	struct rng *r = &s->fault_rng;
	uint64_t count = RNG_PICK(r, 1, 1, 1, 1, 2, s->plan.nodes - 1u, s->plan.nodes);
	uint64_t outage_ns = 1 + rng_exponential(r, p->burst.length_ns);

	if (rng_chance(r, p->drain_ppm)) {
		toggle_drain(s, victim);
		return;
	}
	if (rng_chance(r, p->corruption_ppm / 4)) { /* latent until a scrub or the next start */
		damage(s, SCRIPT_bit_flip, victim);
		return;
	}
	for (uint64_t i = 0; i < count; i++)
		crash(s, (uint8_t)((victim + i) % s->plan.nodes), outage_ns);
	if (rng_chance(r, p->lost_tail_ppm * (count == s->plan.nodes ? 3 : 1)))
		damage(s, SCRIPT_lost_tail, victim);
	else if (rng_chance(r, p->corruption_ppm))
		damage(s, SCRIPT_bit_flip, victim);
	else if (rng_chance(r, p->disk_loss_ppm))
		damage(s, SCRIPT_disk_loss, victim);
}

/* The power fails, and one disk loses its tail. An intact minority returns too late to help. */
static void draw_blackout(struct sim *s, uint8_t victim)
{
	const struct plan_service *timers = &s->plan.service;
	uint64_t late_ns =
		LATE_RECOVERS * timers->recover_ns + LATE_ELECTIONS * timers->election_ns;
	uint32_t late = (s->plan.nodes - 1u) / 2;

	s->burst.victim = victim;
	s->burst.restarts_end_ns =
		s->now_ns + timers->election_ns * RNG_PICK(&s->fault_rng, 0, 8, 60);
	late_ns += s->burst.restarts_end_ns - s->now_ns;
	if (s->burst.blackout_end_ns == 0)
		s->burst.blackout_end_ns = s->now_ns + late_ns;
	for (uint8_t i = 0; i < s->plan.nodes; i++) {
		uint8_t node = (uint8_t)((victim + i) % s->plan.nodes);
		bool is_late = i != 0 && late != 0 && s->node[node].up;

		late -= is_late;
		crash(s, node, is_late ? late_ns : timers->election_ns);
	}
	/* A long tail gives the late nodes the time to record what it held. */
	sim_fault_happen(s, (struct script_event) { .kind = SCRIPT_lost_tail,
						    .node = victim,
						    .n = SIM_DISK_UNDO_MAX });
}

/* An operator or a supervisor may restart the victim while it waits for the late nodes. */
static uint64_t continue_blackout(struct sim *s, uint8_t victim)
{
	struct sim_burst *b = &s->burst;
	const struct membership *m = sim_node_service(s, b->victim);

	if (b->has_blackout)
		draw_blackout(s, victim);
	else if (m && membership_self(m) == LIFE_KNOWN)
		crash(s, b->victim, 1);
	b->has_blackout = false;
	if (s->now_ns + WAIT_POLL_NS < b->restarts_end_ns)
		return s->now_ns + WAIT_POLL_NS;
	b->restarts_end_ns = 0;
	/* A second blackout would usually destroy the evidence of the first. */
	return s->now_ns < b->blackout_end_ns && rng_chance(&s->fault_rng, 700000)
		       ? b->blackout_end_ns
		       : SIM_NEVER;
}

/* Keep a minority down, usually including the last victim. */
static void draw_check(struct sim *s, uint8_t victim)
{
	struct script_event e = { .kind = SCRIPT_availability };
	uint64_t first = victim + RNG_PICK(&s->fault_rng, 0, 0, 1);

	for (uint32_t i = 0; i < (s->plan.nodes - 1u) / 2; i++)
		e.arg |= sim_bit((uint8_t)((first + i) % s->plan.nodes));
	e.arg = sim_availability_choose(s, (uint8_t)e.arg);
	sim_fault_happen(s, e);
}

uint64_t sim_overlap_draw(struct sim *s)
{
	struct sim_burst *b = &s->burst;
	struct rng *r = &s->fault_rng;
	uint64_t election_ns = s->plan.service.election_ns;
	uint8_t victim;

	if (s->availability.active)
		return SIM_NEVER;
	if (s->now_ns < b->wait_end_ns) {
		if (rejoining_nodes(s) == 0)
			return s->now_ns + WAIT_POLL_NS;
		b->wait_end_ns = 0;
		return s->now_ns + 1 + rng_exponential(r, election_ns / RNG_PICK(r, 1, 4));
	}
	victim = draw_victim(s);
	if (b->has_blackout || s->now_ns < b->restarts_end_ns)
		return continue_blackout(s, victim);
	if (b->faults_left == 0 && rng_chance(r, s->plan.overlap.lost_tail_ppm)) {
		uint64_t ahead_ns = election_ns * rng_range(r, 5, 12);

		/* The writes until the blackout miss a minority, unless the victim is a witness. */
		for (uint8_t i = 0; i < (s->plan.nodes - 1u) / 2; i++)
			crash(s, (uint8_t)((victim + i) % s->plan.nodes), ahead_ns + election_ns);
		b->has_blackout = true;
		return s->now_ns + ahead_ns;
	}
	if (b->faults_left == 0 && rng_chance(r, 400000)) { /* a node returns far behind */
		b->faults_left = (uint32_t)rng_range(r, 2, BURST_MAX);
		crash(s, victim, election_ns * rng_range(r, 4, 9));
	} else {
		if (b->faults_left == 0)
			b->faults_left = (uint32_t)rng_range(r, 1, BURST_MAX);
		draw_fault(s, victim);
	}
	if (--b->faults_left == 0) {
		if (rng_chance(r, 700000))
			draw_check(s, victim);
		return SIM_NEVER;
	}
	if (rng_chance(r, 200000))
		return s->now_ns + 1 + rng_exponential(r, 2 * election_ns);
	b->wait_end_ns = s->now_ns + WAIT_ELECTIONS * election_ns;
	if (!s->node[victim].up)
		b->wait_end_ns += s->node[victim].outage_ns;
	return s->now_ns + election_ns;
}

/* ---- counters -------------------------------------------------------------------------------- */

static const char *const fault_names[OVERLAP_FAULT_COUNT] = { "crash", "disk_loss", "corruption",
							      "lost_tail" };
static const char *const state_names[WHILE_COUNT] = {
	"total",   "rejoining", "drained",    "full",	 "down",
	"damaged", "all_down",	"five_nodes", "witness", "raft",
};

void sim_overlap_count(struct sim *s, enum sim_overlap_fault fault, uint8_t node)
{
	bool applies[WHILE_COUNT] = {
		[WHILE_ANY] = true,
		[WHILE_ALL_DOWN] = true,
		[WHILE_FIVE_NODES] = s->plan.nodes == 5,
		[WHILE_WITNESS] = s->plan.service.witness != 0,
		[WHILE_RAFT] = sim_is_raft(s),
	};

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_node *other = &s->node[n];

		if (n == node)
			continue;
		applies[WHILE_REJOINING] |= sim_node_is_rejoining(s, n);
		applies[WHILE_DRAINED] |= (s->service.newest.node[n].flags & MEMBER_DRAINED) != 0;
		applies[WHILE_FULL] |= sim_node_is_full(s, n);
		applies[WHILE_DOWN] |= !other->up;
		applies[WHILE_DAMAGED] |= other->corrupt || other->lost_state || other->blank;
		applies[WHILE_ALL_DOWN] &= !other->up;
	}
	s->overlaps.damaged_disks += fault != OVERLAP_CRASH;
	for (uint32_t state = 0; state < WHILE_COUNT; state++)
		s->overlaps.faults[fault][state] += applies[state];
}

void sim_overlaps_add(struct sim_overlaps *sum, const struct sim_overlaps *more)
{
	for (uint32_t fault = 0; fault < OVERLAP_FAULT_COUNT; fault++)
		for (uint32_t state = 0; state < WHILE_COUNT; state++)
			sum->faults[fault][state] += more->faults[fault][state];
#define SIM_OVERLAP(name) sum->name += more->name;
	SIM_OVERLAPS(SIM_OVERLAP)
#undef SIM_OVERLAP
}

void sim_overlaps_print_faults(const struct sim_overlaps *counts, FILE *out)
{
	for (uint32_t fault = 0; fault < OVERLAP_FAULT_COUNT; fault++) {
		fprintf(out, "%s:", fault_names[fault]);
		for (uint32_t state = 0; state < WHILE_COUNT; state++)
			fprintf(out, " %s %llu", state_names[state],
				(unsigned long long)counts->faults[fault][state]);
		fputc('\n', out);
	}
}

void sim_overlaps_print_checks(const struct sim_overlaps *counts, FILE *out)
{
	fputs("checks:", out);
#define SIM_OVERLAP(name) fprintf(out, " " #name " %llu", (unsigned long long)counts->name);
	SIM_OVERLAPS(SIM_OVERLAP)
#undef SIM_OVERLAP
	fputc('\n', out);
}

bool sim_overlaps_complete(const struct sim_overlaps *counts)
{
	bool complete = true;

	for (uint32_t fault = 0; fault < OVERLAP_FAULT_COUNT; fault++) {
		for (uint32_t state = 0; state < WHILE_COUNT; state++) {
			if (counts->faults[fault][state] != 0)
				continue;
			fprintf(stderr, "cairn-sim: no seed combined %s with %s\n",
				fault_names[fault], state_names[state]);
			complete = false;
		}
	}
	return complete;
}
