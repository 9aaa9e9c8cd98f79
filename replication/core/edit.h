/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The effect of an update on a key, expressed as a guard, a change to the value and a change to the
 * TTL. Every update request maps to this form, so both engines execute it with edit_run, which
 * reads no clock.
 *
 * The value of an EDIT message follows. The guard's version is in the message header.
 *
 *   0  u8 guard | change << 4   1  u8 timing   2  u16 length to compare   4  u32 clock
 *   8  i64 number   16  u64 ms   24  u64 start of the TTL in ms
 *  32  the bytes to compare, then the bytes to write
 *
 * Clients leave the clock and the start zero. The node that orders the update sets them
 * (edit_stamp). In the steps of a transaction (lock.h), `number` is the transaction ID.
 */
#ifndef CAIRN_REPLICATION_CORE_EDIT_H
#define CAIRN_REPLICATION_CORE_EDIT_H
#include "replication/core/value_meta.h"
#include "replication/core/wire/wire.h"

#define EDIT_HEAD_BYTES	     32u
#define EDIT_VALUE_BYTES_MAX (EDIT_HEAD_BYTES + VALUE_BYTES_MAX)
/* Limit on key plus value, for an EDIT or a key with a TTL. */
#define EDIT_BYTES_MAX (UPDATE_BYTES_MAX - EDIT_HEAD_BYTES)
#define EDIT_AT_END    (-1)

enum edit_guard {
	EDIT_IF_ANY,
	EDIT_IF_ABSENT,
	EDIT_IF_PRESENT,
	EDIT_IF_VERSION, /* existing keys only: nodes collect tombstones at different times */
	EDIT_IF_VALUE,
	EDIT_IF_HOLDER,	 /* the transaction holds the key's lock; the change also unlocks the key */
	EDIT_IF_PENDING, /* the key is the transaction's record, and has not been committed */
	EDIT_GUARD_COUNT
};

enum edit_change {
	EDIT_NONE, /* keep the value, but create a new version */
	EDIT_PUT,
	EDIT_DELETE,
	EDIT_SPLICE, /* write at offset `number` or EDIT_AT_END; a gap is zero-filled */
	EDIT_ADD,    /* add `number` to a decimal value; a missing key counts as 0 */
	EDIT_LOCK_READ,
	EDIT_LOCK_WRITE,
	EDIT_RELEASE, /* unlock without a visible change; deletes a record */
	EDIT_RECORD,  /* write a record; the version is the size of the largest unlock request */
	EDIT_CHANGE_COUNT
};

enum edit_timing {
	EDIT_KEEP,
	EDIT_CLEAR,
	EDIT_IN,    /* expire `ms` from now */
	EDIT_AT,    /* expire at Unix time `ms` */
	EDIT_LATER, /* extend by `ms`; no effect on a key without a TTL */
	EDIT_FIRST, /* like EDIT_IN, but only if the key has no TTL */
	EDIT_TIMING_COUNT
};

struct edit {
	uint8_t guard, change, timing;
	bool short_id; /* `number` lacks the owner of the transaction ID */
	struct op_ts version;
	int64_t number;
	struct deadline deadline; /* due_ms holds `ms` until the edit is stamped */
	struct value compare, value;
};

struct edit_result {
	struct value value; /* points into the request or into `room` */
	int64_t number;	    /* ADD: the sum; SPLICE: the new length */
	bool is_derived;    /* the value cannot be rebuilt from the edit and `number` alone */
	uint8_t room[FIELD_BYTES_MAX];
};

/* Returns whether the reply carries a number. */
static inline bool edit_counts(const struct edit *edit)
{
	return edit->change == EDIT_ADD || edit->change == EDIT_SPLICE;
}

/* Returns whether the edit is a step of a transaction. */
static inline bool edit_is_txn(const struct edit *edit)
{
	return edit->guard >= EDIT_IF_HOLDER || edit->change >= EDIT_LOCK_READ;
}

static inline bool edit_locks(const struct edit *edit)
{
	return edit->change == EDIT_LOCK_READ || edit->change == EDIT_LOCK_WRITE;
}

/* Returns whether the edit needs no space, and is therefore sent as EDIT_DEL. */
static inline bool edit_shrinks(const struct edit *edit)
{
	return edit->change == EDIT_DELETE || edit->change == EDIT_RELEASE;
}

/* Returns whether the edit needs edit_stamp. */
static inline bool edit_is_relative(const struct edit *edit)
{
	return edit->timing == EDIT_IN || edit->timing == EDIT_FIRST;
}

/*
 * Returns whether a value above VALUE_BYTES_MAX may be stored inline. `before` is the length of
 * what precedes it in the update's value. The entry keeps enough space for a TTL.
 */
static inline bool edit_fits_inline(uint32_t key_bytes, uint32_t before, uint32_t value_bytes,
				    uint32_t long_bytes)
{
	return key_bytes + max_u32(before, EDIT_HEAD_BYTES) + value_bytes <= long_bytes;
}

/* Validates the structure of an update's value. Does not check value metadata. */
bool edit_ok(const struct wire_message *m);

/* edit_encode writes the header of an EDIT's value, and edit_stamp sets the expiry time in it. */
void edit_encode(uint8_t *out, const struct edit *edit);
void edit_stamp(uint8_t *head, const struct deadline *deadline);

/* Converts any decoded update (PUT to DELV, EDIT, EDIT_DEL, UNLOCK). */
struct edit edit_of(const struct wire_message *m);

/* Returns the offset of the bytes to write within the update's value. */
uint32_t edit_written_at(const struct wire_message *m);

/* Returns the maximum size of the value after the update. `e` is the current entry, or NULL. */
uint32_t edit_room_of_any(const struct wire_message *m, const struct entry *e);

static inline uint32_t edit_room(const struct wire_message *m, const struct entry *e)
{
	return m->type < WIRE_INCR ? m->value_bytes : edit_room_of_any(m, e);
}

/* Returns whether the guard holds and no lock prevents the edit. `e` is NULL without an entry. */
bool edit_may(const struct edit *edit, const struct entry *e);

/*
 * Computes the key's new value in *ret without changing `e`. Returns OK, CONFLICT, NOT_FOUND
 * (nothing to keep or delete), BUSY (locked), NOT_A_NUMBER, OVERFLOW or TOO_LARGE (also for a
 * splice of a large value).
 */
enum status edit_run(const struct edit *edit, const struct entry *e, struct edit_result *ret);

/* Rebuilds the result of a successful, non-derived edit from ret->number, without the key. */
void edit_redo(const struct edit *edit, struct edit_result *ret);

/* Recovers the reply's number from an entry that holds the edit's result. False if it cannot. */
bool edit_number(const struct edit *edit, const struct entry *e, int64_t *ret_number);

#endif
