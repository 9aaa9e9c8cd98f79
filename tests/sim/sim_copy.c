/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_copy.c: a node's machine is put back to an older copy of its disks (backup, snapshot). What
 * is left of what it had promised is what the others know, so they do: the copy is put back only
 * once all of them have heard of something that it lacks, and they do not crash until the node is
 * whole again. Every majority then includes a peer that can detect the copy, however the network is
 * partitioned.
 */
#include "replication/membership/membership_priv.h"
#include "tests/sim/sim.h"

#define LATER_NS 200000ull /* not known by all yet: looks again */

bool sim_copy_any(const struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].old)
			return true;
	return false;
}

void sim_copy_take(struct sim *s, const struct script_event *e)
{
	struct sim_node *n = &s->node[e->node];

	if (n->copy_ns != SIM_NEVER || !n->up)
		return;
	n->copy_mark = 0;
	for (uint16_t w = 0; w < sim_workers(s, e->node); w++) {
		sim_disk_advance(n->worker[w].disk, s->now_ns);
		sim_disk_keep(n->worker[w].disk);
		/* Batches under way may have arrived without anybody knowing. */
		n->copy_mark += wal_extent(worker_wal(n->worker[w].worker)) + WAL_DEPTH_MAX;
	}
	n->copy_ns = s->now_ns + e->length_ns;
	n->copy_reboot = e->more != 0;
	n->copy_disk = n->disks;
}

/*
 * Everybody else has heard of more than the copy holds, and can say so. One that had made up
 * for a copy of its own, and died before its disk said so, is without a vote again.
 */
bool sim_copy_is_outdated(const struct sim *s, uint8_t node)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct membership *m = sim_node_service(s, n);

		if (n != node && (!m || s->node[n].paused_ns > s->now_ns || membership_forgot(m) ||
				  m->life[node].life != s->node[node].life ||
				  m->life[node].mark <= s->node[node].copy_mark))
			return false;
	}
	return true;
}

/* Returns whether a peer has restarted, and no peer that still remembers the node accepted it. */
static bool may_go_undetected(const struct sim *s, uint8_t node, const struct membership *m)
{
	bool has_restarted = false;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		if (n == node)
			continue;
		if (s->node[n].lives != s->node[node].copy_lives[n])
			has_restarted = true;
		else if (m->self.verdict[s->node[n].number] == VERDICT_WELL)
			return false;
	}
	return has_restarted;
}

void sim_copy_put_back(struct sim *s, uint8_t node, bool may)
{
	struct sim_node *n = &s->node[node];

	if (n->copy_disk != n->disks) { /* that was another disk */
		n->copy_ns = SIM_NEVER;
		return;
	}
	if (!may || !n->up || !sim_copy_is_outdated(s, node)) {
		n->copy_ns = s->now_ns + LATER_NS;
		return;
	}
	n->copy_ns = SIM_NEVER;
	s->copies++;
	for (uint8_t peer = 0; peer < s->plan.nodes; peer++)
		n->copy_lives[peer] = s->node[peer].lives;
	n->outage_ns = s->plan.service.spawn_ns;
	n->tear = rng_mix(s->now_ns);
	sim_node_crash(s, node);
	for (uint16_t w = 0; w < sim_workers(s, node); w++)
		sim_disk_put_back(n->worker[w].disk);
	/* The copy may contain damage that the disk has since overwritten. */
	n->damaged = !sim_image_read(s, node)->readable;
	n->old = !n->damaged;
	sim_net_prompt(s->net, n->old);
	sim_watch_lied(s, node);
	sim_raft_lied(s, node);
	sim_durability_excuse(s, node);
	n->incarnation = n->floor = 0;
	n->blank = true;
	n->noticed = false;
	if (n->copy_reboot)
		n->life = 0;
	sim_trace(s, "node %u gets an older copy of its disk", node);
}

void sim_copy_look(struct sim *s, uint8_t node)
{
	struct sim_node *n = &s->node[node];
	const struct membership *m = sim_node_service(s, node);

	if (!n->old)
		return;
	n->noticed |= membership_forgot(m);
	if (membership_self(m) != LIFE_KNOWN || membership_forgot(m))
		return;
	/* The disk of a one-node cluster cannot wait for peers that it has never heard of. */
	if (!n->noticed && m->reach == 0 && raft_conf(m->raft)->voters == sim_bit(n->number)) {
		sim_trace(s, "node %u starts alone from a copy that predates its peers", node);
		s->level = LEVEL_C;
		s->abandoned = true;
		s->phase = PHASE_DONE;
		return;
	}
	if (!n->noticed && !may_go_undetected(s, node, m))
		sim_violation(s,
			      "M-LIFE: node %u takes part, and nobody noticed that its disk is "
			      "an older copy",
			      node);
	/* An undetected copy is like a lost tail, and only its peers' data can repair it. */
	n->lost_state |= !n->noticed;
	if (!n->noticed)
		sim_level_raise(&s->level, s->plan.lossy_disks ? LEVEL_B : LEVEL_C);
	s->loss.is_possible |= !n->noticed && !s->plan.lossy_disks;
	n->old = n->blank = false;
	sim_net_prompt(s->net, sim_copy_any(s));
	sim_trace(s, "node %u has made up for its older copy", node);
}
