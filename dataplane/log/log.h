/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's write-ahead log and the store that it persists. The log is a ring of segments.
 * compaction.c rewrites the live records of the oldest segments from memory, space.c decides
 * whether an append may proceed, and space/log_capacity.c limits the live data.
 *
 * A "body" is the payload of a large value. It is logged as a series of fragments ("pieces").
 */
#ifndef CAIRN_DATAPLANE_LOG_LOG_H
#define CAIRN_DATAPLANE_LOG_LOG_H

#include "dataplane/base/base.h"
#include "dataplane/log/ring.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"

#define BODY_COPIES 129u /* concurrent body transfers, plus one body being compacted */

/*
 * Live data relative to capacity. LOG_REFUSES rejects client writes, and LOG_OVERFULL also makes a
 * joining node abandon its state transfer.
 */
enum log_fill { LOG_HAS_SPACE, LOG_REFUSES, LOG_OVERFULL };

/* How the quota (dataplane/space/quota.h) changes the log's figures for admission control. */
struct log_quota {
	uint64_t excess; /* usable bytes that the smallest node lacks */
	uint64_t extra;	 /* bytes that count as live in addition */
	uint32_t spread; /* updates in flight may all go to one of this many groups of shards */
};

struct log {
	struct base *base;
	struct wal *wal;
	struct store *store;
	uint64_t other_record_bytes; /* of the other workers (struct space_share) */
	uint64_t other_record_max;
	uint64_t held_bytes;   /* kept free for hosted databases; other writers see it as live */
	struct bodies *bodies; /* owned by the store */
	struct membership *service; /* the view service, if it shares this log */
	uint64_t durable;	    /* sequence of the last durable record */
	uint64_t fits_seq;	    /* records up to here are known to fit in this poll iteration */
	uint32_t reserve;	    /* records reserved for the view service */
	uint32_t batch_reserve;	    /* see space_keeps_batch_reserve */
	enum log_fill fill;	    /* log_fill(), cached for this poll iteration */
	uint64_t pruning_seq; /* FEATURE_PRUNING ends when this is durable; 0: it is not set */
	struct log_quota quota;
	struct ring ring;
	struct body_move move;
	struct piece_crcs {
		struct op_ts name;		 /* of the body */
		uint32_t before[PIECES_MAX + 1]; /* its CRC32C register before each fragment */
	} piece_crcs;				 /* see integrity_check_piece */
	uint64_t splices_paid_at; /* the bytes written at which their replay is paid (splicing.c) */
	uint64_t body_check_ns;	  /* when a read may next check a whole large value */
	uint64_t body_bytes_max;  /* log space taken by the largest allowed value */
	struct {
		uint64_t polled_ns, silent_ns; /* the time without a completion, as of polled_ns */
		uint64_t scrubbed_ns;
		uint32_t scrub_slot;
		bool is_active; /* it made progress in the last poll iteration */
	} spilling;

	/* Used during recovery. */
	struct body_copy copies[BODY_COPIES];
	uint32_t copy, seen; /* most recently used index in copies; LRU clock */
	bool evicted_body;   /* a possibly live body was evicted for lack of memory */
};

void log_init(struct log *l, struct base *base, struct wal *wal, struct store *store);

/* ---- records.c: one function for each action that logs (core/step.h) ------------------------- */

void log_update(struct log *l, uint16_t shard, const struct action *a);
void log_note(struct log *l, uint16_t shard, const struct action *a);
void log_raft(struct log *l, uint16_t shard, const struct action *a);
void log_reset(struct log *l, uint16_t shard, const struct action *a);
void log_rejoin(struct log *l, uint16_t shard, const struct action *a);
void log_void(struct log *l, uint16_t shard, const struct action *a);

/* Clears FEATURE_PRUNING once all snapshots are complete and durable. Needs pruning_seq != 0. */
void log_poll_pruning(struct log *l);

/*
 * Garbage-collects a tombstone. The removal is logged, because recovery could otherwise find more
 * keys than the store can hold.
 */
void log_collect(struct log *l, uint16_t shard, struct entry *e);

/* ---- space/log_capacity.c
 * ---------------------------------------------------------------------------------- */

/* Live bytes in the log, the maximum allowed, and the resulting fill level. */
uint64_t log_live(const struct log *l);
uint64_t log_usable(const struct log *l);
enum log_fill log_fill(const struct log *l);

/*
 * Return log_usable on the smallest node, and the live bytes above which a log with that much
 * usable space refuses growth. Except for LOG_OVERFULL and log_pressure, all limits on updates
 * refer to the smallest node.
 */
uint64_t log_quota_size(const struct log *l);
uint64_t log_refuses_above(uint64_t usable);

/* Return log_usable for an empty log of worker 0, and log2 of the largest value that it accepts. */
uint64_t log_nominal(uint64_t device_bytes, uint32_t segment_bytes, uint64_t blob_bytes);
uint8_t log_value_log2(uint64_t device_bytes, uint64_t blob_bytes);

/*
 * Raft engine. A node may stop with unapplied entries and return to a snapshot that fills the log.
 * Both must fit, so leaders keep the entries to a small share of the log.
 */
struct log_pressure {
	uint64_t excess;      /* bytes of live data and unapplied entries beyond log_usable() */
	bool backlogged;      /* unapplied entries exceed their share */
	uint8_t backlog_log2; /* log2 of each shard's part of that share, in bytes */
};

struct log_pressure log_pressure(struct log *l);

/* Adds a third, which covers the rounding of the allocator and the headers of log records. */
static inline uint64_t log_with_overhead(uint64_t bytes)
{
	return bytes * 4 / 3;
}

/*
 * log_record_bytes is the size of the transaction records at all workers of this node.
 * log_promised_bytes is the space kept for their writes, in the store and in the log, and
 * log_headroom is the log's space for those writes.
 */
uint64_t log_record_bytes(const struct log *l);
uint64_t log_promised_bytes(const struct log *l);
uint64_t log_headroom(const struct log *l);

/* Return true while the log holds no more than client updates can ever put in it. */
bool log_admits_restore(const struct log *l);

/* Returns whether the live data may grow by `bytes` without exceeding the quota. */
bool log_admits_growth(const struct log *l, uint64_t bytes);

/* Return true while a log that refuses writes still has space for adding TTLs to its keys. */
bool log_admits_ttl(const struct log *l);

/*
 * Space for hosted databases: whether they may write, how far other writers can get beyond the
 * level at which they are refused, and how much more could be reserved without refusing them.
 */
bool log_admits_hosted(const struct log *l);
uint64_t log_reserve_margin(const struct log *l);
int64_t log_reservable(const struct log *l);

/*
 * Returns how many updates of maximum size may be in flight without overfilling the log, at least
 * 1. The limit is needed because an update raises the fill level only when it completes.
 */
uint64_t log_updates_left(const struct log *l);

/*
 * Returns the number of nodes that accept client updates concurrently and independently, times
 * quota.spread.
 */
uint64_t log_coordinators(const struct log *l);

/*
 * Returns whether a client's large value of `bytes` fits in addition to all transfers in flight, of
 * which `coming` bytes are from clients. With `alone`, those transfers are ignored.
 */
bool log_admits_body(const struct log *l, uint32_t bytes, bool alone, uint64_t coming);

/* ---- space.c ----------------------------------------------------------------------------------
 */

enum append_priority {
	APPEND_COMPACTION, /* relocated records, which free space */
	APPEND_SERVICE,	   /* view service records */
	APPEND_IN_FLIGHT,  /* deletes, and steps that complete work in flight */
	APPEND_NEW,	   /* everything else */
};

/*
 * Returns whether n records can be appended at this priority, opening a new segment if necessary.
 * Call only between replica steps. space_fits_in_segment never opens a segment.
 */
bool space_fits(struct log *l, uint32_t n, enum append_priority priority);
bool space_fits_in_segment(const struct log *l, uint32_t n, enum append_priority priority);

/*
 * Returns whether appending `records` leaves enough batch buffer for essential work, such as
 * logging a vote or starting a key's next update after an acknowledgement. Without this reserve a
 * stalled disk would stall that work too.
 */
bool space_keeps_batch_reserve(const struct log *l, uint32_t records);

/* Returns the free bytes beyond those that compaction needs. */
int64_t space_slack(const struct log *l);

/* See worker_log_lacks. */
uint64_t log_shortfall(const struct log *l);

/* Returns whether compaction could relocate `bytes` of additional live data at any time. */
bool space_can_hold(const struct log *l, uint64_t bytes);

/* Returns whether new work should pause so that compaction can catch up. */
bool space_is_throttled(const struct log *l);

/* Recomputes the space accounting. Call after live data has moved or grown. */
void space_refresh(struct log *l);

/* ---- compaction.c
 * ---------------------------------------------------------------------------------- */

#define COMPACTION_TIGHT_TIMES 8u   /* multiplies the budget while writers wait for compaction */
#define COMPACTION_STEPS_MAX   256u /* the most in any case */

enum compaction_state {
	COMPACTION_IDLE,    /* nothing is due */
	COMPACTION_ACTIVE,  /* it made progress, and may continue in the next poll iteration */
	COMPACTION_BLOCKED, /* it may be waiting for its records to be written */
	COMPACTION_READING, /* it is waiting for the spill file */
};

/* Does up to `budget` steps of the compaction that is due. A step relocates about one record. */
enum compaction_state compaction_poll(struct log *l, uint32_t budget);

/* Admits the client sessions of incoming state transfers once the log has space for them. */
void compaction_admit_transfers(struct log *l);

/*
 * Raft engine: records that `e` now holds the result of log index e->version. A crash would make
 * the previous value live again until the entry's effects are logged (see ring.unlogged).
 */
void compaction_on_apply(struct log *l, uint16_t shard, const struct entry *e);

/*
 * Raft engine: while memory is short, call compaction_log_releases before every replica step, so
 * that recovery frees memory before it reuses it. That call logs the effects of entries that
 * replaced a value, and returns false if the log has no space.
 */
bool compaction_memory_is_short(const struct log *l);
bool compaction_log_releases(struct log *l);

/*
 * Raft engine: records that recovery has computed `e` from an entry that no effects record covers.
 * The key is logged before any segment is freed, because later starts skip the entry. That happens
 * soon, because those starts keep the previous value in memory until they read the new record.
 */
void compaction_on_execute(struct log *l, const struct entry *e);

/* Takes note of any segments opened since the previous call. Also used during recovery. */
void compaction_track_segment(struct log *l);

/* Replays a RECORD_STATED, which ends a checkpoint of a local shard or of the view service. */
void compaction_recover_stated(struct log *l, const struct record *record);

/* Replays a shard's RECORD_STATE. Returns whether it resumes an interrupted checkpoint. */
bool compaction_recover_state(struct log *l, const struct record *record);

/* Call once the whole log has been replayed. */
void compaction_recovered(struct log *l);

/* Counts the records since startup that are neither compaction's own nor the peers' positions. */
uint64_t compaction_other_records(const struct log *l);

/* Writes all live data from segments up to `last` of another log into this one. Blocks. */
int compaction_migrate(struct log *l, uint32_t last, struct blockdev *disk);

/* ---- body_retention.c, body_location.c: large values ----------------------------------------- */

/* Sets the replicas' maximum value size from the sizes of the log and the store. */
void log_body_init(struct log *l);

/*
 * Drops unneeded bodies: those that their key released at least left_ns ago, and those that no key
 * has claimed within new_ns. log_body_drop drops one body unconditionally, but its memory stays in
 * use until the drop is logged.
 */
void log_body_collect(struct log *l, uint64_t left_ns, uint64_t new_ns);
void log_body_drop(struct log *l, uint32_t body);

/* Call before logging a fragment, outside a replica step. Returns false if the log has no space. */
bool log_body_prepare(struct log *l, uint32_t body);

/* Recovery: replay a RECORD_BODY, or link a recovered entry to its body. 0 or -ENOSPC. */
int log_body_recover(struct log *l, const struct record *record);
int log_body_recover_entry(struct log *l, uint16_t shard, const struct entry *e);

/* Call after replaying each log. */
void log_body_placed(struct log *l);

/*
 * Call after replaying all logs. Returns 0, -ENOSPC if a value may be incomplete for lack of
 * memory, or -EBADMSG if part of a value is missing from the log.
 */
int log_body_recovered(struct log *l);

#endif
