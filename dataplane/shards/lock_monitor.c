/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/shards.h"

/* Additional timeouts for a lock that blocks no request. Clients open records in advance. */
#define IDLE_KEY    10u
#define IDLE_RECORD 20u
#define REMEMBER_NS 10000000000ull /* longer than two passes of the sweep */

static uint64_t holder_of(const struct entry *e)
{
	return entry_is_locked(e) ? value_lock(value_of_entry(e)).holder : 0;
}

static void report(const struct shards *s, const struct entry *e)
{
	struct abandoned_lock lock = { .holder = holder_of(e), .key_bytes = e->key_bytes };
	const struct worker_config *config = &s->base->config;

	memcpy(lock.key, e->blob, e->key_bytes);
	if (config->report_lock)
		config->report_lock(config->resolver_context, &lock);
}

/* Watches the key's holder, unless `limit` other transactions await their timeout. */
static void watch(struct shards *s, const struct entry *e, uint32_t idle, uint32_t limit)
{
	uint64_t unit_ns = s->base->config.lock_timeout_ns;
	struct lock_suspect new = { .holder = holder_of(e), .entry = e }, *oldest = NULL;
	struct lock_monitor *m = &s->locks;
	uint32_t waiting = 0;

	if (new.holder == 0)
		return;
	if (unit_ns == 0)
		unit_ns = LOCK_TIMEOUT_NS;
	new.due_ns = s->base->now_ns + unit_ns *((1u << (new.holder &LOCK_LEVEL_MAX)) + idle);
	for (struct lock_suspect *old = m->suspects; old < m->suspects + m->count; old++) {
		if (old->holder == new.holder) {
			if (old->abandoned)
				report(s, e);
			else if (new.due_ns < old->due_ns)
				*old = new;
			return;
		}
		waiting += !old->abandoned;
		if (old->abandoned && (!oldest || old->due_ns < oldest->due_ns))
			oldest = old;
	}
	if (waiting >= limit)
		return;
	if (m->count < LOCK_SUSPECTS_MAX)
		m->suspects[m->count++] = new;
	else if (oldest)
		*oldest = new;
}

void lock_monitor_visit(struct shards *s, const struct entry *e)
{
	watch(s, e, lock_is_record(e->blob, e->key_bytes) ? IDLE_RECORD : IDLE_KEY,
	      LOCK_SUSPECTS_MAX / 2);
}

/* Returns false if the suspect needs no further watching. */
static bool check(const struct shards *s, struct lock_suspect *suspect)
{
	if (suspect->abandoned)
		return s->base->now_ns < suspect->due_ns;
	if (holder_of(suspect->entry) != suspect->holder)
		return false;
	if (s->base->now_ns >= suspect->due_ns) {
		report(s, suspect->entry);
		suspect->abandoned = true;
		suspect->due_ns = s->base->now_ns + REMEMBER_NS;
	}
	return true;
}

void lock_monitor_housekeep(struct shards *s)
{
	struct lock_monitor *m = &s->locks;
	struct base *b = s->base;

	for (uint32_t i = m->count; i-- > 0;)
		if (!check(s, &m->suspects[i]))
			m->suspects[i] = m->suspects[--m->count];
	for (uint16_t i = 0; i < b->shard_count; i++) {
		struct lock_activity *seen = replica_lock_activity(b->own[i]);

		for (uint32_t k = 0; k < seen->blocking_count; k++)
			watch(s, seen->blocking[k], 0, LOCK_SUSPECTS_MAX);
		b->extra.txn_commits += seen->commits;
		b->extra.txn_aborts += seen->aborts;
		seen->commits = seen->aborts = seen->blocking_count = 0;
	}
	if (b->config.worker_index == 0 && b->config.locks_resolved)
		b->extra.txn_locks_resolved = *b->config.locks_resolved;
}
