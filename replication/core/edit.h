/* SPDX-License-Identifier: Apache-2.0 */
/*
 * edit.h: what an update does to a key: a guard, a change, and what becomes of the deadline. Every
 * request is a case of this, so both engines decide by edit_run. It looks at no clock.
 *
 * The value of an EDIT; the version that its guard names is in the message's head:
 *   0  u8 guard | change << 4   1  u8 timing   2  u16 bytes to compare   4  u32 clock
 *   8  i64 number   16  u64 ms   24  u64 ms when the time began
 *  32  the bytes to compare, then those to write
 * Clients send no clock and no beginning: the node that orders it puts them in (edit_stamp).
 */
#ifndef CAIRN_REPLICATION_CORE_EDIT_H
#define CAIRN_REPLICATION_CORE_EDIT_H
#include "replication/core/value_meta.h"
#include "replication/core/wire.h"

#define EDIT_HEAD_BYTES 32u
/* Of key and value together, in an EDIT or with a deadline. */
#define EDIT_BYTES_MAX (UPDATE_BYTES_MAX - EDIT_HEAD_BYTES)
#define EDIT_AT_END    (-1)

enum edit_guard {
	EDIT_IF_ANY,
	EDIT_IF_ABSENT,
	EDIT_IF_PRESENT,
	EDIT_IF_VERSION, /* of a key that exists: nodes forget a deletion's at different times */
	EDIT_IF_VALUE,
	EDIT_GUARD_COUNT
};

enum edit_change {
	EDIT_NONE, /* the same value, in a new version */
	EDIT_PUT,
	EDIT_DELETE,
	EDIT_SPLICE, /* at the offset `number`, or EDIT_AT_END; a gap is filled with zeros */
	EDIT_ADD,    /* `number` to a decimal one; no key counts as 0 */
	EDIT_CHANGE_COUNT
};

enum edit_timing {
	EDIT_KEEP,
	EDIT_CLEAR,
	EDIT_IN,    /* ms from now */
	EDIT_AT,    /* ms since 1970 */
	EDIT_LATER, /* by ms; a key without a deadline gets none */
	EDIT_FIRST, /* as EDIT_IN, unless it has one */
	EDIT_TIMING_COUNT
};

struct edit {
	uint8_t guard, change, timing;
	struct op_ts version;
	int64_t number;
	struct deadline deadline; /* due_ms: `ms`, until it is stamped */
	struct value compare, value;
};

struct edit_result {
	struct value value; /* may lie in the request, or in `room` */
	int64_t number;	    /* ADD: the sum; SPLICE: bytes of the value */
	bool is_derived;    /* the edit and that number do not tell the value: the key did */
	uint8_t room[FIELD_BYTES_MAX];
};

/* edit_counts: its answer has a number. edit_is_relative: it needs a stamp. */
static inline bool edit_counts(const struct edit *edit)
{
	return edit->change == EDIT_ADD || edit->change == EDIT_SPLICE;
}

static inline bool edit_is_relative(const struct edit *edit)
{
	return edit->timing == EDIT_IN || edit->timing == EDIT_FIRST;
}

/* edit_ok: what an update's value says of itself holds; metadata are not looked at. */
bool edit_ok(const struct wire_message *m);

/* edit_encode: the head of an EDIT's value. edit_stamp: puts a node's deadline into one. */
void edit_encode(uint8_t *out, const struct edit *edit);
void edit_stamp(uint8_t *head, const struct deadline *deadline);

/* edit_of: of any update that was decoded: PUT to DELV, EDIT, EDIT_DEL. */
struct edit edit_of(const struct wire_message *m);

/* edit_written_at: where in such an update's value the one begins that it writes. */
uint32_t edit_written_at(const struct wire_message *m);

/* edit_room: bytes that the key's value may take after it; e: as it is now, or NULL. */
uint32_t edit_room_of_any(const struct wire_message *m, const struct entry *e);

static inline uint32_t edit_room(const struct wire_message *m, const struct entry *e)
{
	return m->type < WIRE_INCR ? m->value_bytes : edit_room_of_any(m, e);
}

/* edit_may: its guard lets it. e NULL: the key has no entry. */
bool edit_may(const struct edit *edit, const struct entry *e);

/*
 * edit_run: OK: *ret is what the key is to hold; e is not changed. Else CONFLICT; NOT_FOUND: there
 * is nothing to keep or to delete; NOT_A_NUMBER, OVERFLOW; TOO_LARGE: also a splice of a body.
 */
enum status edit_run(const struct edit *edit, const struct entry *e, struct edit_result *ret);

/* edit_redo: of one that was OK, with ret->number, and not derived: the same without its key. */
void edit_redo(const struct edit *edit, struct edit_result *ret);

/* edit_number: what it answered, if the entry holds what it left; false: that does not tell. */
bool edit_number(const struct edit *edit, const struct entry *e, int64_t *ret_number);

#endif
