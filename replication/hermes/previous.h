/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The previous values of hot keys (docs/design/hermes.md, Reads of a hot key).
 *
 * H-READ-PREVIOUS: no update commits without this node's acknowledgement. The value that an update
 * has replaced is therefore current until the node acknowledges any later update of the key, or
 * commits its own.
 *
 * A key is hot from the time when a read has to wait for it until another key takes its slot. Only
 * hot keys are copied. A slot passes through these states:
 *
 *   EMPTY ---the key becomes Valid---> COPIED ---an update starts---> REPLACED
 *                                        ^                               |
 *                                        +------the key becomes Valid----+
 */
#ifndef CAIRN_REPLICATION_HERMES_PREVIOUS_H
#define CAIRN_REPLICATION_HERMES_PREVIOUS_H

#include "replication/core/replica_common.h"

struct previous_slot {
	struct entry copy;  /* of the key when it was last Valid; version 0 while EMPTY */
	uint64_t first_seq; /* REPLACED: every later record of the key has at least this sequence */
	uint64_t view_count; /* of the copy */
	uint32_t crc;	     /* of the copy, taken when its value was stored */
	/* The key's newest update, and the checksum that its copy will get. */
	struct op_ts next_ts;
	uint32_t next_crc;
	bool is_own; /* REPLACED: this node coordinates the update, and has promised no ACK */
	uint8_t blob[ENTRY_BYTES_MAX];
};

struct previous {
	const struct entry **hot; /* the key of each slot, or NULL */
	struct previous_slot *slots;
	uint64_t mask;
};

/* Returns the number of slots, which is a power of two. */
uint32_t previous_slot_count(uint32_t ops_max);
void previous_init(struct previous *p, const struct entry **hot, struct previous_slot *slots,
		   uint32_t count);

static inline bool previous_is_hot(const struct previous *p, const struct entry *e)
{
	return __builtin_expect(p->hot[e->hash & p->mask] == e, 0);
}

/*
 * These four require a hot key. Call previous_on_update before the entry's timestamp changes, and
 * previous_on_value in the same step, once the entry holds the value of the update `ts`.
 */
void previous_on_valid(struct replica *r, const struct entry *e);
void previous_on_update(struct replica *r, const struct entry *e, bool is_own);
void previous_on_value(struct replica *r, const struct entry *e, struct op_ts ts);
void previous_on_ack(struct replica *r, const struct entry *e);

/*
 * For a key with an update in flight, returns a Valid copy of its entry that is still current. The
 * copy lasts until the next step. If there is none, the key becomes hot and the result is NULL. The
 * caller must have verified the entry's checksum.
 */
struct entry *previous_find(struct replica *r, const struct entry *e);

#endif
