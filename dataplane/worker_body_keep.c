/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body_keep.c: how long bodies stay, and how the log keeps them (docs/large-values.md).
 *
 * Pieces stand in the log before the update that refers to them, and a record says when a body has
 * gone. So a start, which reads them in this order, holds what this worker held at that place of
 * the log, and needs no more memory.
 */
#include "dataplane/worker_priv.h"

#include <errno.h>

#define LOOKS	    256u /* at a time */
#define VALUE_SHARE 16u	 /* of log and store, for one value */
#define VALUE_LEAST 10u	 /* log2 */

static struct bodies *bodies(const struct worker *w)
{
	return store_bodies(w->store);
}

void worker_body_init(struct worker *w)
{
	uint64_t most = min_u64(w->config.store.blob_bytes, w->sb.device_bytes) / VALUE_SHARE;
	uint8_t log2 = VALUE_LEAST;

	while (log2 < 20 && 2ull << log2 <= most)
		log2++;
	transfer_queue_init(&w->body.queue, w->queued);
	w->body.wait_ns = w->config.retransmit_ns / 4;
	w->body.bytes_max = body_log_bytes(1u << log2);
	for (uint16_t i = 0; i < w->shard_count; i++)
		replica_set_values(w->replica[w->shards[i]], log2);
}

/* ---- bodies that no key refers to ------------------------------------------------------------ */

void worker_body_drop(struct worker *w, uint32_t body)
{
	const struct body *at = body_at(bodies(w), body);
	struct record record;

	/* Without room for the record the next start keeps it for a while. */
	if (at->segment != 0 && worker_room_fits(w, 1, ROOM_GOES_ON)) {
		record_of_piece(&record, at->shard, &at->reference, 0, NULL);
		wal_append(w->wal, &record);
	}
	body_free(bodies(w), body);
}

/*
 * is_needed: something that waits may yet refer to it. Who comes to wait for an idle one makes it
 * count again (is_here). Old entries of a shard whose state has become void may name one without
 * that: they do without it, as if it had gone already, and no room was kept to write it again.
 */
static bool is_needed(const struct worker *w, uint32_t body)
{
	const struct body *at = body_at(bodies(w), body);

	if (at->idle)
		return false;
	return worker_body_is_coming(w, body) ||
	       replica_needs_body(w->replica[at->shard], at->reference.name);
}

void worker_body_forget(struct worker *w, uint64_t left_ns, uint64_t new_ns)
{
	uint32_t body = bodies(w)->oldest, next;

	for (uint32_t i = 0; i < LOOKS && body != BODY_NONE; i++, body = next) {
		const struct body *at = body_at(bodies(w), body);

		next = at->after;
		if (w->now_ns < at->loose_ns + (at->left ? left_ns : new_ns))
			continue;
		if (is_needed(w, body)) {
			body_keep(bodies(w), body);
			continue;
		}
		/* A start that does not read of its end keeps it, and may lack the room. */
		if (at->segment != 0 && !wal_batches_fit(w->wal, 1 + w->reserve))
			return;
		worker_body_drop(w, body);
	}
}

/* ---- keys and their bodies ------------------------------------------------------------------- */

bool worker_body_has(const struct worker *w, const struct entry *e)
{
	struct reference r;
	uint32_t body;

	if (!(e->flags & ENTRY_META) || !reference_decode(entry_value(e), &r))
		return true;
	body = body_find(bodies(w), r.name);
	return body != BODY_NONE && body_is_whole(bodies(w), body);
}

/* ---- recovery -------------------------------------------------------------------------------- */

/* useless: the oldest body that nothing may yet refer to; BODY_NONE: there is none. */
static uint32_t useless(const struct worker *w)
{
	uint32_t body = bodies(w)->oldest;

	while (body != BODY_NONE && is_needed(w, body))
		body = body_at(bodies(w), body)->after;
	return body;
}

/* expect: room for a body whose pieces are still to come; BODY_NONE: there is none. */
static uint32_t expect(struct worker *w, uint16_t shard, const struct reference *r)
{
	uint32_t body, old;

	while ((body = body_make(bodies(w), r)) == BODY_NONE && (old = useless(w)) != BODY_NONE) {
		/* Its end was not written down; or the update that names it is still to come. */
		body_free(bodies(w), old);
		w->body.crowded = true;
	}
	if (body != BODY_NONE)
		body_at(bodies(w), body)->shard = shard;
	return body;
}

/*
 * The log may begin behind the pieces of a value: they stand further on once more, and after them
 * the update. Engine raft: or the body has gone, as a later entry wrote the key, which is not
 * applied yet: it must not take room from one that counts.
 */
int worker_body_recover_entry(struct worker *w, uint16_t shard, const struct entry *e)
{
	struct reference r;
	uint32_t body;

	if (w->sb.engine == ENGINE_HERMES && (e->flags & ENTRY_META) &&
	    reference_decode(entry_value(e), &r) && body_find(bodies(w), r.name) == BODY_NONE &&
	    expect(w, shard, &r) == BODY_NONE)
		return -ENOSPC;
	body = store_settle(w->store, e);
	if (body != BODY_NONE)
		worker_body_settle(w, body);
	return 0;
}

/*
 * find_idle: after a start nobody waits for a loose body, but for entries of the Raft log. They all
 * go soon; until then what the log has of them must not keep its oldest part.
 */
static void find_idle(struct worker *w)
{
	uint32_t body = bodies(w)->oldest;

	for (; body != BODY_NONE; body = body_at(bodies(w), body)->after)
		if (!is_needed(w, body))
			body_set_idle(bodies(w), body, true);
}

void worker_body_free_idle(struct worker *w, uint32_t below)
{
	uint32_t body = bodies(w)->oldest, next;

	for (; body != BODY_NONE; body = next) {
		const struct body *at = body_at(bodies(w), body);

		next = at->after;
		if (at->idle && at->segment < below)
			body_free(bodies(w), body);
	}
}

int worker_body_recover(struct worker *w, const struct record *record)
{
	struct reference r = record_reference(record);
	uint32_t body = body_find(bodies(w), r.name);

	if (record->value_bytes == 0) {
		if (body != BODY_NONE && w->sb.engine == ENGINE_RAFT)
			body_disown(bodies(w), body);
		if (body != BODY_NONE && body_at(bodies(w), body)->owner == BODY_NO_OWNER)
			body_free(bodies(w), body);
		return 0;
	}
	if (body == BODY_NONE)
		body = expect(w, record->shard, &r);
	if (body == BODY_NONE)
		return -ENOSPC;
	memcpy(body_piece(bodies(w), body, record->base), record->value, record->value_bytes);
	body_came(bodies(w), body, record->base);
	worker_body_place(w, body, record->base);
	return 0;
}

/* Engine raft: a key may lack its value until more entries are applied: that tells nothing. */
int worker_body_recovered(struct worker *w)
{
	bool hermes = w->sb.engine == ENGINE_HERMES;

	find_idle(w);
	if (w->config.old_count == 0)
		worker_body_resume(w);
	if (hermes && bodies(w)->unfinished == 0)
		return 0;
	if (w->body.crowded)
		return -ENOSPC;
	return hermes ? -EBADMSG : 0;
}

/* ---- the log's oldest part goes -------------------------------------------------------------- */

/* A body goes from older segments to newer ones. One that had gone, and came again, has not begun.
 */
uint32_t worker_body_half_moved(const struct worker *w)
{
	const struct worker_body_move *move = &w->body.move;
	uint32_t body = move->piece == 0 ? BODY_NONE : body_find(bodies(w), move->name);
	const struct body *at = body == BODY_NONE ? NULL : body_at(bodies(w), body);

	return !at || at->idle || at->segment >= move->segment ? BODY_NONE : body;
}

bool worker_body_move(struct worker *w, uint32_t body)
{
	struct worker_body_move *move = &w->body.move;
	struct body *at = body_at(bodies(w), body);
	struct record record;

	if (worker_body_half_moved(w) != body)
		*move = (struct worker_body_move) { .name = at->reference.name };
	if (move->piece == 0)
		move->segment = wal_segment(w->wal);
	if (body_has(bodies(w), body, move->piece)) {
		record_of_piece(&record, at->shard, &at->reference, move->piece,
				body_piece(bodies(w), body, move->piece));
		worker_ring_append(w, &record);
	}
	if (++move->piece < pieces_of(at->reference.bytes))
		return false;
	body_set_segment(bodies(w), body, move->segment);
	*move = (struct worker_body_move) { .piece = 0 };
	return true;
}

struct body_half worker_body_half(const struct worker *w)
{
	const struct worker_body_move *move = &w->body.move;
	uint32_t body = worker_body_half_moved(w);

	if (body == BODY_NONE)
		return (struct body_half) { .from = 0 };
	return (struct body_half) {
		.moved = (uint64_t)move->piece * (RECORD_HEAD_BYTES + PIECE_BYTES),
		.bytes = body_log_bytes(body_at(bodies(w), body)->reference.bytes),
		.from = body_at(bodies(w), body)->segment,
		.to = move->segment,
	};
}

bool worker_body_clear(struct worker *w, uint32_t upto)
{
	uint32_t body = bodies(w)->oldest, next;

	for (; body != BODY_NONE; body = next) {
		const struct body *at = body_at(bodies(w), body);

		next = at->after;
		if (at->segment - 1 >= upto)
			continue; /* also 0: nothing of it is in the log */
		/* Of one that is still coming what is here: else it might never end. */
		if (is_needed(w, body))
			worker_body_move(w, body);
		else
			worker_body_drop(w, body);
		return false;
	}
	return true;
}
