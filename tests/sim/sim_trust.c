/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_trust.h"

#include "replication/membership/membership_priv.h"
#include "replication/membership/trust.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define WAIT_RECOVERS	   4u /* the wait for missing nodes, in multiples of recover_ns */
#define FOUNDING_ELECTIONS 5u /* the operator waits this long for missing founders */

void sim_trust_on_crash(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	struct rng r = rng_make(s->seed ^ n->tear, node);

	if (!s->plan.service.on)
		return;
	n->suspect = membership_suspects(sim_node_service(s, node)) & sim_bit(n->number);
	if (n->damaged || rng_chance(&r, s->plan.power_ppm))
		n->life = 0; /* the runtime directory is gone */
}

void sim_trust_on_start(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	bool was_unclean = n->incarnation != 0 && (n->suspect || n->previous_life == 0);
	/*
	 * A real node suspects a copy of a running disk (node_trust.c, node_evidence.c). Only
	 * lossy_disks = 1 relies on that, so the other seeds leave the detection to its peers.
	 */
	bool is_suspect_copy = n->old && s->plan.lossy_disks;

	n->suspect = s->plan.service.on && (was_unclean || is_suspect_copy);
	s->overlaps.suspect_starts += n->suspect;
	if (n->suspect)
		sim_trace(s, "the disk of node %u is suspect", node);
}

void sim_trust_configure(const struct sim *s, uint8_t node, struct membership_config *config)
{
	config->suspect = s->node[node].suspect;
	config->lossy_disk = s->plan.lossy_disks;
	config->suspect_wait_ns = WAIT_RECOVERS * s->plan.service.recover_ns;
}

/* The nodes that are down, or whose disk or address the cluster has not registered. */
static uint8_t missing_nodes(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (!s->node[n].up || s->service.newest.node[n].ip != s->move.ip[n] ||
		    s->service.newest.node[n].disk_id != s->service.node[n].disk_id)
			set |= sim_bit(n);
	return set;
}

/* The nodes that take part with the newest cluster state, and whose disks are not stale. */
static uint8_t sound_nodes(const struct sim *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *m = sim_node_service(s, n);

		if (m && identity_is_known(m) && !identity_is_stale(m, n) &&
		    m->latest.revision == s->service.newest.revision)
			set |= sim_bit(n);
	}
	return set & (uint8_t)~missing_nodes(s);
}

/* Whether this node has followed a leader since it started, and has every committed entry. */
static bool is_raft_survivor(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	for (uint16_t shard = 0; shard < s->plan.shards; shard++)
		if (raft_last(replica_raft(sim_node_replica(s, node, shard))) <
		    sim_raft_committed(s->rafts, shard + 1u))
			return false;
	return membership_is_current(m) && (raft_conf(m->raft)->voters & sim_bit(node)) &&
	       raft_conf(m->raft)->voters_old == 0;
}

/*
 * Whether the running nodes have a trusted copy or two suspect copies of every write, and all their
 * logs show it. The operator then does nothing, so a needless wait violates AVAILABILITY.
 */
static bool must_resume_unattended(struct sim *s)
{
	const struct membership_state *state = &s->service.newest;
	uint8_t sound = sound_nodes(s), holders = state->members | membership_standbys(state);
	uint8_t trusted = 0, survivors = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (!(sound & sim_bit(n))) {
			if (s->node[n].up)
				return false;
		} else if (!sim_node_service(s, n)->self.suspect) {
			trusted |= sim_bit(n);
			survivors |= sim_is_raft(s) && is_raft_survivor(s, n) ? sim_bit(n) : 0;
		}
	}
	if (sim_is_raft(s))
		return survivors != 0 || (membership_data_nodes(state) & ~sound) == 0;
	return (holders & trusted) != 0 || raft_bits(holders & sound) >= 2;
}

static bool needs_operator(struct sim *s, uint8_t node)
{
	return s->node[node].up && membership_wait_is_unlimited(sim_node_service(s, node)) &&
	       (s->plan.lossy_disks || s->remedy.is_active || !must_resume_unattended(s));
}

static uint8_t awaited_by(struct sim *s, uint8_t node)
{
	return needs_operator(s, node) ? membership_awaited(sim_node_service(s, node)) : 0;
}

/*
 * No cluster resumes from a disk that is known to be stale, and a Hermes cluster does not resume
 * from the data of a node that is neither member nor standby.
 */
static bool is_loss_harmless(const struct sim *s, uint8_t node)
{
	const struct membership_state *state = &s->service.newest;

	if (s->node[node].up && membership_forgot(sim_node_service(s, node)))
		return true;
	return !sim_is_raft(s) && sim_damage_has_views(s, node) &&
	       !((state->members | membership_standbys(state)) & sim_bit(node));
}

/*
 * Whether a node that has lost writes would take part if the wait ended now. A disk that was never
 * registered has acknowledged nothing.
 */
static bool has_running_loser(const struct sim *s, uint8_t awaited)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].lost_state && s->service.newest.node[n].want != WANT_NONE &&
		    s->service.newest.node[n].disk_id != 0 && !is_loss_harmless(s, n) &&
		    !(awaited & missing_nodes(s) & sim_bit(n)))
			return true;
	return false;
}

bool sim_trust_may_resume(struct sim *s, uint8_t node)
{
	uint8_t awaited = awaited_by(s, node);

	if (s->remedy.is_active)
		return needs_operator(s, node) &&
		       membership_suspects(sim_node_service(s, node)) != 0;
	return (awaited & missing_nodes(s)) != 0 && !has_running_loser(s, awaited);
}

bool sim_trust_may_found(struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);
	uint64_t patience_ns = FOUNDING_ELECTIONS * s->plan.service.election_ns;

	if (!membership_awaits_founders(m) || s->now_ns < s->node[node].ready_ns + patience_ns)
		return false;
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].careless ||
		    (membership_disk_id_of(m, n) == 0 && s->service.newest.node[n].disk_id != 0))
			return false;
	return true;
}

bool sim_trust_must_wait(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if ((awaited_by(s, n) & missing_nodes(s)) && !sim_trust_may_resume(s, n))
			return true;
	return false;
}
