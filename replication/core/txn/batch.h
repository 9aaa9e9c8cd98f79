/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Evaluates a batch of programs one after another on copies of their keys, and builds the sequence
 * record that replicates the result (docs/design/transactions.md).
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_BATCH_H
#define CAIRN_REPLICATION_CORE_TXN_BATCH_H

#include "replication/core/txn/sequence.h"

#define BATCH_SCRATCH_BYTES (4 * SEQUENCE_BYTES_MAX)

enum batch_access {
	BATCH_WAITING, /* the fields that the key's worker fills in are not set yet */
	BATCH_READY,
	BATCH_LOCKED, /* by a transaction that uses locks */
	BATCH_UNFIT,  /* its shard lacks space */
};

/* A key of the batch, and its committed state. */
struct batch_key {
	uint16_t key_bytes, shard;
	bool is_timed; /* some statement gives it a relative TTL */

	/* Filled in by the key's worker. */
	_Atomic uint8_t access; /* enum batch_access */
	bool expired;
	uint8_t flags;
	uint16_t value_bytes;
	struct op_ts ts;	       /* {0, 0} if the key has no entry */
	uint64_t ttl_ms;	       /* 0 if it has no TTL */
	struct deadline clock;	       /* if is_timed: the expiry time of a TTL of 0 ms */
	uint8_t blob[ENTRY_BYTES_MAX]; /* the key, then the value */
};

/* The state of a key after the programs so far. */
struct batch_value {
	uint8_t *blob;
	const uint8_t *body; /* the payload, if a program wrote a large value */
	uint64_t version;    /* 0 until a program writes the key */
	uint64_t ttl_ms;
	uint32_t part_bytes; /* 0 until a program uses the key */
	uint16_t value_bytes;
	uint8_t flags;
	bool is_deleted; /* by a program, even while absent: the client may have hidden a creation
			  */
};

struct batch_limits {
	uint64_t version;	/* of the first program; it outranks all concurrent updates */
	uint32_t writer;	/* of the sequencer */
	uint32_t record_bytes;	/* at most SEQUENCE_BYTES_MAX */
	uint32_t update_bytes;	/* key and value that every path between nodes can carry */
	uint32_t long_bytes;	/* see replica_limits */
	struct op_ts body_name; /* the last one used; its version grows by WORKERS_MAX */
	uint64_t wall_ms;
	/*
	 * Raft engine: there is no record, and each write statement takes the next version. The
	 * caller sets `version` before each program.
	 */
	bool logs_writes;
};

struct batch {
	struct batch_limits limits;
	struct batch_key *keys;
	uint32_t key_count, program_count, result_count;
	uint32_t record_bytes, scratch_bytes, result_bytes;
	uint32_t write_count; /* write statements that the last program has run */
	bool writes;
	struct batch_value values[SEQUENCE_PARTS_MAX], saved[PROGRAM_KEYS_MAX];
	uint8_t results[SEQUENCE_REQUESTS_MAX *
			(SEQUENCE_RESULT_BYTES + PROGRAM_DETAILS_BYTES_MAX)];
	uint8_t scratch[BATCH_SCRATCH_BYTES];
};

struct batch_program {
	const uint8_t *data;  /* a valid program; must stay until batch_encode */
	const uint16_t *keys; /* for each of its keys, the index in the batch; all are READY */
	struct request_id request_id;
	uint32_t details_bytes_max;
};

enum batch_verdict {
	BATCH_RAN,
	BATCH_LATER,	/* it may fit another batch */
	BATCH_DECLINED, /* it needs locks */
};

/* Starts a batch. The keys stay the caller's, and must not change until batch_encode. */
void batch_begin(struct batch *b, struct batch_key *keys, uint32_t key_count,
		 const struct batch_limits *limits);

/*
 * Runs one of at most SEQUENCE_REQUESTS_MAX programs. Unless the result is BATCH_RAN, the batch and
 * *ret_summary are unchanged.
 */
enum batch_verdict batch_run(struct batch *b, const struct batch_program *p, uint64_t *ret_summary);

/* Writes the record, and returns its size, which is at most limits.record_bytes. */
uint32_t batch_encode(const struct batch *b, uint8_t *out);

#endif
