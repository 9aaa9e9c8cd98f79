/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_loss.h"

#include "dataplane/worker_priv.h"
#include "replication/membership/membership_priv.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quorum.h"

#define PROOF_BEATS 8u /* a member must be able to prove what it has known for this long */
#define WAIT_ELECTIONS \
	16u /* for the cluster to settle, in addition to its wait for missing nodes */
#define WAIT_RECOVERS 6u

static bool is_alarmed(const struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	return m && (membership_evidence(m) & sim_bit(node));
}

bool sim_loss_has_alarm(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (is_alarmed(s, n))
			return true;
	return false;
}

bool sim_loss_alarm_remains(const struct sim *s, uint8_t node)
{
	uint64_t since_ns = max_u64(s->disturbed_ns, s->availability.start_ns);
	bool is_calm = s->availability.active || s->phase != PHASE_FAULTS || s->remedy.is_active;

	if (!is_alarmed(s, node))
		return false;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		is_calm &= s->node[n].up;
		since_ns = max_u64(since_ns, s->node[n].ready_ns);
	}
	return sim_node_service(s, node)->evidence.is_final ||
	       (is_calm && s->now_ns > since_ns + 2 * sim_loss_settle_ns(s));
}

static uint8_t rolled_back(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		set |= s->node[n].lost_state ? sim_bit(n) : 0;
	return set;
}

static bool is_member(const struct sim *s, uint8_t node, const struct view *v)
{
	return (v->members & sim_bit(node)) && v->incarnation[node] == s->node[node].incarnation;
}

/* ---- before a loss --------------------------------------------------------------------------- */

/*
 * Whether the cluster must wait for the second copy of what this first rollback has lost. A Hermes
 * log must still name the members. With the Raft engine, no node may have kept running.
 */
static bool is_guarded(const struct sim *s, uint8_t node)
{
	const struct membership_state *state = &s->service.newest;

	if (s->loss.silent != sim_bit(node) || state->copies_min < 2 ||
	    s->plan.service.copies_min < 2 || s->plan.upgrade != 0)
		return false;
	return sim_is_raft(s) ? s->loss.is_cold
			      : sim_image_of(s, node)->revision == state->revision;
}

void sim_loss_rollback(struct sim *s, uint8_t node, bool is_noticed)
{
	struct sim_loss *loss = &s->loss;

	sim_level_raise(&s->level, s->plan.lossy_disks ? LEVEL_B : LEVEL_C);
	loss->silent |= sim_bit(node);
	loss->is_cold = true;
	loss->cold_ns = SIM_NEVER;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		loss->is_cold &= !s->node[n].up;
	for (uint32_t group = 0; group < SIM_GROUPS_MAX; group++)
		loss->cold_elections[group] = sim_raft_elections_of(s->rafts, group);
	loss->is_guarded = is_guarded(s, node);
	loss->is_possible |= !is_noticed && !s->plan.lossy_disks;
	loss->node[node] = (struct sim_loss_node) { .rolled_back = s->node[node].incarnation,
						    .suspects = loss->silent };
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct sim_loss_node *l = &loss->node[n];
		bool is_current = l->settled.incarnation[node] == s->node[node].incarnation;

		l->proof[node] = is_current ? l->settled.mark[node] : 0;
		l->proof_incarnation[node] = s->node[n].incarnation;
		l->suspects |= sim_bit(node);
	}
}

static void remember(struct sim *s, uint8_t node, const struct membership *m)
{
	struct sim_loss_node *l = &s->loss.node[node];

	l->pending = (struct sim_loss_memory) { .disk = s->node[node].disks,
						.holders = view_write_set(&m->view) };
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		l->pending.incarnation[n] = m->view.incarnation[n];
		if (m->peer[n].incarnation == m->view.incarnation[n])
			l->pending.mark[n] = m->life[n].mark;
	}
	for (uint16_t shard = 0; sim_is_raft(s) && shard < s->plan.shards; shard++)
		l->pending.committed += raft_commit(replica_raft(sim_node_replica(s, node, shard)));
	l->pending_ns = m->now_ns;
	l->pending_beat = m->self.count;
	l->pending_incarnation = s->node[node].incarnation;
	l->pending_seq = 0;
}

static void track_memory(struct sim *s, uint8_t node, const struct membership *m)
{
	struct sim_loss_node *l = &s->loss.node[node];
	const struct worker *w = s->node[node].worker[0].worker;

	if (!is_member(s, node, &m->view) || m->view.read_only) {
		l->pending_incarnation = 0;
	} else if (l->pending_incarnation != s->node[node].incarnation) {
		remember(s, node, m);
	} else if (l->pending_seq == 0) {
		if (m->self.count - l->pending_beat >= PROOF_BEATS &&
		    m->now_ns - l->pending_ns >= PROOF_BEATS * m->config.heartbeat_ns)
			l->pending_seq = wal_seq_next(worker_wal(w));
	} else if (w->log.durable + 1 >= l->pending_seq) {
		l->settled = l->pending;
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			if (l->settled.incarnation[n] > s->loss.node[n].rolled_back)
				l->suspects &= (uint8_t)~sim_bit(n);
		remember(s, node, m);
	}
}

/* The disks that held what a node has lost may have been destroyed since. */
static bool is_possible(const struct sim *s)
{
	return s->loss.is_possible ||
	       (s->at_risk && !s->plan.lossy_disks && s->loss.silent != 0 && rolled_back(s) != 0);
}

/*
 * After a power failure, the first election and a Hermes restart wait for the other nodes. A loss
 * within that wait is a violation, unless no intact disk was left or a clock ran wrong. No timer
 * ends the wait for the second copy of guarded data.
 */
static bool is_too_early(const struct sim *s, uint32_t group)
{
	const struct sim_loss *loss = &s->loss;
	uint64_t waited_ns = s->now_ns - min_u64(s->now_ns, loss->cold_ns);
	bool is_within_timer = loss->is_cold && s->injected[SCRIPT_clock] == 0 &&
			       waited_ns < s->plan.service.recover_ns / 10 * 9;
	bool has_no_timer =
		loss->is_guarded && group != SIM_GROUP_VIEW && s->overlaps.damaged_disks == 1;

	if (s->at_risk || !(is_within_timer || has_no_timer))
		return false;
	return group == SIM_NONE ||
	       sim_raft_elections_of(s->rafts, group) <= loss->cold_elections[group] + 1;
}

static void begin(struct sim *s, uint32_t group, uint8_t resumed, const char *why)
{
	sim_trace(s, "the usual invariants end: %s", why);
	s->loss.has_begun = s->is_disaster = true;
	s->loss.group = group;
	s->loss.resumed = resumed;
}

bool sim_loss_explains(struct sim *s, uint8_t node, uint32_t group)
{
	if (is_possible(s) && !s->loss.has_begun && !s->violated && !is_too_early(s, group))
		begin(s, group, sim_bit(node),
		      "a Raft group continues without a lost entry or vote");
	return s->loss.has_begun;
}

/* Hermes resumes when a member finishes reconciling. An intact member would have restored all. */
static void look_exposure(struct sim *s, uint8_t node, const struct view *v)
{
	bool is_verified = false;

	if (sim_is_raft(s) || s->plan.lossy_disks || s->loss.silent == 0 ||
	    s->loss.exposed_epoch == v->epoch || !is_member(s, node, v) ||
	    (v->members & ~rolled_back(s)) != 0)
		return;
	for (uint16_t shard = 0; shard < s->plan.shards; shard++)
		is_verified |= !sim_damage_is_pending(s, node, shard);
	if (!is_verified || is_too_early(s, SIM_NONE))
		return;
	s->loss.is_exposed = true;
	s->loss.exposed_epoch = v->epoch;
	s->loss.exposed = v->members;
	sim_image_read_all(s);
	sim_trace(s, "members %02x serve from disks that have rolled back", v->members);
	if (sim_quorum_missing_keys(s, v->members) != 0)
		begin(s, SIM_NONE, v->members, "the members lack an acknowledged write");
}

/* Only a read-only view has standbys, which can later show that the copied data is stale. */
static void track_copier(struct sim *s, uint8_t node, const struct view *v)
{
	bool is_shadow =
		(v->shadows & sim_bit(node)) && v->incarnation[node] == s->node[node].incarnation;
	uint8_t lacking = s->loss.exposed | s->loss.copiers;
	bool all_donors_lack = s->loss.is_exposed && (v->members & ~lacking) == 0;

	if (v->read_only && is_shadow && all_donors_lack)
		s->loss.copiers |= sim_bit(node);
}

bool sim_loss_has_spread_to(const struct sim *s, uint8_t node)
{
	return (s->loss.copiers & sim_bit(node)) && sim_image_of(s, node)->forgot;
}

bool sim_loss_explains_any(struct sim *s, const char *violation)
{
	/* A lost write causes no stall, no alarm without a cause, and no fault of the view service.
	 */
	static const char *const unrelated[] = { "stuck", "livelock", "AVAILABILITY", "NO-ALARM",
						 "M-",	  "R-",	      "node " };

	for (uint32_t i = 0; i < ARRAY_LEN(unrelated); i++)
		if (strncmp(violation, unrelated[i], strlen(unrelated[i])) == 0)
			return false;
	if (!s->loss.is_exposed)
		return false;
	begin(s, SIM_NONE, 0, "the cluster lacks a write that the simulator does not track");
	s->overlaps.losses_inferred++;
	return true;
}

/* The node has raised the alarm, although the simulator has seen no loss. */
static void check_cause(struct sim *s, uint8_t node, bool is_final)
{
	uint8_t others = (uint8_t)~sim_bit(node);

	/* An older copy of a disk that no peer has noticed is a silent rollback too. */
	if ((s->loss.node[node].suspects & others) == 0 && s->copies == 0) {
		sim_fail(s, FAILURE_FALSE_ALARM,
			 "NO-ALARM: node %u reports lost writes, but no peer has lost any", node);
		return;
	}
	if (!is_final)
		return;
	if (s->plan.lossy_disks) {
		sim_fail(s, FAILURE_FALSE_ALARM,
			 "NO-ALARM: node %u reports lost writes with lossy_disks = 1", node);
		return;
	}
	sim_image_read_all(s);
	if (sim_quorum_missing_keys(s, others) != 0) {
		begin(s, SIM_NONE, others, "only a node with evidence holds an acknowledged write");
		return;
	}
	/* The node cannot tell which records a shorter log has lost. */
	sim_trace(s, "node %u raises the alarm, but no acknowledged write is missing", node);
	s->overlaps.needless_alarms++;
	s->abandoned = true;
	s->phase = PHASE_DONE;
}

void sim_loss_poll(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);
	struct sim_loss *loss = &s->loss;

	if (s->is_disaster)
		return;
	loss->cold_ns = min_u64(loss->cold_ns, s->now_ns);
	if (loss->node[node].length == 0 && m->self.counted)
		loss->node[node].length = m->health.began;
	track_memory(s, node, m);
	look_exposure(s, node, &m->view);
	track_copier(s, node, &m->view);
	loss->is_possible &= rolled_back(s) != 0;
	if (is_alarmed(s, node) && !loss->has_begun)
		check_cause(s, node, sim_loss_alarm_remains(s, node));
}

/* ---- who has evidence ------------------------------------------------------------------------ */

static bool is_held(const struct sim *s, uint8_t nodes, uint32_t key, struct op_ts ts)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((nodes & sim_bit(n)) &&
		    op_ts_compare(sim_image_of(s, n)->key[key].held, ts) >= 0)
			return true;
	return false;
}

/* Finds the acknowledged writes that the node holds and the cluster has resumed without. */
static bool find_lost(struct sim *s, uint8_t node)
{
	struct sim_loss *loss = &s->loss;
	uint8_t others = loss->group == SIM_GROUP_VIEW ? (uint8_t)~sim_bit(node) : loss->resumed;
	bool is_shard = loss->group != SIM_GROUP_VIEW && loss->group != SIM_NONE, found = false;

	for (uint32_t key = 0; key < sim_acked_keys(s); key++) {
		struct op_ts ts = sim_image_of(s, node)->key[key].proven;

		if (is_held(s, others, key, ts) ||
		    (is_shard && sim_acked_key(s, key)->shard + 1u != loss->group))
			ts = (struct op_ts) { 0 };
		loss->lost[key] = ts;
		found |= ts.version != 0;
	}
	return found;
}

/* The node knows that a lost entry is committed, and the new leader's term is a later one. */
static bool knows_commit(struct sim *s, uint8_t node)
{
	uint32_t group = s->loss.group;
	const struct sim_image_group *g;
	uint8_t leader = (uint8_t)__builtin_ctz(s->loss.resumed);

	if (group == SIM_GROUP_VIEW || group == SIM_NONE || !s->node[leader].up)
		return false;
	g = &sim_image_of(s, node)->group[group];
	if (raft_term(replica_raft(sim_node_replica(s, leader, (uint16_t)(group - 1)))) <= g->term)
		return false;
	for (uint32_t key = 0; key < sim_acked_keys(s); key++)
		if (s->loss.lost[key].version != 0 && s->loss.lost[key].version <= g->commit)
			return true;
	return false;
}

/* Raft engine: a majority is absent or rolled back, and no running node has enough entries. */
static bool outweighs_running(struct sim *s, uint8_t node)
{
	uint8_t unaware = rolled_back(s);

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		uint64_t entries = 0;

		for (uint16_t shard = 0; shard < s->plan.shards; shard++)
			entries += sim_image_of(s, n)->group[shard + 1].last;
		if (!s->node[n].up)
			unaware |= sim_bit(n);
		else if (entries >= s->loss.node[node].settled.committed)
			return false;
	}
	return !s->node[node].up &&
	       raft_is_majority(unaware, sim_image_of(s, node)->group[SIM_GROUP_VIEW].conf.voters);
}

/* PROOF_BEATS before it stopped, the node knew a longer log of every node that has rolled back. */
static bool knows_positions(struct sim *s, uint8_t node)
{
	const struct sim_loss_node *l = &s->loss.node[node];

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *m = sim_node_service(s, n);

		if (!s->node[n].lost_state) {
			/* The node takes it for a member, although a lost view has excluded it. */
			if (!sim_is_raft(s) && s->loss.group == SIM_GROUP_VIEW && n != node &&
			    (l->settled.holders & sim_bit(n)))
				return false;
			continue;
		}
		if (!m || membership_forgot(m) || !m->self.counted ||
		    l->proof[n] <= s->loss.node[n].length ||
		    !(s->service.newest.members & sim_bit(n)))
			return false;
		/* The cluster state keeps one resumption, which a second absentee may replace. */
		if (s->plan.nodes > 3 && s->node[n].incarnation != s->loss.node[n].rolled_back + 1)
			return false;
		if (sim_is_raft(s) && l->proof_incarnation[n] != s->node[node].incarnation)
			return false;
	}
	return l->settled.disk == s->node[node].disks &&
	       (!sim_is_raft(s) || outweighs_running(s, node));
}

/* Returns a node that must notice the loss, or SIM_NONE. Leaves its writes in loss.lost. */
static uint32_t find_holder(struct sim *s)
{
	sim_image_read_all(s);
	for (uint8_t n = 0; s->loss.resumed != 0 && n < s->plan.nodes; n++)
		if ((sim_quorum_intact_data_nodes(s) & sim_bit(n)) && !s->node[n].corrupt &&
		    find_lost(s, n) && (knows_commit(s, n) || knows_positions(s, n)))
			return n;
	return SIM_NONE;
}

/* ---- after a loss ---------------------------------------------------------------------------- */

static void restart(struct sim *s, uint8_t node)
{
	if (s->node[node].up)
		sim_node_crash(s, node);
	sim_node_start(s, node);
}

uint64_t sim_loss_settle_ns(const struct sim *s)
{
	const struct plan_service *timers = &s->plan.service;

	return WAIT_ELECTIONS * timers->election_ns + WAIT_RECOVERS * timers->recover_ns;
}

/* Runs the nodes without clients or faults. */
static void settle(struct sim *s)
{
	const struct plan_service *timers = &s->plan.service;
	uint64_t end_ns = s->now_ns;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		end_ns = max_u64(end_ns, s->node[n].ready_ns);
	end_ns += sim_loss_settle_ns(s);
	while (s->now_ns < end_ns) {
		for (uint32_t c = 0; c < s->plan.clients; c++)
			s->client[c].due_ns = SIM_NEVER;
		sim_pass(s, s->now_ns + timers->heartbeat_ns);
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			if (s->node[n].up && s->node[n].disk_error_ns <= s->now_ns)
				restart(s, n);
	}
}

void sim_loss_end_faults(struct sim *s)
{
	sim_fault_heal(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		sim_node_clock_rate(s, n, s->node[n].rate_ppm);
		sim_node_calm(s, n);
		for (uint16_t w = 0; w < sim_workers(s, n); w++)
			sim_disk_slow(s->node[n].worker[w].disk, 1, 0);
	}
}

static void fail(struct sim *s, uint8_t node, const char *what)
{
	s->is_disaster = s->loss.is_exposed = false;
	sim_violation(s, "EVIDENCE: node %u held writes that the cluster has lost, and %s", node,
		      what);
	s->is_disaster = true;
}

static bool hold_lost_writes(struct sim *s, uint8_t nodes)
{
	sim_image_read_all(s);
	for (uint32_t key = 0; key < sim_acked_keys(s); key++)
		if (!is_held(s, nodes, key, s->loss.lost[key]))
			return false;
	return true;
}

/* A node that the cluster has removed need not report the alarm. */
static bool must_know_alarm(const struct sim *s, uint8_t peer, uint8_t node)
{
	const struct membership *m = sim_node_service(s, peer);

	if (!m || membership_self(m) != LIFE_KNOWN || m->agreed.node[peer].want == WANT_NONE)
		return false;
	return (m->reach & sim_bit(node)) && !sim_move_is_pending(s);
}

static void check_alarm(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	if (!m || !is_alarmed(s, node)) {
		fail(s, node, "its alarm did not survive a restart");
		return;
	}
	if (membership_self(m) == LIFE_KNOWN || sim_node_epoch(s, node) != 0)
		fail(s, node, "it takes part despite its alarm");
	for (uint16_t w = 0; w < sim_workers(s, node); w++) {
		const struct wal_counters *c =
			wal_counters(worker_wal(s->node[node].worker[w].worker));

		if (c->records != c->segments)
			fail(s, node, "it writes to its log despite its alarm");
	}
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *peer = sim_node_service(s, n);

		if (must_know_alarm(s, n, node) && !(membership_evidence(peer) & sim_bit(node)))
			fail(s, node, "a peer does not know of its alarm");
	}
}

static void check_holder(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	if (!hold_lost_writes(s, sim_bit(node))) {
		fail(s, node, "they were overwritten");
	} else if (is_alarmed(s, node)) {
		s->overlaps.losses_alarmed++;
		restart(s, node);
		settle(s);
		check_alarm(s, node);
		if (!hold_lost_writes(s, sim_bit(node)))
			fail(s, node, "they were overwritten after the alarm");
	} else if (hold_lost_writes(s, (uint8_t)~sim_bit(node))) {
		s->overlaps.losses_restored++;
	} else if (m && membership_self(m) == LIFE_KNOWN && is_member(s, node, &m->view) &&
		   raft_leader(m->raft) < NODES_MAX && !sim_loss_has_alarm(s) &&
		   raft_bits(m->view.members) > 1) {
		fail(s, node, "it is a member again without an alarm");
	} else {
		s->overlaps.losses_kept++;
	}
}

void sim_loss_check(struct sim *s)
{
	uint32_t holder = find_holder(s);

	sim_trace(s, "node %d must notice the loss", (int)holder);
	sim_loss_end_faults(s);
	settle(s);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!s->node[n].up)
			restart(s, n);
	settle(s);
	if (holder != SIM_NONE)
		check_holder(s, (uint8_t)holder);
	else if (sim_loss_has_alarm(s))
		s->overlaps.losses_alarmed_early++;
	else
		s->overlaps.losses_unprovable++;
	s->is_disaster = false;
}
