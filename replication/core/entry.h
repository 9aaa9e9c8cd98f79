/* SPDX-License-Identifier: Apache-2.0 */
/*
 * entry.h: what one replica knows about one key. The store (storage/) owns the memory and finds
 * entries by key; the protocol (hermes.c) owns every field below "protocol". One cache line.
 *
 * A key that has no entry is a key that is Valid and absent, at timestamp {0, 0}; its next update
 * gets a version above the floor (replica_query.h). A delete leaves a tombstone, which may be
 * removed when no frame from before it can arrive any more (replica_tombstone).
 */
#ifndef CAIRN_REPLICATION_CORE_ENTRY_H
#define CAIRN_REPLICATION_CORE_ENTRY_H

#include "replication/core/types.h"

#define OP_NONE 0xffffu

/* Flags of the stored update. They travel in INV and in log records. */
#define ENTRY_RMW	0x01u /* installed by a read-modify-write; a replay needs to know (3.6) */
#define ENTRY_TOMBSTONE 0x02u /* the update is a delete */
#define ENTRY_EXPIRED	0x20u /* that delete is no client's: the key's deadline had passed */
#define ENTRY_META	0x80u /* the value begins with metadata (value_meta.h) */
#define ENTRY_FLAGS	(ENTRY_RMW | ENTRY_TOMBSTONE | ENTRY_EXPIRED | ENTRY_META)

/* Flag of a note in the log: it lists a request of the combined update that follows. */
#define NOTE_MANIFEST ENTRY_RMW

/* Set in the base of a combined update (hermes/combine.h). No writer has this bit. */
#define BASE_COMBINED (1u << 30)

/* Version increments. Of two updates with the same base, the one with the larger step wins. */
#define STEP_RMW       1u
#define STEP_BLIND     2u
#define STEP_COMBINED  COMBINE_MAX	 /* combined blind writes */
#define STEP_EXCLUSIVE (2 * COMBINE_MAX) /* combined requests under the rules of an RMW */

/* State of a key with engine Hermes; hermes.h shows which ways there are from one to another. */
enum hermes_state {
	HERMES_VALID = 0, /* newest committed value: reads are served */
	HERMES_INVALID,	  /* an update is under way elsewhere, or nothing is known (recovery) */
	HERMES_WRITE,	  /* own update sent, not yet acknowledged by all */
	HERMES_REPLAY,	  /* finishing somebody's update with its own timestamp */
	HERMES_TRANS,	  /* own blind write overtaken by a newer update, client still owed */
	HERMES_STATE_COUNT
};

/*
 * The top four bits of entry.sequence count the changes of the value, for readers in other
 * processes (storage/store_reader.h). The count is odd from entry_set_value until the store seals
 * the entry after the step, so the protocol may write the other fields in any order.
 */
#define ENTRY_CHANGING	    0x1000u
#define ENTRY_CAPACITY_MASK (ENTRY_CHANGING - 1)

struct entry {
	/* store */
	uint8_t *blob;		/* key, then value; the store allocates and moves it */
	uint64_t hash;		/* of the key */
	uint16_t key_bytes;	/* 1..KEY_BYTES_MAX */
	uint16_t value_bytes;	/* 0..FIELD_BYTES_MAX; 0 when a tombstone */
	union {
		struct {
			uint16_t blob_capacity : 12; /* bytes, >= key_bytes + value_bytes */
			uint16_t changes : 4;	     /* see ENTRY_CHANGING */
		};
		uint16_t sequence; /* both */
	};

	/* protocol: hermes.c alone writes these (recovery installs them through store_merge) */
	uint8_t state; /* enum hermes_state; only hermes_move() and recovery write it */
	uint8_t flags; /* ENTRY_* */
	uint32_t writer;
	uint16_t op;   /* index of the op this node runs on the key, or OP_NONE */
	uint16_t wait; /* last op waiting for the key, its `next` the first; or OP_NONE */
	uint64_t version;
	uint64_t persist_seq; /* log sequence of its newest record; 0: recovered, durable */
	uint32_t base;	      /* writer of the version the update was made from; 0: unknown */
	uint32_t outcome;     /* link to the update's outcome (combined: its manifest), or 0 */
	uint32_t period;      /* in which it became what it is (hermes/tombstone.c) */

	uint32_t checksum; /* written only by the store; see store_seal */
};

_Static_assert(sizeof(struct entry) == 64, "one cache line");

static inline struct op_ts entry_ts(const struct entry *e)
{
	return (struct op_ts) { e->version, e->writer };
}

static inline const uint8_t *entry_value(const struct entry *e)
{
	return e->blob + e->key_bytes;
}

/* entry_set_value: the blob has room for it. */
static inline void entry_set_value(struct entry *e, const uint8_t *value, uint16_t value_bytes,
				   uint8_t flags)
{
	must((uint32_t)e->key_bytes + value_bytes <= e->blob_capacity);
	e->sequence |= ENTRY_CHANGING;
	__atomic_thread_fence(__ATOMIC_RELEASE);
	e->value_bytes = value_bytes;
	e->flags = flags;
	if (value_bytes)
		memcpy(e->blob + e->key_bytes, value, value_bytes);
}

/*
 * entry_is_unbased: an RMW of a key that its coordinator had no entry of, its tombstone forgotten:
 * the version says nothing about the one before (docs/design/hermes.md, Tombstones).
 */
static inline bool entry_is_unbased(uint8_t flags, uint64_t version, uint32_t base)
{
	return (flags & ENTRY_RMW) && base == 0 && version > 1;
}

/* Returns whether an update with these flags and this base aborts concurrent blind writes. */
static inline bool entry_is_exclusive(uint8_t flags, uint32_t base)
{
	return (base & BASE_COMBINED) && (flags & ENTRY_RMW);
}

/* Returns the timestamp that an update started from. `base` must not be 0. */
static inline struct op_ts entry_base_ts(uint8_t flags, uint64_t version, uint32_t base)
{
	uint32_t step = flags & ENTRY_RMW ? STEP_RMW : STEP_BLIND;

	if (base & BASE_COMBINED)
		step = flags & ENTRY_RMW ? STEP_EXCLUSIVE : STEP_COMBINED;
	return (struct op_ts) { version - step, base & ~BASE_COMBINED };
}

/*
 * In place of an outcome: the update is a part of a sequence record (sequence.h) that may not be
 * committed yet. Such an update reaches other nodes only with its record (Q-WHOLE).
 */
#define ENTRY_PENDING 0x80000000u

static inline bool entry_is_pending(const struct entry *e)
{
	return e->outcome == ENTRY_PENDING && e->state == HERMES_INVALID;
}

/* entry_exists: the key holds a value (it was written, and not by a delete). */
static inline bool entry_exists(const struct entry *e)
{
	return e->version != 0 && !(e->flags & ENTRY_TOMBSTONE);
}

/* Returns whether no update of the key is in flight here, so that a read need not wait. */
static inline bool entry_is_settled(const struct entry *e)
{
	return e->state == HERMES_VALID && e->op == OP_NONE;
}

/*
 * entry_can_shrink: no op of this node counts on more room in the blob than the value takes now.
 * An update of its own that has to run again needs no more.
 */
static inline bool entry_can_shrink(const struct entry *e)
{
	return e->wait == OP_NONE && (e->op == OP_NONE || e->state == HERMES_WRITE);
}

#endif
