/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/edit.h"

#include "replication/core/expiry/expiry_later.h"
#include "replication/core/number.h"
#include "replication/core/txn/lock.h"

_Static_assert(EDIT_HEAD_BYTES + VALUE_BYTES_MAX <= FIELD_BYTES_MAX, "any value fits an EDIT");
_Static_assert(META_TIMED_BYTES <= EDIT_HEAD_BYTES, "and what that leaves fits an INV");

/* ---- encoding -------------------------------------------------------------------------------- */

void edit_stamp(uint8_t *head, const struct deadline *deadline)
{
	store_u32(head + 4, deadline->clock);
	store_u64(head + 16, deadline->due_ms);
	store_u64(head + 24, deadline->began_ms);
}

void edit_encode(uint8_t *out, const struct edit *edit)
{
	out[0] = (uint8_t)(edit->guard | edit->change << 4);
	out[1] = edit->timing;
	store_u16(out + 2, edit->compare.bytes);
	store_u64(out + 8, (uint64_t)edit->number);
	edit_stamp(out, &edit->deadline);
}

static struct edit decode(const uint8_t *in, uint32_t bytes, uint8_t flags)
{
	uint16_t at = (uint16_t)(EDIT_HEAD_BYTES + load_u16(in + 2));

	return (struct edit) {
		.guard = in[0] & 0xf,
		.change = in[0] >> 4,
		.timing = in[1],
		.number = (int64_t)load_u64(in + 8),
		.deadline = { load_u64(in + 16), load_u64(in + 24), load_u32(in + 4) },
		.compare = { in + EDIT_HEAD_BYTES, load_u16(in + 2), 0 },
		.value = { in + at, (uint16_t)(bytes - at), flags & WIRE_META },
	};
}

static bool has_known_codes(const struct edit *e)
{
	return e->guard < EDIT_GUARD_COUNT && e->change < EDIT_CHANGE_COUNT &&
	       e->timing < EDIT_TIMING_COUNT;
}

/* Only a relative expiry time is measured by a node's clock. */
static bool has_valid_deadline(const struct edit *e)
{
	const struct deadline *d = &e->deadline;
	const bool has_valid_times = d->began_ms <= d->due_ms && d->due_ms <= DEADLINE_MS_MAX;

	if (!has_valid_times || writer_node(d->clock) >= NODES_MAX)
		return false;
	return d->clock == 0 || edit_is_relative(e);
}

bool edit_ok(const struct wire_message *m)
{
	struct edit e;

	if (m->type == WIRE_UNLOCK)
		return !lock_is_record(m->key, m->key_bytes);
	if (!wire_is_edit(m->type))
		return m->type != WIRE_CASV || m->casv.compare_bytes <= m->value_bytes;
	if (m->value_bytes < EDIT_HEAD_BYTES || edit_written_at(m) > m->value_bytes)
		return false;
	e = decode(m->value, m->value_bytes, m->flags);
	if (!has_known_codes(&e) || !has_valid_deadline(&e))
		return false;
	if (edit_shrinks(&e) != (m->type == WIRE_EDIT_DEL))
		return false;
	if (e.change == EDIT_SPLICE && e.number < EDIT_AT_END)
		return false;
	if (edit_is_txn(&e) && !lock_edit_ok(&e, m))
		return false;
	return e.change == EDIT_PUT || e.change == EDIT_RECORD || e.value.flags == 0;
}

uint32_t edit_written_at(const struct wire_message *m)
{
	if (wire_is_edit(m->type))
		return EDIT_HEAD_BYTES + load_u16(m->value + 2);
	return m->type == WIRE_CASV ? (uint32_t)m->casv.compare_bytes : 0;
}

struct edit edit_of(const struct wire_message *m)
{
	uint16_t at = (uint16_t)edit_written_at(m);
	struct edit edit = {
		.change = EDIT_PUT,
		.timing = EDIT_CLEAR,
		.compare = { m->value, at, 0 },
		.value = { at != 0 ? m->value + at : m->value, (uint16_t)(m->value_bytes - at),
			   m->flags & WIRE_META },
	};

	if (wire_is_edit(m->type)) {
		edit = decode(m->value, m->value_bytes, m->flags);
	} else if (m->type == WIRE_INCR) {
		edit.change = EDIT_ADD;
		edit.timing = EDIT_KEEP;
		edit.number = (int64_t)load_u64(m->value);
	} else if (m->type == WIRE_CAS) {
		edit.guard = m->ts.writer != 0 ? EDIT_IF_VERSION : EDIT_IF_ABSENT;
	} else if (m->type == WIRE_CASV) {
		edit.guard = EDIT_IF_VALUE;
	} else if (m->type == WIRE_UNLOCK) {
		edit.guard = EDIT_IF_HOLDER;
		edit.number = (int64_t)m->unlock.holder;
		edit.short_id = lock_owner(m->unlock.holder) == 0; /* T-OWNER */
	} else if (m->type != WIRE_PUT) {
		edit.guard = m->type == WIRE_DELV ? EDIT_IF_VERSION : EDIT_IF_ANY;
		edit.change = EDIT_DELETE;
	}
	edit.version = m->ts;
	return edit;
}

uint32_t edit_room_of_any(const struct wire_message *m, const struct entry *e)
{
	uint32_t bytes = m->value_bytes - edit_written_at(m), now = e ? e->value_bytes : 0;
	struct edit edit;

	if (m->type == WIRE_INCR)
		return NUMBER_BYTES_MAX + (e && (e->flags & ENTRY_META) ? META_TIMED_BYTES : 0);
	if (!wire_is_edit(m->type))
		return bytes;
	edit = edit_of(m);
	if (edit_shrinks(&edit))
		return 0;
	if (edit.change == EDIT_NONE && edit.guard == EDIT_IF_HOLDER)
		return now; /* a TTL takes no more space than the lock that it replaces */
	if (edit.change == EDIT_NONE && e && value_is_timed(e->flags, entry_value(e)))
		return now + (entry_value(e)[1] & META_CLOCK ? 0 : META_CLOCK_BYTES);
	if (edit.change == EDIT_PUT && edit.timing == EDIT_CLEAR && !edit_is_txn(&edit))
		return bytes;
	if (edit.change == EDIT_ADD)
		bytes = NUMBER_BYTES_MAX;
	else if (edit.change == EDIT_SPLICE)
		bytes = VALUE_BYTES_MAX; /* other splices may be applied first */
	else if (edit.change == EDIT_NONE || edit_locks(&edit))
		bytes = now;
	if (edit_is_txn(&edit)) /* it adds either a lock or a TTL */
		return min_u32(bytes + max_u32(META_LOCKED_BYTES, META_TIMED_BYTES),
			       ENTRY_BYTES_MAX - m->key_bytes);
	return min_u32(bytes + META_TIMED_BYTES, UPDATE_BYTES_MAX - m->key_bytes);
}

/* ---- execution ------------------------------------------------------------------------------- */

bool edit_may(const struct edit *edit, const struct entry *e)
{
	struct value v;

	if (!e || !entry_exists(e))
		return edit->guard == EDIT_IF_ANY || edit->guard == EDIT_IF_ABSENT;
	if (entry_is_locked(e) || edit->guard >= EDIT_IF_HOLDER)
		return lock_permits(edit, e);
	if (edit->guard == EDIT_IF_VERSION)
		return op_ts_same(entry_visible_ts(e), edit->version);
	if (edit->guard != EDIT_IF_VALUE)
		return edit->guard != EDIT_IF_ABSENT;
	v = value_plain(value_of_entry(e));
	return v.flags == 0 && v.bytes == edit->compare.bytes &&
	       memcmp(v.data, edit->compare.data, v.bytes) == 0;
}

static void print(struct edit_result *r)
{
	uint8_t *text = r->room + META_TIMED_BYTES;

	r->value = (struct value) { text, number_print(text, r->number), 0 };
}

/* Copies a value that is about to overwrite itself. value_with already copies references. */
static struct value copy(struct value v, struct edit_result *r)
{
	if (v.flags == 0)
		v.data = memcpy(r->room + META_TIMED_BYTES, v.data, v.bytes);
	return v;
}

static bool parse_number(struct value v, int64_t *ret_number)
{
	return v.flags == 0 && !value_is_long(v) && number_parse(v.data, v.bytes, ret_number);
}

/* In add and splice, `old` comes from value_plain. Its data is NULL if the key does not exist. */
static enum status add(const struct edit *edit, struct value old, struct edit_result *r)
{
	if (old.data && !parse_number(old, &r->number))
		return STATUS_NOT_A_NUMBER;
	if (__builtin_add_overflow(r->number, edit->number, &r->number))
		return STATUS_OVERFLOW;
	print(r);
	return STATUS_OK;
}

static enum status splice(const struct edit *edit, struct value old, struct edit_result *r)
{
	uint64_t at = edit->number == EDIT_AT_END ? old.bytes : (uint64_t)edit->number;
	uint64_t bytes = max_u64(at + edit->value.bytes, old.bytes);
	uint8_t *out = r->room + META_TIMED_BYTES;

	if (old.flags != 0 || bytes > VALUE_BYTES_MAX)
		return STATUS_TOO_LARGE;
	memset(out, 0, bytes);
	if (old.data)
		memcpy(out, old.data, old.bytes);
	memcpy(out + at, edit->value.data, edit->value.bytes);
	r->value = (struct value) { out, (uint16_t)bytes, 0 };
	r->number = (int64_t)bytes;
	return STATUS_OK;
}

/* Sets the expiry time of r->value. `old` is the key's current expiry time, or NULL. */
static void give_deadline(const struct edit *edit, struct deadline *old, struct edit_result *r)
{
	const bool always_sets = edit->timing == EDIT_IN || edit->timing == EDIT_AT;
	const struct deadline *deadline = old;

	if (edit->timing == EDIT_CLEAR)
		deadline = NULL;
	else if (edit->timing == EDIT_LATER && old)
		old->due_ms = expiry_later(old->due_ms, edit->deadline.due_ms);
	else if (always_sets || (edit->timing == EDIT_FIRST && !old))
		deadline = &edit->deadline;
	if (old && deadline == old)
		r->is_derived = true;
	r->value = value_with(r->value, deadline, r->room);
}

/* The version of a lock, unless it is 0, limits the size of the locked entry. */
static bool fits_limit(const struct edit *edit, uint32_t bytes)
{
	bool limited = edit_locks(edit) && edit->version.version != 0;

	return bytes <= ENTRY_BYTES_MAX && (!limited || bytes <= edit->version.version);
}

enum status edit_run(const struct edit *edit, const struct entry *e, struct edit_result *ret)
{
	bool exists = e && entry_exists(e);
	struct value old = exists ? value_of_entry(e) : (struct value) { NULL, 0, 0 };
	enum status status = STATUS_OK;
	struct deadline deadline;

	if (!edit_may(edit, e))
		return exists && entry_is_locked(e) && edit->guard < EDIT_IF_HOLDER
			       ? STATUS_BUSY
			       : STATUS_CONFLICT;
	if (edit_is_txn(edit) && lock_run(edit, exists ? e : NULL, ret))
		return fits_limit(edit, (uint32_t)e->key_bytes + ret->value.bytes)
			       ? STATUS_OK
			       : STATUS_TOO_LARGE;
	if (!exists && (edit->change == EDIT_NONE || edit->change == EDIT_DELETE))
		return STATUS_NOT_FOUND;
	ret->number = 0;
	ret->is_derived = edit->change == EDIT_NONE || edit->change == EDIT_SPLICE;
	ret->value = edit->value;
	if (edit->change == EDIT_DELETE) {
		ret->value = (struct value) { NULL, 0, ENTRY_TOMBSTONE };
		return STATUS_OK;
	}
	if (edit->change == EDIT_NONE)
		ret->value = copy(value_plain(old), ret);
	if (edit_counts(edit))
		status = (edit->change == EDIT_ADD ? add : splice)(edit, value_plain(old), ret);
	if (status != STATUS_OK)
		return status;
	give_deadline(edit, value_deadline(old, &deadline) ? &deadline : NULL, ret);
	if (edit->guard == EDIT_IF_HOLDER)
		return STATUS_OK; /* the write is committed and must not fail */
	if (ret->value.flags != 0 && e->key_bytes + value_plain(ret->value).bytes > EDIT_BYTES_MAX)
		return STATUS_TOO_LARGE;
	return STATUS_OK;
}

void edit_redo(const struct edit *edit, struct edit_result *ret)
{
	if (edit->change >= EDIT_LOCK_READ && lock_run(edit, NULL, ret))
		return;
	ret->is_derived = false;
	ret->value = edit->value;
	if (edit->change == EDIT_ADD)
		print(ret);
	if (edit->change == EDIT_DELETE)
		ret->value = (struct value) { NULL, 0, ENTRY_TOMBSTONE };
	else
		give_deadline(edit, NULL, ret);
}

bool edit_number(const struct edit *edit, const struct entry *e, int64_t *ret_number)
{
	struct value v = value_plain(value_of_entry(e));

	*ret_number = v.bytes;
	return edit->change == EDIT_SPLICE || number_parse(v.data, v.bytes, ret_number);
}
