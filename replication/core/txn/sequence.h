/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sequence record is the value of one reserved key of shard 0. It lists the writes, or
 * "parts", of the sequencer's latest batch of transactions (docs/design/transactions.md):
 *
 *   0  u8 format (1)   1  u8 results   2  u16 parts   4  u32 writer of the parts
 *   8  u64 lowest version of a part   16  the parts, then the results
 *
 * Part:
 *
 *   0  u16 key bytes   2  u16 value bytes   4  u32 writer of the base   8  u64 version of the base
 *  16  u64 version   24  u8 ENTRY_* flags   25  the key, the value, and the body that it refers to
 *
 * Result, for each program whose response has details (program.h):
 *
 *   0  u64 client   8  u64 request   16  u64 summary   24  u16 bytes   26  the details
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_SEQUENCE_H
#define CAIRN_REPLICATION_CORE_TXN_SEQUENCE_H

#include "replication/core/txn/lock.h"
#include "replication/core/txn/program.h"

/* It has the form of a lock record's key, which no transaction may name, and belongs to slot 0. */
#define SEQUENCE_KEY	   LOCK_RECORD_PREFIX "\x35\x61\0\0\0\0\0\0\x02"
#define SEQUENCE_KEY_BYTES LOCK_RECORD_KEY_BYTES

#define SEQUENCE_BYTES_MAX    (96u << 10)
#define SEQUENCE_PARTS_MAX    PROGRAM_KEYS_MAX
#define SEQUENCE_REQUESTS_MAX 255u /* the record and its manifest count them in one byte */
#define SEQUENCE_HEAD_BYTES   16u
#define SEQUENCE_PART_BYTES   25u
#define SEQUENCE_RESULT_BYTES 26u

/* The flags of the part of an absent key that the batch has only read. */
#define SEQUENCE_STILL_ABSENT (ENTRY_TOMBSTONE | ENTRY_RMW)

static inline bool sequence_is_key(const uint8_t *key, uint32_t key_bytes)
{
	return key_bytes == SEQUENCE_KEY_BYTES &&
	       memcmp(key, SEQUENCE_KEY, SEQUENCE_KEY_BYTES) == 0;
}

struct sequence_head {
	uint8_t results;
	uint16_t parts;
	uint32_t writer;
	uint64_t lowest;
};

struct sequence_part {
	const uint8_t *key;
	uint16_t key_bytes;
	struct value value;
	uint64_t version;
	struct op_ts base;   /* the key's committed timestamp before the batch, or {0, 0} */
	const uint8_t *body; /* the payload if `value` is a reference, otherwise NULL */
};

struct sequence_result {
	struct request_id request_id;
	uint64_t summary;
	const uint8_t *details;
	uint16_t bytes;
};

/* Each of these encodes one item at `out`, and returns the address after it. */
uint8_t *sequence_put_head(uint8_t *out, const struct sequence_head *head);
uint8_t *sequence_put_part(uint8_t *out, const struct sequence_part *part);
uint8_t *sequence_put_result(uint8_t *out, const struct sequence_result *result);

/* Validates a record from the network or the log. The three functions below need a valid one. */
bool sequence_is_valid(const uint8_t *data, uint32_t bytes);

/* Each of these decodes one item at `in`, and returns the address after it. */
const uint8_t *sequence_get_head(const uint8_t *in, struct sequence_head *ret);
const uint8_t *sequence_get_part(const uint8_t *in, struct sequence_part *ret);
const uint8_t *sequence_get_result(const uint8_t *in, struct sequence_result *ret);

/* A client's request that the engine has admitted. The engine may end it when a view changes. */
struct sequence_request {
	uint64_t id;	  /* of the engine's operation; 0 for none */
	uint64_t summary; /* its result */
};

/* What the sequencer asks of a shard with EVENT_SEQUENCE. */
enum sequence_verb {
	/* Any shard. The event has the entry of the part's key. */
	SEQUENCE_INSTALL,  /* adopts the part as a pending update; the entry has space for it */
	SEQUENCE_VALIDATE, /* the record is committed, so a pending part becomes Valid */
	SEQUENCE_VERIFY,   /* replica_limits.awaits_record has been cleared; no entry */
	/* Shard 0. The event has the entry of the record. */
	SEQUENCE_APPLIED, /* all parts of the record at `ts` are durable on this node */
	SEQUENCE_REPLAY,  /* replays the record unless its VAL arrives in time */
	SEQUENCE_START,	  /* replicates `value` as the next record, on behalf of `requests` */
	SEQUENCE_RESOLVE, /* after a barrier: answers requests[0] if it may have run */
	SEQUENCE_ANSWER,  /* ends requests[0] with `status`, and needs no entry */
	/*
	 * A Raft shard takes RESOLVE, ANSWER and these, all for requests[0] and without an entry.
	 * Each appends entry `index` to the group that starts at `ts`, or does nothing if it
	 * cannot.
	 */
	SEQUENCE_WRITE,	 /* `statement`, on the key of `part` */
	SEQUENCE_RESULT, /* `value`, which is the response */
};

struct sequence_step {
	enum sequence_verb verb;
	const struct sequence_part *part;
	struct op_ts ts; /* of the part or the record */
	struct value value;
	const struct program_statement *statement;
	uint64_t index; /* INSTALL: the version of the record */
	const struct sequence_request *requests;
	uint32_t request_count; /* 0 for an empty record, which serves as a barrier */
	enum status status;
	bool is_live;  /* VALIDATE: the record came by an INV of this view, and is committed */
	bool resolved; /* ANSWER: SEQUENCE_RESOLVE has shown that the request has not run */
};

/* Returns whether the step appends a new update to the log. */
static inline bool sequence_step_logs(const struct sequence_step *step)
{
	return step->verb == SEQUENCE_INSTALL || step->verb == SEQUENCE_START ||
	       step->verb == SEQUENCE_WRITE || step->verb == SEQUENCE_RESULT;
}

#endif
