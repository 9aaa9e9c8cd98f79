/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs a disaster, and checks these properties:
 *
 * - Without unsafe recovery, no acknowledged write disappears from the surviving disks, and their
 *   cluster returns no stale value.
 * - With it, the same holds for the contents of the recovered disks, and a node whose recovery is
 *   incomplete does not run.
 * - After the faults, the cluster serves if it has a majority of the old disks or all recovered
 *   ones.
 */
#include "tests/sim/sim.h"

#include <stdarg.h>

#define HEARD_ELECTIONS 5u
#define BOUND_NS	9000000000ull /* as for a whole cluster (sim.c) */

/* The contents of the disks at startup. */
struct disk_contents {
	uint32_t nodes; /* bitmap */
	struct op_ts held[SIM_NODES_MAX][SIM_KEYS_MAX];
};

static struct disk_contents before, after; /* one process, one simulation */
static struct sim_disaster disaster;

static bool has(uint32_t set, uint8_t node)
{
	return (set >> node & 1) != 0;
}

void sim_disaster_fail(struct sim *s, enum sim_failure failure, const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	s->is_disaster = false;
	sim_fail(s, failure, "DISASTER: %s", text);
	s->is_disaster = true;
}

enum sim_line sim_disaster_line(struct sim *s, uint8_t machine)
{
	const struct membership_state *state = membership_state(sim_node_service(s, machine));
	enum sim_line line = s->node[machine].cluster == disaster.recovered_id ? SIM_LINE_RECOVERED
									       : SIM_LINE_OLD;

	if (disaster.machine[machine].has_old)
		return line;
	/* The cluster that it has learned of may not include it. */
	if (state->node[s->node[machine].number].disk_id != s->service.node[machine].disk_id)
		return SIM_LINE_NEW;
	/* A witness without any state may bootstrap a cluster with new disks. */
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!s->node[n].witness && state->node[n].disk_id != 0 &&
		    state->node[n].disk_id == disaster.old_disk[n])
			return line;
	return SIM_LINE_NEW;
}

/* Returns whether no other machine claims this node ID, so that frames reach the old one. */
static bool has_unique_id(const struct sim *s, uint8_t number)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (n != number && s->node[n].number == number)
			return false;
	return true;
}

/*
 * Returns whether the machine has been connected to an old disk with data for at least this long.
 */
static bool has_heard(const struct sim *s, uint8_t machine, uint64_t long_ns)
{
	/* An old node ignores a new one that uses the address of another node ID. */
	if (s->node[machine].number != machine)
		return false;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		uint64_t ready_ns = max_u64(s->node[n].ready_ns, s->node[machine].ready_ns);
		/* A node updates its peers' addresses at housekeeping. */
		uint64_t since_ns =
			max_u64(ready_ns + s->plan.worker.housekeeping_ns + s->plan.worker.lazy_ns,
				disaster.cut_ns);

		/* It cannot query a node that its configuration lacks. */
		if (!s->node[machine].first || s->node[machine].first->node[n].want == WANT_NONE)
			continue;
		if (n != machine && disaster.machine[n].has_old && s->node[n].up &&
		    !s->node[n].witness && s->node[n].cluster == SIM_CLUSTER &&
		    has_unique_id(s, n) && s->now_ns > since_ns + long_ns)
			return true;
	}
	return false;
}

/*
 * An initial member that reaches a disk with data must not bootstrap. The other members may do so
 * only if they suffice without it.
 */
void sim_disaster_state(struct sim *s, uint8_t machine, const struct membership_state *state)
{
	const struct sim_node *node = &s->node[machine];
	const struct membership_state *first = node->first;
	uint32_t wanted = 0, others = 0;

	if (disaster.machine[machine].has_old || disaster.has_founded || state->revision <= 1 ||
	    !first || node->cluster != SIM_CLUSTER ||
	    state->node[node->number].disk_id != s->service.node[machine].disk_id ||
	    sim_disaster_line(s, machine) != SIM_LINE_NEW)
		return;
	disaster.has_founded = true;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t disk_id = state->node[n].disk_id;

		wanted += first->node[n].want != WANT_NONE;
		if (state->node[n].want != WANT_NONE && disk_id == 0)
			sim_disaster_fail(s, FAILURE_WRONG_ANSWER,
					  "machine %u bootstraps without initial member %u",
					  machine, n);
	}
	/* An old disk may lack state too, if its node was down while the cluster existed. */
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		others += !(disaster.machine[n].has_old && s->service.node[n].has_heard) &&
			  s->node[n].up && s->node[n].cluster == SIM_CLUSTER &&
			  !has_heard(s, n, HEARD_ELECTIONS * s->plan.service.election_ns);
	sim_trace(s, "new disks have bootstrapped: %u initial members, %u unaware of old data",
		  wanted, others);
	s->disasters.new_clusters++;
	if (others * 2 <= wanted)
		sim_disaster_fail(s, FAILURE_WRONG_ANSWER,
				  "machine %u bootstraps although old data was reachable", machine);
}

/* ---- staggered shutdown ---------------------------------------------------------------------- */

/* Records the newest known state, and the voters according to the longest log. */
static void record_newest_state(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *m = sim_node_service(s, n);

		if (m && membership_state(m)->revision > disaster.last.revision)
			disaster.last = *membership_state(m);
		if (m && raft_last(membership_raft(m)) > disaster.view_last) {
			disaster.view_last = raft_last(membership_raft(m));
			disaster.conf = *raft_conf(membership_raft(m));
		}
	}
}

static uint32_t running(const struct sim *s)
{
	uint32_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		set |= s->node[n].up ? 1u << n : 0;
	return set;
}

/* Clients continue while some nodes stop, one after another, and miss the later writes. */
static void staggered_shutdown(struct sim *s)
{
	struct rng *r = &disaster.rng;
	uint64_t step_ns = 10 * s->plan.service.election_ns;
	uint64_t stops = rng_chance(r, 600000) ? rng_below(r, s->plan.nodes) : 0;

	sim_pass(s, s->now_ns + rng_below(r, step_ns));
	for (uint64_t i = 0; i < stops && !s->violated; i++) {
		uint8_t n = (uint8_t)rng_below(r, s->plan.nodes);

		if (!s->node[n].up || running(s) == 1u << n)
			continue;
		sim_trace(s, "machine %u goes down before the others", n);
		s->disasters.fell_before++;
		record_newest_state(s);
		sim_machine_stop(s, n);
		sim_pass(s, s->now_ns + rng_below(r, step_ns));
	}
	if (rng_chance(r, 500000)) {
		sim_askers_rest(s, true);
		sim_pass(s, s->now_ns + step_ns);
		sim_askers_rest(s, false);
	}
	record_newest_state(s);
	s->disasters.all_at_once += stops == 0;
}

/* ---- inspection ------------------------------------------------------------------------------ */

/* Starts each of these machines briefly and in isolation. */
static void inspect_disks(struct sim *s, struct disk_contents *r)
{
	for (uint8_t n = 0; n < s->plan.nodes && !s->violated; n++) {
		if (!has(r->nodes, n))
			continue;
		sim_machine_stop(s, n);
		sim_machine_start(s, n);
		for (uint32_t key = 0; s->node[n].up && key < s->plan.keys; key++) {
			const struct entry *e = sim_node_entry(s, n, key);

			r->held[n][key] = e ? entry_ts(e) : (struct op_ts) { 0 };
		}
		sim_machine_stop(s, n);
	}
}

/* ---- disk loss and recovery ------------------------------------------------------------------ */

/* The operator writes the current addresses into every machine's configuration. */
static void update_addresses(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		for (uint8_t i = 0; i < s->plan.nodes; i++)
			s->move.file[i][n] = s->move.ip[n];
		s->service.first.node[n].ip = s->move.ip[n];
	}
	s->plan.service.move_ppm = 0;
}

/* Loses or discards disks, but keeps at least one with data. */
static uint32_t lose_disks(struct sim *s)
{
	struct rng *r = &disaster.rng;
	uint32_t chance = (uint32_t)RNG_PICK(r, 0, 300000, 600000, 600000), lost = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		bool good = rng_chance(r, 80000);

		if (!good && !rng_chance(r, chance))
			continue;
		if (has(before.nodes, n) && (before.nodes & ~lost) == 1u << n)
			continue;
		lost |= 1u << n;
		s->disasters.good_formatted += good;
		s->disasters.disks_lost += !good;
	}
	return lost;
}

/* Applies unsafe recovery to some or all survivors, whose data must then be preserved. */
static void recover(struct sim *s, uint32_t left)
{
	struct rng *r = &disaster.rng;
	bool all = rng_chance(r, 500000), raft = sim_is_raft(s);
	uint32_t set = 0, full;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		set |= has(left, n) && (all || rng_chance(r, 500000)) ? 1u << n : 0;
	set = set == 0 ? left & -left : set;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		disaster.machine[n].recovers = has(set, n);
	/* With Hermes, non-members get a state transfer. A sole survivor keeps its data. */
	full = raft || (set & (set - 1)) == 0 ? set : set & disaster.last.members;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		for (uint32_t key = 0; has(full, n) && key < s->plan.keys; key++)
			sim_asker_floor(SIM_LINE_RECOVERED, key,
					sim_asker_kept(key, before.held[n][key]));
	sim_machine_recover(s, &disaster);
}

/* Counts the disks that lack an acknowledged write. */
static void count_stale(struct sim *s, uint32_t left)
{
	const struct op_ts newest = { .version = UINT64_MAX };

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		bool lacks = false;

		for (uint32_t key = 0; has(left & before.nodes, n) && key < s->plan.keys; key++)
			lacks |=
				op_ts_compare(before.held[n][key], sim_asker_kept(key, newest)) < 0;
		s->disasters.stale_disks += lacks;
	}
}

static void lose_and_recover(struct sim *s)
{
	struct rng *r = &disaster.rng;
	uint32_t lost = lose_disks(s), left = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		disaster.machine[n].has_old = !has(lost, n);
		left |= !has(lost, n) ? 1u << n : 0;
	}
	count_stale(s, left);
	if (left != 0 && rng_chance(r, 400000))
		recover(s, left);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!has(lost, n))
			continue;
		/* The disk may return, unless the operator has recovered other nodes. */
		if (disaster.recovered_id == 0 && rng_chance(r, 200000)) {
			disaster.machine[n].has_old = true;
			sim_machine_shelve(s, &disaster, n);
		}
		sim_machine_format(s, &disaster, n);
	}
	sim_trace(s, "disaster: lost %x, recovered %llx", lost,
		  (unsigned long long)disaster.recovered_id);
}

/* ---- restart under faults -------------------------------------------------------------------- */

static void cut_links(struct sim *s, uint64_t length_ns)
{
	struct rng *r = &disaster.rng;
	uint32_t side = (uint32_t)rng_next(r);

	s->disasters.links_cut++;
	disaster.cut_ns = max_u64(disaster.cut_ns, s->now_ns + length_ns);
	for (uint8_t a = 0; a < s->plan.nodes; a++)
		for (uint8_t b = 0; b < s->plan.nodes; b++)
			if (has(side, a) != has(side, b))
				sim_net_cut(s->net, a, b, SIM_CLASS_ALL, s->now_ns + length_ns);
}

static void cut_power(struct sim *s)
{
	struct rng *r = &disaster.rng;

	s->disasters.power_cuts++;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!s->node[n].up)
			continue;
		s->node[n].tear = rng_next(r);
		sim_machine_stop(s, n);
		s->node[n].restart_ns = s->now_ns + rng_below(r, disaster.spread_ns);
	}
	sim_machines_turn(s);
}

static void restart_under_faults(struct sim *s)
{
	struct rng *r = &disaster.rng;
	uint64_t faults = rng_below(r, 5);

	disaster.spread_ns = s->plan.service.election_ns * RNG_PICK(r, 2, 20, 100);
	sim_machines_schedule(s, &disaster);
	for (uint64_t i = 0; i < faults && !s->violated; i++) {
		sim_pass(s, s->now_ns + rng_below(r, disaster.spread_ns));
		if (rng_chance(r, 700000))
			cut_links(s, rng_below(r, disaster.spread_ns));
		else
			cut_power(s);
	}
	sim_pass(s, s->now_ns + disaster.spread_ns);
}

/* ---- availability ---------------------------------------------------------------------------- */

/*
 * Returns whether a majority of the last agreed voters is present with their registered disks. With
 * Hermes, one of them must have been a member to the end. With Raft, the majority must not depend
 * on a witness, which has no data, or on a node outside the view, which has no vote in a shard.
 */
static bool can_serve(const struct sim *s, uint32_t last_running, bool *ret_writes)
{
	uint32_t voters = 0, present = 0, data = 0, members = 0, shard_voters = 0,
		 shard_voters_present = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		uint8_t want = disaster.last.node[n].want;
		bool votes = has(disaster.conf.voters, n);
		bool is_present = votes && disaster.machine[n].has_old && s->node[n].up &&
				  disaster.last.node[n].disk_id == disaster.old_disk[n];

		voters += votes;
		present += is_present;
		data += is_present && want == WANT_DATA;
		members += is_present && has(disaster.last.members & last_running, n);
		shard_voters += votes && (want == WANT_WITNESS || has(disaster.last.members, n));
		shard_voters_present +=
			is_present && want == WANT_DATA && has(disaster.last.members, n);
	}
	*ret_writes = data >= disaster.last.copies_min;
	/* Recovered entries must be committed again before they can be read. */
	if (!*ret_writes || disaster.conf.voters_old != 0)
		return false;
	if (sim_is_raft(s))
		return data * 2 > voters && shard_voters_present * 2 > shard_voters;
	return present * 2 > voters && members != 0;
}

/* Returns whether all nodes of the unsafe recovery have completed it. */
static bool is_recovered(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (disaster.machine[n].recovers &&
		    (!s->node[n].up || s->node[n].cluster != disaster.recovered_id))
			return false;
	return true;
}

/* Describes the machines' states for a failure report. */
static void explain(struct sim *s, char *out, size_t bytes)
{
	size_t used = 0;

	out[0] = '\0';
	for (uint8_t n = 0; n < s->plan.nodes && used < bytes; n++) {
		const struct membership *m = sim_node_service(s, n);
		const struct membership_state *state = m ? membership_state(m) : NULL;
		uint8_t rivals;

		used += (size_t)snprintf(out + used, bytes - used, "; %u%s%s", n,
					 disaster.machine[n].has_old ? "" : " new",
					 s->node[n].witness ? " witness" : "");
		if (m && used < bytes)
			used += (size_t)snprintf(
				out + used, bytes - used,
				" number %u known %d apart %d role %d: epoch %u members %x "
				"shadows %x copies %u",
				s->node[n].number, membership_self(m) == LIFE_KNOWN,
				membership_apart(m, &rivals), raft_role(membership_raft(m)),
				state->epoch, state->members, state->shadows, state->copies_min);
	}
}

static void check_availability(struct sim *s, uint32_t last_running)
{
	uint64_t end_ns = s->now_ns + BOUND_NS + 33 * s->plan.service.holddown_ns;
	enum sim_line line = disaster.recovered_id ? SIM_LINE_RECOVERED : SIM_LINE_OLD;
	bool writes = true, can;
	char why[768];

	sim_net_heal(s->net);
	disaster.cut_ns = min_u64(disaster.cut_ns, s->now_ns);
	sim_machines_mend(s);
	sim_askers_count(s);
	can = line == SIM_LINE_OLD ? can_serve(s, last_running, &writes) : is_recovered(s);
	sim_trace(s, "faults end: cluster %u must serve: %d, with writes: %d", line, can, writes);
	if (!can) {
		s->disasters.no_majority++;
		sim_pass(s, s->now_ns + 50 * s->plan.service.election_ns);
		explain(s, why, sizeof(why));
		sim_trace(s, "no cluster is required to serve%s", why);
		return;
	}
	while (!s->violated && !sim_askers_content(s, line, writes)) {
		sim_pass(s, s->now_ns + 2 * s->plan.service.election_ns);
		if (s->now_ns <= end_ns)
			continue;
		explain(s, why, sizeof(why));
		sim_disaster_fail(s, FAILURE_STALL, "%s, but do not serve%s",
				  line == SIM_LINE_OLD ? "most of the old disks are present"
						       : "all survivors are recovered",
				  why);
	}
	s->disasters.majority_served += line == SIM_LINE_OLD;
	s->disasters.recovered_served += line == SIM_LINE_RECOVERED;
}

/* ---- verdict --------------------------------------------------------------------------------- */

/*
 * An isolated disk must keep all its data. The others may be in a state transfer, so their union
 * counts.
 */
static void check_disks(struct sim *s, uint32_t set, uint32_t apart)
{
	for (uint32_t key = 0; key < s->plan.keys; key++) {
		struct op_ts had = { 0 }, has_now = { 0 };

		for (uint8_t n = 0; n < s->plan.nodes; n++) {
			struct op_ts kept = sim_asker_kept(key, before.held[n][key]);

			if (!has(set, n))
				continue;
			if (op_ts_compare(kept, had) > 0)
				had = kept;
			if (op_ts_compare(after.held[n][key], has_now) > 0)
				has_now = after.held[n][key];
			if (has(apart, n) && op_ts_compare(after.held[n][key], kept) < 0)
				sim_disaster_fail(s, FAILURE_WRONG_ANSWER,
						  "isolated machine %u lost key %u", n, key);
		}
		if (op_ts_compare(has_now, had) < 0)
			sim_disaster_fail(s, FAILURE_WRONG_ANSWER,
					  "no disk of %x has key %u any more", set, key);
	}
}

static uint32_t isolated_nodes(struct sim *s)
{
	uint32_t apart = 0;
	uint8_t rivals;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (disaster.machine[n].has_old && s->node[n].up &&
		    membership_apart(sim_node_service(s, n), &rivals) == APART_KEEPS)
			apart |= 1u << n;
	return apart;
}

/* Checks the final contents of the old disks. Recovered disks are checked together. */
static void conclude(struct sim *s)
{
	uint32_t apart = isolated_nodes(s), recovered = 0;

	s->disasters.apart += apart != 0;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_machine *m = &disaster.machine[n];

		sim_machine_stop(s, n);
		if (has(before.nodes, n) && m->has_old && !m->left_half)
			after.nodes |= 1u << n;
		recovered |= m->recovers ? 1u << n : 0;
	}
	inspect_disks(s, &after);
	if (s->violated)
		return;
	check_disks(s, after.nodes & recovered, apart & recovered);
	check_disks(s, after.nodes & ~recovered, apart & ~recovered);
}

void sim_disaster(struct sim *s)
{
	uint32_t last_running;

	memset(&before, 0, sizeof(before));
	memset(&after, 0, sizeof(after));
	disaster = (struct sim_disaster) { .rng = rng_make(s->seed, 7) };
	disaster.new_id = rng_next(&disaster.rng);
	disaster.first_day = rng_chance(&disaster.rng, 300000);
	s->disasters.disasters++;
	sim_level_raise(&s->level, LEVEL_B);
	s->is_disaster = true;
	s->fault_due_ns = SIM_NEVER;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		before.nodes |= sim_node_holds(s, n) ? 1u << n : 0;
		disaster.old_disk[n] = s->service.node[n].disk_id;
		disaster.machine[n].has_old = true;
		disaster.machine[n].act_ns = SIM_NEVER;
		s->node[n].outage_ns = 0;
	}
	sim_askers_start(s);
	sim_machines_begin(&disaster);
	staggered_shutdown(s);
	last_running = running(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		s->node[n].tear = rng_next(&disaster.rng);
		sim_machine_stop(s, n);
	}
	inspect_disks(s, &before);
	update_addresses(s);
	if (!s->violated)
		lose_and_recover(s);
	if (!s->violated)
		restart_under_faults(s);
	if (!s->violated)
		check_availability(s, last_running);
	if (!s->violated)
		conclude(s);
	s->is_disaster = false;
}
