/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/body_priv.h"

#include "replication/core/crc_long.h"
#include "storage/record.h"

#define SLOT_BYTES 480u	 /* minimum memory per slot, reached with a 1-byte last fragment */
#define HEAD_BYTES 2048u /* maximum memory per hash chain */

_Static_assert(PIECE_BYTES == UPDATE_BYTES_MAX, "a piece has the largest place");
_Static_assert(sizeof(struct body) % 8 == 0 && BLOB_UNIT % 8 == 0, "aligned");
_Static_assert((PIECES_MAX + BODY_LIST_MAX - 1) / BODY_LIST_MAX <= BODY_DIRECT_MAX,
	       "two levels will do");

static uint32_t slots_for(uint64_t blob_bytes)
{
	return (uint32_t)min_u64(blob_bytes / SLOT_BYTES + 8, 1u << 30);
}

static uint32_t chains_for(uint64_t blob_bytes)
{
	uint32_t chains = 16;

	while (chains < 1u << 24 && (uint64_t)chains * HEAD_BYTES < blob_bytes)
		chains *= 2;
	return chains;
}

uint64_t bodies_size(uint64_t blob_bytes)
{
	return round_up(slots_for(blob_bytes) * sizeof(uint8_t *), 64) +
	       round_up(slots_for(blob_bytes), 64) +
	       2 * round_up(chains_for(blob_bytes) * sizeof(uint32_t), 64);
}

void bodies_init(struct bodies *b, void *mem, uint64_t blob_bytes, struct blob_pool *pool)
{
	uint64_t chains = round_up(chains_for(blob_bytes) * sizeof(uint32_t), 64);
	uint8_t *p = mem;

	*b = (struct bodies) { .pool = pool,
			       .by_name = (uint32_t *)(void *)p,
			       .by_owner = (uint32_t *)(void *)(p + chains),
			       .slots = (uint8_t **)(void *)(p + 2 * chains),
			       .slot_max = slots_for(blob_bytes),
			       .slot_end = 1,
			       .chain_mask = chains_for(blob_bytes) - 1 };
	b->sharers = (uint8_t *)b->slots + round_up(b->slot_max * sizeof(uint8_t *), 64);
	memset(mem, 0, 2 * chains);
	blob_pool_share(pool, b->slots);
}

struct body *body_at(const struct bodies *b, uint32_t body)
{
	return (struct body *)(void *)b->slots[body];
}

/* Like records, all fragments but the last are multiples of 8 bytes. */
_Static_assert(PIECE_BYTES % 8 == 0, "only the last piece is rounded up");

uint64_t body_log_bytes(uint32_t bytes)
{
	return (uint64_t)pieces_of(bytes) * RECORD_HEAD_BYTES + round_up(bytes, 8);
}

/* Returns the live log bytes of the fragments received so far. */
static uint64_t logged_bytes(const struct body *at)
{
	if (at->segment == 0 || at->idle)
		return 0;
	if (at->came == pieces_of(at->reference.bytes))
		return body_log_bytes(at->reference.bytes);
	return (uint64_t)at->came * (RECORD_HEAD_BYTES + PIECE_BYTES);
}

/* Updates the totals after logged_bytes has changed from `before`. */
static void recount(struct bodies *b, const struct body *at, uint64_t before)
{
	uint64_t more = logged_bytes(at) - before;

	b->in_segment[at->segment % SEGMENTS_MAX] += more;
	b->log_bytes += more;
	if (at->owner == BODY_NO_OWNER)
		b->loose_log_bytes += more;
}

/* ---- chains ---------------------------------------------------------------------------------- */

/*
 * A worker numbers its bodies in steps of WORKERS_MAX. Its consecutive bodies get adjacent chains,
 * which avoids both collisions and cache misses.
 */
static uint32_t *chain_of_name(const struct bodies *b, struct op_ts name)
{
	uint64_t z = ((uint64_t)name.writer * WORKERS_MAX + name.version % WORKERS_MAX) *
		     0x9e3779b97f4a7c15ull;

	return &b->by_name[((z >> 40) + name.version / WORKERS_MAX) & b->chain_mask];
}

static uint32_t *chain_of_owner(const struct bodies *b, uint32_t entry)
{
	return &b->by_owner[entry & b->chain_mask]; /* entry numbers are dense */
}

uint32_t body_find(const struct bodies *b, struct op_ts name)
{
	uint32_t body = b->count == 0 ? BODY_NONE : *chain_of_name(b, name);

	while (body != BODY_NONE && !op_ts_same(body_at(b, body)->reference.name, name))
		body = body_at(b, body)->by_name;
	return body;
}

static void list_append(struct bodies *b, uint32_t body, uint32_t *first, uint32_t *last)
{
	body_at(b, body)->before = *last;
	body_at(b, body)->after = BODY_NONE;
	*(*last == BODY_NONE ? first : &body_at(b, *last)->after) = body;
	*last = body;
}

static void list_remove(struct bodies *b, const struct body *at, uint32_t *first, uint32_t *last)
{
	*(at->before == BODY_NONE ? first : &body_at(b, at->before)->after) = at->after;
	*(at->after == BODY_NONE ? last : &body_at(b, at->after)->before) = at->before;
}

static uint32_t spilled_bytes(const struct body *at)
{
	return at->is_spilled ? at->reference.bytes : 0;
}

/* Pushed values and transaction records are read synchronously, so they stay in memory. */
static bool is_waiting(const struct bodies *b, const struct body *at)
{
	return at->is_hosted && b->spill && !at->is_spilled && !at->is_record &&
	       at->reference.bytes > PUSH_BYTES_MAX && at->reference.bytes <= SPILL_SLOT_BYTES;
}

static void stop_waiting(struct bodies *b, const struct body *at)
{
	if (!is_waiting(b, at))
		return;
	list_remove(b, at, &b->first_waiting, &b->last_waiting);
	b->waiting_bytes -= at->reference.bytes;
}

static void loosen(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);

	at->owner = BODY_NO_OWNER;
	at->loose_ns = b->now_ns;
	list_append(b, body, &b->oldest, &b->newest);
	b->loose_spilled_bytes += spilled_bytes(at);
	b->loose_bytes += at->reference.bytes;
	b->loose_log_bytes += logged_bytes(at);
}

/* Removes the body from the loose list. */
static void unlink_loose(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);

	list_remove(b, at, &b->oldest, &b->newest);
	b->loose_spilled_bytes -= spilled_bytes(at);
	b->loose_bytes -= at->reference.bytes;
	b->loose_log_bytes -= logged_bytes(at);
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* Allocates `bytes` and returns the slot number, or BODY_NONE if memory is full. */
static uint32_t slot_alloc(struct bodies *b, uint32_t bytes)
{
	uint32_t slot = b->slot_free != 0 ? b->slot_free : b->slot_end;
	uint16_t capacity;
	uint8_t *blob;

	if (slot == b->slot_max)
		return BODY_NONE;
	blob = blob_pool_take(b->pool, BLOB_SHARED | slot, bytes, false, &capacity);
	if (!blob)
		return BODY_NONE;
	if (slot == b->slot_end)
		b->slot_end++;
	else
		b->slot_free = (uint32_t)(uintptr_t)b->slots[slot];
	b->slots[slot] = blob;
	b->sharers[slot] = 0;
	return slot;
}

static void slot_free(struct bodies *b, uint32_t slot)
{
	blob_pool_give(b->pool, b->slots[slot]);
	b->slots[slot] = (uint8_t *)(uintptr_t)b->slot_free;
	b->slot_free = slot;
}

/* Returns whether the data is stored directly after the header. */
static bool is_inline(uint32_t bytes)
{
	return bytes <= BODY_INLINE_BYTES;
}

static uint32_t *list_at(const struct bodies *b, uint32_t body)
{
	return (uint32_t *)(void *)(body_at(b, body) + 1);
}

/* Returns the location of a fragment's slot number. */
static uint32_t *slot_at(const struct bodies *b, uint32_t body, uint32_t pieces, uint32_t piece)
{
	uint32_t *list = list_at(b, body);

	if (pieces <= BODY_DIRECT_MAX)
		return &list[piece];
	return (uint32_t *)(void *)b->slots[list[piece / BODY_LIST_MAX]] + piece % BODY_LIST_MAX;
}

/* Returns the slot of one of the base's fragments, which is then present in both, or BODY_NONE. */
static uint32_t share_piece(struct bodies *b, uint32_t base, uint32_t piece)
{
	uint32_t bytes = body_at(b, base)->reference.bytes, slot;

	if (is_inline(bytes))
		return BODY_NONE;
	slot = *slot_at(b, base, pieces_of(bytes), piece) & ~BODY_PRESENT;
	if (b->sharers[slot] == UINT8_MAX || !blob_pool_charge(b->pool, piece_length(bytes, piece)))
		return BODY_NONE;
	b->sharers[slot]++;
	return slot | BODY_PRESENT;
}

static void release_piece(struct bodies *b, uint32_t listed, uint32_t bytes)
{
	const uint32_t slot = listed & ~BODY_PRESENT;

	if (b->sharers[slot] == 0) {
		slot_free(b, slot);
		return;
	}
	b->sharers[slot]--;
	blob_pool_refund(b->pool, bytes);
}

/* Frees the first `count` fragments, the first `lists` lists and the header. */
static void free_parts(struct bodies *b, uint32_t body, uint32_t count, uint32_t lists)
{
	uint32_t bytes = body_at(b, body)->reference.bytes, pieces = pieces_of(bytes);

	for (uint32_t i = 0; i < count; i++)
		release_piece(b, *slot_at(b, body, pieces, i), piece_length(bytes, i));
	for (uint32_t i = 0; i < lists; i++)
		slot_free(b, list_at(b, body)[i]);
	slot_free(b, body);
}

static uint32_t first_bytes(uint32_t bytes)
{
	uint32_t pieces = pieces_of(bytes), slots = body_lists_of(pieces);

	if (is_inline(bytes))
		return (uint32_t)sizeof(struct body) + bytes;
	return (uint32_t)(sizeof(struct body) + (slots == 0 ? pieces : slots) * sizeof(uint32_t));
}

/* Allocates the lists and fragments. On failure, frees the whole body and returns false. */
static bool fill(struct bodies *b, uint32_t body, uint32_t bytes, uint32_t base, const bool *shared)
{
	uint32_t pieces = is_inline(bytes) ? 0 : pieces_of(bytes), lists = body_lists_of(pieces),
		 slot;

	for (uint32_t i = 0; i < lists; i++) {
		slot = slot_alloc(b, BODY_LIST_MAX * (uint32_t)sizeof(uint32_t));
		if (slot == BODY_NONE) {
			free_parts(b, body, 0, i);
			return false;
		}
		list_at(b, body)[i] = slot;
	}
	for (uint32_t i = 0; i < pieces; i++) {
		slot = shared && shared[i] ? share_piece(b, base, i) : BODY_NONE;
		body_at(b, body)->came += slot != BODY_NONE;
		if (slot == BODY_NONE)
			slot = slot_alloc(b, piece_length(bytes, i));
		if (slot == BODY_NONE) {
			free_parts(b, body, i, lists);
			return false;
		}
		*slot_at(b, body, pieces, i) = slot;
	}
	return true;
}

uint32_t body_make(struct bodies *b, const struct reference *reference)
{
	return body_make_sharing(b, reference, BODY_NONE, NULL);
}

uint32_t body_make_sharing(struct bodies *b, const struct reference *reference, uint32_t base,
			   const bool shared[PIECES_MAX])
{
	uint32_t body = slot_alloc(b, first_bytes(reference->bytes)), *chain;

	must_dbg(body_find(b, reference->name) == BODY_NONE);
	if (body == BODY_NONE)
		return BODY_NONE;
	*body_at(b, body) = (struct body) { .reference = *reference };
	if (!fill(b, body, reference->bytes, base, shared))
		return BODY_NONE;
	chain = chain_of_name(b, reference->name);
	body_at(b, body)->by_name = *chain;
	*chain = body;
	b->count++;
	b->bytes += reference->bytes;
	loosen(b, body);
	return body;
}

/* The slot number of the first fragment is replaced with that in the spill file. */
uint32_t body_spill_slot(const struct bodies *b, uint32_t body)
{
	return list_at(b, body)[0] & ~BODY_PRESENT;
}

bool body_spill(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);
	uint32_t bytes = at->reference.bytes, *list = list_at(b, body), slot;

	must(is_waiting(b, at));
	if (!spill_allocate(b->spill, bytes, &slot))
		return false;
	stop_waiting(b, at);
	at->is_spilled = true;
	at->push_to = 0;
	/* The entry does not change, so only this reveals the change to other processes. */
	blob_pool_move(b->pool, BLOB_SHARED | body, &b->slots[body], b->slots[body]);
	for (uint32_t i = 0; i < pieces_of(bytes); i++) {
		memcpy(spill_data(b->spill, slot) + (size_t)i * PIECE_BYTES,
		       b->slots[list[i] & ~BODY_PRESENT], piece_length(bytes, i));
		release_piece(b, list[i], piece_length(bytes, i));
		list[i] &= BODY_PRESENT;
	}
	list[0] |= slot;
	spill_write(b->spill, slot);
	b->spilled_bytes += bytes;
	b->owned[b->shard_of_entry[at->owner]].bytes -= bytes;
	return true;
}

bool body_is_loaded(const struct bodies *b, uint32_t body)
{
	return !body_at(b, body)->is_spilled || spill_data(b->spill, body_spill_slot(b, body));
}

bool body_load(const struct bodies *b, uint32_t body, enum spill_user user)
{
	return !body_at(b, body)->is_spilled ||
	       spill_load(b->spill, body_spill_slot(b, body), user);
}

uint8_t *body_piece(const struct bodies *b, uint32_t body, uint32_t piece)
{
	uint32_t bytes = body_at(b, body)->reference.bytes;

	if (is_inline(bytes))
		return (uint8_t *)list_at(b, body);
	if (body_at(b, body)->is_spilled) {
		must(body_is_loaded(b, body));
		return spill_data(b->spill, body_spill_slot(b, body)) + (size_t)piece * PIECE_BYTES;
	}
	return b->slots[*slot_at(b, body, pieces_of(bytes), piece) & ~BODY_PRESENT];
}

bool body_is_whole(const struct bodies *b, uint32_t body)
{
	return body_at(b, body)->came == pieces_of(body_at(b, body)->reference.bytes);
}

bool body_is_intact(const struct bodies *b, uint32_t body)
{
	const struct reference *r = &body_at(b, body)->reference;
	uint32_t crc = ~0u;

	if (!body_is_loaded(b, body)) /* every read of the slot is checked against this */
		return b->spill->slots[body_spill_slot(b, body)].crc == r->crc;
	for (uint32_t piece = 0; piece < pieces_of(r->bytes); piece++)
		crc = crc32c_update_long(crc, body_piece(b, body, piece),
					 piece_length(r->bytes, piece));
	return ~crc == r->crc;
}

void bodies_mark_corrupt(struct bodies *b)
{
	for (uint32_t chain = 0; b->count != 0 && chain <= b->chain_mask; chain++)
		for (uint32_t i = b->by_name[chain]; i != BODY_NONE; i = body_at(b, i)->by_name)
			body_at(b, i)->is_corrupt = body_is_whole(b, i) && !body_is_intact(b, i);
}

bool body_has(const struct bodies *b, uint32_t body, uint32_t piece)
{
	const struct body *at = body_at(b, body);
	uint32_t bytes = at->reference.bytes;

	if (is_inline(bytes))
		return at->came != 0;
	return (*slot_at(b, body, pieces_of(bytes), piece) & BODY_PRESENT) != 0;
}

bool body_mark_present(struct bodies *b, uint32_t body, uint32_t piece)
{
	struct body *at = body_at(b, body);
	uint32_t bytes = at->reference.bytes, *slot;
	uint64_t before;

	if (is_inline(bytes)) {
		if (at->came != 0)
			return false;
	} else {
		slot = slot_at(b, body, pieces_of(bytes), piece);
		if (*slot & BODY_PRESENT)
			return false;
		*slot |= BODY_PRESENT;
	}
	before = logged_bytes(at);
	at->came++;
	recount(b, at, before);
	b->unfinished -= at->owner != BODY_NO_OWNER && body_is_whole(b, body);
	return true;
}

static void set_logged(struct bodies *b, struct body *at, uint32_t segment, bool idle)
{
	uint64_t before = logged_bytes(at);

	b->in_segment[at->segment % SEGMENTS_MAX] -= before;
	b->in_segment[segment % SEGMENTS_MAX] += before;
	at->segment = segment;
	at->idle = idle;
	recount(b, at, before);
}

void body_set_segment(struct bodies *b, uint32_t body, uint32_t segment)
{
	set_logged(b, body_at(b, body), segment, body_at(b, body)->idle);
}

void body_set_idle(struct bodies *b, uint32_t body, bool idle)
{
	must(body_at(b, body)->owner == BODY_NO_OWNER);
	set_logged(b, body_at(b, body), body_at(b, body)->segment, idle);
}

void body_keep(struct bodies *b, uint32_t body)
{
	body_set_idle(b, body, false);
	unlink_loose(b, body);
	loosen(b, body);
}

void body_hide(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);
	uint32_t *link = chain_of_name(b, at->reference.name);

	if (at->is_hidden)
		return;
	body_set_idle(b, body, true);
	while (*link != body)
		link = &body_at(b, *link)->by_name;
	*link = at->by_name;
	at->is_hidden = at->left = true;
}

void body_free(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);
	uint32_t bytes = at->reference.bytes, pieces = is_inline(bytes) ? 0 : pieces_of(bytes);

	body_hide(b, body);
	unlink_loose(b, body);
	b->count--;
	b->bytes -= bytes;
	if (at->is_spilled) {
		spill_release(b->spill, body_spill_slot(b, body));
		b->spilled_bytes -= bytes;
		pieces = 0;
	}
	free_parts(b, body, pieces, body_lists_of(pieces));
}

/* ---- owners ---------------------------------------------------------------------------------- */

void body_set_hosted(struct bodies *b, uint32_t body)
{
	struct body *at = body_at(b, body);

	if (at->is_hosted)
		return;
	b->hosted_bytes += at->reference.bytes;
	at->is_hosted = true;
	if (!is_waiting(b, at))
		return;
	list_append(b, body, &b->first_waiting, &b->last_waiting);
	b->waiting_bytes += at->reference.bytes;
}

void body_disown(struct bodies *b, uint32_t body)
{
	uint32_t owner = body_at(b, body)->owner;

	if (owner != BODY_NO_OWNER)
		(void)body_settle(b, owner, 0, NULL); /* an entry owns at most one body */
}

uint32_t body_settle(struct bodies *b, uint32_t entry, uint8_t flags, const uint8_t *value)
{
	uint32_t *link = chain_of_owner(b, entry), body = BODY_NONE, bytes;
	struct reference r;

	if (b->count == 0)
		return BODY_NONE;
	if ((flags & ENTRY_META) && reference_decode(value, &r))
		body = body_find(b, r.name);
	while (*link != BODY_NONE) {
		struct body *at = body_at(b, *link);
		uint32_t other = *link;

		if (at->owner != entry || other == body) {
			link = &at->by_owner;
			continue;
		}
		*link = at->by_owner;
		b->unfinished -= !body_is_whole(b, other);
		b->record_bytes -= at->is_record ? at->reference.bytes : 0;
		b->hosted_bytes -= at->is_hosted ? at->reference.bytes : 0;
		b->owned[b->shard_of_entry[entry]].bytes -= at->reference.bytes - spilled_bytes(at);
		b->owned[b->shard_of_entry[entry]].log_bytes -= body_log_bytes(at->reference.bytes);
		stop_waiting(b, at);
		at->is_hosted = false;
		at->left = true;
		loosen(b, other);
	}
	if (body == BODY_NONE || body_at(b, body)->owner == entry)
		return body;
	/* A name belongs to one update of one key. A second key's reference to it is forged. */
	if (body_at(b, body)->owner != BODY_NO_OWNER)
		return BODY_NONE;
	body_set_idle(b, body, false);
	unlink_loose(b, body);
	body_at(b, body)->owner = entry;
	body_at(b, body)->is_record = value_is_record(flags, value);
	if (body_at(b, body)->is_record) {
		b->record_bytes += r.bytes;
		b->record_max = max_u32(b->record_max, r.bytes);
	}
	bytes = body_at(b, body)->reference.bytes;
	b->owned[b->shard_of_entry[entry]].bytes += bytes - spilled_bytes(body_at(b, body));
	b->owned[b->shard_of_entry[entry]].log_bytes += body_log_bytes(bytes);
	b->unfinished += !body_is_whole(b, body);
	link = chain_of_owner(b, entry);
	body_at(b, body)->by_owner = *link;
	*link = body;
	return body;
}
