/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A message's head has a u64 and a u32 that hold a timestamp in INV, ACK, VAL, COPY, MANIFEST, CAS,
 * DELV and most results. The other types use them as follows. Each structure is a member of the
 * union in struct wire_message, with the layout of struct op_ts, so the names cost nothing.
 */
#ifndef CAIRN_REPLICATION_CORE_WIRE_FIELDS_H
#define CAIRN_REPLICATION_CORE_WIRE_FIELDS_H

#include "replication/core/types.h"

/* ---- between a client and a node ------------------------------------------------------------- */

struct wire_opened {
	uint64_t horizon; /* struct mark_report, or the age of the eviction horizon in ns */
	uint32_t origin;  /* wire_origin */
};

struct wire_get {
	/* The low WIRE_GRANT_BITS limit the value that may be pushed. A held read's ID follows. */
	uint64_t push_limit_and_holder;
	uint32_t mode; /* enum wire_read */
};

struct wire_get_many {
	uint64_t bytes_max; /* of the response; 0 for one datagram */
};

struct wire_values {
	uint64_t execution; /* differs for each, so that the parts of two are not mixed */
	union {
		uint32_t offset;    /* of this part in the response */
		uint32_t first_key; /* with GET_MANY_MERGED: the index of this part's first key */
	};
};

struct wire_casv {
	uint64_t compare_bytes; /* the length of the expected value */
};

struct wire_unlock {
	uint64_t holder; /* the transaction's ID; a client sends only its low 48 bits */
};

/* An EDIT that takes a lock, or that stores a transaction's record. */
struct wire_txn_step {
	uint64_t record_bytes;	/* lock: the size of the transaction's record if that is large, or 0
				 */
	uint32_t earlier_bytes; /* record: the size of the transaction's earlier records */
};

/* A RESULT with the status BUSY or DENIED. */
struct wire_refusal {
	uint64_t locked_version; /* BUSY: the version of a locked key, or 0 */
	union {
		uint32_t reason;   /* BUSY: WIRE_BUSY_UNDECIDED, or 0 */
		uint32_t is_final; /* DENIED: this node has executed no copy, and never will */
	};
};

/* CHANGES, and its RESULT. */
struct wire_changes {
	uint64_t cursor;
	uint32_t origin; /* the node and incarnation that issued the cursor */
};

/* A WANT or PIECE of the value that a client is writing. Others name a payload. */
struct wire_upload {
	uint64_t request;
	uint32_t payload_writer; /* 0, which no payload's name has */
};

/* ---- between nodes --------------------------------------------------------------------------- */

struct wire_hello {
	union {
		uint64_t finished; /* Hermes: the sender has finished all INVs below this number */
		uint64_t index;	   /* Raft: for releasing tombstones (snapshot_deletes.c) */
	};
	uint32_t headroom; /* 1 + KiB, or 0 for no limit */
};

struct wire_clocks {
	uint64_t mark; /* the sender's (session/mark.h) */
	uint32_t flags;
};

/* FETCH with Hermes. */
struct wire_fetch {
	uint64_t walk; /* WIRE_WALK_* */
	union {
		uint32_t selected; /* WIRE_WALK_SOME: a bitmap of the chunk's stubs */
		uint32_t end; /* for sessions: the cursor at which to stop, or 0 for one session */
	};
};

/* FETCH with Raft. */
struct wire_snapshot_fetch {
	uint64_t above;	  /* the receiver needs only the keys whose version is higher */
	uint32_t content; /* FETCH_KEYS, FETCH_SESSIONS or FETCH_DELETES */
};

/* COPIED and COPY_SESSION. */
struct wire_copied {
	uint64_t start;	   /* Raft: the index at which the transfer started */
	uint32_t checksum; /* COPIED: fetch_stream_sum of the chunk, or 0 */
};

struct wire_digest {
	uint64_t unused;
	uint32_t in_flight; /* response: a bitmap of the buckets with an update in flight */
};

struct wire_compare {
	uint64_t differing; /* response: a bitmap of the sums that differ */
	uint32_t buckets;   /* of the sender */
};

/* Which members apply depends on the kind of message (dataplane/verify/verify_priv.h). */
struct wire_verify {
	union {
		uint64_t pass;
		uint64_t applied;
		uint64_t stamp;
	};
	union {
		uint32_t cursor;
		uint32_t follow_id;
		uint32_t suspects;
	};
};

#endif
