/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_types.h: what others handle of Raft without knowing how it works: who takes part, entries,
 * messages, records of the log, and the settings of a member. Frames carry the messages
 * (raft_wire.h), the log keeps the records; raft.h says what they mean.
 */
#ifndef CAIRN_REPLICATION_CORE_RAFT_TYPES_H
#define CAIRN_REPLICATION_CORE_RAFT_TYPES_H

#include "replication/core/types.h"

/* Largest entry: one entry and its message head fit one frame (RAFT_HEAD_BYTES, raft_wire.h). */
#define RAFT_ENTRY_BYTES_MAX (32u + KEY_BYTES_MAX + VALUE_BYTES_MAX)
#define RAFT_ENTRY_EDITS \
	0x08u /* in the first byte of a shard's data: who knows no EDIT cannot apply it */
#define RAFT_ENTRY_GROUPED 0x80u /* likewise: the entry belongs to a transaction's group */

/* What other nodes may claim, so that no sum of it overflows. */
#define RAFT_TERM_MAX  0xfffffff0u
#define RAFT_INDEX_MAX (UINT64_MAX >> 2)

#define RAFT_NODE_ANY  0xffu
#define RAFT_NODE_NONE 0xfeu

/*
 * raft_conf: who takes part. Joint (voters_old != 0): elections, commits and reads need a majority
 * of voters and a majority of voters_old (dissertation 4.3). Learners get entries and have no vote.
 * witnesses: subset of the rest: a vote without data; it never leads. With config.strip it is sent
 * DATA entries without their bytes (flag RAFT_STRIPPED).
 */
struct raft_conf {
	uint8_t voters;
	uint8_t voters_old;
	uint8_t learners;
	uint8_t witnesses;
};

enum raft_entry_kind {
	RAFT_ENTRY_NOOP = 0, /* a new leader's first (5.4.2) */
	RAFT_ENTRY_DATA = 1, /* the user's */
	RAFT_ENTRY_CONF = 2, /* struct raft_conf as 4 bytes; in force as soon as it is in the log */
};

#define RAFT_STRIPPED 0x01u /* entry: a witness's copy, its bytes left out */

struct raft_entry {
	uint64_t index; /* 1, 2, ... */
	uint32_t term;	/* in which a leader made it */
	uint8_t kind;	/* enum raft_entry_kind */
	uint8_t flags;	/* RAFT_STRIPPED */
	uint16_t bytes; /* 0..RAFT_ENTRY_BYTES_MAX */
	const uint8_t *data;
};

/*
 * Messages. Numbers are those of the wire. Every one carries the sender's term; fields that a type
 * does not name are zero. `entry` of APPEND: at index + 1, absent (kind NOOP, index 0) in a probe.
 */
enum raft_type {
	RAFT_PRE_VOTE = 1,	/* term: the one it would stand in; index, log_term: durable last;
				 * id: the incarnation of an old copy, else 0 */
	RAFT_PRE_VOTE_ACK = 2,	/* term: as asked when granted, else own; flag REJECT; id: echoed */
	RAFT_VOTE = 3,		/* RequestVote; index, log_term; TRANSFER: leader asked for it, in
				 * round id */
	RAFT_VOTE_ACK = 4,	/* flag REJECT */
	RAFT_APPEND = 5,	/* AppendEntries: index, log_term: of the one before; commit;
				 * id: round (old ones do not show that the leader lives) */
	RAFT_APPEND_ACK = 6,	/* index: durable and matching up to here; commit: received and
				 * matching up to here, not a promise;
				 * flag REJECT: index: the one before that did not match, id: hint,
				 * highest index that may match, log_term: its term (5.3) */
	RAFT_HEARTBEAT = 7,	/* commit; id: round, 0: no answer wanted */
	RAFT_HEARTBEAT_ACK = 8, /* id: of the round; index, commit: as in APPEND_ACK; flag VOID:
				 * index, log_term: committed up to here, and nothing is
				 * acknowledged */
	RAFT_SNAPSHOT = 9,	/* index, log_term: last included; id: round; payload: conf, user's
				 * state */
	RAFT_SNAPSHOT_ACK = 10, /* reserved: a snapshot in place is acknowledged as entries are */
	RAFT_TIMEOUT_NOW = 11,	/* leadership transfer: stand at once (3.10); id: newest round */
	RAFT_READ = 12,		/* follower asks for a read index; id: its own */
	RAFT_READ_ACK = 13,  /* id; index; flag REJECT: not now, ask again; flag OLD_COPY, in both:
			      * the leader's last index, for a node that earns its vote */
	RAFT_TYPE_USER = 32, /* 32..63: the user's own; raft_step never sees them */
};

#define RAFT_REJECT   0x01u
#define RAFT_TRANSFER 0x02u
#define RAFT_VOID     0x04u /* in a refused vote: a witness abstains (raft/suspect.c) */
#define RAFT_PAIR     0x08u /* the sender knows of no third voter that decides with `to` */
/*
 * READ, READ_ACK: a node is regaining its vote. VOTE, PRE_VOTE: a blocking set has agreed. In a
 * response with RAFT_SUSPECT: the sender's disk is stale.
 */
#define RAFT_OLD_COPY 0x10u
/*
 * HEARTBEAT: the nodes in the bitmap log_term are to seal the log, which ends at index
 * (raft/seal.c). HEARTBEAT_ACK: the sender has done so in this term.
 */
#define RAFT_SEAL 0x20u
/*
 * VOTE, PRE_VOTE: a node without a log may vote.
 * VOTE_ACK, PRE_VOTE_ACK: the voter is such a node.
 */
#define RAFT_BLANK 0x20u
/* PRE_VOTE_ACK: the voter has known no leader since it started (raft/cold_start.c). */
#define RAFT_COLD 0x40u
/* PRE_VOTE_ACK, VOTE_ACK, HEARTBEAT_ACK: the sender's disk is suspect (raft/suspect.c). */
#define RAFT_SUSPECT 0x80u

struct raft_message {
	uint8_t type; /* enum raft_type, or the user's */
	uint8_t flags;
	uint32_t term;
	uint64_t index;
	uint32_t log_term;
	uint64_t commit;
	uint64_t id;
	struct raft_entry entry; /* APPEND */
	const uint8_t *payload;	 /* SNAPSHOT, user's: into the frame, or the sender's memory */
	uint16_t payload_bytes;
	uint32_t promise_us; /* HEARTBEAT_ACK: no vote for others for so long (9.6) */
};

struct raft_config {
	uint64_t seed; /* of election timeouts */
	uint64_t heartbeat_ns;
	uint64_t election_ns; /* a follower stands after 1..2 of these without a leader */
	uint64_t disk_ns;     /* a leader whose own write takes longer gives up */
	/* How long the first election after a full restart waits for all voters; may be 0. */
	uint64_t restart_wait_ns;
	uint32_t incarnation;  /* of this node: read ids are unique by it */
	uint32_t entries_max;  /* kept in memory; a power of two */
	uint32_t bytes_max;    /* of their data; >= (open_max + 3) RAFT_ENTRY_BYTES_MAX */
	uint32_t open_max;     /* uncommitted entries of a leader, <= entries_max / 4; the same
				* at all members and never less than before: for recovery */
	uint32_t inflight_max; /* entries sent to one follower and not acknowledged */
	uint32_t reads_max;    /* read requests waiting for an index; a power of two */
	uint64_t reads_before; /* asked in this life of an earlier core: ids are not used twice */
	uint16_t drift_ppm;    /* clocks run apart by at most this */
	uint8_t node;	       /* 0..NODES_MAX-1 */
	bool strip;	       /* witnesses get no data */
	bool empty_snapshots;  /* snapshots carry no state; the user transfers it separately */
	bool relays;  /* as a witness it may lead briefly, even if passive (raft/relay.c) */
	bool passive; /* never stands for election (a node that only learns) */
	bool forgot;  /* its disk may lack what it promised: it earns its vote (raft/old_copy.c) */
	bool suspect; /* its machine has stopped uncleanly (raft/suspect.c) */
	bool lossy_disk; /* one suspect disk of the group may have lost flushed writes */
};

enum confirmation_state { CONFIRMATION_PENDING, CONFIRMATION_DONE, CONFIRMATION_REFUSED };

enum raft_record_kind {
	RAFT_RECORD_ENTRY = 0,	  /* entry; voids all entries at >= its index from before */
	RAFT_RECORD_HARD = 1,	  /* term, vote */
	RAFT_RECORD_SNAPSHOT = 2, /* index, term: the log begins behind it; data: conf, state */
	RAFT_RECORD_USER = 3, /* the user's own: entry, but for its index; raft_recover: never */
};

/* raft_record: what the log must keep; also what recovery gives back, in log order. */
struct raft_record {
	enum raft_record_kind kind;
	struct raft_entry entry; /* ENTRY; SNAPSHOT: index, term, data and bytes */
	uint32_t term;		 /* HARD */
	uint32_t sealed_term;	 /* HARD: see raft/seal.c; normally 0 */
	uint8_t vote;		 /* HARD: node, or RAFT_NODE_NONE */
};

#endif
