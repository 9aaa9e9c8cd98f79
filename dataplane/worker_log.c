/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the worker writes to its log for the shards: one record for each action that asks for one.
 */
#include "dataplane/worker_priv.h"

void worker_log_update(struct worker *w, uint16_t shard, const struct action *a)
{
	const struct entry *e = a->entry;
	struct record record = {
		.key = e->blob,
		.value = entry_value(e),
		.ts = entry_ts(e),
		.request_id = a->request_id,
		.epoch = replica_epoch(w->replica[shard]),
		.base = e->base,
		.key_bytes = e->key_bytes,
		.value_bytes = e->value_bytes,
		.shard = shard,
		.flags = e->flags,
		.kind = RECORD_UPDATE,
	};

	/* First: it waits for memory, and the record can be made meanwhile. */
	store_logged(w->store, e, wal_segment(w->wal));
	must(wal_append(w->wal, &record) == a->persist_seq);
	if ((e->flags & ENTRY_META) && w->sb.engine != ENGINE_RAFT)
		must(worker_body_has(w, e));
}

void worker_log_note(struct worker *w, uint16_t shard, const struct action *a)
{
	struct record record = {
		.key = a->message.key,
		.ts = a->message.ts,
		.request_id = a->request_id,
		.epoch = replica_epoch(w->replica[shard]),
		.key_bytes = a->message.key_bytes,
		.shard = shard,
		.flags = a->message.flags & (ENTRY_RMW | ENTRY_TOMBSTONE),
		.kind = RECORD_NOTE,
	};

	must(wal_append(w->wal, &record) == a->persist_seq);
}

void worker_log_reset(struct worker *w, uint16_t shard, const struct action *a)
{
	struct record record = {
		.epoch = replica_epoch(w->replica[shard]),
		.shard = shard,
		.kind = RECORD_RESET,
	};

	store_drop_shard(w->store, shard);
	w->shrink = NULL;
	if (!w->failed)
		must(wal_append(w->wal, &record) == a->persist_seq);
}

void worker_log_rejoin(struct worker *w, uint16_t shard, const struct action *a)
{
	struct record record = {
		.ts = { RECORD_RESET_CLIENTS, 0 },
		.epoch = replica_epoch(w->replica[shard]),
		.shard = shard,
		.kind = RECORD_RESET,
	};

	must(wal_append(w->wal, &record) == a->persist_seq);
}

void worker_log_void(struct worker *w, uint16_t shard, const struct action *a)
{
	struct record record = {
		.key = a->message.key,
		.ts = a->message.ts,
		.epoch = replica_epoch(w->replica[shard]),
		.key_bytes = a->message.key_bytes,
		.shard = shard,
		.kind = RECORD_FORGET,
	};

	must(wal_append(w->wal, &record) == a->persist_seq);
	if (a->entry)
		store_remove(w->store, a->entry);
}

void worker_log_raft(struct worker *w, uint16_t shard, const struct action *a)
{
	struct record record;

	record_of_raft(&record, shard, a->record);
	must(wal_append(w->wal, &record) == a->persist_seq);
}

void worker_log_forget(struct worker *w, uint16_t shard, struct entry *e)
{
	struct record record = {
		.key = e->blob,
		.ts = entry_ts(e),
		.epoch = replica_epoch(w->replica[shard]),
		.key_bytes = e->key_bytes,
		.shard = shard,
		.flags = e->flags,
		.kind = RECORD_FORGET,
	};

	worker_ring_tell(w, shard);
	wal_append(w->wal, &record);
	replica_collect(w->replica[shard], e);
	store_remove(w->store, e);
}
