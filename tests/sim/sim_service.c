/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_service.h"

#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define CHECK_EVENTS 16u /* the view service's own invariants are checked at this interval */

static bool has(uint8_t set, uint8_t node)
{
	return (set >> node & 1) != 0;
}

static struct worker *host(const struct sim *s, uint8_t node)
{
	return s->node[node].worker[0].worker;
}

const struct view *sim_service_of(const struct sim *s, uint32_t epoch)
{
	const struct sim_service *v = &s->service;
	uint32_t oldest = v->views > SIM_SERVICE_VIEWS ? v->views - SIM_SERVICE_VIEWS : 0;

	for (uint32_t i = v->views; epoch != 0 && i > oldest; i--) {
		const struct view *view = &v->view[(i - 1) % SIM_SERVICE_VIEWS];

		if (view->epoch <= epoch)
			return view->epoch == epoch ? view : NULL;
	}
	return NULL;
}

const struct view *sim_service_latest(const struct sim *s)
{
	uint32_t views = s->service.views;

	return views != 0 ? &s->service.view[(views - 1) % SIM_SERVICE_VIEWS] : NULL;
}

/* own_disk: it has the disk that was agreed on. */
static bool own_disk(const struct sim *s, uint8_t node)
{
	uint32_t disk_id = s->service.newest.node[node].disk_id;

	return disk_id == 0 || disk_id == s->service.node[node].disk_id;
}

bool sim_service_member(const struct sim *s, uint8_t node)
{
	const struct view *v = sim_service_latest(s);

	/* A new disk begins to count at one again: the number alone says nothing. */
	return v && has(v->members, node) && s->node[node].up && !s->node[node].blank &&
	       s->node[node].incarnation == v->incarnation[node] && own_disk(s, node);
}

static bool is_witness(const struct sim *s, uint8_t node)
{
	return s->service.witness == node + 1;
}

bool sim_service_is_witness(const struct sim *s, uint8_t node)
{
	return is_witness(s, node) || s->service.next_witness == node + 1;
}

bool sim_service_whole(const struct sim *s)
{
	const struct view *v = sim_service_latest(s);

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership_node *m = &s->service.newest.node[n];

		if (!v || !s->node[n].up || s->node[n].blank || s->node[n].damaged)
			return false;
		if (is_witness(s, n)
			    ? m->want != WANT_WITNESS
			    : m->want != WANT_DATA || (m->flags & ~MEMBER_COPIES_KEPT) != 0 ||
				      !sim_service_member(s, n) || sim_node_epoch(s, n) != v->epoch)
			return false;
	}
	return true;
}

/* first_state: what every founder begins with. */
static void first_state(struct sim *s)
{
	struct membership_state *f = &s->service.first;

	f->revision = 1;
	f->engine = s->plan.service.engine;
	f->copies_min = s->plan.service.copies_min;
	for (uint8_t n = 0; n < s->plan.service.founders; n++) {
		f->node[n].want = is_witness(s, n) ? WANT_WITNESS : WANT_DATA;
		f->node[n].ip = sim_node_ip(n);
		snprintf(f->node[n].name, sizeof(f->node[n].name), "n%u", n);
	}
}

void sim_service_reset(struct sim *s)
{
	memset(&s->service, 0, sizeof(s->service));
	s->service.operator_ns = SIM_NEVER;
	s->service.witness = s->plan.service.witness;
	if (s->plan.service.on)
		first_state(s);
}

void sim_service_started(struct sim *s, uint8_t node)
{
	struct sim_service_node *n = &s->service.node[node];

	n->revision = 0;
	n->epoch = 0;
	memset(n->shard_epoch, 0, sizeof(n->shard_epoch));
	n->lease_ns = 0;
	n->command = 0;
	n->life[n->lives++ % SIM_LIVES_KEPT] =
		(struct sim_life) { s->node[node].incarnation, n->disk_id };
	sim_raft_started(s, node, SIM_GROUP_VIEW,
			 membership_raft(worker_membership(host(s, node))));
	for (uint16_t shard = 0; sim_is_raft(s) && shard < s->plan.shards; shard++)
		if (sim_node_replica(s, node, shard))
			sim_raft_started(s, node, shard + 1u,
					 replica_raft(sim_node_replica(s, node, shard)));
}

/* ---- views ----------------------------------------------------------------------------------- */

/* lived: M-IDENT: this incarnation ran, and on the disk that was agreed on, if one was (not 0). */
static bool lived(const struct sim *s, uint8_t node, uint32_t incarnation, uint32_t disk_id)
{
	const struct sim_service_node *n = &s->service.node[node];

	for (uint32_t i = 0; i < SIM_LIVES_KEPT && i < n->lives; i++)
		if (n->life[i].incarnation == incarnation &&
		    (disk_id == 0 || n->life[i].disk_id == disk_id))
			return true;
	return n->lives > SIM_LIVES_KEPT;
}

/* check_node: what view.h promises of who comes and goes. */
static void check_node(struct sim *s, uint8_t node, const struct view *v, const struct view *before)
{
	struct sim_service_node *n = &s->service.node[node];
	bool in = has(view_write_set(v), node);
	bool was = before && has(view_write_set(before), node);

	if (before && v->incarnation[node] < before->incarnation[node])
		sim_violation(s, "M-INCARN: view %u names incarnation %u of node %u, after %u",
			      v->epoch, v->incarnation[node], node, before->incarnation[node]);
	if (in && v->incarnation[node] <= n->left)
		sim_violation(s,
			      "M-INCARN: view %u has node %u in incarnation %u, in which it was "
			      "left out before",
			      v->epoch, node, v->incarnation[node]);
	/* Unsafe recovery writes an incarnation that never runs, and later views may repeat it. */
	if (in && !(was && v->incarnation[node] == before->incarnation[node]) &&
	    !lived(s, node, v->incarnation[node], s->service.newest.node[node].disk_id))
		sim_violation(s,
			      "M-IDENT: view %u has node %u in incarnation %u, which never ran "
			      "on the disk agreed on",
			      v->epoch, node, v->incarnation[node]);
	if (was && (!in || v->incarnation[node] != before->incarnation[node]))
		n->left = before->incarnation[node];
	s->service.exclusions += was && !in;
	s->service.promotions += before && has(before->shadows, node) && has(v->members, node);
	if (has(v->members, node) && v->incarnation[node] == s->node[node].incarnation &&
	    own_disk(s, node) && !s->node[node].old)
		s->node[node].blank = false;
}

static void publish(struct sim *s, const struct view *v)
{
	struct sim_service *service = &s->service;
	const struct view *before = sim_service_latest(s);

	if (v->recovered != 0 && (!before || (v->recovered & ~before->recovered) != 0))
		service->recoveries++;
	sim_event(s, (uint64_t)v->epoch << 16 | (uint64_t)v->members << 8 | v->shadows);
	sim_trace(s, "view %u: members %02x shadows %02x recovered %02x witnesses %02x%s", v->epoch,
		  v->members, v->shadows, v->recovered, v->witnesses,
		  v->read_only ? " read-only" : "");
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (s->trace)
			sim_trace_detail(s, "view %u: node %u incarnation %u since %u", v->epoch, n,
					 v->incarnation[n], v->since[n]);
		check_node(s, n, v, before);
	}
	service->view[service->views++ % SIM_SERVICE_VIEWS] = *v;
	service->up_to_date = v->members | (v->read_only ? service->up_to_date : 0);
	sim_edits_view(s, v);
	sim_service_copies(s);
}

static void see_version(struct sim *s, const struct membership_state *state)
{
	if (state->version < s->service.newest.version)
		sim_violation(s, "M-VERSION: the cluster version has fallen");
	if (state->version == s->service.newest.version)
		return;
	s->overlaps.upgrades += s->plan.upgrade != 0 && state->version == RELEASE_CURRENT;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (state->node[n].want != WANT_NONE && sim_node_release(s, n) < state->version)
			sim_violation(s, "M-VERSION: raised before node %u was upgraded", n);
}

void sim_service_recovered(struct sim *s, const struct membership_state *state)
{
	struct sim_service *service = &s->service;
	struct view *v = &service->view[service->views++ % SIM_SERVICE_VIEWS];

	service->newest = *state;
	service->up_to_date = state->members;
	membership_view(state, v);
	sim_edits_view(s, v);
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		service->node[n].left_out_ns = 0;
		service->node[n].evicted = false;
		/* The survivors may not know of the view that excluded a member. */
		if (has(state->members, n) && service->node[n].left == v->incarnation[n])
			service->node[n].left = 0;
	}
}

/* If every founder's disk is empty, one that is formatted to found starts a second cluster. */
static bool can_bootstrap_again(const struct sim *s)
{
	bool has_founding_disk = false;

	for (uint8_t n = 0; n < s->plan.service.founders; n++) {
		if (!s->node[n].blank)
			return false;
		has_founding_disk |= s->node[n].careless;
	}
	return has_founding_disk;
}

void sim_service_copies(struct sim *s)
{
	const struct view *v = sim_service_latest(s);

	if (s->plan.fatal_damage && s->phase != PHASE_DONE && can_bootstrap_again(s)) {
		sim_trace(s, "abandoned: all founders are reformatted");
		s->abandoned = true;
		s->phase = PHASE_DONE;
		return;
	}
	for (uint8_t n = 0; v && n < s->plan.nodes; n++)
		if (has(v->members, n) && !s->node[n].blank)
			return;
	if (!v || s->phase == PHASE_DONE || sim_overlap_is_on(s) || s->plan.fatal_damage)
		return;
	sim_trace(s, "abandoned: the last member's disk is lost");
	s->abandoned = true;
	s->phase = PHASE_DONE;
}

/* same_view: in which life, since when: of those who take part. */
static bool same_view(const struct view *a, const struct view *b)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (has(view_write_set(a), n) &&
		    (a->since[n] != b->since[n] || a->incarnation[n] != b->incarnation[n]))
			return false;
	return a->epoch == b->epoch && a->members == b->members && a->shadows == b->shadows &&
	       a->recovered == b->recovered && a->read_only == b->read_only &&
	       a->witnesses == b->witnesses;
}

/* check_same: M-EPOCH-LOG: whoever sees an epoch sees the same view. */
static void check_same(struct sim *s, uint8_t node, const struct view *v)
{
	const struct view *agreed = sim_service_of(s, v->epoch);

	if (agreed && !same_view(agreed, v))
		sim_trace(s,
			  "node %u: view %u: members %02x shadows %02x recovered %02x witnesses "
			  "%02x%s",
			  node, v->epoch, v->members, v->shadows, v->recovered, v->witnesses,
			  v->read_only ? " read-only" : "");
	for (uint8_t n = 0; s->trace && agreed && !same_view(agreed, v) && n < s->plan.nodes; n++)
		sim_trace(s, "node %u incarnation %u since %u, agreed %u since %u", n,
			  v->incarnation[n], v->since[n], agreed->incarnation[n], agreed->since[n]);
	if (agreed ? !same_view(agreed, v) : s->service.views <= SIM_SERVICE_VIEWS)
		sim_violation(s, "M-EPOCH-LOG: node %u has view %u, %s", node, v->epoch,
			      agreed ? "other nodes have another one" : "which nobody agreed on");
}

/* Returns whether the cluster needs the node to accept writes, or to store their second copy. */
static bool is_needed(const struct membership_state *state, uint8_t node)
{
	uint32_t members = raft_bits(state->members);
	bool is_learner = state->node[node].flags & MEMBER_LEARNER;

	return members < state->copies_min || (members < 2 && !is_learner);
}

/* see_evictions: M-FLAP: a node is left out alive at most once per hold-down. */
static void see_evictions(struct sim *s, const struct membership_state *state)
{
	const struct plan_service *p = &s->plan.service;
	uint64_t least_ns = p->holddown_ns - p->holddown_ns * 2 * s->plan.drift_ppm / 1000000;

	if (s->clock_has_raced)
		least_ns = 0;

	for (uint8_t i = 0; i < s->plan.nodes; i++) {
		struct sim_service_node *n = &s->service.node[i];
		bool evicted = (state->node[i].flags & MEMBER_LEFT_OUT) != 0;

		/* The number was free in between: who has it now was never left out. */
		if (state->node[i].floor != s->service.newest.node[i].floor)
			n->left_out_ns = 0;
		if (evicted && !n->evicted) {
			s->service.evictions++;
			sim_trace(s, "node %u is evicted", i);
			if (n->left_out_ns != 0 && s->now_ns - n->left_out_ns < least_ns)
				sim_fail(s, FAILURE_INTERNAL,
					 "M-FLAP: node %u is evicted again after %llu ns", i,
					 (unsigned long long)(s->now_ns - n->left_out_ns));
			n->left_out_ns = s->now_ns;
		}
		/* A restart view needs the disk of every standby, even one that is held down. */
		if (n->evicted && !evicted && membership_is_restart_view(state) &&
		    (state->recovered & sim_bit(i)))
			n->left_out_ns = 0;
		n->evicted = evicted;
		/* Whoever is needed comes back at once, and may have to go again. */
		if (is_needed(state, i))
			n->left_out_ns = 0;
	}
}

/* see_names: when a disk got its name. */
static void see_names(struct sim *s, const struct membership_state *next)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (next->node[n].disk_id != 0 &&
		    next->node[n].disk_id != s->service.newest.node[n].disk_id)
			s->service.node[n].named = next->revision;
}

/*
 * A freed node ID may get another disk. No Raft shard may still count on the old disk (M-IDENT),
 * and the new disk does not inherit the old one's place in earlier views.
 */
static void see_free(struct sim *s, const struct membership_state *next)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		bool freed = next->node[n].want == WANT_NONE &&
			     s->service.newest.node[n].want != WANT_NONE;
		uint32_t group = freed ? sim_raft_counts_on(s->rafts, n) : 0;

		if (group != 0)
			sim_violation(s, "M-IDENT: number %u is free, and shard %u counts on it", n,
				      group - 1);
		if (freed)
			s->service.up_to_date &= (uint8_t)~sim_bit(n);
	}
}

bool sim_service_knows(const struct sim *s, uint8_t node)
{
	const struct sim_service *v = &s->service;

	for (uint8_t n = 0; n < s->plan.service.founders; n++)
		if (n != node && (s->node[n].careless ||
				  sim_raft_held(s->rafts, SIM_GROUP_VIEW, n) < v->node[node].named))
			return false;
	return v->newest.node[node].want != WANT_NONE && v->newest.node[node].disk_id != 0;
}

/*
 * see_witness: another one takes its place once the old one is on its way out. One whose disk was
 * replaced is whole again once the new one is agreed on.
 */
static void see_witness(struct sim *s)
{
	struct sim_service *v = &s->service;
	const struct membership_node *old = &v->newest.node[(v->witness - 1u) % NODES_MAX];
	const struct membership_node *next = &v->newest.node[(v->next_witness - 1u) % NODES_MAX];
	uint8_t node;

	if (v->next_witness != 0 && next->want == WANT_WITNESS &&
	    (old->want != WANT_WITNESS || (old->flags & MEMBER_LEAVING))) {
		sim_trace(s, "node %u is the witness now", v->next_witness - 1u);
		v->witness = v->next_witness;
		v->next_witness = 0;
		v->new_witnesses++;
	}
	node = (uint8_t)(v->witness - 1u);
	if (v->witness != 0 && v->newest.node[node].want == WANT_WITNESS &&
	    v->newest.node[node].disk_id == v->node[node].disk_id)
		s->node[node].blank = false;
}

/*
 * A removed node with an older release receives the state with a lower cluster version, so that it
 * can decode it (version_adapt_state). The version decides whether a restart view is read-only.
 */
static void undo_adaptation(struct sim *s, uint8_t want, struct view *v)
{
	const struct view *agreed = sim_service_of(s, v->epoch);

	if (want == WANT_NONE && agreed && v->version < agreed->version)
		v->read_only = agreed->read_only;
}

static void see_state(struct sim *s, uint8_t node, const struct membership *m)
{
	struct sim_service_node *n = &s->service.node[node];
	const struct membership_state *state = membership_state(m);
	struct view v;

	if (state->revision == n->revision)
		return;
	if (state->revision < n->revision || state->epoch > state->revision ||
	    state->revision > sim_raft_committed(s->rafts, SIM_GROUP_VIEW))
		sim_violation(s,
			      "M-EPOCH-LOG: node %u shows revision %llu (epoch %u) after %llu, "
			      "committed are %llu",
			      node, (unsigned long long)state->revision, state->epoch,
			      (unsigned long long)n->revision,
			      (unsigned long long)sim_raft_committed(s->rafts, SIM_GROUP_VIEW));
	n->revision = state->revision;
	if (state->revision > s->service.newest.revision) {
		uint32_t before = s->service.newest.epoch;

		see_version(s, state);
		see_evictions(s, state);
		see_names(s, state);
		see_free(s, state);
		s->service.newest = *state;
		see_witness(s);
		membership_view(state, &v);
		if (state->epoch < before)
			sim_violation(s, "M-EPOCH-LOG: epoch %u after %u", state->epoch, before);
		if (state->epoch > before)
			publish(s, &v);
	}
	if (state->epoch != 0) {
		membership_view(state, &v);
		undo_adaptation(s, state->node[node].want, &v);
		check_same(s, node, &v);
	}
}

/* ---- what the node does with them ------------------------------------------------------------ */

static void see_installed(struct sim *s, uint8_t node)
{
	struct sim_service_node *n = &s->service.node[node];
	uint32_t epoch = sim_node_epoch(s, node);
	uint64_t lease_ns = 0;

	for (uint16_t shard = 0; shard < s->plan.shards; shard++) {
		const struct replica *r = sim_node_replica(s, node, shard);

		lease_ns = max_u64(lease_ns, replica_lease_end_ns(r));
		n->shard_epoch[shard] = replica_view(r)->epoch;
	}
	if (epoch == n->epoch && lease_ns == n->lease_ns)
		return;
	if (epoch != n->epoch) {
		sim_event(s, (uint64_t)epoch << 8 | node);
		sim_trace_detail(s, "node %u has installed view %u", node, epoch);
	}
	for (uint16_t shard = 0; epoch != n->epoch && shard < s->plan.shards; shard++) {
		const struct view *v = replica_view(sim_node_replica(s, node, shard));

		if (view_write_set(v) != 0) /* version_empty_view lets no node serve */
			check_same(s, node, v);
	}
	s->service.leases += lease_ns > n->lease_ns;
	n->epoch = epoch;
	n->lease_ns = lease_ns;
	sim_verify_view(s, node);
}

const struct membership *sim_service_membership(const struct sim *s, uint8_t node)
{
	return worker_membership(host(s, node));
}

void sim_service_restart(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	n->retired = true;
	n->disk_error_ns = min_u64(n->disk_error_ns, s->now_ns + 1 + s->plan.service.spawn_ns);
	s->fault_due_ns = min_u64(s->fault_due_ns, n->disk_error_ns);
}

/* see_wish: the process is to end, and to begin again above an incarnation. */
static void see_wish(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	uint32_t above;

	if (n->retired || !worker_wants_restart(host(s, node), &above))
		return;
	n->floor = (uint32_t)max_u64(n->floor, above);
	n->told |= worker_has_forgotten(host(s, node));
	sim_service_restart(s, node);
	sim_trace(s, "node %u requests a restart above incarnation %u", node, n->floor);
}

/* see_answer: of an operator's command. */
static void see_answer(struct sim *s, uint8_t node)
{
	struct sim_service_node *n = &s->service.node[node];
	struct control_answer answer;

	if (n->command == 0 || !control_answer(s->node[node].control, n->command, &answer))
		return;
	n->command = 0;
	s->service.answers[answer.code < COMMAND_CODE_COUNT ? answer.code : COMMAND_BAD]++;
	sim_trace(s, "node %u answers the operator: result code %u", node, answer.code);
}

/* show_state: in a disaster: for people. */
static void show_state(struct sim *s, uint8_t node, const struct membership_state *state)
{
	if (state->revision == s->service.node[node].revision)
		return;
	s->service.node[node].revision = state->revision;
	sim_trace(s, "node %u knows revision %llu: epoch %u members %02x shadows %02x", node,
		  (unsigned long long)state->revision, state->epoch, state->members,
		  state->shadows);
	sim_disaster_state(s, node, state);
}

void sim_service_look(struct sim *s, uint8_t node)
{
	const struct membership *m = worker_membership(host(s, node));

	must(m != NULL);
	if (s->events % CHECK_EVENTS == 0)
		membership_check(m);
	s->service.node[node].has_heard |= membership_state(m)->epoch != 0;
	if (s->is_disaster) {
		show_state(s, node, membership_state(m));
		see_wish(s, node);
		return;
	}
	sim_raft_look(s, node, SIM_GROUP_VIEW, membership_raft(m));
	sim_verify_resets(s, node);
	see_state(s, node, m);
	if (!s->violated && sim_node_holds(s, node))
		see_installed(s, node);
	if (sim_is_raft(s))
		sim_verify_raft_nodes(s, node);
	sim_copy_look(s, node);
	see_answer(s, node);
	see_wish(s, node);
}

/* sim_service_cut_short: what it has sent by then may rest on what it has learnt in this round. */
void sim_service_cut_short(struct sim *s, uint8_t node)
{
	sim_raft_look(s, node, SIM_GROUP_VIEW, membership_raft(worker_membership(host(s, node))));
	for (uint16_t shard = 0; sim_is_raft(s) && shard < s->plan.shards; shard++)
		if (sim_node_replica(s, node, shard))
			sim_raft_look(s, node, shard + 1u,
				      replica_raft(sim_node_replica(s, node, shard)));
}

/* ---- who is what ----------------------------------------------------------------------------- */

static bool plays(const struct sim *s, uint8_t node, enum sim_role role)
{
	const struct view *v = sim_service_latest(s);
	const struct membership *m = s->node[node].up ? worker_membership(host(s, node)) : NULL;
	bool leads = m && raft_role(membership_raft(m)) == RAFT_LEADER;

	if (role == SIM_ROLE_LEADER)
		return leads;
	if (role == SIM_ROLE_WITNESS)
		return is_witness(s, node);
	return v &&
	       (role == SIM_ROLE_SHADOW ? has(v->shadows, node) : has(v->members, node) && !leads);
}

uint32_t sim_service_role(const struct sim *s, enum sim_role role, uint64_t word)
{
	for (uint32_t i = 0; i < s->plan.nodes; i++) {
		uint8_t node = (uint8_t)((word + i) % s->plan.nodes);

		if (plays(s, node, role))
			return node;
	}
	return SIM_NONE;
}

/* is_asking: nobody has told it yet that it is the node of its number. */
static bool is_asking(const struct sim *s, uint8_t node)
{
	return membership_self(worker_membership(host(s, node))) != LIFE_KNOWN;
}

void sim_service_explain(const struct sim *s, char *out, size_t bytes)
{
	const struct view *v = sim_service_latest(s);
	uint32_t leader = sim_service_role(s, SIM_ROLE_LEADER, 0);
	int at = snprintf(out, bytes, "; view %u: members %02x shadows %02x, leader %d",
			  v ? v->epoch : 0, v ? v->members : 0, v ? v->shadows : 0,
			  leader == SIM_NONE ? -1 : (int)leader);

	for (uint8_t n = 0; n < s->plan.nodes && at > 0 && (size_t)at < bytes; n++) {
		const struct membership_node *m = &s->service.newest.node[n];

		at += snprintf(
			out + at, bytes - (size_t)at, "; %u: want %u flags %x%s%s%s%s%s view %u", n,
			m->want, m->flags,
			!s->node[n].up	  ? " down"
			: is_asking(s, n) ? " not known yet"
					  : "",
			s->node[n].blank ? " blank" : "",
			s->node[n].up && membership_forgot(sim_node_service(s, n)) ? " forgot" : "",
			sim_node_is_full(s, n) ? " full" : "", own_disk(s, n) ? "" : " other disk",
			s->service.node[n].epoch);
	}
}
