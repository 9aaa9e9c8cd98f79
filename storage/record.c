/* SPDX-License-Identifier: Apache-2.0 */
/* record.c: encoding and checking of what the log consists of. Every check comes before the use. */
#include "storage/record.h"

#include "replication/core/crc.h"
#include "replication/core/edit.h"
#include "replication/core/expiry/clocks.h"
#include "replication/core/transfer/pieces.h"

/* A batch this size or smaller adds at most one block per record; wal_can_append counts on it. */
_Static_assert(BATCH_HEAD_BYTES + RECORD_BYTES_MAX <= BLOCK_BYTES, "one record, one block");
_Static_assert(RECORD_HEAD_BYTES % 8 == 0 && BATCH_HEAD_BYTES % 8 == 0, "aligned");

#define RECORD_BYTES_MIN RECORD_HEAD_BYTES /* a RESET is a head and no more */
#define FLAG_MOVED	 0x80u
#define FLAG_META	 0x40u /* ENTRY_META, which there is another bit */

static uint32_t unpadded_bytes(const struct record *r)
{
	return RECORD_HEAD_BYTES + r->key_bytes + r->value_bytes;
}

/* lengths: that keys and values may have, by kind; what is not named is 0. */
static const struct lengths {
	uint16_t key_min, key_max;
	uint32_t value_max;
} lengths[] = {
	[RECORD_UPDATE] = { 1, KEY_BYTES_MAX, FIELD_BYTES_MAX },
	[RECORD_NOTE] = { 0, KEY_BYTES_MAX, 0 },
	[RECORD_FORGET] = { 1, KEY_BYTES_MAX, 0 },
	[RECORD_RAFT_ENTRY] = { .value_max = RAFT_ENTRY_BYTES_MAX },
	[RECORD_RAFT_SNAPSHOT] = { .value_max = RAFT_ENTRY_BYTES_MAX },
	[RECORD_RAFT_USER] = { .value_max = RAFT_ENTRY_BYTES_MAX },
	[RECORD_STATE] = { .value_max = RAFT_ENTRY_BYTES_MAX },
	[RECORD_SESSION] = { .value_max = RAFT_ENTRY_BYTES_MAX },
	[RECORD_BODY] = { .value_max = PIECE_BYTES },
	[RECORD_CLOCKS] = { .value_max = CLOCKS_BYTES_MAX },
	[RECORD_SPLICE] = { .value_max = SPLICE_BYTES_MAX },
};

_Static_assert(ARRAY_LEN(lengths) == RECORD_KIND_COUNT, "all kinds");

/* lengths_ok: an unknown kind is left to fields_ok: first of all its checksum must be right. */
static inline bool lengths_ok(uint8_t kind, uint32_t key_bytes, uint32_t value_bytes)
{
	const struct lengths *may = &lengths[kind < RECORD_KIND_COUNT ? kind : RECORD_UPDATE];

	return key_bytes >= may->key_min && key_bytes <= may->key_max &&
	       value_bytes <= may->value_max &&
	       key_bytes + value_bytes <= (key_bytes != 0 ? ENTRY_BYTES_MAX : may->value_max);
}

/* copy_data: key and value. In an entry, where most records come from, they lie together. */
static inline void copy_data(uint8_t *out, const struct record *r)
{
	uint32_t key_bytes = r->key_bytes, value_bytes = r->value_bytes;

	if (key_bytes != 0 && r->value == r->key + key_bytes) {
		memcpy(out, r->key, key_bytes + value_bytes);
		return;
	}
	if (key_bytes != 0)
		memcpy(out, r->key, key_bytes);
	if (value_bytes != 0)
		memcpy(out + key_bytes, r->value, value_bytes);
}

uint32_t record_encode(uint8_t *out, const struct record *r)
{
	uint32_t end = unpadded_bytes(r);
	uint32_t total = record_bytes(r);

	must(lengths_ok(r->kind, r->key_bytes, r->value_bytes));
	must_dbg(r->shard < SHARDS_MAX ||
		 (r->kind >= RECORD_RAFT_ENTRY && r->shard == RECORD_SHARD_VIEW));
	must_dbg(!(r->flags & ~ENTRY_FLAGS));
	/* The last word first: what key and value leave of it is the padding. */
	store_u64(out + total - 8, 0);
	store_u16(out + 4, r->key_bytes);
	store_u16(out + 6, r->value_bytes);
	store_u64(out + 8, r->ts.version);
	store_u32(out + 16, r->ts.writer);
	store_u16(out + 20, r->shard);
	out[22] = (r->flags & (uint8_t)~ENTRY_META) | (r->flags & ENTRY_META ? FLAG_META : 0) |
		  (r->moved ? FLAG_MOVED : 0);
	out[23] = r->kind;
	store_u32(out + 24, r->epoch);
	store_u32(out + 28, r->base);
	store_u64(out + 32, r->request_id.client);
	store_u64(out + 40, r->request_id.request);
	copy_data(out + RECORD_HEAD_BYTES, r);
	store_u32(out, crc32c(out + 4, end - 4));
	return total;
}

static bool padding_ok(const uint8_t *p, uint32_t end, uint32_t total)
{
	for (uint32_t i = end; i < total; i++) {
		if (p[i] != 0)
			return false;
	}
	return true;
}

/* raft_fields_ok: index and term begin at 1; a node that has not voted says so. */
static bool raft_fields_ok(const uint8_t *p)
{
	uint8_t kind = p[23];
	uint64_t index = load_u64(p + 8);
	uint32_t term = load_u32(p + 16), base = load_u32(p + 28);

	if (load_u16(p + 20) >= SHARDS_MAX && load_u16(p + 20) != RECORD_SHARD_VIEW)
		return false;
	if (p[22] != 0 || load_u32(p + 24) != 0 || load_u64(p + 32) != 0 || load_u64(p + 40) != 0)
		return false;
	if (kind == RECORD_RAFT_HARD)
		return index <= term && (base < NODES_MAX || base == RAFT_NODE_NONE);
	if (kind == RECORD_RAFT_USER)
		return index <= VERSION_MAX && base <= UINT16_MAX;
	if (index == 0 || index > VERSION_MAX || term == 0)
		return false;
	if (kind == RECORD_RAFT_SNAPSHOT)
		return base == 0;
	return (base & 0xff) <= RAFT_ENTRY_CONF && (base >> 8) <= RAFT_STRIPPED;
}

/* log_fields_ok: of SEGMENT, STATE, SESSION and STATED. */
static bool log_fields_ok(const uint8_t *p)
{
	uint8_t kind = p[23];
	uint16_t shard = load_u16(p + 20);

	if (p[22] != 0 || load_u32(p + 16) != 0 || load_u32(p + 24) != 0 || load_u32(p + 28) != 0)
		return false;
	if (kind == RECORD_SEGMENT) {
		uint64_t number = load_u64(p + 8), first = load_u64(p + 32);

		return shard == 0 && first != 0 && first <= number && number < UINT32_MAX;
	}
	if (load_u64(p + 8) > (kind == RECORD_SESSION ? 0 : UINT32_MAX) || load_u64(p + 32) != 0 ||
	    load_u64(p + 40) != 0)
		return false;
	return shard < SHARDS_MAX || (kind != RECORD_SESSION && shard == RECORD_SHARD_VIEW);
}

static bool body_fields_ok(const uint8_t *p)
{
	uint32_t value_bytes = load_u16(p + 6), bytes = load_u32(p + 24), piece = load_u32(p + 28);

	if (p[22] != 0 || load_u16(p + 20) >= SHARDS_MAX || load_u64(p + 32) > UINT32_MAX ||
	    load_u64(p + 40) != 0 || bytes == 0 || bytes > BODY_BYTES_MAX)
		return false;
	if (p[23] == RECORD_SPLICE)
		return piece == 0 &&
		       splice_is_valid((struct splice) { p + RECORD_HEAD_BYTES, value_bytes },
				       bytes);
	return piece < pieces_of(bytes) &&
	       (value_bytes == 0 || value_bytes == piece_length(bytes, piece));
}

/* update_fields_ok: the kinds before those of Raft. */
static bool update_fields_ok(const uint8_t *p)
{
	uint8_t kind = p[23], may = kind == RECORD_UPDATE ? FLAG_MOVED | FLAG_META : 0;

	if (p[22] & ENTRY_TOMBSTONE)
		may |= ENTRY_EXPIRED;
	if (load_u16(p + 20) >= SHARDS_MAX || (p[22] & ~(ENTRY_RMW | ENTRY_TOMBSTONE | may)) != 0)
		return false;
	if (kind != RECORD_UPDATE && load_u32(p + 28) != 0)
		return false;
	if (kind == RECORD_NOTE && (load_u16(p + 4) == 0) != (load_u64(p + 32) == 0))
		return false;
	if (kind == RECORD_RESET &&
	    (load_u64(p + 8) > RECORD_RESET_CLIENTS || load_u32(p + 16) != 0 || p[22] != 0))
		return false;
	if (kind >= RECORD_RESET && (load_u64(p + 32) != 0 || load_u64(p + 40) != 0))
		return false;
	if (kind == RECORD_FORGET && p[22] != 0 && !(p[22] & ENTRY_TOMBSTONE))
		return false;
	if (p[22] & FLAG_META
		    ? !value_meta_ok(p + RECORD_HEAD_BYTES + load_u16(p + 4), load_u16(p + 6))
		    : load_u16(p + 6) > EDIT_BYTES_MAX)
		return false;
	return !(p[22] & ENTRY_TOMBSTONE) || load_u16(p + 6) == 0;
}

/* fields_ok: what a checksum cannot say, as a faulty writer checksums nonsense just as well. */
static bool fields_ok(const uint8_t *p, uint32_t end, uint32_t total)
{
	uint8_t kind = p[23];

	if (kind >= RECORD_KIND_COUNT || !padding_ok(p, end, total))
		return false;
	if (kind == RECORD_BODY || kind == RECORD_SPLICE)
		return body_fields_ok(p);
	if (kind >= RECORD_SEGMENT)
		return log_fields_ok(p);
	return kind >= RECORD_RAFT_ENTRY ? raft_fields_ok(p) : update_fields_ok(p);
}

bool record_look(const uint8_t *body, uint32_t bytes, uint32_t offset, struct record *ret)
{
	const uint8_t *p = body + offset;

	if (offset + RECORD_HEAD_BYTES > bytes)
		return false;
	ret->key_bytes = load_u16(p + 4);
	ret->value_bytes = load_u16(p + 6);
	ret->kind = p[23];
	ret->key = p + RECORD_HEAD_BYTES;
	ret->value = ret->key + ret->key_bytes;
	return lengths_ok(ret->kind, ret->key_bytes, ret->value_bytes) &&
	       record_bytes(ret) <= bytes - offset;
}

enum record_verdict record_decode(const uint8_t *body, uint32_t bytes, uint32_t *offset,
				  struct record *ret_record)
{
	const uint8_t *p = body + *offset;
	uint32_t left;
	struct record r;

	must(*offset <= bytes);
	left = bytes - *offset;
	if (left < RECORD_HEAD_BYTES)
		return RECORD_SHORT;
	r.key_bytes = load_u16(p + 4);
	r.value_bytes = load_u16(p + 6);
	r.kind = p[23];
	if (!lengths_ok(r.kind, r.key_bytes, r.value_bytes))
		return RECORD_BAD_LENGTH;
	if (record_bytes(&r) > left)
		return RECORD_SHORT;
	if (crc32c(p + 4, unpadded_bytes(&r) - 4) != load_u32(p))
		return RECORD_BAD_CHECKSUM;
	if (!fields_ok(p, unpadded_bytes(&r), record_bytes(&r)))
		return RECORD_BAD_FIELD;

	/* Set each field directly: copying a structure that was just written stalls the CPU. */
	ret_record->key_bytes = r.key_bytes;
	ret_record->value_bytes = r.value_bytes;
	ret_record->kind = r.kind;
	ret_record->ts.version = load_u64(p + 8);
	ret_record->ts.writer = load_u32(p + 16);
	ret_record->shard = load_u16(p + 20);
	ret_record->flags =
		(p[22] & ENTRY_FLAGS & ~ENTRY_META) | (p[22] & FLAG_META ? ENTRY_META : 0);
	ret_record->moved = (p[22] & FLAG_MOVED) != 0;
	ret_record->epoch = load_u32(p + 24);
	ret_record->base = load_u32(p + 28);
	ret_record->request_id.client = load_u64(p + 32);
	ret_record->request_id.request = load_u64(p + 40);
	ret_record->key = p + RECORD_HEAD_BYTES;
	ret_record->value = ret_record->key + r.key_bytes;
	*offset += record_bytes(&r);
	return RECORD_OK;
}

void record_of_raft(struct record *ret_record, uint16_t shard, const struct raft_record *raft)
{
	const struct raft_entry *e = &raft->entry;
	struct record *r = ret_record;

	*r = (struct record) { .shard = shard };
	switch (raft->kind) {
	case RAFT_RECORD_HARD:
		r->kind = RECORD_RAFT_HARD;
		r->ts.version = raft->sealed_term;
		r->ts.writer = raft->term;
		r->base = raft->vote;
		return;
	case RAFT_RECORD_ENTRY:
	case RAFT_RECORD_USER:
		r->kind = raft->kind == RAFT_RECORD_USER ? RECORD_RAFT_USER : RECORD_RAFT_ENTRY;
		r->base = (uint32_t)e->kind | (uint32_t)e->flags << 8;
		break;
	case RAFT_RECORD_SNAPSHOT:
		r->kind = RECORD_RAFT_SNAPSHOT;
		break;
	}
	r->ts = (struct op_ts) { e->index, e->term };
	r->value = e->data;
	r->value_bytes = e->bytes;
}

void record_of_piece(struct record *ret_record, uint16_t shard, const struct reference *body,
		     uint32_t piece, const uint8_t *data)
{
	*ret_record = (struct record) {
		.kind = RECORD_BODY,
		.ts = body->name,
		.request_id = { body->crc, 0 },
		.epoch = body->bytes,
		.base = piece,
		.value = data,
		.value_bytes = (uint16_t)(data ? piece_length(body->bytes, piece) : 0),
		.shard = shard,
	};
}

void record_of_splice(struct record *ret_record, uint16_t shard, const struct reference *result,
		      struct splice s)
{
	record_of_piece(ret_record, shard, result, 0, s.data);
	ret_record->kind = RECORD_SPLICE;
	ret_record->value_bytes = (uint16_t)s.bytes;
}

struct reference record_reference(const struct record *r)
{
	return (struct reference) { .name = r->ts,
				    .bytes = r->epoch,
				    .crc = (uint32_t)r->request_id.client };
}

void record_to_raft(const struct record *r, struct raft_record *ret_raft)
{
	must(record_is_raft(r));
	memset(ret_raft, 0, sizeof(*ret_raft));
	if (r->kind == RECORD_RAFT_HARD) {
		ret_raft->kind = RAFT_RECORD_HARD;
		ret_raft->term = r->ts.writer;
		ret_raft->sealed_term = (uint32_t)r->ts.version;
		ret_raft->vote = (uint8_t)r->base;
		return;
	}
	ret_raft->kind = r->kind == RECORD_RAFT_ENTRY	   ? RAFT_RECORD_ENTRY
			 : r->kind == RECORD_RAFT_SNAPSHOT ? RAFT_RECORD_SNAPSHOT
							   : RAFT_RECORD_USER;
	ret_raft->entry = (struct raft_entry) {
		.index = r->ts.version,
		.term = r->ts.writer,
		.kind = (uint8_t)(r->base & 0xff),
		.flags = (uint8_t)(r->base >> 8),
		.bytes = r->value_bytes,
		.data = r->value,
	};
}

void batch_head_encode(uint8_t *out, struct batch_head *head)
{
	store_u64(out, BATCH_MAGIC);
	store_u64(out + 8, head->disk_id);
	store_u64(out + 16, head->offset);
	store_u64(out + 24, head->seq);
	store_u64(out + 32, head->durable_batch);
	store_u32(out + 40, head->incarnation);
	store_u32(out + 44, head->previous_crc);
	store_u32(out + 48, head->body_bytes);
	store_u32(out + 52, head->record_count);
	store_u32(out + 56, head->body_crc);
	head->crc = crc32c(out, 60);
	store_u32(out + 60, head->crc);
}

static bool head_fields_ok(const struct batch_head *h)
{
	if (h->seq == 0 || h->durable_batch >= h->seq || h->incarnation > INCARNATION_MAX)
		return false;
	if (h->offset % BLOCK_BYTES != 0 || h->offset < 2 * BLOCK_BYTES)
		return false;
	if (h->body_bytes % 8 != 0 || h->body_bytes > BLOCKDEV_TRANSFER_MAX - BATCH_HEAD_BYTES)
		return false;
	if (h->record_count > h->body_bytes / RECORD_BYTES_MIN)
		return false;
	return (h->record_count == 0) == (h->body_bytes == 0);
}

enum record_verdict batch_head_decode(const uint8_t *in, struct batch_head *ret_head)
{
	struct batch_head h;

	if (load_u64(in) != BATCH_MAGIC)
		return BATCH_BAD_MAGIC;
	h.crc = load_u32(in + 60);
	if (crc32c(in, 60) != h.crc)
		return BATCH_BAD_CHECKSUM;
	h.disk_id = load_u64(in + 8);
	h.offset = load_u64(in + 16);
	h.seq = load_u64(in + 24);
	h.durable_batch = load_u64(in + 32);
	h.incarnation = load_u32(in + 40);
	h.previous_crc = load_u32(in + 44);
	h.body_bytes = load_u32(in + 48);
	h.record_count = load_u32(in + 52);
	h.body_crc = load_u32(in + 56);
	if (!head_fields_ok(&h))
		return BATCH_BAD_FIELD;
	*ret_head = h;
	return RECORD_OK;
}
