/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps space for the writes of committed transactions, whose keys stay locked until those writes
 * fit (docs/design/transactions.md, Free space). A record's writes may go to any worker, so a
 * commit is judged by the fullest worker of the cluster.
 */
#include "dataplane/shards/shards.h"

#include "replication/replica_inspect.h"

#define YIELD_NS     10000000000ull
#define UPLOAD_SHARE 4u /* uploads that yield may count for this fraction of the headroom */

/* Neutral transactions may borrow this much, which RESERVE_TTL leaves free at every worker. */
#define NEUTRAL_MEMORY_SHARE 8u	 /* of the memory reserve */
#define NEUTRAL_LOG_SHARE    50u /* of the log */

#define DELETES_FACTOR 3u /* those that only delete may borrow this many times as much */

#define SLOT_WAIT_NS 500000000ull /* less than the default timeouts of clients */

static uint64_t own_headroom(const struct shards *s)
{
	struct store_usage u = quota_usage(s);
	uint64_t bytes = u.blob_bytes - u.blob_used + bodies_reclaimable_bytes(s->log->bodies);

	return min_u64(bytes - min_u64(bytes, s->low_blob + s->hosted.held.bytes),
		       log_headroom(s->log));
}

uint64_t commit_space_headroom(const struct shards *s)
{
	uint64_t headroom = own_headroom(s);

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		headroom = min_u64(headroom, reserve_peer_headroom(s->base->own[i]));
	return headroom;
}

/*
 * Returns the bytes that this worker has admitted and that other nodes may not have counted yet.
 * Stored records count half: Hermes stores a record before it replicates it, and with either
 * engine a write is both promised and stored until its record is deleted.
 */
static uint64_t incoming_bytes(const struct shards *s)
{
	uint64_t bytes = s->upload_bytes + s->log->bodies->record_bytes / 2;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		bytes += replica_lock_activity(s->base->own[i])->commit_bytes;
	return bytes;
}

/*
 * Returns whether only the earlier records of the same transaction, whose size the record declares,
 * take up the space. They stay for as long as the transaction waits.
 */
static bool waits_for_itself(const struct shards *s, const struct wire_message *record,
			     uint64_t other_incoming)
{
	uint64_t stored = log_record_bytes(s->log);

	return stored <= record->txn_step.earlier_bytes && other_incoming <= stored / 2;
}

/*
 * Every node may be admitting as much as this one, and a record needs space again for its writes.
 * One more copy leaves space for the main record after a record of values. A plain value, for
 * which `record` is NULL, needs space only at this worker. Deletes need no space, so their records
 * must only fit themselves.
 */
static enum status admit(struct shards *s, uint32_t bytes, const struct wire_message *record,
			 uint64_t reserve)
{
	bool is_record = record != NULL;
	const struct worker_config *c = &s->base->config;
	uint64_t headroom = commit_space_headroom(s), incoming = incoming_bytes(s) + bytes;
	uint64_t copies = (is_record ? 2 : 1) * log_coordinators(s->log);

	if (c->space)
		c->space[c->worker_index].incoming_bytes = incoming;
	s->admitted = true;
	for (uint16_t w = 0; c->space && w < c->worker_count; w++) {
		if (w == c->worker_index)
			continue;
		if (is_record)
			headroom = min_u64(headroom, c->space[w].headroom);
		incoming += c->space[w].incoming_bytes;
	}
	headroom += reserve;
	if (is_record && reserve_only_deletes(record)) {
		copies = log_coordinators(s->log);
		if (log_with_overhead(copies * incoming) + log_record_bytes(s->log) / 2 <= headroom)
			return STATUS_OK;
	}
	if (log_promised_bytes(s->log) + log_with_overhead(copies * incoming + bytes) <= headroom)
		return STATUS_OK;
	if (log_with_overhead(copies * bytes + bytes) > headroom + log_record_bytes(s->log) ||
	    (is_record && waits_for_itself(s, record, incoming - bytes)))
		return STATUS_NO_SPACE;
	if (is_record)
		s->yield_end_ns = s->base->now_ns + YIELD_NS;
	if (c->space)
		c->space[c->worker_index].yield_end_ns = s->yield_end_ns;
	return STATUS_BUSY;
}

enum status commit_space_admit_value(struct shards *s, uint32_t bytes)
{
	return admit(s, bytes, NULL, 0);
}

enum status commit_space_admit_record(struct shards *s, const struct wire_message *m,
				      uint32_t bytes)
{
	uint64_t reserve = 0;

	/* T-LISTS: the resolver of an older node would drop a record that it cannot decode. */
	if (lock_is_list(m->key, m->key_bytes) &&
	    !release_supports(replica_view(s->base->own[0])->version, FEATURE_TXN_LISTS))
		return STATUS_OLD_RELEASE;
	if (reserve_is_cleanup(m))
		return STATUS_OK;
	if (reserve_is_neutral(m))
		reserve = min_u64(s->low_blob / NEUTRAL_MEMORY_SHARE,
				  log_quota_size(s->log) / NEUTRAL_LOG_SHARE);
	return admit(s, bytes, m, reserve_only_deletes(m) ? DELETES_FACTOR * reserve : reserve);
}

/*
 * Records and placeholders take key slots until their tombstones are collected. They leave 3/8 of
 * the reserve, so that its level does not fall. A transaction may have more absent keys than ever
 * fit, so its placeholders wait only while tombstones are being collected. A record also waits
 * for other transactions to end, but only briefly, because live keys may hold the slots.
 */
enum status commit_space_admit_lock(struct shards *s, const struct wire_message *m)
{
	struct store_usage u = quota_usage(s);
	uint64_t spare = u.keys_max - u.keys, open = 0, now_ns = s->base->now_ns;
	bool is_collecting = s->base->count.store_tombstones != 0 || now_ns < s->collected_until_ns;

	if (store_find(s->store, store_hash(s->store, m->key, m->key_bytes), m->key, m->key_bytes))
		return STATUS_OK;
	spare = min_u64(spare - min_u64(spare, s->low_keys * 3 / 8), s->low_keys / 4 + 1);
	if (spare != 0 || is_collecting)
		s->slot_wait_end_ns = 0;
	else if (s->slot_wait_end_ns == 0)
		s->slot_wait_end_ns = now_ns + SLOT_WAIT_NS;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		open += replica_ops(s->base->own[i]);
	if (open * log_coordinators(s->log) < spare)
		return STATUS_OK;
	if (spare != 0 || is_collecting ||
	    (lock_is_record(m->key, m->key_bytes) && now_ns < s->slot_wait_end_ns))
		return STATUS_BUSY;
	return STATUS_NO_SPACE;
}

bool commit_space_defers_upload(const struct shards *s, uint32_t bytes)
{
	const struct worker_config *c = &s->base->config;
	uint64_t end_ns = s->yield_end_ns, headroom = UINT64_MAX, copies;

	if (s->upload_bytes == 0)
		return false;
	for (uint16_t w = 0; c->space && w < c->worker_count; w++) {
		end_ns = max_u64(end_ns, c->space[w].yield_end_ns);
		headroom = min_u64(headroom, c->space[w].headroom);
	}
	if (s->base->now_ns >= end_ns)
		return false;
	headroom = min_u64(headroom, commit_space_headroom(s));
	copies = 2 * log_coordinators(s->log) * c->worker_count;
	return log_with_overhead(copies * (s->upload_bytes + bytes)) > headroom / UPLOAD_SHARE;
}

void commit_space_publish(struct shards *s, bool urgent)
{
	const struct worker_config *c = &s->base->config;
	uint64_t headroom = own_headroom(s), incoming = incoming_bytes(s);

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		reserve_set_headroom(s->base->own[i], headroom, urgent);
	s->admitted = incoming != 0;
	if (!c->space)
		return;
	atomic_store_explicit(&c->space[c->worker_index].incoming_bytes, incoming,
			      memory_order_relaxed);
	atomic_store_explicit(&c->space[c->worker_index].headroom, commit_space_headroom(s),
			      memory_order_relaxed);
}

static void share_records(struct shards *s)
{
	const struct worker_config *c = &s->base->config;
	struct space_share *own = &c->space[c->worker_index];
	struct log *l = s->log;

	if (own->record_bytes != l->bodies->record_bytes) {
		own->record_max = l->bodies->record_max;
		own->record_bytes = l->bodies->record_bytes;
	}
	l->other_record_bytes = l->other_record_max = 0;
	for (uint16_t w = 0; w < c->worker_count; w++) {
		if (w == c->worker_index)
			continue;
		l->other_record_bytes += c->space[w].record_bytes;
		l->other_record_max = max_u64(l->other_record_max, c->space[w].record_max);
	}
}

void commit_space_refresh(struct shards *s)
{
	uint64_t before = s->promised;

	if (s->log->bodies->record_bytes == 0)
		s->log->bodies->record_max = 0;
	if (s->base->config.space)
		share_records(s);
	s->promised = log_promised_bytes(s->log);
	if (before != 0 || s->promised != 0 || s->admitted)
		commit_space_publish(s, true);
}
