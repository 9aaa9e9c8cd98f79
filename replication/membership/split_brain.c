/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Split-brain protection. Empty disks can bootstrap a second cluster if all founders have been
 * reformatted, or if an operator overrides the wait for them (founding.h). Unchecked, that cluster
 * would force a remaining disk with data to follow it. Two rules prevent this:
 * - A disk that has belonged to a cluster with a view accepts only states that can descend from its
 *   last committed state. It ignores disks that bootstrapped without it, and stays isolated.
 * - A node that is about to bootstrap waits if it receives a message from such a disk.
 *
 * An operator must then choose between the clusters. A node ignores all messages from a foreign
 * disk (a "rival") and responds with VERDICT_RIVAL.
 *
 * Descent is tested with this invariant: a node ID keeps its disk until an operator removes the
 * node, and from then on has a floor at least as high as every incarnation of that disk.
 */
#include "replication/membership/split_brain.h"

#include "replication/core/time_units.h"

#define MESSAGES_MIN 8u /* before reporting; more than a departing node would send */

/* Returns the newest state known to be committed, directly or because later states build on it. */
static const struct membership_state *last_committed(const struct membership *m)
{
	return m->sure.revision > m->agreed.revision ? &m->sure : &m->agreed;
}

/* Bootstrap is complete with the first view. */
static bool had_view(const struct membership_state *s)
{
	return s->members != 0 || s->epoch > 1;
}

static bool is_named(const struct membership *m, const struct membership_state *s)
{
	return s->node[m->config.node].disk_id == m->config.disk_id && m->config.disk_id != 0;
}

bool split_brain_has_data(const struct membership *m)
{
	return is_named(m, last_committed(m)) && had_view(&m->latest);
}

bool membership_follows(const struct membership_state *before, const struct membership_state *s)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_node *old = &before->node[n], *new = &s->node[n];

		if (old->disk_id != 0 && old->disk_id != new->disk_id &&
		    (new->floor == 0 || new->floor < old->incarnation))
			return false;
	}
	return true;
}

bool split_brain_is_successor(const struct membership *m, const struct membership_state *s)
{
	return !split_brain_has_data(m) || membership_follows(last_committed(m), s);
}

bool split_brain_is_foreign_disk(const struct membership *m, uint8_t node, uint32_t disk_id)
{
	const struct membership_node *n = &m->latest.node[node];
	/*
	 * An operator removed the ID's previous disk, so the cluster expects a new one. That disk
	 * may have been offline and may wrongly call this node foreign, if this node's disk is new
	 * too.
	 */
	bool is_awaited = n->want != WANT_NONE && n->disk_id == 0 && n->floor != 0;
	/* A new disk does not belong to a cluster merely because it has received its state. */
	bool is_ours = is_named(m, &m->latest) && (n->disk_id == disk_id || is_awaited);

	return disk_id != 0 && m->rival[node].disk_id == disk_id && !is_ours;
}

static bool knows_foreign_disk(const struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (split_brain_is_foreign_disk(m, n, m->rival[n].disk_id))
			return true;
	return false;
}

/* Returns whether this disk was added to an existing cluster and so will not bootstrap. */
static bool joined_later(const struct membership *m)
{
	return is_named(m, &m->latest) && had_view(last_committed(m));
}

bool split_brain_must_wait(const struct membership *m)
{
	return !split_brain_has_data(m) && !joined_later(m) && knows_foreign_disk(m);
}

static void mark(struct membership *m, const struct membership_event *ev, bool data, bool led)
{
	struct membership_rival *r = &m->rival[ev->from];

	if (r->disk_id != ev->disk_id)
		*r = (struct membership_rival) { .disk_id = ev->disk_id };
	r->data = data;
	r->led = led;
	r->heard_ns = m->now_ns;
	if (++r->words == MESSAGES_MIN && data && !led)
		membership_note(m, NOTE_RIVAL, ev->from, 0);
	m->self.verdict[ev->from] = VERDICT_NONE;
}

bool split_brain_is_foreign_state(const struct membership *m, const struct membership_state *s)
{
	bool is_older = s->revision <= last_committed(m)->revision &&
			membership_follows(s, last_committed(m));

	/* An older state of this cluster is not foreign. */
	return !split_brain_is_successor(m, s) && !is_older;
}

bool split_brain_on_state(struct membership *m, const struct membership_event *ev,
			  const struct membership_state *s)
{
	if (!split_brain_is_foreign_state(m, s))
		return false;
	mark(m, ev, had_view(s), false);
	return true;
}

/* ---- identity probes ------------------------------------------------------------------------- */

bool split_brain_is_suspect(struct membership *m, const struct membership_event *ev, bool has_data)
{
	const struct membership_node *node = &m->latest.node[ev->from];

	if (m->rival[ev->from].disk_id != ev->disk_id) /* the disk has been replaced */
		m->rival[ev->from] = (struct membership_rival) { 0 };
	return has_data && is_named(m, &m->latest) && node->want != WANT_NONE &&
	       node->disk_id == 0 && node->floor == 0;
}

const struct membership_state *split_brain_proof(const struct membership *m)
{
	return last_committed(m);
}

bool split_brain_has_leader(const struct membership *m)
{
	return identity_is_known(m) && raft_leader(m->raft) < NODES_MAX && watch_hears_majority(m);
}

/* ---- responses to probes --------------------------------------------------------------------- */

/*
 * Returns whether the sender uses the ID of a disk known here, yet has no record of this node's
 * disk, not even of its removal. Such a sender is not a replacement but part of a new cluster.
 */
static bool bootstrapped_separately(const struct membership *m, const struct membership_event *ev,
				    const struct membership_answer *v)
{
	const struct membership_node *self = &last_committed(m)->node[m->config.node];
	uint32_t disk_id = last_committed(m)->node[ev->from].disk_id;

	/*
	 * The sender has shown a state that descends from this node's and names the sender's disk.
	 * Its floor proves nothing if this node has never been in a view.
	 */
	if (m->address[ev->from].shown == ev->disk_id)
		return false;
	/* A sender without voters was formatted to join and is waiting to be added. */
	return split_brain_has_data(m) && self->want == WANT_DATA && disk_id != 0 &&
	       disk_id != ev->disk_id && m->latest.node[ev->from].disk_id != ev->disk_id &&
	       v->conf.voters != 0 && v->floor < max_u32(self->incarnation, 1);
}

bool split_brain_on_answer(struct membership *m, const struct membership_event *ev,
			   const struct membership_answer *v)
{
	if (v->verdict == VERDICT_RIVAL) {
		/* A peer that was offline may not know yet which disk has our ID. */
		if (is_named(m, &m->latest) ? m->latest.node[ev->from].disk_id != ev->disk_id
					    : !m->config.joining)
			mark(m, ev, v->data, v->led);
		return true;
	}
	if (bootstrapped_separately(m, ev, v)) {
		mark(m, ev, false, false);
		return true;
	}
	if (m->rival[ev->from].disk_id == ev->disk_id)
		m->rival[ev->from] = (struct membership_rival) { 0 };
	return false;
}

bool split_brain_peer_lags(const struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s)
{
	uint32_t disk_id = last_committed(m)->node[ev->from].disk_id;

	return split_brain_has_data(m) && s->node[m->config.node].disk_id == 0 &&
	       s->node[m->config.node].floor == 0 && (disk_id == 0 || disk_id == ev->disk_id);
}

uint8_t membership_owners(const struct membership *m, uint32_t ret_disk[NODES_MAX])
{
	uint8_t rivals = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		ret_disk[n] = last_committed(m)->node[n].disk_id;
		if (split_brain_is_foreign_disk(m, n, m->rival[n].disk_id))
			rivals |= membership_bit(n);
	}
	return rivals;
}

/* ---- status reporting ------------------------------------------------------------------------ */

enum membership_apart membership_apart(const struct membership *m, uint8_t *ret_rivals)
{
	uint64_t late_ns = 2u * m->config.detect_ns + NSEC_PER_SEC;
	bool waits = split_brain_must_wait(m), led = split_brain_has_leader(m);
	uint8_t rivals = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_rival *r = &m->rival[n];
		bool is_late = m->now_ns - r->heard_ns > late_ns;

		if (split_brain_is_foreign_disk(m, n, r->disk_id) && (waits ? !r->led : !is_late) &&
		    (r->data || !(waits || led)) && r->words >= MESSAGES_MIN)
			rivals |= membership_bit(n);
	}
	*ret_rivals = rivals;
	if (rivals == 0)
		return APART_NOT;
	return waits ? APART_WAITS : led ? APART_LEADS : APART_KEEPS;
}
