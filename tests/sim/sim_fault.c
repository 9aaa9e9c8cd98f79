/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Faults of processes, links, disks and clocks. Drawn here, when, whom, how long, as the plan says;
 * or taken from a script. Either way each is one struct script_event, and inject() does it.
 */
#include <errno.h>

#include "replication/replica_inspect.h"
#include "tests/sim/script.h"
#include "tests/sim/sim.h"

/* a crash that waits for a write in flight looks again after this */
#define BUSY_RETRY_NS 3000ull
#define BUSY_TRIES    60u
#define OFFLINE_MAX   2u
#define STEP_MAX      12u
#define FILL_LOOK_NS  100000ull
#define AGAIN_NS      5000000ull /* a start takes about so long */

static uint64_t next_after(struct sim *s, const struct plan_fault *fault)
{
	if (fault->every_ns == 0)
		return SIM_NEVER;
	return s->now_ns + 1 + rng_exponential(&s->fault_rng, fault->every_ns);
}

static uint64_t length_of(struct sim *s, const struct plan_fault *fault)
{
	return 1 + rng_exponential(&s->fault_rng, fault->length_ns);
}

static uint8_t some_node(struct sim *s)
{
	return (uint8_t)rng_below(&s->fault_rng, s->plan.nodes);
}

/* victim: any node, or one that is looked for by what it is in the cluster now. */
static uint8_t victim(struct sim *s)
{
	uint8_t any = some_node(s);
	uint32_t node = SIM_NONE;

	if (rng_chance(&s->fault_rng, s->plan.service.role_ppm)) {
		enum sim_role role = (enum sim_role)rng_below(&s->fault_rng, SIM_ROLE_COUNT);

		node = sim_service_role(s, role, rng_next(&s->fault_rng));
	}
	return node == SIM_NONE ? any : (uint8_t)node;
}

static const struct plan_fault *plan_of(const struct sim *s, enum sim_fault fault)
{
	const struct plan *p = &s->plan;
	const struct plan_fault *const faults[] = {
		[FAULT_CRASH] = &p->crash,
		[FAULT_PARTITION] = &p->partition,
		[FAULT_SLOW] = &p->slow,
		[FAULT_CLOG] = &p->clog,
		[FAULT_REPLAY] = &p->replay,
		[FAULT_PAUSE] = &p->pause,
		[FAULT_DISK_ERROR] = &p->disk_error,
		[FAULT_LOST_WRITE] = &p->lost_write,
		[FAULT_MISDIRECT] = &p->misdirect,
		[FAULT_ROT] = &p->rot,
		[FAULT_CLOCK] = &p->clock,
		[FAULT_EXCLUDE] = &p->views.exclude,
		[FAULT_DEMOTE] = &p->views.demote,
		[FAULT_COMMAND] = &p->service.command,
		[FAULT_FLAP] = &p->service.flap,
		[FAULT_SLOW_NODE] = &p->service.slow_node,
		[FAULT_OLD_COPY] = &p->service.old_copy,
		[FAULT_OVERLAP] = &p->overlap.burst,
		[FAULT_UNSAFE_RECOVERY] = &p->unsafe_recovery,
		[FAULT_WORKER_CHANGE] = &p->worker_change,
		[FAULT_NODE_FREEZE] = &p->node_freeze,
		[FAULT_CLIENT_FREEZE] = &p->client_freeze,
		[FAULT_ROLLBACK] = &p->service.rollback,
	};

	return faults[fault];
}

/* fault_schedule: when sim_fault_turn has something to do. */
static void fault_schedule(struct sim *s)
{
	const struct script_event *e = NULL;
	uint64_t due_ns = min_u64(min_u64(s->view_due_ns, s->change_ns), s->availability.review_ns);

	if (s->follow && s->phase == PHASE_FAULTS)
		e = script_peek(s->follow, SCRIPT_FAULTS);
	if (e && !sim_fault_at_barrier(s))
		due_ns = min_u64(due_ns, max_u64(e->ns, s->now_ns));
	for (uint32_t f = 0; f < FAULT_COUNT; f++)
		due_ns = min_u64(due_ns, s->fault_ns[f]);
	if (s->fill_end_ns != SIM_NEVER)
		due_ns = min_u64(due_ns, s->now_ns + FILL_LOOK_NS);
	if (s->failover)
		due_ns = min_u64(due_ns, s->failover->done ? min_u64(s->failover->end_ns,
								     s->failover->pause_ns)
							   : s->failover->at_ns);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!s->node[n].up)
			due_ns = min_u64(due_ns, s->node[n].restart_ns);
		else
			due_ns = min_u64(due_ns, s->node[n].disk_error_ns);
		due_ns = min_u64(due_ns, min_u64(s->node[n].clock_end_ns, s->node[n].copy_ns));
	}
	s->fault_due_ns = due_ns;
}

/* set_clocks: each node has an origin and a rate of its own. */
static void set_clocks(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct rng r = rng_make(s->seed, 16u + n);

		s->node[n].rate_ppm = (uint32_t)(1000000 - s->plan.drift_ppm +
						 rng_range(&r, 0, 2 * s->plan.drift_ppm));
		s->node[n].clock.local_ns = 1 + rng_below(&r, 1000000000);
		sim_node_clock_rate(s, n, s->node[n].rate_ppm);
	}
}

/* begin_faults: from now on. */
static void begin_faults(struct sim *s)
{
	for (uint32_t f = 0; f < FAULT_COUNT; f++)
		s->fault_ns[f] = s->follow ? SIM_NEVER : next_after(s, plan_of(s, f));
	s->change_ns =
		s->follow || s->plan.change_ns == 0 ? SIM_NEVER : s->now_ns + s->plan.change_ns;
	sim_net_set_faults(s->net, &s->plan.net);
	s->fill_end_ns = SIM_NEVER;
}

/* fill_first: the logs are filled while nothing else is wrong than what ways are like. */
static void fill_first(struct sim *s)
{
	struct sim_net_faults calm = s->plan.net;

	calm.loss_ppm = calm.burst_enter_ppm = calm.duplicate_ppm = calm.spike_ppm = 0;
	calm.corrupt_ppm = calm.truncate_ppm = calm.misdeliver_ppm = calm.narrow_ports = 0;
	for (uint32_t f = 0; f < FAULT_COUNT; f++)
		s->fault_ns[f] = SIM_NEVER;
	s->change_ns = SIM_NEVER;
	sim_net_set_faults(s->net, &calm);
	s->fill_end_ns = s->plan.safety_ns / 4;
}

static bool is_prepared(struct sim *s)
{
	return s->plan.ballast != 0 ? sim_ballast_filled(s) : sim_view_latest(s) != NULL;
}

void sim_fault_start(struct sim *s)
{
	memset(s->injected, 0, sizeof(s->injected));
	s->flaps = 0;
	s->disturbed_ns = 0;
	s->at_risk = s->late_damage = s->clock_has_raced = false;
	s->rollback = (struct sim_rollback) { 0 };
	s->burst = (struct sim_burst) { 0 };
	set_clocks(s);
	if (s->plan.ballast != 0 || s->plan.calm_founding)
		fill_first(s);
	else
		begin_faults(s);
	s->view_due_ns = SIM_NEVER;
	sim_view_start(s);
	s->lap = (struct sim_lap) { 0 };
	sim_recovery_lead_up(s);
	fault_schedule(s);
}

/*
 * Unless faults may overlap, all other nodes are spared while a disk is damaged or its replacement
 * is still catching up. They are always spared while a node runs on an older copy of its disk.
 */
bool sim_fault_precious(struct sim *s, uint8_t node)
{
	bool may_overlap = sim_overlap_is_on(s) || s->plan.fatal_damage;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_node *other = &s->node[n];
		bool recovering = other->damaged || other->blank || other->lost_state;

		if (n != node && (other->old || (recovering && !may_overlap)))
			return true;
	}
	return false;
}

bool sim_fault_stop_all(struct sim *s, const struct script_event *e)
{
	if (sim_fault_precious(s, NODES_MAX))
		return false;
	for (uint8_t node = 0; node < s->plan.nodes; node++) {
		struct sim_node *n = &s->node[node];

		n->copy_ns = SIM_NEVER;
		if (!n->up)
			continue;
		n->outage_ns = e->length_ns;
		n->tear = rng_mix(e->arg + node);
		sim_node_crash(s, node);
	}
	return !s->violated;
}

/* can_replace: the members of the group go on without one of them, and nobody is on the way. */
static bool can_replace(const struct raft *r)
{
	const struct raft_conf *conf = raft_conf(r);

	return raft_bits(conf->voters) >= 3 && conf->voters_old == 0 && conf->learners == 0;
}

/* leaving: an operator has asked for somebody to come or go, or may have. */
static bool leaving(struct sim *s)
{
	/* With two data nodes, only the other disk has what the witness has acknowledged. */
	if (s->plan.service.witness != 0 && s->plan.nodes < 4)
		return true;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *m = sim_node_service(s, n);

		if ((s->service.newest.node[n].flags & ~MEMBER_COPIES_KEPT) ||
		    s->service.node[n].command != 0 || !m || !can_replace(membership_raft(m)))
			return true;
		for (uint16_t shard = 0; sim_is_raft(s) && shard < s->plan.shards; shard++)
			if (!can_replace(replica_raft(sim_node_replica(s, n, shard))))
				return true;
	}
	return false;
}

/*
 * All disks are intact. With the view service, the other nodes must also be able to decide that a
 * damaged one is replaced.
 */
static bool are_disks_intact(struct sim *s)
{
	if (s->plan.service.on && leaving(s))
		return false;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_node *node = &s->node[n];

		if (!node->up || node->damaged || node->blank || node->corrupt ||
		    node->lost_state || node->disk_error_ns != SIM_NEVER)
			return false;
	}
	return s->plan.nodes > 1;
}

static bool may_damage(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_view_holds(s, n) && !sim_view_member(s, n))
			return false;
	return are_disks_intact(s);
}

/* A disk may be restored while nodes are excluded, provided that another member has all writes. */
static bool may_restore(struct sim *s, uint8_t node)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (n != node && sim_view_member(s, n))
			return are_disks_intact(s);
	return false;
}

static void inject_restore(struct sim *s, uint8_t node)
{
	if (s->node[node].copy_ns != SIM_NEVER)
		sim_copy_put_back(s, node, may_restore(s, node));
}

static void inject_crash(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];

	if (!n->up || sim_fault_precious(s, e->node))
		return;
	n->outage_ns = e->length_ns;
	n->tear = e->arg;
	sim_move_order(s, e->node, e->other);
	if (s->plan.spill_damage && e->arg % 2 == 1) {
		n->has_bad_spill = true;
		return;
	}
	if (e->kind == SCRIPT_crash_step) {
		sim_node_arm(s, e->node, e->n, e->more);
		return;
	}
	sim_overlap_count(s, OVERLAP_CRASH, e->node);
	sim_down_notice_goodbye(s, e->node);
	sim_node_crash(s, e->node);
}

/* inject_links: every link in the matrix, or the one named. */
static void inject_link(struct sim *s, const struct script_event *e, uint16_t from, uint16_t to)
{
	uint64_t until_ns = s->now_ns + e->length_ns;

	if (e->kind == SCRIPT_cut)
		sim_net_cut(s->net, from, to, e->n, until_ns);
	else if (e->kind == SCRIPT_slow)
		sim_net_slow(s->net, from, to, e->n, until_ns);
	else
		sim_net_clog(s->net, from, to, until_ns);
}

static void inject_links(struct sim *s, const struct script_event *e)
{
	if (e->arg == 0)
		inject_link(s, e, e->node, e->other);
	for (uint32_t i = 0; e->arg != 0 && i < NODES_MAX * NODES_MAX; i++) {
		uint32_t from = i / NODES_MAX, to = i % NODES_MAX;

		if ((e->arg >> i & 1) && from < s->plan.nodes && to < s->plan.nodes)
			inject_link(s, e, (uint16_t)from, (uint16_t)to);
	}
}

/* With plan.fatal_damage, a disk may fail whatever the state of the other nodes (sim_damage.c). */
static bool may_damage_fatally(struct sim *s, uint8_t node)
{
	if (!s->plan.fatal_damage || sim_copy_any(s) || sim_damage_is_silent(s, node))
		return false;
	s->at_risk = true;
	return true;
}

static void inject_disk(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];
	struct blockdev *disk = n->worker[e->other].disk;

	if (!n->up || n->disk_error_ns != SIM_NEVER || e->other >= sim_workers(s, e->node))
		return;
	if (e->kind == SCRIPT_disk_error) {
		sim_disk_fail_write(disk, e->n, -EIO);
	} else {
		if (!may_damage(s) && !may_damage_fatally(s, e->node)) {
			s->injected[e->kind]--;
			return;
		}
		n->damaged = true;
		s->overlaps.damaged_disks++;
		sim_durability_excuse(s, e->node);
		if (e->kind == SCRIPT_lost_write)
			sim_disk_lose_write(disk, e->n);
		else if (e->kind == SCRIPT_misdirect)
			sim_disk_misdirect(disk, e->n, e->arg);
		else
			sim_disk_rot_somewhere(disk, e->arg);
	}
	n->disk_error_ns = s->now_ns + e->length_ns;
}

static void inject_clock(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];
	bool is_slow = e->n < 1000000 - s->plan.drift_ppm;

	if (n->clock_end_ns != SIM_NEVER || (is_slow && !sim_node_is_virtual(s, e->node)))
		return;
	n->clock_end_ns = s->now_ns + e->length_ns;
	s->clock_has_raced |= e->n > 1000000 + s->plan.drift_ppm;
	sim_node_clock_rate(s, e->node, e->n);
}

static void mend_clock(struct sim *s, uint8_t node)
{
	s->node[node].clock_end_ns = SIM_NEVER;
	sim_node_clock_rate(s, node, s->node[node].rate_ppm);
}

static void inject_slow_disk(struct sim *s, const struct script_event *e)
{
	for (uint16_t w = 0; w < sim_workers(s, e->node); w++)
		sim_disk_slow(s->node[e->node].worker[w].disk, e->n, s->now_ns + e->length_ns);
}

static void inject_stall(struct sim *s, const struct script_event *e)
{
	for (uint16_t w = 0; w < sim_workers(s, e->node); w++)
		sim_disk_stall(s->node[e->node].worker[w].disk, s->now_ns + e->length_ns);
}

/* Note how the event limits what the checks may expect. */
static void note_effects(struct sim *s, const struct script_event *e)
{
	if (e->kind != SCRIPT_crash && e->kind != SCRIPT_crash_step && e->kind != SCRIPT_old_copy &&
	    e->length_ns != 0)
		s->disturbed_ns = max_u64(s->disturbed_ns, s->now_ns + e->length_ns);
	/* A change of the voters or of copies_min can make a latent disk fault fatal. */
	if (e->kind == SCRIPT_command && (sim_overlap_is_on(s) || s->plan.fatal_damage))
		s->at_risk |=
			e->other == VERB_ADD || e->other == VERB_REMOVE || e->other == VERB_COPIES;
}

static void inject(struct sim *s, const struct script_event *e)
{
	if (s->availability.active)
		return;
	sim_trace(s, "fault %s node %u other %u more %u n %u length %llu arg %llx",
		  script_kind_name(e->kind), e->node, e->other, e->more, e->n,
		  (unsigned long long)e->length_ns, (unsigned long long)e->arg);
	s->injected[e->kind]++;
	note_effects(s, e);
	if (e->kind == SCRIPT_crash || e->kind == SCRIPT_crash_step)
		inject_crash(s, e);
	else if (e->kind == SCRIPT_cut || e->kind == SCRIPT_slow || e->kind == SCRIPT_clog)
		inject_links(s, e);
	else if (e->kind == SCRIPT_replay)
		sim_net_replay(s->net, e->n, e->other, (uint32_t)e->arg);
	else if (e->kind == SCRIPT_pause)
		sim_node_pause(s, e->node, s->now_ns + e->length_ns, e->more == 1);
	else if (e->kind == SCRIPT_freeze)
		sim_freeze_inject(s, e);
	else if (e->kind == SCRIPT_clock)
		inject_clock(s, e);
	else if (e->kind == SCRIPT_exclude || e->kind == SCRIPT_demote || e->kind == SCRIPT_command)
		sim_view_order(s, e);
	else if (e->kind == SCRIPT_old_copy)
		sim_copy_take(s, e);
	else if (e->kind == SCRIPT_restore)
		inject_restore(s, e->node);
	else if (e->kind == SCRIPT_slow_disk)
		inject_slow_disk(s, e);
	else if (e->kind == SCRIPT_stall_disk)
		inject_stall(s, e);
	else if (e->kind == SCRIPT_availability)
		sim_availability_start(s, (uint8_t)e->arg);
	else if (e->kind == SCRIPT_disk_loss || e->kind == SCRIPT_bit_flip ||
		 e->kind == SCRIPT_lost_tail)
		sim_damage_inject(s, e);
	else if (e->kind == SCRIPT_unsafe_recovery)
		sim_recovery_inject(s, e);
	else if (e->kind == SCRIPT_worker_change)
		sim_workers_change(s, e);
	else
		inject_disk(s, e);
}

void sim_fault_happen(struct sim *s, struct script_event e)
{
	e.ns = s->now_ns;
	if (s->record)
		script_add(s->record, &e);
	inject(s, &e);
}

static bool node_writes(const struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];

	for (uint16_t w = 0; n->up && w < sim_workers(s, node); w++) {
		if (sim_disk_next_ns(n->worker[w].disk) != SIM_NEVER)
			return true;
	}
	return false;
}

static void crash_one(struct sim *s, uint8_t node)
{
	struct script_event e = { .kind = SCRIPT_crash,
				  .node = node,
				  .length_ns = length_of(s, &s->plan.crash) };

	e.other = sim_move_draw(s);
	e.arg = rng_next(&s->fault_rng);
	if (rng_chance(&s->fault_rng, s->plan.crash_step_ppm)) {
		e.kind = SCRIPT_crash_step;
		e.more = (uint8_t)rng_below(&s->fault_rng, 4);
		e.n = (uint32_t)rng_range(&s->fault_rng, 1, STEP_MAX);
	}
	sim_fault_happen(s, e);
}

/* draw_crash: SIM_NEVER when done, or when to look again. */
static uint64_t draw_crash(struct sim *s)
{
	uint8_t node = victim(s);
	uint64_t kind = rng_below(&s->fault_rng, 1000000);

	if (rng_chance(&s->fault_rng, s->plan.crash_busy_ppm) && !node_writes(s, node) &&
	    rng_below(&s->fault_rng, BUSY_TRIES) != 0)
		return s->now_ns + BUSY_RETRY_NS;
	crash_one(s, node);
	if (kind < s->plan.crash_all_ppm) {
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			crash_one(s, n);
	} else if (kind < 2 * s->plan.crash_all_ppm) {
		crash_one(s, (uint8_t)((node + 1u) % s->plan.nodes));
	}
	if (rng_chance(&s->fault_rng, s->plan.crash_again_ppm))
		return s->now_ns + 1 + length_of(s, &s->plan.crash) +
		       rng_below(&s->fault_rng, AGAIN_NS);
	return SIM_NEVER;
}

static uint64_t link_bit(uint32_t from, uint32_t to)
{
	return from == to ? 0 : 1ull << (from * NODES_MAX + to);
}

/* shape_bits: the links that are cut. One: the node that stands out; side: who is on which side. */
static uint64_t shape_bits(struct sim *s, uint64_t shape, uint8_t one, uint64_t side)
{
	uint8_t other = some_node(s);
	uint64_t bits = 0;

	for (uint8_t a = 0; a < s->plan.nodes; a++) {
		for (uint8_t b = 0; b < s->plan.nodes; b++) {
			uint32_t gap = a < b ? b - a : a - b;
			bool cut = false;

			if (shape == 0) /* one alone */
				cut = a == one && b != one;
			else if (shape == 1) /* two sides */
				cut = (side >> a & 1) != 0 && (side >> b & 1) == 0;
			else if (shape == 2) /* one pair; everybody else reaches both */
				cut = a == one && b == other;
			else if (shape == 3) /* a chain: neighbours only */
				cut = gap > 1;
			else /* two sides that only `one` reaches */
				cut = (side >> a & 1) != 0 && (side >> b & 1) == 0 && a != one &&
				      b != one;
			if (cut)
				bits |= link_bit(a, b);
		}
	}
	return bits;
}

static uint64_t both_ways(uint64_t bits)
{
	uint64_t all = bits;

	for (uint32_t a = 0; a < NODES_MAX; a++) {
		for (uint32_t b = 0; b < NODES_MAX; b++) {
			if (bits & link_bit(a, b))
				all |= link_bit(b, a);
		}
	}
	return all;
}

/* client_link: between one node and one client, in one direction. */
static void client_link(struct sim *s, struct script_event e)
{
	uint8_t client = (uint8_t)(s->plan.nodes + rng_below(&s->fault_rng, s->plan.clients));
	uint8_t node = some_node(s);
	bool out = rng_chance(&s->fault_rng, 500000);

	e.arg = 0;
	e.node = out ? node : client;
	e.other = out ? client : node;
	sim_fault_happen(s, e);
}

/* Standing still, crawling, racing: parts per million of the true time. */
static const uint32_t wild_rates[] = { 0, 0, 10000, 300000, 1100000, 3000000, 30000000 };
#define WILD_SLOW 4u /* the first ones: whoever is so believes in its lease for ever */

/* slow_down: who is cut off does not notice how long that lasts. */
static void slow_down(struct sim *s, const struct script_event *cut)
{
	struct script_event e = { .kind = SCRIPT_clock,
				  .node = cut->node,
				  .n = wild_rates[rng_below(&s->fault_rng, WILD_SLOW)],
				  .length_ns = cut->length_ns };

	sim_fault_happen(s, e);
}

static void draw_links(struct sim *s, enum sim_fault fault)
{
	static const uint8_t classes[] = { SIM_CLASS_INV, SIM_CLASS_ACK, SIM_CLASS_VAL,
					   SIM_CLASS_HELLO, SIM_CLASS_COPY,
					   SIM_CLASS_ALL - SIM_CLASS_HELLO,
					   /* The control plane alone, or all but it. */
					   SIM_CLASS_RAFT, SIM_CLASS_ALL - SIM_CLASS_RAFT,
					   SIM_CLASS_RAFT, SIM_CLASS_ALL - SIM_CLASS_RAFT };
	uint64_t kinds = ARRAY_LEN(classes) - (s->plan.service.on ? 0 : 4);
	struct rng *r = &s->fault_rng;
	uint8_t one = victim(s);
	uint64_t shape;
	struct script_event e = { .kind = SCRIPT_cut,
				  .node = one,
				  .n = SIM_CLASS_ALL,
				  .length_ns = length_of(s, plan_of(s, fault)) };

	if (fault == FAULT_SLOW) {
		e.kind = SCRIPT_slow;
		e.n = (uint32_t)rng_range(r, 5000, 500000);
	} else if (fault == FAULT_CLOG) {
		e.kind = SCRIPT_clog;
	} else if (rng_chance(r, 250000)) {
		e.n = classes[rng_below(r, kinds)];
	}
	if (rng_chance(r, 150000)) {
		client_link(s, e);
		return;
	}
	shape = rng_below(r, 5); /* one draw after the other: arguments have no order */
	e.arg = shape_bits(s, shape, one, rng_next(r));
	if (rng_chance(r, 600000))
		e.arg = both_ways(e.arg);
	if (e.arg != 0)
		sim_fault_happen(s, e);
	if (s->plan.wild_clocks && fault == FAULT_PARTITION)
		slow_down(s, &e);
}

/* draw_clogs: swizzle: several clogs that begin together and end one after the other. */
static void draw_clogs(struct sim *s)
{
	uint64_t count = rng_chance(&s->fault_rng, 500000) ? s->plan.nodes : 1;

	for (uint64_t i = 0; i < count; i++)
		draw_links(s, FAULT_CLOG);
}

static void draw_replay(struct sim *s)
{
	struct rng *r = &s->fault_rng;
	uint64_t count = rng_range(r, 1, 8);

	for (uint64_t i = 0; i < count; i++) {
		struct script_event e = { .kind = SCRIPT_replay,
					  .n = (uint32_t)rng_below(r, 1u << 20),
					  .other = 255 };

		if (rng_chance(r, 100000))
			e.other = some_node(s);
		if (rng_chance(r, 100000))
			e.arg = rng_range(r, 1, 200);
		sim_fault_happen(s, e);
	}
}

static void draw_disk(struct sim *s, enum sim_fault fault)
{
	struct rng *r = &s->fault_rng;
	struct script_event e = { .kind = SCRIPT_disk_error, .node = some_node(s) };

	e.other = (uint8_t)rng_below(r, sim_workers(s, e.node));
	e.n = (uint32_t)rng_range(r, 1, 3);
	e.length_ns = length_of(s, plan_of(s, fault));
	e.arg = rng_next(r);
	if (fault == FAULT_LOST_WRITE)
		e.kind = SCRIPT_lost_write;
	else if (fault == FAULT_MISDIRECT)
		e.kind = SCRIPT_misdirect;
	else if (fault == FAULT_ROT)
		e.kind = SCRIPT_rot;
	sim_fault_happen(s, e);
}

static void draw_node(struct sim *s, enum sim_fault fault)
{
	struct script_event e = { .kind = SCRIPT_pause, .node = victim(s) };

	e.length_ns = length_of(s, plan_of(s, fault));
	if (fault == FAULT_PAUSE) {
		e.more = rng_chance(&s->fault_rng, s->plan.stale_ppm);
	} else if (fault == FAULT_CLOCK) {
		e.kind = SCRIPT_clock;
		e.n = (uint32_t)rng_range(&s->fault_rng, 1000000 - s->plan.drift_ppm,
					  1000000 + s->plan.drift_ppm);
		if (s->plan.wild_clocks)
			e.n = wild_rates[rng_below(&s->fault_rng, ARRAY_LEN(wild_rates))];
		rng_next(&s->fault_rng); /* keeps the seeds of the regression tests as they were */
	} else {
		e.kind = fault == FAULT_EXCLUDE ? SCRIPT_exclude : SCRIPT_demote;
	}
	sim_fault_happen(s, e);
}

/* draw_flap: one node, or one pair, cut off and back again and again; when to go on. */
static uint64_t draw_flap(struct sim *s)
{
	struct rng *r = &s->fault_rng;
	uint64_t length_ns = s->plan.service.flap.length_ns;

	if (s->flaps == 0) {
		uint64_t shape = rng_below(r, 4);

		s->flaps = (uint32_t)rng_range(r, 3, 12);
		s->flap = (struct script_event) { .kind = SCRIPT_cut,
						  .node = victim(s),
						  .n = SIM_CLASS_ALL,
						  .length_ns = length_ns };
		s->flap.arg = shape_bits(s, shape, s->flap.node, rng_next(r));
		if (rng_chance(r, 600000))
			s->flap.arg = both_ways(s->flap.arg);
	}
	if (s->flap.arg != 0)
		sim_fault_happen(s, s->flap);
	return --s->flaps == 0 ? SIM_NEVER : s->now_ns + 2 * length_ns;
}

/* draw_slow_node: its disk, or all its links, a hundred times slower. */
static void draw_slow_node(struct sim *s)
{
	struct rng *r = &s->fault_rng;
	struct script_event e = { .kind = SCRIPT_slow_disk, .node = victim(s), .n = 100 };

	e.length_ns = length_of(s, &s->plan.service.slow_node);
	if (s->plan.service.stall_ns != 0 && rng_chance(r, 700000)) {
		e.kind = SCRIPT_stall_disk;
	} else if (rng_chance(r, 500000)) {
		e.kind = SCRIPT_slow;
		e.n = (uint32_t)(100 * (s->plan.net.delay_min_ns + s->plan.net.delay_jitter_ns));
		e.arg = both_ways(shape_bits(s, 0, e.node, 0));
	}
	if (e.kind != SCRIPT_slow || e.arg != 0)
		sim_fault_happen(s, e);
}

static void draw_copy(struct sim *s)
{
	struct script_event e = { .kind = SCRIPT_old_copy, .node = victim(s) };

	e.length_ns = 4 * length_of(s, &s->plan.service.old_copy);
	e.more = rng_chance(&s->fault_rng, 500000);
	sim_fault_happen(s, e);
}

/* Each of these events is followed by a lap of the logs, so a seed can afford only a few. */
static void draw_offline(struct sim *s, enum sim_fault fault)
{
	bool recovers = fault == FAULT_UNSAFE_RECOVERY;
	uint64_t done = recovers ? s->overlaps.unsafe_recoveries : s->overlaps.worker_changes;
	struct script_event e = { .kind = SCRIPT_worker_change };

	if (done >= OFFLINE_MAX || s->lap.then)
		return;
	if (recovers)
		e.kind = SCRIPT_unsafe_recovery;
	e.length_ns = length_of(s, plan_of(s, fault));
	e.arg = rng_next(&s->fault_rng);
	e.n = (uint32_t)rng_below(&s->fault_rng, 6);
	e.more = rng_chance(&s->fault_rng, SIM_SALVAGE_PPM);
	sim_fault_happen(s, e);
}

static void draw_command(struct sim *s)
{
	struct script_event e;

	if (sim_operator_draw(s, &e))
		sim_fault_happen(s, e);
}

/* see_to_change: no seed is to end with everybody where they were; what is refused comes again. */
static void see_to_change(struct sim *s)
{
	s->change_ns = SIM_NEVER;
	if (sim_view_changed(s))
		return;
	if (s->plan.service.on)
		draw_command(s);
	else
		draw_node(s, rng_chance(&s->fault_rng, 500000) ? FAULT_EXCLUDE : FAULT_DEMOTE);
	s->change_ns = s->now_ns + s->plan.change_ns / 8;
}

static uint64_t draw(struct sim *s, enum sim_fault fault)
{
	switch (fault) {
	case FAULT_CRASH:
		return draw_crash(s);
	case FAULT_PARTITION:
	case FAULT_SLOW:
		draw_links(s, fault);
		break;
	case FAULT_CLOG:
		draw_clogs(s);
		break;
	case FAULT_REPLAY:
		draw_replay(s);
		break;
	case FAULT_DISK_ERROR:
	case FAULT_LOST_WRITE:
	case FAULT_MISDIRECT:
	case FAULT_ROT:
		draw_disk(s, fault);
		break;
	case FAULT_PAUSE:
	case FAULT_CLOCK:
	case FAULT_EXCLUDE:
	case FAULT_DEMOTE:
		draw_node(s, fault);
		break;
	case FAULT_COMMAND:
		draw_command(s);
		break;
	case FAULT_FLAP:
		return draw_flap(s);
	case FAULT_SLOW_NODE:
		draw_slow_node(s);
		break;
	case FAULT_OLD_COPY:
		draw_copy(s);
		break;
	case FAULT_OVERLAP:
		return sim_overlap_draw(s);
	case FAULT_UNSAFE_RECOVERY:
	case FAULT_WORKER_CHANGE:
		draw_offline(s, fault);
		break;
	case FAULT_NODE_FREEZE:
		return sim_freeze_draw_node(s, victim(s));
	case FAULT_CLIENT_FREEZE:
		return sim_freeze_draw_client(s);
	case FAULT_ROLLBACK:
		return sim_rollback_draw(s);
	case FAULT_COUNT:
		break;
	}
	return SIM_NEVER;
}

/* disk_failed: the node promises and gives nothing any more, until it is started anew. */
static bool disk_failed(const struct sim *s, uint8_t node)
{
	for (uint16_t w = 0; w < sim_workers(s, node); w++)
		if (s->node[node].worker[w].stats.disk_error != 0)
			return true;
	return false;
}

static void replace_process(struct sim *s, uint8_t node)
{
	/* Others may need what it has; but with a failed disk it does not hand that out. */
	if (sim_fault_precious(s, node) && !disk_failed(s, node) && !s->node[node].retired) {
		s->node[node].disk_error_ns = s->now_ns + 200000;
		return;
	}
	s->node[node].tear = rng_mix(s->now_ns);
	sim_down_notice_goodbye(s, node);
	sim_node_crash(s, node);
	sim_node_start(s, node);
}

static void follow(struct sim *s)
{
	const struct script_event *e;

	while (s->phase == PHASE_FAULTS && !s->violated &&
	       (e = script_peek(s->follow, SCRIPT_FAULTS)) != NULL && e->ns <= s->now_ns &&
	       e->kind != SCRIPT_barrier) {
		script_take(s->follow, SCRIPT_FAULTS);
		inject(s, e);
	}
}

bool sim_fault_at_barrier(const struct sim *s)
{
	const struct script_event *e = s->follow ? script_peek(s->follow, SCRIPT_FAULTS) : NULL;

	return s->phase == PHASE_FAULTS && e && e->kind == SCRIPT_barrier && e->ns <= s->now_ns;
}

void sim_fault_pass_barrier(struct sim *s)
{
	script_take(s->follow, SCRIPT_FAULTS);
	follow(s);
	fault_schedule(s);
}

void sim_fault_turn(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes && !s->violated; n++) {
		if (s->node[n].clock_end_ns <= s->now_ns)
			mend_clock(s, n);
		if (s->node[n].copy_ns <= s->now_ns)
			sim_copy_put_back(s, n, may_restore(s, n));
		if (!s->node[n].up && s->node[n].restart_ns <= s->now_ns)
			sim_node_start(s, n);
		else if (s->node[n].up && s->node[n].disk_error_ns <= s->now_ns)
			replace_process(s, n);
	}
	if (s->fill_end_ns != SIM_NEVER && (s->fill_end_ns <= s->now_ns || is_prepared(s)))
		begin_faults(s);
	for (uint32_t f = 0; f < FAULT_COUNT && !s->violated; f++) {
		if (s->fault_ns[f] > s->now_ns)
			continue;
		s->fault_ns[f] = draw(s, f);
		if (s->fault_ns[f] == SIM_NEVER && s->plan.return_ns == 0)
			s->fault_ns[f] = next_after(s, plan_of(s, f));
	}
	if (s->change_ns <= s->now_ns && !s->violated)
		see_to_change(s);
	if (s->follow)
		follow(s);
	if (s->failover)
		sim_failover_turn(s);
	if (s->view_due_ns <= s->now_ns && !s->violated)
		sim_view_turn(s);
	if (s->availability.review_ns <= s->now_ns && !s->violated)
		sim_availability_review(s);
	fault_schedule(s);
}

bool sim_fault_final_check(struct sim *s)
{
	uint8_t node, absent;

	if (!s->plan.final_check || s->follow || s->injected[SCRIPT_availability] != 0)
		return false;
	node = victim(s);
	if (s->record)
		script_add(s->record,
			   &(struct script_event) { .ns = s->now_ns, .kind = SCRIPT_barrier });
	sim_fault_happen(s, (struct script_event) { .kind = SCRIPT_crash, .node = node });
	absent = sim_availability_choose(s, sim_bit(node));
	sim_fault_happen(s, (struct script_event) { .kind = SCRIPT_availability, .arg = absent });
	fault_schedule(s);
	return true;
}

void sim_fault_heal(struct sim *s)
{
	struct sim_net_faults healthy = { .delay_min_ns = s->plan.net.delay_min_ns,
					  .delay_jitter_ns = s->plan.net.delay_jitter_ns };

	sim_net_set_faults(s->net, &healthy);
	sim_net_heal(s->net);
}

void sim_fault_stop(struct sim *s)
{
	for (uint32_t f = 0; f < FAULT_COUNT; f++)
		s->fault_ns[f] = SIM_NEVER;
	s->change_ns = s->fill_end_ns = SIM_NEVER;
	sim_fault_heal(s);
	sim_trace(s, "faults stop");
	for (uint32_t c = 0; c < s->plan.clients; c++)
		sim_freeze_thaw(s, s->client[c].port);
	for (uint8_t n = 0; n < s->plan.nodes && !s->violated; n++) {
		if (s->node[n].clock_end_ns != SIM_NEVER)
			mend_clock(s, n);
		sim_node_calm(s, n);
		s->node[n].copy_ns = SIM_NEVER;
		for (uint16_t w = 0; w < sim_workers(s, n); w++)
			sim_disk_slow(s->node[n].worker[w].disk, 1, 0);
		if (!s->node[n].up)
			sim_node_start(s, n);
		else if (s->node[n].disk_error_ns != SIM_NEVER)
			replace_process(s, n);
	}
	sim_view_stop(s);
	sim_availability_faults_end(s);
	fault_schedule(s);
}
