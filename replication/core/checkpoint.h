/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checkpoints hold the state of a shard other than its keys. Compaction writes a new checkpoint
 * before it releases the segment that holds the previous one. A checkpoint consists of the engine's
 * state, the Raft core's records and the client sessions, in that order. Each part is one record.
 *
 * Recovery can start anywhere in the ring, so it may read a shard's records before its checkpoint.
 * Those records restore only keys. The checkpoint restores the state as of its writing, and later
 * records apply on top of it.
 *
 * If a crash interrupts a checkpoint, the restarted node writes only the missing sessions. For the
 * sessions already written, the log holds every later change.
 */
#ifndef CAIRN_REPLICATION_CORE_CHECKPOINT_H
#define CAIRN_REPLICATION_CORE_CHECKPOINT_H

#include "replication/core/step.h"

/* How much history the log contains at recovery. */
enum log_kind {
	LOG_WHOLE,  /* everything ever written */
	LOG_PARTLY, /* the oldest part has been compacted */
	LOG_OLD,    /* everything, in format 3, which does not record the effects of Raft entries */
};

enum checkpoint_part_kind {
	CHECKPOINT_STATE,   /* `data` holds the engine's state */
	CHECKPOINT_RAFT,    /* `raft` holds a Raft record */
	CHECKPOINT_SESSION, /* `data` holds part of one client session */
};

#define CHECKPOINT_PART_BYTES RAFT_ENTRY_BYTES_MAX

struct checkpoint_part {
	bool entries; /* input, Raft engine: include unapplied entries */
	bool goes_on; /* input: skip sessions that the interrupted checkpoint wrote */
	enum checkpoint_part_kind kind;
	uint32_t bytes;
	uint8_t data[CHECKPOINT_PART_BYTES];
	struct raft_record raft; /* points into the replica */
};

/*
 * What a replica needs the log to retain. A sequence of 0 means a record from before the restart,
 * and UINT64_MAX means none.
 */
struct replica_log {
	uint64_t needs;		/* oldest record needed besides keys and the checkpoint */
	uint64_t needs_entries; /* the same if the checkpoint omits unapplied entries */
	uint64_t open_bytes;	/* log bytes of unapplied entries */
	bool is_counted;	/* replica_restate_bytes is cheap to call */
};

/* Client sessions arriving by state transfer. */
struct replica_copy {
	uint64_t waits_bytes; /* Raft engine: size of a received table waiting to be logged, or 0 */
	bool comes;	      /* Hermes engine: sessions are arriving and become live immediately */
};

/* Notifications from the log to a replica. */
enum log_news {
	LOG_HOLDS,	 /* Raft engine: stop (value 1) or resume (0) accepting entries */
	LOG_REWROTE,	 /* the entries were rewritten starting at sequence `value` */
	LOG_TAKES_COPY,	 /* the waiting transfer is now accounted for and may be logged */
	LOG_WANTS_COPY,	 /* log the transfer again, so that its first segment can be released */
	LOG_DEFERS_COPY, /* Hermes engine: request the next chunk at time `value` (ns) */
};

/* Recovery events, delivered in log order, with the fields of `struct recovered` that each uses. */
enum recovered_kind {
	RECOVER_BEGIN,	 /* log */
	RECOVER_UPDATE,	 /* message, as an INV would carry it; entry, hash, moved */
	RECOVER_NOTE,	 /* message: request_id, ts; carries a version floor if it has no client */
	RECOVER_RESET,	 /* discard all keys */
	RECOVER_REJOIN,	 /* keep the keys and discard the sessions */
	RECOVER_FORGET,	 /* message: ts of the tombstone about to be removed */
	RECOVER_RAFT,	 /* raft; compacted */
	RECOVER_STATE,	 /* message: value; goes_on */
	RECOVER_SESSION, /* message: value */
	RECOVER_STATED,	 /* end of the checkpoint */
	RECOVER_CLOCKS,	 /* message: value, as produced by replica_clocks */
	RECOVER_END,
};

struct recovered {
	enum recovered_kind kind;
	enum log_kind log;
	const struct wire_message *message;
	const struct raft_record *raft;
	const struct entry *entry; /* entry to merge into, or NULL for a new key */
	uint64_t hash;		   /* the store's hash of the key */
	bool moved;		   /* the record was relocated by compaction */
	bool compacted;		   /* a segment has been freed since the record was written */
	bool goes_on;		   /* the state resumes an interrupted checkpoint */
};

struct recover_result {
	/* UPDATE: the entry's outcome if merged; the Raft engine merges as Valid */
	uint32_t outcome;
	bool malformed;
	bool told; /* apply the entries' logged effects instead of executing their commands */
	/* If set, proceed as after STEP_APPLY before the next record. No actions result. */
	const struct wire_message *apply;
};

/* Raft: flag of a removed key that unapplied entries do not need. The log stores it separately. */
#define FORGET_HARMLESS ENTRY_META

#endif
