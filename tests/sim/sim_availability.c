/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_availability.h"

#include "replication/core/slot.h"
#include "replication/membership/version.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quorum.h"
#include "tests/sim/sim_trust.h"

#define REVIEW_ELECTIONS 6u	 /* election timeouts before the first review */
#define ANY_ABSENT_PPM	 150000u /* of the checks may keep a majority of the voters down */

void sim_availability_reset(struct sim *s)
{
	s->availability =
		(struct sim_availability) { .review_ns = SIM_NEVER, .canary_ns = SIM_NEVER };
}

/* The interval doubles, so that a long wait costs few disk reads. */
static void schedule_review(struct sim *s)
{
	struct sim_availability *a = &s->availability;

	a->review_ns = s->now_ns + max_u64(s->now_ns - a->start_ns,
					   REVIEW_ELECTIONS * s->plan.service.election_ns);
}

uint8_t sim_availability_choose(struct sim *s, uint8_t absent)
{
	if (rng_chance(&s->fault_rng, ANY_ABSENT_PPM))
		return absent;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].up)
			absent &= (uint8_t)~sim_bit(n);
	sim_image_read_all(s);
	while (absent != 0 && sim_quorum_exemption(s, (uint8_t)~absent) == EXEMPT_NO_QUORUM)
		absent &= (uint8_t)(absent - 1);
	return absent;
}

void sim_availability_start(struct sim *s, uint8_t absent)
{
	struct sim_availability *a = &s->availability;

	/* Only the operator can tell a node that has moved where the others are. */
	if (a->in_flight || !s->plan.service.on || sim_move_is_pending(s) || sim_copy_any(s))
		return;
	*a = (struct sim_availability) { .active = true,
					 .start_ns = s->now_ns,
					 .canary_ns = s->now_ns };
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (s->node[n].up)
			continue;
		a->absent |= absent & sim_bit(n);
		if (absent & sim_bit(n))
			s->node[n].restart_ns = SIM_NEVER;
	}
	sim_trace(s, "availability check starts; nodes %02x stay down", a->absent);
	sim_fault_heal(s);
	schedule_review(s);
	s->client[0].due_ns = s->now_ns;
}

static void start_absent_nodes(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->availability.absent & sim_bit(n))
			s->node[n].restart_ns = s->now_ns;
	s->availability.absent = 0;
}

static void finish(struct sim *s, const char *outcome)
{
	struct sim_availability *a = &s->availability;

	sim_trace(s, "availability check ends: %s", outcome);
	start_absent_nodes(s);
	a->active = false;
	a->review_ns = a->canary_ns = SIM_NEVER;
	sim_net_set_faults(s->net, &s->plan.net);
	s->fault_due_ns = s->now_ns;
}

/* ---- the canary ------------------------------------------------------------------------------ */

void sim_availability_submit(struct sim *s)
{
	struct sim_availability *a = &s->availability;
	uint8_t key[] = { SIM_CANARY_PREFIX, 'A' };
	struct client_op op = { .type = WIRE_GET,
				.key = key,
				.key_bytes = sizeof(key),
				.timeout_ns = s->plan.timeout_ns,
				.tag = SIM_CANARY_TAG };

	if (a->canary_ns > s->now_ns)
		return;
	while (slot_shard_of_key(key, sizeof(key), s->plan.shards) != a->step / 2)
		key[1]++;
	a->step |= a->reads_only;
	if (a->step % 2 == 0) {
		op.type = WIRE_PUT;
		op.value = key;
		op.value_bytes = sizeof(key);
	}
	for (uint8_t i = 0; i < s->plan.nodes && !sim_view_member(s, a->server); i++)
		a->server = (uint8_t)((a->server + 1) % s->plan.nodes);
	if (!sim_view_member(s, a->server)) {
		a->status = STATUS_NOT_SERVING;
		a->canary_ns = s->now_ns + s->plan.service.heartbeat_ns;
		return;
	}
	op.server = a->server;
	must(client_core_submit(s->client[0].core, &op, s->now_ns) == STATUS_OK);
	a->canary_ns = SIM_NEVER;
	a->in_flight = true;
	s->ops_open++;
}

/*
 * A cluster that is full of live data serves by refusing the write, after which the key may be
 * missing. A refusal needs no other node, so it counts only once the leases from before the check
 * have expired.
 */
static bool is_served(struct sim *s, enum status status)
{
	const struct plan_service *timers = &s->plan.service;

	if (status == STATUS_NO_SPACE)
		return s->now_ns - s->availability.start_ns >
			       timers->lease_ns + timers->detect_ns &&
		       sim_space_is_used(s);
	return status == STATUS_OK || status == STATUS_NOT_FOUND;
}

void sim_availability_completed(struct sim *s, const struct client_completion *done)
{
	struct sim_availability *a = &s->availability;

	a->in_flight = false;
	s->ops_open--;
	if (!a->active)
		return;
	a->status = done->status;
	a->canary_ns = s->now_ns;
	if (!is_served(s, a->status)) {
		a->server = (uint8_t)((a->server + 1) % s->plan.nodes);
		a->canary_ns += s->plan.service.heartbeat_ns;
	} else if (a->step + 1 < 2u * s->plan.shards) {
		a->step++;
	} else {
		s->overlaps.served += !a->was_exempt;
		s->overlaps.served_after_exemption += a->was_exempt;
		s->overlaps.served_with_nodes_down += a->absent != 0;
		finish(s, "served");
	}
}

/* ---- reviews --------------------------------------------------------------------------------- */

static void report(struct sim *s)
{
	const struct sim_availability *a = &s->availability;
	uint8_t complete = 0;
	char state[768];

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_quorum_missing_keys(s, sim_bit(n)) == 0)
			complete |= sim_bit(n);
	sim_service_explain(s, state, sizeof(state));
	sim_fail(s, FAILURE_STALL,
		 "AVAILABILITY: shard %u has served no %s (%s) since faults ended at %llu ns; "
		 "nodes %02x are down, disks %02x hold every acknowledged write%s",
		 a->step / 2, a->step % 2 == 0 ? "write" : "read", status_name(a->status),
		 (unsigned long long)a->start_ns, a->absent, complete, state);
}

/* A new leader cannot read before it has committed the writes that it inherited. */
static bool has_inherited_write(struct sim *s, uint8_t node)
{
	for (uint16_t shard = 0; shard < s->plan.shards; shard++) {
		const struct replica *r = sim_node_replica(s, node, shard);
		const struct raft *raft = r ? replica_raft(r) : NULL;

		if (raft && raft_role(raft) == RAFT_LEADER && !raft_ready(raft) &&
		    raft_commit(raft) < sim_image_of(s, node)->group[shard + 1].last_write)
			return true;
	}
	return false;
}

/* Too few copies forbid only writes. Hermes may need a write, the replay, to read a key. */
static bool must_serve_reads(struct sim *s)
{
	bool has_member = false;

	for (uint8_t n = 0; sim_is_raft(s) && n < s->plan.nodes; n++) {
		if (has_inherited_write(s, n))
			return false;
		has_member |= sim_view_member(s, n);
	}
	return has_member;
}

static bool has_loss_spread(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (sim_loss_has_spread_to(s, n))
			return true;
	return false;
}

bool sim_availability_is_lost(struct sim *s)
{
	bool may_lose_data =
		s->at_risk || s->plan.service.copies_min == 1 || s->service.newest.copies_min == 1;
	bool may_lose_quorum = s->late_damage || s->loss.copiers != 0;
	enum sim_exemption exemption;

	if (s->overlaps.damaged_disks == 0 || (!may_lose_data && !may_lose_quorum))
		return false;
	sim_image_read_all(s);
	exemption = sim_quorum_exemption(s, UINT8_MAX);
	sim_trace(s, "the cluster has not recovered: %s", sim_exemption_text(exemption));
	/* The awaited disk is gone, so the operator can only accept the risk of a loss. */
	if (s->at_risk && sim_trust_must_wait(s))
		return true;
	if (exemption == EXEMPT_NO_QUORUM || exemption == EXEMPT_NO_SHARD_QUORUM)
		return s->at_risk || s->late_damage || has_loss_spread(s);
	return may_lose_data &&
	       (exemption == EXEMPT_DATA_MISSING || exemption == EXEMPT_UNPROVABLE);
}

void sim_availability_faults_end(struct sim *s)
{
	if (!s->plan.service.on || s->overlaps.damaged_disks == 0)
		return;
	s->availability.start_ns = s->now_ns;
	schedule_review(s);
}

/*
 * The only data node refuses its corrupt log. If a node that was being removed has taken over
 * since, the operator can discard that log.
 */
static void restart_corrupt_nodes(struct sim *s)
{
	for (struct sim_node *n = s->node; n < s->node + s->plan.nodes; n++)
		if (!n->up && n->corrupt && n->restart_ns == SIM_NEVER)
			n->restart_ns = s->now_ns;
}

static void review_recovery(struct sim *s)
{
	struct sim_availability *a = &s->availability;

	schedule_review(s);
	if (s->phase == PHASE_QUIET) {
		a->review_ns = SIM_NEVER;
	} else if (!sim_availability_is_lost(s)) {
		a->reading_last = false;
		restart_corrupt_nodes(s);
		sim_move_update_peer_blocks(s);
		/* A moved node that has lost its log knows only its peers' new addresses. */
		if (s->at_risk && s->overlaps.logs_set_aside != 0 && s->phase == PHASE_DRAIN)
			sim_move_complete(s);
	} else if (a->reading_last) {
		s->abandoned = true;
		s->phase = PHASE_DONE;
	} else if (s->phase == PHASE_DRAIN && s->ops_open != 0) {
		sim_lap_stop(s);
	} else if (s->phase == PHASE_DRAIN) {
		a->reading_last = true;
		a->review_ns = s->now_ns + REVIEW_ELECTIONS * s->plan.service.election_ns;
		s->phase = PHASE_READ;
		sim_load_final(s, s->plan.keys * s->plan.nodes);
	} else {
		a->reading_last = true;
	}
}

/* The first remedy for any wait is to start the missing nodes. The check then continues. */
static void excuse(struct sim *s, uint64_t *counter, const char *reason)
{
	struct sim_availability *a = &s->availability;

	*counter += !a->was_exempt;
	if (a->absent == 0) {
		finish(s, reason);
		return;
	}
	sim_trace(s, "the operator starts nodes %02x: %s", a->absent, reason);
	start_absent_nodes(s);
	a->was_exempt = true;
	a->start_ns = s->now_ns;
	schedule_review(s);
}

/*
 * An upgraded node does not serve while the cluster version is below the floor, and the upgrade
 * command refuses such a cluster (CAIRN-0954). The remedy is to upgrade the remaining nodes.
 * Returns whether any of them restarts.
 */
static bool finish_premature_upgrade(struct sim *s)
{
	uint8_t outdated = 0;
	bool is_premature = false;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!s->node[n].up)
			continue;
		if (sim_node_release(s, n) != RELEASE_CURRENT)
			outdated |= sim_bit(n);
		else
			is_premature |= version_withholds_view(sim_service_membership(s, n));
	}
	if (!is_premature || outdated == 0)
		return false;
	sim_trace(s, "the operator upgrades nodes %02x", outdated);
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (outdated & sim_bit(n))
			sim_service_restart(s, n);
	return true;
}

static void review_check(struct sim *s)
{
	uint64_t *const counters[] = {
		[EXEMPT_NO_QUORUM] = &s->overlaps.exempt_no_quorum,
		[EXEMPT_NO_SHARD_QUORUM] = &s->overlaps.exempt_no_shard_quorum,
		[EXEMPT_DATA_MISSING] = &s->overlaps.exempt_data_missing,
		[EXEMPT_UNPROVABLE] = &s->overlaps.exempt_unprovable,
		[EXEMPT_FEW_COPIES] = &s->overlaps.exempt_few_copies,
	};
	enum sim_exemption exemption;

	schedule_review(s);
	sim_image_read_all(s);
	exemption = sim_quorum_exemption(s, (uint8_t)~s->availability.absent);
	if (exemption == EXEMPT_FEW_COPIES && must_serve_reads(s)) {
		s->overlaps.exempt_few_copies += !s->availability.reads_only;
		s->availability.reads_only = true;
		exemption = EXEMPT_NONE;
	}
	if (exemption != EXEMPT_NONE) {
		sim_trace_nodes(s);
		excuse(s, counters[exemption], sim_exemption_text(exemption));
	} else if (sim_trust_must_wait(s)) {
		excuse(s, &s->overlaps.exempt_awaiting_nodes,
		       "a disk has lost writes, and the cluster waits for missing nodes");
	} else if (sim_loss_has_alarm(s) && s->availability.absent != 0) {
		excuse(s, &s->overlaps.exempt_evidence,
		       "a node has evidence of a loss, and waits for an absent standby");
	} else if (s->now_ns - s->availability.start_ns > sim_recovery_bound_ns(s)) {
		if (!finish_premature_upgrade(s))
			report(s);
		s->availability.start_ns = s->now_ns;
	}
}

void sim_availability_review(struct sim *s)
{
	if (s->availability.active)
		review_check(s);
	else
		review_recovery(s);
}
