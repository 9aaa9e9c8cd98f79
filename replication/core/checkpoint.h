/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkpoint.h: what a start must know of a shard beside its keys. The log on disk is a ring, so
 * this is written again before it is lost: a state, what the shard's Raft core says, then what is
 * known about clients. Each piece is one record.
 *
 * A start may begin to read anywhere in the ring. So it meets records of a shard before it knows
 * the shard's state: these only tell of keys. From the state on all is as it was when it was
 * written, and what follows adds to that.
 *
 * A node may die before it has told all. The next life goes on with the sessions that are missing:
 * of the others the log has all that came later, as if nobody had died.
 */
#ifndef CAIRN_REPLICATION_CORE_CHECKPOINT_H
#define CAIRN_REPLICATION_CORE_CHECKPOINT_H

#include "replication/core/step.h"

/* log_kind: what a start reads. */
enum log_kind {
	LOG_WHOLE,  /* all that was ever written */
	LOG_PARTLY, /* the oldest part is gone */
	LOG_OLD,    /* all; of releases whose raft engine did not write down what entries did */
};

enum checkpoint_part_kind {
	CHECKPOINT_STATE,   /* data: the engine's */
	CHECKPOINT_RAFT,    /* raft */
	CHECKPOINT_SESSION, /* data: a part of what is known about one client */
};

#define CHECKPOINT_PART_BYTES RAFT_ENTRY_BYTES_MAX

struct checkpoint_part {
	bool entries; /* the caller's: engine raft: also those that are not applied */
	bool goes_on; /* the caller's: without sessions that a start found told already */
	enum checkpoint_part_kind kind;
	uint32_t bytes;
	uint8_t data[CHECKPOINT_PART_BYTES];
	struct raft_record raft; /* its data lies in the replica */
};

/* Sequences of the oldest records that must stay. 0: one of before this start; UINT64_MAX: none. */
struct replica_log {
	uint64_t needs;		/* beside keys and pieces */
	uint64_t needs_entries; /* the same, if the pieces have no entries */
	uint64_t open_bytes;	/* what those take in the log */
	bool is_counted;	/* replica_restate_bytes takes no time */
};

/* replica_copy: what a copy from another node brings of clients. */
struct replica_copy {
	uint64_t waits_bytes; /* engine raft: all is here but in the log, and will take so much; or
				 0 */
	bool comes;	      /* engine hermes: it comes now, and counts at once */
};

/* log_news: what the log tells a replica. */
enum log_news {
	LOG_HOLDS,	 /* engine raft, value 1 or 0: the shard's log takes no entries meanwhile */
	LOG_REWROTE,	 /* its entries were written again, from sequence `value` on */
	LOG_TAKES_COPY,	 /* the copy that waits may go into the log, and is counted from now on */
	LOG_WANTS_COPY,	 /* it goes there once more: what it began with is to go */
	LOG_DEFERS_COPY, /* engine hermes: the next of it is asked for at `value` ns */
};

/* What a start reads, in the order of the log, and what of `struct recovered` it comes with. */
enum recovered_kind {
	RECOVER_BEGIN,	 /* log */
	RECOVER_UPDATE,	 /* message, as an INV would carry it; entry, hash, moved */
	RECOVER_NOTE,	 /* message: request_id, ts; without client it carries a floor */
	RECOVER_RESET,	 /* all keys go */
	RECOVER_REJOIN,	 /* keys stay, what is known about clients goes */
	RECOVER_FORGET,	 /* message: ts of a tombstone that is to be removed next */
	RECOVER_RAFT,	 /* raft */
	RECOVER_STATE,	 /* message: value; goes_on */
	RECOVER_SESSION, /* message: value */
	RECOVER_STATED,	 /* that was all that was restated */
	RECOVER_CLOCKS,	 /* message: value, of replica_clocks */
	RECOVER_END,
};

struct recovered {
	enum recovered_kind kind;
	enum log_kind log;
	const struct wire_message *message;
	const struct raft_record *raft;
	const struct entry *entry; /* that it is about to be merged into; NULL: the key has none */
	uint64_t hash;		   /* the key's, as the store knows it */
	bool moved;		   /* it was written again */
	bool goes_on;		   /* with what was restated before this state */
};

struct recover_result {
	uint32_t outcome; /* UPDATE: for the entry, if it is merged; with engine raft as Valid */
	bool malformed;
	bool told; /* the entries to apply do what the log says that they did; else what they say */
	/* Not NULL: before the next record, go on as after STEP_APPLY. There are no actions then.
	 */
	const struct wire_message *apply;
};

#endif
