/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A request gets its waiter record only when it is its turn to enter the queue. It can then often
 * take over the record of one that has released the lock, which leaves the lease's list unchanged.
 */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_lock.h"
#include "replication/core/crc.h"

static uint32_t bucket_of(struct cairn_bytes name)
{
	return crc32c(name.data, (uint32_t)name.bytes) % LEASE_GROUP_BUCKETS;
}

static struct lease_group *find_group(struct lease_session *s, struct cairn_bytes name)
{
	struct lease_group *g;

	LIST_FOREACH (g, &s->groups[bucket_of(name)], link)
		if (g->name_bytes == name.bytes && memcmp(g->name, name.data, name.bytes) == 0)
			return g;
	return NULL;
}

/* ---- turns ----------------------------------------------------------------------------------- */

bool lease_group_join(struct lease_lock *l, struct cairn_bytes name)
{
	struct lease_group *g = find_group(l->session, name);

	if (!g) {
		g = calloc(1, sizeof(*g) + name.bytes);
		if (!g)
			return false;
		g->name_bytes = (uint32_t)name.bytes;
		memcpy(g->name, name.data, name.bytes);
		TAILQ_INIT(&g->arriving);
		LIST_INSERT_HEAD(&l->session->groups[bucket_of(name)], g, link);
	}
	g->requests++;
	l->group = g;
	l->is_arriving = true;
	TAILQ_INSERT_TAIL(&g->arriving, l, arriving);
	return true;
}

void lease_group_pass_turn(struct lease_lock *l)
{
	struct lease_group *g = l->group;
	bool had_turn = TAILQ_FIRST(&g->arriving) == l;

	if (!l->is_arriving)
		return;
	TAILQ_REMOVE(&g->arriving, l, arriving);
	l->is_arriving = false;
	if (had_turn && !TAILQ_EMPTY(&g->arriving))
		lease_wake(&TAILQ_FIRST(&g->arriving)->queue.task);
}

void lease_group_leave(struct lease_lock *l)
{
	struct lease_group *g = l->group;

	if (l->is_arriving)
		TAILQ_REMOVE(&g->arriving, l, arriving);
	lease_group_unassign(l);
	if (--g->requests != 0)
		return;
	LIST_REMOVE(g, link);
	free(g);
}

/* ---- records --------------------------------------------------------------------------------- */

static bool is_used(const struct lease_group *g, uint32_t index)
{
	return index < LEASE_INDEXES && (g->indexes[index / 64] >> index % 64 & 1);
}

static void assign(struct lease_lock *l, uint16_t index)
{
	l->self.lease = l->session->id;
	l->self.index = index;
	l->key_bytes = lease_queue_waiter(&l->queue, &l->self, l->key);
	l->is_assigned = true;
	l->group->indexes[index / 64] |= 1ull << index % 64;
	LIST_INSERT_HEAD(&l->group->assigned, l, assigned);
	l->session->records++;
	l->session->had_record = true;
}

void lease_group_unassign(struct lease_lock *l)
{
	if (!l->is_assigned)
		return;
	l->is_assigned = l->has_record = l->is_unsure = l->is_lingering = false;
	l->group->indexes[l->self.index / 64] &= ~(1ull << l->self.index % 64);
	LIST_REMOVE(l, assigned);
	l->session->records--;
	l->session->leaving -= l->is_cancelled;
}

static void take_over(struct lease_lock *l, struct lease_lock *earlier)
{
	lease_group_unassign(earlier);
	lease_wake(&earlier->queue.task);
	assign(l, earlier->self.index);
	l->has_record = l->is_listed = true;
	l->earlier_serial = earlier->self.serial;
	store_u32(l->value + 4, l->earlier_serial);
}

enum status lease_group_assign(struct lease_lock *l)
{
	struct lease_session *s = l->session;
	struct lease_lock *other;
	uint16_t index = 0;

	LIST_FOREACH (other, &l->group->assigned, assigned) {
		if (other->is_lingering) {
			take_over(l, other);
			return STATUS_OK;
		}
	}
	if (s->records >= CAIRN_LEASE_KEYS_MAX) {
		if (s->leaving != 0 && !s->is_crowded)
			lease_lock_wake_all(s);
		s->is_crowded = s->leaving != 0;
		return s->is_crowded ? STATUS_BUSY : STATUS_TOO_LARGE;
	}
	s->is_crowded = false;
	while (is_used(l->group, index))
		index++;
	assign(l, index);
	return STATUS_OK;
}

struct lease_lock *lease_group_find(const struct lease_group *g, const struct lease_entry *e)
{
	struct lease_lock *l;

	LIST_FOREACH (l, &g->assigned, assigned)
		if (lease_entry_same(&l->self, e))
			return l;
	return NULL;
}

bool lease_group_has_record(struct lease_session *s, struct cairn_bytes key)
{
	const uint8_t *in = key.data;
	const struct lease_group *g;
	uint64_t index;

	/* The index follows the lease's ID. */
	if (key.bytes < LEASE_NAME_AT ||
	    !lease_get_digits(in + LEASE_ID_DIGITS, (uint32_t)key.bytes - LEASE_ID_DIGITS,
			      LEASE_INDEX_DIGITS, &index))
		return false;
	g = find_group(s, (struct cairn_bytes) { in + LEASE_NAME_AT, key.bytes - LEASE_NAME_AT });
	return g && is_used(g, (uint32_t)index);
}
