/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two clusters under one id. When most disks are lost, and their machines are formatted as if there
 * had never been a cluster, these are a majority that knows nothing: left alone they would found an
 * empty cluster, and the last disk with data would have to follow it. So:
 *
 * - A disk that was in a cluster with a view takes no state that cannot have come from what it
 *   knows to be agreed on, and no word from disks that began without it. It stays apart.
 * - Who is about to found, and hears such a disk, waits.
 *
 * Somebody has to decide which of the two is to be. Who has found out that a disk is of another
 * founding, a rival, treats it as a stranger: nothing it says counts, and it is told so (VERDICT,
 * VERDICT_RIVAL). What follows from what: a number keeps its disk until an operator removes it, and
 * from then on it has a floor, at least as high as all incarnations of that disk.
 */
#include "replication/membership/split_brain.h"

#define MESSAGES_MIN 8u /* so often it has spoken: no node on its way out does that */

/* surely: the newest state that was agreed on for certain: known to be, or others follow it. */
static const struct membership_state *last_committed(const struct membership *m)
{
	return m->sure.revision > m->agreed.revision ? &m->sure : &m->agreed;
}

/* had_view: a cluster is founded with its first view. */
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
	 * An operator has taken the number from its last disk: it waits for this one. That may have
	 * been away, and say of this node, which has a new disk, too, that it is the rival.
	 */
	bool is_awaited = n->want != WANT_NONE && n->disk_id == 0 && n->floor != 0;
	/* What a new disk was told of the cluster whose number it has makes it no part of that. */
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

/* joined_later: its log names this disk, and there was a cluster before: it founds nothing. */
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

	/* An older state of this cluster is no other one's. */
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

/* ---- questions ------------------------------------------------------------------------------- */

bool split_brain_is_suspect(struct membership *m, const struct membership_event *ev, bool has_data)
{
	const struct membership_node *node = &m->latest.node[ev->from];

	if (m->rival[ev->from].disk_id != ev->disk_id) /* what was there has gone */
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

/* ---- answers --------------------------------------------------------------------------------- */

/*
 * bootstrapped_separately: it has the number of a disk that is known here, and knows nothing of
 * this one, not even that it is gone: it did not come after that disk, but instead of the cluster.
 */
static bool bootstrapped_separately(const struct membership *m, const struct membership_event *ev,
				    const struct membership_answer *v)
{
	const struct membership_node *self = &last_committed(m)->node[m->config.node];
	uint32_t disk_id = last_committed(m)->node[ev->from].disk_id;

	/* One that names no voters was formatted to join, and waits to be told of a cluster. */
	return split_brain_has_data(m) && self->want == WANT_DATA && disk_id != 0 &&
	       disk_id != ev->disk_id && m->latest.node[ev->from].disk_id != ev->disk_id &&
	       v->conf.voters != 0 && v->floor < max_u32(self->incarnation, 1);
}

bool split_brain_on_answer(struct membership *m, const struct membership_event *ev,
			   const struct membership_answer *v)
{
	if (v->verdict == VERDICT_RIVAL) {
		/* One that was away may not know yet which disk has this number now. */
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

/* ---- for people to see ----------------------------------------------------------------------- */

enum membership_apart membership_apart(const struct membership *m, uint8_t *ret_rivals)
{
	uint64_t late_ns = 2u * m->config.detect_ns + 1000000000u;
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
