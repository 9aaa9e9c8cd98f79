/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A program is a whole transaction as a client sends it to the sequencer
 * (docs/design/transactions.md). It is the value of a WIRE_TXN request:
 *
 *   0  u16 keys   2  u16 comparisons   4  u16 then-operations   6  u16 else-operations
 *   8  u64 the sender's hold, or 0   16  u8 enum program_mode
 *  17  the keys, each as a u16 length and its bytes; then the three lists of statements
 *
 * Statement:
 *
 *   0  u8 enum program_kind   1  u8 argument   2  u16 index of the key   4  u32 value bytes
 *   8  u64 number   16  u64 extra   24  the value
 *
 * The response has the status OK and a value that starts with an i64 summary. If the summary says
 * so, details follow, one for each operation that has something to report:
 *
 *   0  u16 index in the branch   2  u8 status   3  u16 value bytes   5  i64 number
 *  13  u64 version   21  u32 writer   25  the value
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_PROGRAM_H
#define CAIRN_REPLICATION_CORE_TXN_PROGRAM_H

#include "replication/core/edit.h"

#define PROGRAM_BYTES_MAX	  65536u
#define PROGRAM_KEYS_MAX	  1024u
#define PROGRAM_HEAD_BYTES	  17u
#define PROGRAM_KEY_BYTES	  2u /* in addition to the key itself */
#define PROGRAM_STATEMENT_BYTES	  24u
#define PROGRAM_DETAIL_BYTES	  25u
#define PROGRAM_DETAILS_BYTES_MAX (VALUE_BYTES_MAX - 8u)
#define PROGRAM_VERSION_MAX	  ((1ull << 57) - 1)

/* Responses after which the program has not run and never will. */
#define PROGRAM_REDIRECTED STATUS_NOT_FOUND /* the version is the sequencer's node ID + 1 */
#define PROGRAM_DECLINED   STATUS_TOO_LARGE /* the transaction needs locks */

/* In OPENED, with WIRE_KNOWS_TXN: each shard's leader runs the programs on that shard's keys. */
#define WIRE_KNOWS_SHARD_TXN 0x10u

enum program_mode {
	PROGRAM_RUN,  /* runs the statements, and ends the sender's hold */
	PROGRAM_HOLD, /* briefly postpones all other updates of the keys; has no statements */
	PROGRAM_FREE, /* only ends the sender's hold */
	PROGRAM_MODE_COUNT
};

enum program_kind {
	/* Comparisons. The argument is a bitmap of the PROGRAM_ORDER bits for which they hold. */
	PROGRAM_IF_VERSION, /* number, extra: version and writer, both 0 for an absent key */
	PROGRAM_IF_VALUE,   /* never holds for an absent key */
	PROGRAM_IF_NUMBER,  /* an absent key counts as 0; never holds for text */
	/* Operations. The argument is an enum edit_timing, and `extra` is its time in ms. */
	PROGRAM_GET,
	PROGRAM_PUT,
	PROGRAM_DELETE,
	PROGRAM_ADD, /* number: the increment */
	PROGRAM_TOUCH,
	PROGRAM_KIND_COUNT
};

#define PROGRAM_LESS	0x01u
#define PROGRAM_EQUAL	0x02u
#define PROGRAM_GREATER 0x04u
#define PROGRAM_QUIET	0x80u /* in the argument of an operation: do not report NOT_FOUND */

struct program_statement {
	uint8_t kind, argument;
	uint16_t key;
	uint32_t value_bytes;
	uint64_t number, extra;
	const uint8_t *value;
};

struct program_head {
	uint16_t keys, compares, thens, elses;
	uint64_t hold;
	uint8_t mode;
};

/*
 * A status of NOT_A_NUMBER or OVERFLOW is the only detail, and the program has changed nothing.
 * For a GET, `number` is the remaining TTL in ms. For an ADD, it is the sum.
 */
struct program_detail {
	uint16_t index, value_bytes;
	uint8_t status;
	int64_t number;
	struct op_ts version;
	const uint8_t *value;
};

/* Each of these encodes one item at `out`, and returns the address after it. */
uint8_t *program_put_head(uint8_t *out, const struct program_head *head);
uint8_t *program_put_key(uint8_t *out, const uint8_t *key, uint16_t key_bytes);
uint8_t *program_put_statement(uint8_t *out, const struct program_statement *s);
uint8_t *program_put_detail(uint8_t *out, const struct program_detail *d);

/* Validates a program from the network. The three functions below need a valid one. */
bool program_is_valid(const uint8_t *data, uint32_t bytes);

/* Each of these decodes one item at `in`, and returns the address after it. */
const uint8_t *program_get_head(const uint8_t *in, struct program_head *ret);
const uint8_t *program_get_key(const uint8_t *in, const uint8_t **ret_key, uint16_t *ret_bytes);
const uint8_t *program_get_statement(const uint8_t *in, struct program_statement *ret);

/* Decodes the detail at *offset and advances past it. Returns false if it is truncated. */
bool program_get_detail(const uint8_t *data, uint32_t bytes, uint32_t *offset,
			struct program_detail *ret);

static inline enum edit_timing program_timing(const struct program_statement *s)
{
	return (enum edit_timing)(s->argument & ~PROGRAM_QUIET);
}

/*
 * The summary holds the version of all keys that the program wrote, and the branch. Its writer is
 * that of the response. Every node records the summary for retries, but may evict the details.
 *
 * With WIRE_KNOWS_SHARD_TXN, it is the version of the branch's first write statement, and each
 * further one has the next version. PROGRAM_NOT_RUN then stands for PROGRAM_DECLINED.
 */
#define PROGRAM_NOT_RUN	 0u
#define PROGRAM_DETAILED (0x29ull << 58)

static inline uint64_t program_summary(uint64_t version, bool succeeded, bool detailed)
{
	return (detailed ? PROGRAM_DETAILED : 0) | version << 1 | succeeded;
}

static inline bool program_is_detailed(uint64_t summary)
{
	return summary >> 58 == PROGRAM_DETAILED >> 58;
}

static inline uint64_t program_version(uint64_t summary)
{
	return summary >> 1 & PROGRAM_VERSION_MAX;
}

#endif
