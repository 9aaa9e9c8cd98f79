/* SPDX-License-Identifier: Apache-2.0 */
/* op.h: a client's atomic operation, which is a command, a script, a transaction or a WATCH. */
#ifndef CAIRN_TESTS_GATEWAY_OP_H
#define CAIRN_TESTS_GATEWAY_OP_H

#include "mgmt/redis/resp/buffer.h"
#include "tests/gateway/run.h"

#define OP_KEYS_MAX	   5u /* in a history */
#define OP_FIELDS	   2u /* in a hash */
#define OP_STEPS_MAX	   (3 * OP_KEYS_MAX)
#define OP_STEP_KEYS_MAX   3u
#define OP_VALUE_BYTES_MAX 20000u

/* Commands that only read come first. */
enum verb {
	VERB_GET,
	VERB_STRLEN,
	VERB_EXISTS,
	VERB_MGET,
	VERB_PTTL,
	VERB_HMGET,
	VERB_SET,
	VERB_SET_NX,
	VERB_SET_XX,
	VERB_SET_PX,
	VERB_SET_KEEPTTL,
	VERB_GETSET,
	VERB_GETDEL,
	VERB_APPEND,
	VERB_INCRBY,
	VERB_DEL,
	VERB_MSET,
	VERB_MSETNX,
	VERB_RENAME,
	VERB_RENAMENX,
	VERB_COPY,
	VERB_PEXPIRE,
	VERB_PEXPIREAT,
	VERB_PERSIST,
	VERB_HSET,
	VERB_HINCRBY,
	VERB_HDEL,
	VERBS
};

/* One data command. */
struct step {
	enum verb verb;
	uint8_t key[OP_STEP_KEYS_MAX], key_count;
	uint8_t field;
	uint32_t number;      /* unique in the seed; identifies the value, or is the increment */
	uint32_t value_bytes; /* the value is padded to this length; 0 for a decimal number */
	uint32_t ms;	      /* a TTL, or the virtual time of an expiry */

	uint8_t script_steps; /* if not 0, a script runs this many steps, starting with this one */
	uint8_t declared;     /* bitmap of the keys that this script declares */
	uint8_t guard;	      /* if not 0, the script skips this step unless key guard - 1 exists */
};

enum op_kind { OP_PLAIN, OP_EXEC, OP_WATCH, OP_UNWATCH };
enum op_result { OP_PENDING, OP_OK, OP_ABORTED, OP_REFUSED, OP_UNKNOWN };

struct op {
	enum op_kind kind;
	struct step step[OP_STEPS_MAX]; /* a WATCH has one, for its keys */
	uint8_t step_count;
	const struct op *watch; /* that guards this EXEC, or NULL */

	uint32_t history, index;
	uint32_t connection, pipeline; /* both are unique in the seed */
	uint64_t began_ns, ended_ns;
	enum op_result result;
	struct buffer reply;   /* of the last command */
	uint32_t replies_left; /* an EXEC also has replies to MULTI and the queued commands */
	struct op *next;       /* of its connection, while it is pending */
};

/* Return the value that the step writes to its key number i. It is valid until the next call. */
struct text op_value(const struct step *s, uint32_t i);

/* Return the bitmap of the keys that the operation may use. */
uint8_t op_keys(const struct op *op);

/* Return true if the operation is a script or contains a command that may write. */
bool op_may_write(const struct op *op);

/* Append the operation's commands in RESP, and return their number. */
uint32_t op_encode(const struct op *op, struct buffer *out);

/* Return a line that shows the operation and any reply. It is valid until the next call. */
const char *op_describe(const struct op *op);

#endif
