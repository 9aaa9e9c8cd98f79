/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/value_meta.h"

#include "replication/core/crc.h"
#include "replication/core/edit.h"

_Static_assert(META_TIMED_BYTES + META_LOCKED_BYTES + EDIT_BYTES_MAX <= FIELD_BYTES_MAX,
	       "any value may have a TTL and a lock");
_Static_assert(UPDATE_BYTES_MAX + META_LOCKED_BYTES <= ENTRY_BYTES_MAX, "any key can be locked");

void reference_encode(uint8_t *out, const struct reference *r)
{
	must_dbg(r->bytes >= 1 && r->bytes <= BODY_BYTES_MAX);
	out[0] = META_REFERENCE_BYTES;
	out[1] = META_BODY;
	store_u16(out + 2, 0);
	store_u32(out + 4, r->bytes);
	store_u32(out + 8, r->crc);
	reference_set_name(out, r->name);
}

void reference_set_name(uint8_t *value, struct op_ts name)
{
	store_u32(value + 12, name.writer);
	store_u64(value + 16, name.version);
}

bool reference_decode(const uint8_t *value, struct reference *ret)
{
	if (!(value[1] & META_BODY))
		return false;
	*ret = (struct reference) { .name = { load_u64(value + 16), load_u32(value + 12) },
				    .bytes = load_u32(value + 4),
				    .crc = load_u32(value + 8) };
	return true;
}

bool value_deadline(struct value v, struct deadline *ret)
{
	const uint8_t *in;

	if (!value_is_timed(v.flags, v.data))
		return false;
	in = v.data + (v.data[1] & META_BODY ? META_REFERENCE_BYTES : META_HEAD_BYTES);
	*ret = (struct deadline) { .due_ms = load_u64(in) };
	if (v.data[1] & META_CLOCK) {
		ret->clock = load_u32(in + 8);
		ret->began_ms = load_u64(in + 12);
	}
	return true;
}

static bool deadline_ok(const uint8_t *value)
{
	struct deadline d;

	if (!value_deadline((struct value) { value, 0, ENTRY_META }, &d))
		return true;
	return d.due_ms <= DEADLINE_MS_MAX && d.began_ms <= d.due_ms &&
	       writer_node(d.clock) < NODES_MAX;
}

static uint32_t lock_bytes(uint8_t bits)
{
	return (bits & META_HELD ? META_HELD_BYTES : 0) +
	       (bits & META_VERSION ? META_VERSION_BYTES : 0);
}

static bool lock_bits_ok(uint8_t bits)
{
	return bits & META_HELD ? bits < (META_ABSENT | META_VERSION) : (bits & ~META_VERSION) == 0;
}

bool value_meta_ok(const uint8_t *value, uint32_t bytes)
{
	uint32_t least = META_HEAD_BYTES, length;

	if (bytes < META_HEAD_BYTES || value[0] > bytes || (value[1] | value[META_LOCK_AT]) == 0 ||
	    value[2] > ((value[1] & META_DEADLINE) != 0) || !lock_bits_ok(value[META_LOCK_AT]))
		return false;
	least += lock_bytes(value[META_LOCK_AT]);
	least += value[1] & META_BODY ? META_BODY_BYTES : 0;
	least += value[1] & META_DEADLINE ? META_DEADLINE_BYTES : 0;
	least += value[1] & META_CLOCK ? META_CLOCK_BYTES : 0;
	if (value[0] < least || !deadline_ok(value))
		return false;
	if (!(value[1] & META_BODY))
		return bytes - value[0] <= EDIT_BYTES_MAX;
	length = load_u32(value + 4);
	return value[0] == bytes && length >= 1 && length <= BODY_BYTES_MAX;
}

struct value value_plain(struct value v)
{
	if (!(v.flags & ENTRY_META))
		return (struct value) { v.data, v.bytes, 0 };
	if (v.data[1] & META_BODY)
		return (struct value) { v.data, v.bytes, ENTRY_META };
	return (struct value) { v.data + v.data[0], (uint16_t)(v.bytes - v.data[0]), 0 };
}

struct value value_with(struct value v, const struct deadline *deadline, uint8_t *room)
{
	uint8_t at = META_HEAD_BYTES, fields = 0;

	v = value_plain(v);
	if (!deadline && v.flags == 0)
		return v;
	if (v.flags != 0) {
		memcpy(room + at, v.data + at, META_BODY_BYTES);
		at += META_BODY_BYTES;
		fields |= META_BODY;
		v.bytes = 0;
	}
	if (deadline) {
		store_u64(room + at, deadline->due_ms);
		at += META_DEADLINE_BYTES;
		fields |= META_DEADLINE;
	}
	if (deadline && deadline->clock != 0) {
		store_u32(room + at, deadline->clock);
		store_u64(room + at + 4, deadline->began_ms);
		at += META_CLOCK_BYTES;
		fields |= META_CLOCK;
	}
	room[0] = at;
	room[1] = fields;
	store_u16(room + 2, deadline != NULL);
	if (v.bytes != 0)
		memmove(room + at, v.data, v.bytes);
	return (struct value) { room, (uint16_t)(at + v.bytes), ENTRY_META };
}

struct lock value_lock(struct value v)
{
	uint8_t bits = value_lock_bits(v.flags, v.data);
	struct lock lock = { .writable = bits & META_WRITABLE, .absent = bits & META_ABSENT };

	if (bits & META_HELD)
		lock.holder = load_u64(v.data + v.data[0] - lock_bytes(bits));
	if (bits & META_VERSION) {
		const uint8_t *in = v.data + v.data[0] - META_VERSION_BYTES;

		lock.version = (struct op_ts) { load_u64(in), load_u32(in + 8) };
	}
	return lock;
}

struct value value_with_lock(struct value v, const struct lock *lock, uint8_t *room)
{
	uint8_t bits = (lock->holder != 0 ? META_HELD : 0) | (lock->writable ? META_WRITABLE : 0) |
		       (lock->absent ? META_ABSENT : 0) |
		       (lock->version.version != 0 ? META_VERSION : 0);
	uint32_t skip = 0, at = META_HEAD_BYTES, end;
	struct deadline deadline;

	v = value_with(v, value_deadline(v, &deadline) ? &deadline : NULL, room);
	if (v.flags != 0)
		at = skip = room[0];
	else
		memset(room, 0, META_HEAD_BYTES);
	end = at + lock_bytes(bits);
	if (v.bytes != skip)
		memmove(room + end, v.data + skip, v.bytes - skip);
	if (bits & META_HELD)
		store_u64(room + at, lock->holder);
	if (bits & META_VERSION) {
		store_u64(room + end - META_VERSION_BYTES, lock->version.version);
		store_u32(room + end - sizeof(uint32_t), lock->version.writer);
	}
	room[0] = (uint8_t)end;
	room[META_LOCK_AT] = bits;
	return (struct value) { room, (uint16_t)(end + v.bytes - skip), ENTRY_META };
}

struct op_ts entry_visible_ts(const struct entry *e)
{
	if (!(e->flags & ENTRY_META) || !(entry_value(e)[META_LOCK_AT] & META_VERSION))
		return entry_ts(e);
	return value_lock(value_of_entry(e)).version;
}

uint32_t value_length(uint8_t flags, const uint8_t *value, uint32_t bytes)
{
	struct reference r;

	if (!(flags & ENTRY_META))
		return bytes;
	return reference_decode(value, &r) ? r.bytes : bytes - value[0];
}

uint32_t value_crc(uint8_t flags, const uint8_t *value, uint32_t bytes)
{
	struct reference r;

	if (!(flags & ENTRY_META))
		return crc32c(value, bytes);
	return reference_decode(value, &r) ? r.crc : crc32c(value + value[0], bytes - value[0]);
}
