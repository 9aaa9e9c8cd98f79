/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory through which worker 0, which owns the sequence record, directs all workers of its
 * node (docs/design/transactions.md). Worker 0 posts an order, and changes the data that belongs to
 * it only after every worker has reported that it has finished with that data. There are no locks.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_SEQUENCE_BOARD_H
#define CAIRN_DATAPLANE_SHARDS_SEQUENCE_BOARD_H

#include <stdatomic.h>

#include "replication/core/crc.h"
#include "replication/core/txn/batch.h"

/* An order or a report is a serial number, shifted by this many bits, plus a stage. */
#define STAGE_BITS 3u
#define STAGE_MASK ((1u << STAGE_BITS) - 1)

/* What the workers do with the parts of the record. Each order includes the earlier ones. */
enum record_stage {
	RECORD_IDLE,
	RECORD_MARK,	/* mark the parts that the log holds as pending */
	RECORD_LOCAL,	/* worker 0 installs its parts, which follow the record in its log */
	RECORD_INSTALL, /* all workers install theirs. As a report: they are durable. */
	RECORD_RELEASE, /* the record is committed or gone */
};

/* What the workers do with the keys of a new batch. */
enum keys_stage {
	KEYS_FENCE = 1, /* postpone updates, and copy each key's committed state */
	KEYS_FREE,	/* stop postponing, once the record's parts are installed */
};

#define HOLDS_MAX    32u
#define HOLD_BUCKETS 4096u
#define HOLD_TICKET  0xffffu

struct sequence_report {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t record, keys;
	uint64_t deleted;  /* with KEYS_FENCE: as in struct sequence_terms, for all its shards */
	uint64_t headroom; /* with KEYS_FENCE: see commit_space_headroom */
};

struct sequence_board {
	_Atomic uint64_t changes; /* counts all orders and reports */
	_Atomic uint64_t record_order, keys_order;
	_Atomic uint64_t record_version; /* of `record`, or 0 */
	_Atomic uint32_t epoch;		 /* of shard 0's view */
	_Atomic bool awaits_record;	 /* as in struct replica_limits */
	_Atomic bool is_live;		 /* with RECORD_RELEASE: as in struct sequence_step */
	_Atomic uint64_t pause_ns;	 /* when a backup last asked another worker for a pause */
	_Atomic uint64_t pinned;	 /* tombstones from this version on must be kept */

	/*
	 * A hold is its end in ns, with its ticket in the bits of HOLD_TICKET. The ticket modulo
	 * HOLDS_MAX is its index. Keys that share a bucket are held together.
	 */
	_Atomic uint64_t holds_end_ns, holds[HOLDS_MAX];
	_Atomic uint16_t tickets[HOLD_BUCKETS];

	struct sequence_report reports[WORKERS_MAX];

	/* The rest need not be zeroed. */
	uint32_t keys_epoch, key_count;
	uint8_t record[SEQUENCE_BYTES_MAX]; /* always valid */
	struct batch_key keys[SEQUENCE_PARTS_MAX];
};

static inline uint32_t sequence_board_bucket(const uint8_t *key, uint32_t key_bytes)
{
	return crc32c(key, key_bytes) % HOLD_BUCKETS;
}

/* Returns the index of the hold on the key, or HOLDS_MAX if there is none. */
static inline uint32_t sequence_board_hold(const struct sequence_board *b, const uint8_t *key,
					   uint32_t key_bytes, uint64_t now_ns)
{
	uint64_t hold;
	uint16_t ticket;

	if (now_ns >= b->holds_end_ns)
		return HOLDS_MAX;
	ticket = b->tickets[sequence_board_bucket(key, key_bytes)];
	hold = b->holds[ticket % HOLDS_MAX];
	return (hold & HOLD_TICKET) == ticket && now_ns < hold ? ticket % HOLDS_MAX : HOLDS_MAX;
}

#endif
