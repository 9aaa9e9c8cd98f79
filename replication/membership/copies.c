/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Adjusts copies_min to the cluster size. A node counts from when it first becomes a member until
 * it is removed. A value that an operator has set is never adjusted.
 */
#include "replication/membership/membership_priv.h"

uint8_t membership_copies(uint32_t data_nodes)
{
	return (uint8_t)(data_nodes / 2 + 1);
}

static uint32_t counted_nodes(const struct membership_state *s)
{
	uint32_t data = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_node *node = &s->node[n];

		data += node->want == WANT_DATA && node->replaces == 0 &&
			!(node->flags & (MEMBER_LEAVING | MEMBER_UNCOUNTED));
	}
	return data;
}

uint8_t membership_usual_copies(const struct membership_state *s)
{
	return membership_copies(counted_nodes(s));
}

/* Releases before 0.8.0 chose one copy for two data nodes and a witness. */
static bool has_former_default(const struct membership_state *s)
{
	bool has_witness = false;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		has_witness |= membership_witness(s, n);
	return s->copies_min == 1 && counted_nodes(s) == 2 && has_witness;
}

static bool is_automatic(const struct membership_state *s)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].want != WANT_NONE && (s->node[n].flags & MEMBER_COPIES_KEPT))
			return false;
	return s->copies_min == membership_usual_copies(s) || has_former_default(s);
}

/* Returns the live members that are neither drained nor leaving. */
static uint8_t present_members(const struct membership *m, const struct membership_state *s)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(s->members, n) && watch_alive(m, n) &&
		    !(s->node[n].flags & (MEMBER_DRAINED | MEMBER_LEAVING)))
			set |= membership_bit(n);
	return set;
}

/* Starts counting new members, unless that would require more replicas than are present. */
static void count(struct membership_state *s, uint8_t present)
{
	struct membership_state all = *s;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(present, n))
			all.node[n].flags &= (uint8_t)~MEMBER_UNCOUNTED;
	if (membership_usual_copies(&all) <= raft_bits(present))
		*s = all;
}

/* Stops counting absent data nodes. */
static void uncount(struct membership_state *s, uint8_t present)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].want == WANT_DATA && !membership_has(present, n))
			s->node[n].flags |= MEMBER_UNCOUNTED;
}

static void set_pinned(struct membership_state *s, bool pinned)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		s->node[n].flags &= (uint8_t)~MEMBER_COPIES_KEPT;
		if (pinned && s->node[n].want != WANT_NONE)
			s->node[n].flags |= MEMBER_COPIES_KEPT;
	}
}

void copies_follow(const struct membership *m, const struct membership_state *before,
		   struct membership_state *s)
{
	uint8_t present = present_members(m, s);

	count(s, present);
	if (!is_automatic(before)) {
		set_pinned(s, true);
		return;
	}
	/* The former default stays in force until the cluster changes its size. */
	if (has_former_default(before) && has_former_default(s))
		return;
	/* If such a cluster loses its witness, it requires both replicas only once both are up. */
	if (membership_usual_copies(s) > max_u32(before->copies_min, raft_bits(present)))
		uncount(s, present);
	s->copies_min = membership_usual_copies(s);
}

void membership_set_copies(struct membership_state *s, uint8_t copies)
{
	s->copies_min = copies;
	set_pinned(s, copies != membership_usual_copies(s));
}

void copies_choose(const struct membership *m, struct membership_state *s, uint8_t copies)
{
	count(s, present_members(m, s));
	membership_set_copies(s, copies);
}

bool copies_plan(struct membership *m)
{
	struct membership_state s = m->agreed;
	uint8_t present = present_members(m, &s);
	bool changed = false;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		changed |= membership_has(present, n) && (s.node[n].flags & MEMBER_UNCOUNTED);
	if (!changed)
		return false;
	copies_follow(m, &m->agreed, &s);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s.node[n].flags != m->agreed.node[n].flags) {
			*plan_edit(m) = s;
			return true;
		}
	return false;
}
