/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Faults that destroy data on a disk, whatever state the other nodes are in. If the disks' contents
 * show that the cluster could not survive a fault (sim_quorum.h), it is injected only in seeds with
 * plan.fatal_damage. The cluster may then refuse to serve, but every response must still be right.
 * Only a silent rollback can break that promise (sim_loss.h). It is always injected, unless it
 * would exceed what plan.lossy_disks tolerates.
 */
#include <errno.h>

#include "replication/membership/data_peers.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quorum.h"

/* The node no longer has to hold what it acknowledged to its peers. */
static void release_promises(struct sim *s, uint8_t node)
{
	sim_watch_lied(s, node);
	sim_raft_lied(s, node);
	sim_durability_excuse(s, node);
	s->node[node].lost_state = true;
	sim_quorum_note_damage(s, node);
}

bool sim_damage_is_latent(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].damaged || s->node[n].corrupt)
			return true;
	return false;
}

bool sim_damage_is_silent(struct sim *s, uint8_t node)
{
	for (uint8_t n = 0; s->plan.lossy_disks && n < s->plan.nodes; n++)
		if (n != node && s->node[n].lost_state && !sim_image_read(s, n)->forgot)
			return true;
	return false;
}

static bool survives_loss(const struct sim *s, uint8_t node)
{
	enum sim_exemption exemption = sim_quorum_exemption(s, (uint8_t)~sim_bit(node));

	/* A leader may promote a learner before it can know of the damage. */
	if (!sim_quorum_survives_promotion(s, (uint8_t)~sim_bit(node)))
		return false;
	if (!sim_quorum_survives_next_view(s, (uint8_t)~sim_bit(node)))
		return false;
	/* The operator restores the number of copies by replacing the disk. */
	return exemption == EXEMPT_NONE || exemption == EXEMPT_FEW_COPIES;
}

static bool may_lose(struct sim *s, uint8_t node)
{
	if (survives_loss(s, node))
		return true;
	if (!s->plan.fatal_damage || sim_damage_is_silent(s, node)) {
		sim_trace(s, "withheld: the other nodes could not continue without node %u", node);
		s->overlaps.withheld_losses++;
		return false;
	}
	sim_trace(s, "the other nodes cannot continue without node %u", node);
	s->overlaps.fatal_losses++;
	sim_level_raise(&s->level, LEVEL_B);
	s->at_risk = true;
	return true;
}

static void lose_disk(struct sim *s, uint8_t node)
{
	if (s->node[node].up || !may_lose(s, node))
		return;
	sim_trace(s, "node %u loses its disk and gets an empty one", node);
	sim_overlap_count(s, OVERLAP_DISK_LOSS, node);
	sim_quorum_note_damage(s, node);
	s->node[node].joining = s->node[node].blank = true;
	sim_node_reformat(s, node);
	if (s->plan.fatal_damage)
		sim_service_copies(s);
}

/* A flipped bit that recovery does not report is either harmless or acts as a lost tail. */
static void flip_bit(struct sim *s, const struct script_event *e)
{
	struct blockdev *disk = s->node[e->node].worker[e->other].disk;

	if (!may_lose(s, e->node))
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

/* lossy_disks = 1 tolerates one lossy disk at a time, and needs a second copy of every write. */
static bool exceeds_tolerance(struct sim *s, uint8_t node)
{
	if (!s->plan.lossy_disks ||
	    (!sim_damage_is_silent(s, node) && survives_loss(s, node) &&
	     (s->service.newest.copies_min >= 2 && !sim_quorum_may_be_sole_member(s, node))))
		return false;
	sim_trace(s, "withheld: lossy_disks = 1 does not cover a rollback of node %u", node);
	s->overlaps.withheld_losses++;
	return true;
}

/* Call after the disk has gone back from `before` to its present contents. */
static void roll_back(struct sim *s, uint8_t node, const struct sim_image *before)
{
	/* Undoing a compaction can bring back a corrupt segment, which recovery reports. */
	const struct sim_image *image = sim_image_read(s, node);
	bool is_silent = image->readable && !image->in_doubt;
	bool is_noticed = !is_silent || sim_quorum_survives_rollback(s, node, before);

	s->overlaps.unnoticed_tails += !is_noticed;
	if (is_silent)
		sim_loss_rollback(s, node, is_noticed);
	release_promises(s, node);
}

static void lose_tail(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];
	const struct sim_image *before = sim_image_save(s, e->node);
	uint32_t missing = sim_quorum_missing_keys(s, sim_bit(e->node)), writes;
	bool survivable = survives_loss(s, e->node);

	if (n->up || !before->readable || exceeds_tolerance(s, e->node))
		return;
	n->copy_ns = SIM_NEVER; /* a disk keeps only one copy */
	writes = sim_disk_undo(n->worker[e->other].disk, e->n);
	if (writes == 0)
		return;
	s->at_risk |= !survivable;
	sim_overlap_count(s, OVERLAP_LOST_TAIL, e->node);
	roll_back(s, e->node, before);
	sim_trace(s, "log %u of node %u loses its last %u writes; outdated keys: %u, before: %u",
		  e->other, e->node, writes, sim_quorum_missing_keys(s, sim_bit(e->node)), missing);
	n->life = 0; /* the power failure has also cleared the runtime directory */
}

void sim_damage_inject(struct sim *s, const struct script_event *e)
{
	/* An older copy of a disk is a silent rollback too, of which all other nodes must know. */
	if (s->node[e->node].damaged || sim_copy_any(s) || e->other >= sim_workers(s, e->node))
		return;
	sim_image_read_all(s);
	if (e->kind == SCRIPT_disk_loss)
		lose_disk(s, e->node);
	else if (e->kind == SCRIPT_bit_flip)
		flip_bit(s, e);
	else
		lose_tail(s, e);
}

static bool has_data_peers(const struct sim *s, uint8_t node)
{
	const struct membership_state *state =
		s->service.newest.revision != 0 ? &s->service.newest : &s->service.first;

	return membership_has_data_peers(state, node);
}

/* Test whether the superblocks are intact, and recovery reports nothing worse than corruption. */
static bool can_start(struct sim *s, uint8_t node)
{
	struct superblock sb;

	for (uint16_t log = 0; log < sim_workers(s, node); log++) {
		struct blockdev *disk = sim_disk_reader(s->node[node].worker[log].disk);
		int error = sim_image_of(s, node)->error[log];

		if (superblock_read(disk, s->scratch, &sb) != 0 ||
		    (error != 0 && error != -EBADMSG))
			return false;
	}
	return has_data_peers(s, node);
}

void sim_damage_classify(struct sim *s, uint8_t node)
{
	const struct sim_image *image = sim_image_of(s, node);
	struct sim_node *n = &s->node[node];

	if (!s->plan.keeps_damaged || !s->plan.service.on)
		return;
	sim_image_read_all(s);
	if (!can_start(s, node))
		return;
	if (image->readable && !image->in_doubt &&
	    !sim_quorum_survives_rollback(s, node, sim_image_memory(s, node)) &&
	    exceeds_tolerance(s, node))
		return;
	sim_trace(s, "node %u keeps its damaged disk", node);
	s->overlaps.damaged_starts++;
	n->damaged = false;
	n->corrupt = !image->readable;
	roll_back(s, node, sim_image_memory(s, node));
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
		       replica_status(r).copying ||
		       sim_raft_lost_vote_matters(s->rafts, shard + 1u, node);
	v = replica_view(r);
	return !(v->members & sim_bit(node)) || v->incarnation[node] != s->node[node].incarnation ||
	       replica_status(r).unverified || replica_status(r).retired;
}

bool sim_damage_has_views(const struct sim *s, uint8_t node)
{
	const struct membership *m = sim_node_service(s, node);

	return m && membership_self(m) == LIFE_KNOWN && !membership_forgot(m) &&
	       raft_commit(membership_raft(m)) >= sim_raft_committed(s->rafts, SIM_GROUP_VIEW) &&
	       !sim_raft_lost_vote_matters(s->rafts, SIM_GROUP_VIEW, node);
}

void sim_damage_poll(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];

	if (!n->lost_state || !sim_damage_has_views(s, node))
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

	sim_trace(s, "node %u sets its log %u aside", node, log);
	s->overlaps.logs_set_aside++;
	must(superblock_read(disk, s->scratch, &sb) == 0);
	incarnation = sb.incarnation;
	sb.forgot = true;
	sb.features &= ~FEATURE_EVIDENCE;
	sb.flags |= SUPERBLOCK_JOINING;
	s->node[node].copy_ns = SIM_NEVER; /* the reset discards the disk's older copy */
	sim_disk_reset(disk, rng_mix(s->seed + incarnation), &s->plan.disk);
	sim_disk_advance(disk, s->now_ns);
	must(superblock_format(disk, s->scratch, &sb) == 0);
	must(superblock_read(disk, s->scratch, &sb) == 0);
	must(superblock_advance(disk, s->scratch, &sb, incarnation) == 0);
	release_promises(s, node);
}

void sim_damage_takes_effect(struct sim *s, uint8_t node)
{
	sim_image_read_all(s);
	sim_quorum_note_damage(s, node);
	s->late_damage |= !survives_loss(s, node);
}

int sim_damage_on_recovery(struct sim *s, uint8_t node, uint16_t log, int rc)
{
	struct sim_node *n = &s->node[node];

	if (n->damaged || !has_data_peers(s, node))
		return rc;
	if (rc == -EBADMSG && n->corrupt) {
		sim_damage_set_aside(s, node, log);
		return -ERESTART;
	}
	if (rc != 0 || n->forgot || wal_recovered_doubt(worker_wal(n->worker[log].worker)) == 0)
		return rc;
	sim_trace(s, "the end of log %u of node %u is unreadable", log, node);
	/* A bad block in free space destroys nothing until the end of the log has come near it. */
	sim_damage_takes_effect(s, node);
	n->told = true;
	return -ERESTART;
}
