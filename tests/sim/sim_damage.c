/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Faults that destroy data on a disk, whatever state the other nodes are in. A fault is withheld
 * only if the disks' contents show that the cluster could not survive it (sim_quorum.h).
 */
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quorum.h"

#define START_ELECTIONS 4u /* election timeouts in which any node can read its logs and speak */

/* The node no longer has to hold what it acknowledged to its peers. */
static void release_promises(struct sim *s, uint8_t node)
{
	sim_watch_lied(s, node);
	sim_raft_lied(s, node);
	sim_durability_excuse(s, node);
	s->node[node].lost_state = true;
}

static bool survives_loss(struct sim *s, uint8_t node)
{
	enum sim_exemption exemption = sim_quorum_exemption(s, (uint8_t)~sim_bit(node));

	/* A leader may promote a learner before it can know of the damage. */
	if (!sim_quorum_survives_promotion(s, (uint8_t)~sim_bit(node)))
		exemption = EXEMPT_NO_QUORUM;
	/* The operator restores the number of copies by replacing the disk. */
	if (exemption == EXEMPT_NONE || exemption == EXEMPT_FEW_COPIES)
		return true;
	sim_trace(s, "withheld: without node %u, %s", node, sim_exemption_text(exemption));
	s->overlaps.withheld_losses++;
	return false;
}

static void lose_disk(struct sim *s, uint8_t node)
{
	if (s->node[node].up || !survives_loss(s, node))
		return;
	sim_trace(s, "node %u loses its disk and gets an empty one", node);
	sim_overlap_count(s, OVERLAP_DISK_LOSS, node);
	s->node[node].joining = s->node[node].blank = true;
	sim_node_reformat(s, node);
}

/* A flipped bit that recovery does not report is either harmless or acts as a lost tail. */
static void flip_bit(struct sim *s, const struct script_event *e)
{
	struct blockdev *disk = s->node[e->node].worker[e->other].disk;

	if (!survives_loss(s, e->node))
		return;
	sim_disk_flip_recent(disk, e->n, e->arg);
	if (sim_image_read(s, e->node)->error[e->other] == 0) {
		sim_disk_flip_recent(disk, e->n, e->arg);
		return;
	}
	sim_trace(s, "log %u of node %u is corrupt", e->other, e->node);
	sim_overlap_count(s, OVERLAP_CORRUPTION, e->node);
	s->node[e->node].corrupt = true;
	sim_durability_excuse(s, e->node);
}

/*
 * A rollback that some majority would not notice is still survivable if all nodes return from a
 * power failure within recover_ns of each other, because they can then compare all disks.
 */
static bool can_restart_together(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].up)
			return false;
	return s->plan.service.recover_ns >= START_ELECTIONS * s->plan.service.election_ns &&
	       !s->availability.in_flight;
}

static void lose_tail(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];
	struct blockdev *disk = n->worker[e->other].disk;
	const struct sim_image *before = sim_image_save(s, e->node);
	uint32_t missing = sim_quorum_missing_keys(s, sim_bit(e->node)), writes;
	bool noticed;

	if (n->up || !before->readable || !survives_loss(s, e->node))
		return;
	sim_disk_keep(disk);
	writes = sim_disk_undo(disk, e->n);
	if (writes == 0)
		return;
	/* Undoing a compaction can bring back a corrupt segment, which recovery reports. */
	noticed = !sim_image_read(s, e->node)->readable ||
		  sim_quorum_survives_rollback(s, e->node, before);
	if (!noticed && !can_restart_together(s)) {
		sim_trace(s, "withheld: a majority would not know what node %u lost", e->node);
		s->overlaps.withheld_tails++;
		sim_disk_put_back(disk);
		return;
	}
	sim_trace(s, "log %u of node %u loses its last %u writes; outdated keys: %u, before: %u",
		  e->other, e->node, writes, sim_quorum_missing_keys(s, sim_bit(e->node)), missing);
	sim_overlap_count(s, OVERLAP_LOST_TAIL, e->node);
	release_promises(s, e->node);
	n->life = 0; /* the power failure has also cleared the runtime directory */
	if (noticed)
		return;
	s->overlaps.restarts_together++;
	sim_availability_restart_all(s, e->node);
}

void sim_damage_inject(struct sim *s, const struct script_event *e)
{
	sim_image_read_all(s);
	if (e->kind == SCRIPT_disk_loss)
		lose_disk(s, e->node);
	else if (e->kind == SCRIPT_bit_flip)
		flip_bit(s, e);
	else
		lose_tail(s, e);
}

bool sim_damage_is_pending(struct sim *s, uint8_t node, uint16_t shard)
{
	const struct replica *r = sim_node_replica(s, node, shard);
	const struct view *v;

	if (!s->node[node].lost_state || !r)
		return false;
	if (sim_is_raft(s))
		return raft_match(replica_raft(r), node) <
			       sim_raft_committed(s->rafts, shard + 1u) ||
		       replica_status(r).copying;
	v = replica_view(r);
	return !(v->members & sim_bit(node)) || v->incarnation[node] != s->node[node].incarnation ||
	       replica_status(r).unverified || replica_status(r).retired;
}

void sim_damage_poll(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	const struct membership *m = sim_node_service(s, node);

	if (!n->lost_state || membership_self(m) != LIFE_KNOWN || membership_forgot(m) ||
	    raft_commit(membership_raft(m)) < sim_raft_committed(s->rafts, SIM_GROUP_VIEW))
		return;
	for (uint16_t shard = 0; shard < s->plan.shards; shard++)
		if (sim_damage_is_pending(s, node, shard))
			return;
	sim_trace(s, "node %u has recovered from the damage to its disk", node);
	n->lost_state = false;
}

void sim_damage_set_aside(struct sim *s, uint8_t node, uint16_t log)
{
	struct blockdev *disk = s->node[node].worker[log].disk;
	struct superblock sb;
	uint32_t incarnation;

	sim_trace(s, "node %u sets its corrupt log %u aside", node, log);
	s->overlaps.logs_set_aside++;
	must(superblock_read(disk, s->scratch, &sb) == 0);
	incarnation = sb.incarnation;
	sb.forgot = true;
	sb.flags |= SUPERBLOCK_JOINING;
	sim_disk_reset(disk, rng_mix(s->seed + incarnation), &s->plan.disk);
	sim_disk_advance(disk, s->now_ns);
	must(superblock_format(disk, s->scratch, &sb) == 0);
	must(superblock_read(disk, s->scratch, &sb) == 0);
	must(superblock_advance(disk, s->scratch, &sb, incarnation) == 0);
	release_promises(s, node);
}
