/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/spilling.h"

#include <errno.h>

#include "dataplane/log/content_hash.h"
#include "dataplane/log/integrity.h"
#include "dataplane/log/log_priv.h"

#define BACKLOG_BYTES (32u << 20)  /* of waiting chunks, above which transfers wait */
#define BACKLOG_SHARE 64u	   /* the same as a fraction of the store, if that is less */
#define AHEAD_SLOTS   1024u	   /* of the store, in which compaction looks for further chunks */
#define POLL_NS	      50000ull	   /* the shortest sleep during a transfer */
#define GAP_NS	      100000000ull /* after a longer gap, the worker itself was paused */
#define TIMEOUT_NS    30000000000ull

static void require_file(const struct log *l, int error)
{
	const struct worker_config *config = &l->base->config;

	if (error != 0 && config->on_spill_failure)
		config->on_spill_failure(config->damage_context, error);
	must(error == 0);
}

static bool has_free_slot(const struct spill *s)
{
	return s->used < s->config.slots;
}

/* Hashing the chunk now spares replica verification from reading the file. */
static bool spill_chunk(struct log *l, uint32_t body)
{
	uint64_t hash;

	if (!body_spill(l->bodies, body))
		return false;
	hash = content_hash_entry(store_entry(l->store, body_at(l->bodies, body)->owner));
	(void)content_hash_body(l->bodies, body, &hash);
	return true;
}

/*
 * Recovery spills a chunk when a key adopts it, and with the Raft engine that happens at the
 * entry's effects. They must therefore precede any record that reuses the chunk's memory.
 */
static bool spill_next(struct log *l)
{
	struct bodies *b = l->bodies;
	uint32_t body = b->first_waiting;
	const struct body *at;

	while (body != BODY_NONE && !body_is_whole(b, body))
		body = body_at(b, body)->after;
	if (body == BODY_NONE || !has_free_slot(b->spill) || l->base->apart || l->base->failed)
		return false;
	at = body_at(b, body);
	if (l->base->sb.engine == ENGINE_RAFT && !compaction_log_release(l, at->shard))
		return false;
	if (!spill_chunk(l, body))
		return false;
	if (b->spill->slots[body_spill_slot(b, body)].crc != at->reference.crc && !at->is_corrupt)
		integrity_fail_at(l, at);
	return true;
}

/* The peers exclude a node whose log hangs, but they cannot detect that only this file hangs. */
static void watch_disk(struct log *l, bool has_advanced)
{
	uint64_t now_ns = l->base->now_ns, gap_ns = min_u64(now_ns - l->spilling.polled_ns, GAP_NS);

	l->spilling.polled_ns = now_ns;
	l->spilling.silent_ns = has_advanced ? 0 : l->spilling.silent_ns + gap_ns;
	if (wal_pending_ns(l->wal, now_ns) > TIMEOUT_NS / 4)
		l->spilling.silent_ns = min_u64(l->spilling.silent_ns, TIMEOUT_NS / 2);
	require_file(l, l->spilling.silent_ns < TIMEOUT_NS ? 0 : -ETIMEDOUT);
}

bool spilling_poll(struct log *l)
{
	struct spill *s = l->bodies->spill;
	bool was_idle, has_advanced;

	if (!s)
		return false;
	l->spilling.is_active = spill_next(l);
	if (!spill_is_busy(s))
		return false;
	was_idle = s->running == 0;
	has_advanced = spill_poll(s);
	require_file(l, s->error);
	watch_disk(l, has_advanced || was_idle);
	l->spilling.is_active |= has_advanced;
	return l->spilling.is_active;
}

uint64_t spilling_deadline_ns(const struct log *l)
{
	if (l->spilling.is_active)
		return l->base->now_ns;
	if (!l->bodies->spill || !spill_is_busy(l->bodies->spill))
		return UINT64_MAX;
	return l->base->now_ns + max_u64(POLL_NS, l->spilling.silent_ns / 4);
}

void spilling_housekeep(struct log *l)
{
	struct spill *s = l->bodies->spill;
	uint64_t round_ns = l->base->config.scrub_ns;
	uint32_t slot = l->spilling.scrub_slot;

	if (!s || s->used == 0 || round_ns == 0 ||
	    l->base->now_ns - l->spilling.scrubbed_ns < round_ns / s->slot_end)
		return;
	if (s->slots[slot].bytes != 0 && !spill_load(s, slot, SPILL_CHECKER))
		return;
	l->spilling.scrubbed_ns = l->base->now_ns;
	l->spilling.scrub_slot = (slot + 1) % s->slot_end;
}

/* Transfers wait only while the backlog shrinks, because its cause could be waiting for them. */
bool spilling_defers(const struct log *l, uint32_t bytes)
{
	const struct bodies *b = l->bodies;
	uint64_t limit = min_u64(BACKLOG_BYTES, l->base->config.store.blob_bytes / BACKLOG_SHARE);

	return bytes > PUSH_BYTES_MAX && b->waiting_bytes > limit && b->spill->writing != 0 &&
	       has_free_slot(b->spill);
}

bool spilling_needs_slots(const struct log *l)
{
	const struct bodies *b = l->bodies;

	return b->waiting_bytes != 0 && b->loose_spilled_bytes != 0 && !has_free_slot(b->spill);
}

void spilling_read_ahead(struct log *l)
{
	const struct bodies *b = l->bodies;
	uint32_t cursor = l->ring.cursor, looks = AHEAD_SLOTS;

	for (uint32_t i = 0; b->spill && i < b->spill->config.buffers / 2; i++) {
		struct reference r;
		struct entry *e;
		uint32_t body;

		looks -= store_next_in(l->store, &cursor, l->ring.upto, looks, &e);
		if (!e)
			return;
		if ((e->flags & ENTRY_META) && reference_decode(entry_value(e), &r) &&
		    (body = body_find(b, r.name)) != BODY_NONE)
			(void)body_load(b, body, SPILL_COMPACTION);
	}
}

/* ---- recovery -------------------------------------------------------------------------------- */

void spilling_finish(struct log *l)
{
	struct spill *s = l->bodies->spill;

	while (s && spill_is_busy(s)) {
		spill_wait(s);
		require_file(l, s->error);
	}
}

/*
 * If the log starts among a chunk's fragments, the chunk is incomplete until its relocated copy. It
 * spills nevertheless, because the running node had no memory for it either.
 */
void spilling_recover(struct log *l)
{
	struct bodies *b = l->bodies;

	while (b->first_waiting != BODY_NONE) {
		if (spill_chunk(l, b->first_waiting))
			(void)spill_poll(b->spill);
		else if (spill_is_busy(b->spill))
			spill_wait(b->spill);
		else
			return;
		require_file(l, b->spill->error);
	}
}

void spilling_recover_piece(struct log *l, uint32_t body, const struct record *record)
{
	struct bodies *b = l->bodies;
	uint32_t slot = body_spill_slot(b, body);

	if (body_is_whole(b, body) && b->spill->slots[slot].crc == body_at(b, body)->reference.crc)
		return;
	do
		spilling_finish(l);
	while (!body_load(b, body, SPILL_WRITER));
	memcpy(body_piece(b, body, record->base), record->value, record->value_bytes);
	spill_write(b->spill, slot);
}
