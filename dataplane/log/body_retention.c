/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Retention, recovery and compaction of large-value bodies (docs/design/large-values.md).
 *
 * Fragments precede the update that refers to them in the log, and dropping a body is logged too.
 * At each log position, recovery therefore holds the same bodies as the running worker did and
 * needs no additional memory.
 */
#include "dataplane/log/log_priv.h"

#include <errno.h>

#include "dataplane/log/integrity.h"
#include "dataplane/log/spilling.h"
#include "replication/replica_storage.h"

#define COLLECT_MAX    256u /* bodies examined per call */
#define VALUE_SHARE    16u  /* one value may take 1/16 of the log and of the store */
#define VALUE_LOG2_MIN 10u
#define FILTER_LOG2    15u

uint8_t log_value_log2(uint64_t device_bytes, uint64_t blob_bytes)
{
	uint64_t limit = min_u64(blob_bytes, device_bytes) / VALUE_SHARE;
	uint8_t log2 = VALUE_LOG2_MIN;

	while (log2 < 20 && 2ull << log2 <= limit)
		log2++;
	return log2;
}

void log_body_init(struct log *l)
{
	uint8_t log2 = log_value_log2(l->base->sb.device_bytes, l->base->config.store.blob_bytes);

	l->body_bytes_max = body_log_bytes(1u << log2);
}

/* ---- unreferenced bodies --------------------------------------------------------------------- */

/* If the body has been logged again under its name, a drop record would remove that copy. */
static bool needs_drop_record(const struct log *l, const struct body *hidden)
{
	uint32_t again = body_find(l->bodies, hidden->reference.name);

	return hidden->segment != 0 && !l->base->failed &&
	       (again == BODY_NONE || body_at(l->bodies, again)->segment == 0);
}

void log_body_drop(struct log *l, uint32_t body)
{
	const struct body *at = body_at(l->bodies, body);
	struct record record;

	if (!at->is_hidden)
		replica_on_body_dropped(l->base->replica[at->shard], at->reference.name);
	body_hide(l->bodies, body);
	if (needs_drop_record(l, at)) {
		if (!space_fits(l, 1, APPEND_IN_FLIGHT))
			return; /* log_body_collect tries again */
		record_of_piece(&record, at->shard, &at->reference, 0, NULL);
		wal_append(l->wal, &record);
	}
	body_free(l->bodies, body);
}

/*
 * Returns whether a pending operation may still refer to the body. An operation that starts to wait
 * for an idle body makes it live again (fetch.c). Old entries of a shard whose state was discarded
 * can name an idle body without doing so. They treat it as already dropped, and no space is
 * reserved to relocate it.
 */
static bool is_needed(const struct log *l, uint32_t body)
{
	const struct body *at = body_at(l->bodies, body);

	if (at->idle)
		return false;
	return at->coming || replica_needs_body(l->base->replica[at->shard], at->reference.name);
}

/*
 * A Bloom filter of the bodies that pending operations refer to. With it, examining many bodies
 * takes one pass over the operations. It is valid until the next replica step.
 */
struct need_filter {
	uint64_t shards; /* bitmap of the shards added so far; if 0, `bits` is uninitialised */
	uint8_t bits[(1u << FILTER_LOG2) / 8];
};

static uint32_t filter_bit(struct op_ts name)
{
	uint64_t hash = (name.version ^ (uint64_t)name.writer << 32) * 0x9e3779b97f4a7c15ull;

	return (uint32_t)(hash >> (64 - FILTER_LOG2));
}

static bool filter_add(struct op_ts name, void *context)
{
	struct need_filter *f = context;
	uint32_t bit = filter_bit(name);

	f->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
	return false;
}

/* Returns the same result as is_needed. */
static bool filter_needs(const struct log *l, struct need_filter *f, uint32_t body)
{
	const struct body *at = body_at(l->bodies, body);
	uint32_t bit = filter_bit(at->reference.name);

	if (f->shards == 0)
		memset(f->bits, 0, sizeof(f->bits));
	if (!(f->shards >> at->shard & 1))
		(void)replica_visit_bodies(l->base->replica[at->shard], filter_add, f);
	f->shards |= 1ull << at->shard;
	return (at->coming || (f->bits[bit / 8] >> bit % 8 & 1)) && is_needed(l, body);
}

void log_body_collect(struct log *l, uint64_t left_ns, uint64_t new_ns)
{
	uint32_t body = l->bodies->oldest, next;
	struct need_filter filter;

	filter.shards = 0;
	for (uint32_t i = 0; i < COLLECT_MAX && body != BODY_NONE; i++, body = next) {
		const struct body *at = body_at(l->bodies, body);

		next = at->after;
		if (l->base->now_ns < at->loose_ns + min_u64(left_ns, new_ns))
			return; /* the remaining bodies are newer still */
		if (l->base->now_ns < at->loose_ns + (at->left ? left_ns : new_ns))
			continue;
		if (filter_needs(l, &filter, body)) {
			body_keep(l->bodies, body);
			continue;
		}
		/* A drop that cannot be logged would free no memory. */
		if (at->segment != 0 && !wal_batches_fit(l->wal, 1 + l->reserve))
			return;
		log_body_drop(l, body);
	}
}

/* ---- keys and their bodies ------------------------------------------------------------------- */

/*
 * Recovery allocates a body at its first fragment. The body may use memory that applied Raft
 * entries have freed, and recovery frees that memory only when it reads their effects.
 */
bool log_body_prepare(struct log *l, uint32_t body)
{
	if (l->ring.unlogged == 0 || body_at(l->bodies, body)->segment != 0)
		return true;
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		if (!space_fits(l, 1, APPEND_NEW))
			return false;
		compaction_log_effects(l, l->base->shard[i]);
	}
	return true;
}

bool log_body_has(const struct log *l, const struct entry *e)
{
	struct reference r;
	uint32_t body;

	if (!(e->flags & ENTRY_META) || !reference_decode(entry_value(e), &r))
		return true;
	body = body_find(l->bodies, r.name);
	return body != BODY_NONE && body_is_whole(l->bodies, body);
}

/* ---- recovery -------------------------------------------------------------------------------- */

bool log_body_evict(struct log *l)
{
	uint32_t body = l->bodies->oldest;

	while (body != BODY_NONE && is_needed(l, body))
		body = body_at(l->bodies, body)->after;
	if (body == BODY_NONE)
		return false;
	/* Either its drop was not logged, or the update that refers to it comes later. */
	body_free(l->bodies, body);
	l->evicted_body = true;
	return true;
}

/* Allocates a body whose fragments are yet to be replayed. Returns BODY_NONE if memory is full. */
static uint32_t allocate(struct log *l, uint16_t shard, const struct reference *r)
{
	uint32_t body;

	/* The node may have borrowed memory to copy this body (large/copy_space.c). */
	l->bodies->pool->borrows = true;
	do
		body = body_make(l->bodies, r);
	while (body == BODY_NONE && log_body_evict(l));
	if (body != BODY_NONE)
		body_at(l->bodies, body)->shard = shard;
	return body;
}

/*
 * The log may start after a value's fragments. In that case compaction has rewritten them further
 * on, followed by the update. With the Raft engine the body may instead have been dropped, because
 * a later, still unapplied entry overwrote the key. Such a body is not allocated, since it could
 * displace a live one.
 */
int log_body_recover_entry(struct log *l, uint16_t shard, const struct entry *e)
{
	struct reference r;
	uint32_t body;

	if (l->base->sb.engine == ENGINE_HERMES && (e->flags & ENTRY_META) &&
	    reference_decode(entry_value(e), &r) && body_find(l->bodies, r.name) == BODY_NONE &&
	    allocate(l, shard, &r) == BODY_NONE)
		return -ENOSPC;
	body = store_settle(l->store, e);
	if (body != BODY_NONE)
		log_body_settle(l, body);
	return 0;
}

/*
 * After a restart only Raft entries can be waiting for an unreferenced body. The other bodies will
 * be collected soon, and are marked idle so that they do not pin the oldest segments meanwhile.
 */
static void find_idle(struct log *l)
{
	uint32_t body = l->bodies->oldest;

	for (; body != BODY_NONE; body = body_at(l->bodies, body)->after)
		if (!is_needed(l, body))
			body_set_idle(l->bodies, body, true);
}

void log_body_hide_idle(struct log *l, uint32_t below)
{
	uint32_t body = l->bodies->oldest;

	for (; body != BODY_NONE; body = body_at(l->bodies, body)->after)
		if (body_at(l->bodies, body)->idle && body_at(l->bodies, body)->segment < below)
			body_hide(l->bodies, body);
}

int log_body_recover(struct log *l, const struct record *record)
{
	struct reference r = record_reference(record);
	uint32_t body = body_find(l->bodies, r.name);

	if (record->value_bytes == 0) {
		if (body != BODY_NONE && l->base->sb.engine == ENGINE_RAFT)
			body_disown(l->bodies, body);
		if (body != BODY_NONE && body_at(l->bodies, body)->owner == BODY_NO_OWNER)
			body_free(l->bodies, body);
		return 0;
	}
	/* A body that took the name of a hidden one has no drop record before it. */
	if (body != BODY_NONE && (body_at(l->bodies, body)->reference.bytes != r.bytes ||
				  body_at(l->bodies, body)->reference.crc != r.crc)) {
		body_disown(l->bodies, body);
		body_free(l->bodies, body);
		body = BODY_NONE;
	}
	if (body == BODY_NONE)
		body = allocate(l, record->shard, &r);
	if (body == BODY_NONE)
		return -ENOSPC;
	if (body_at(l->bodies, body)->is_spilled)
		spilling_recover_piece(l, body, record);
	else
		memcpy(body_piece(l->bodies, body, record->base), record->value,
		       record->value_bytes);
	body_mark_present(l->bodies, body, record->base);
	log_body_place(l, body, record->base);
	return 0;
}

/*
 * With the Raft engine a missing body is not corruption: unapplied entries may overwrite its key.
 */
int log_body_recovered(struct log *l)
{
	bool hermes = l->base->sb.engine == ENGINE_HERMES;

	spilling_finish(l);
	find_idle(l);
	bodies_mark_corrupt(l->bodies);
	if (l->base->config.old_count == 0)
		log_body_resume(l);
	if (hermes && l->bodies->unfinished == 0)
		return 0;
	if (l->evicted_body)
		return -ENOSPC;
	return hermes ? -EBADMSG : 0;
}

/* ---- compaction ------------------------------------------------------------------------------ */

/*
 * Bodies move only to newer segments. If a body was dropped and fetched again, the saved progress
 * does not apply to it.
 */
uint32_t log_body_moving(const struct log *l)
{
	const struct body_move *move = &l->move;
	uint32_t body = move->piece == 0 ? BODY_NONE : body_find(l->bodies, move->name);
	const struct body *at = body == BODY_NONE ? NULL : body_at(l->bodies, body);

	return !at || at->idle || at->segment >= move->segment ? BODY_NONE : body;
}

bool log_body_move(struct log *l, uint32_t body)
{
	struct body_move *move = &l->move;
	struct body *at = body_at(l->bodies, body);
	struct record record;

	l->ring.is_reading = !body_load(l->bodies, body, SPILL_COMPACTION);
	if (l->ring.is_reading)
		return false;
	if (log_body_moving(l) != body)
		*move = (struct body_move) { .name = at->reference.name };
	if (move->piece == 0)
		move->segment = wal_segment(l->wal);
	integrity_check_piece(l, body, move->piece);
	if (body_has(l->bodies, body, move->piece)) {
		record_of_piece(&record, at->shard, &at->reference, move->piece,
				body_piece(l->bodies, body, move->piece));
		compaction_append(l, &record);
	}
	if (move->piece == 0 && at->is_spilled)
		spilling_read_ahead(l);
	if (++move->piece < pieces_of(at->reference.bytes))
		return false;
	body_set_segment(l->bodies, body, move->segment);
	*move = (struct body_move) { .piece = 0 };
	return true;
}

struct body_progress log_body_progress(const struct log *l)
{
	const struct body_move *move = &l->move;
	uint32_t body = log_body_moving(l);

	if (body == BODY_NONE)
		return (struct body_progress) { .from = 0 };
	return (struct body_progress) {
		.moved = (uint64_t)move->piece * (RECORD_HEAD_BYTES + PIECE_BYTES),
		.bytes = body_log_bytes(body_at(l->bodies, body)->reference.bytes),
		.from = body_at(l->bodies, body)->segment,
		.to = move->segment,
	};
}

bool log_body_clear(struct log *l, uint32_t upto)
{
	uint32_t body = l->bodies->oldest, next;
	struct need_filter filter;

	filter.shards = 0;
	for (; body != BODY_NONE; body = next) {
		const struct body *at = body_at(l->bodies, body);
		uint64_t seq = wal_seq_next(l->wal);

		next = at->after;
		if (at->is_hidden || at->segment - 1 >= upto)
			continue; /* includes segment 0, which means not logged */
		/* Relocate a partly received body too, or its transfer might never finish. */
		if (filter_needs(l, &filter, body)) {
			log_body_move(l, body);
			return false;
		}
		log_body_drop(l, body);
		if (wal_seq_next(l->wal) == seq)
			continue;
		/* The list can be long, so continue this walk while there is ample space. */
		if (!space_keeps_batch_reserve(l, 2) ||
		    !space_fits_in_segment(l, 2, APPEND_IN_FLIGHT))
			return false;
	}
	return true;
}
