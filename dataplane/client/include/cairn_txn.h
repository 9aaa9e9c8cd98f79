/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn_txn.h: multi-key transactions and snapshot reads. Include cairn.h, which includes this
 * file.
 */
#ifndef CAIRN_TXN_H
#define CAIRN_TXN_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

#define CAIRN_TXN_KEYS_MAX  1024u    /* distinct keys; also the length of each of the three lists */
#define CAIRN_TXN_BYTES_MAX 1048576u /* total size of the values that one branch writes */

/* Total size of the values that a transaction reads, and of those in its result: 256 MiB. */
#define CAIRN_TXN_READ_BYTES_MAX 268435456u

/* The property of a key that a comparison tests. */
enum cairn_target {
	/* An absent key has version {0,0,0}, so this also tests whether a key exists. */
	CAIRN_TARGET_VERSION = 0,
	/* Compares bytes lexicographically. Never holds for an absent key. */
	CAIRN_TARGET_VALUE = 1,
	/* Compares decimal integers. An absent key counts as 0. Never holds for other values. */
	CAIRN_TARGET_NUMBER = 2,
};

enum cairn_relation {
	CAIRN_EQUAL = 0,
	CAIRN_NOT_EQUAL = 1,
	CAIRN_LESS = 2,
	CAIRN_LESS_EQUAL = 3,
	CAIRN_GREATER = 4,
	CAIRN_GREATER_EQUAL = 5,
};

/* Holds if the key's `target` has this relation to the operand of the same name. */
struct cairn_compare {
	struct cairn_bytes key;
	enum cairn_target target;
	enum cairn_relation relation;
	struct cairn_version version;
	struct cairn_bytes value;
	int64_t number;
};

enum cairn_txn_kind {
	CAIRN_TXN_GET = 1,
	CAIRN_TXN_PUT = 2,
	CAIRN_TXN_DEL = 3,
	CAIRN_TXN_INCR = 4,   /* like cairn_incr */
	CAIRN_TXN_EXPIRE = 5, /* sets or removes the TTL of an existing key */
};

struct cairn_txn_op {
	enum cairn_txn_kind kind;
	struct cairn_bytes key;
	struct cairn_bytes value; /* PUT */
	int64_t delta;		  /* INCR */
	uint64_t ttl_ns;	  /* PUT, EXPIRE: the new TTL, or 0 for none */
};

/* Zero-initialise it. Any list may be empty, but not all three. Submitting copies the data. */
struct cairn_txn_request {
	const struct cairn_compare *compares;
	size_t compare_count;
	const struct cairn_txn_op *then_ops;
	size_t then_count;
	const struct cairn_txn_op *else_ops;
	size_t else_count;
	uint64_t timeout_ns; /* 0 uses the handle's timeout */
};

/* The result of one operation, or one key of cairn_get_many. */
struct cairn_item {
	enum cairn_status status; /* OK, or NOT_FOUND for GET, DEL and EXPIRE */
	/*
	 * The version read. If the transaction has written the key by this point, the key's version
	 * after the transaction. It is {0,0,0} for NOT_FOUND, and if a fault has left it to the
	 * cluster to complete the write.
	 */
	struct cairn_version version;
	struct cairn_bytes value; /* GET; followed by a NUL that is not counted */
	int64_t number; /* INCR: the sum. GET: the remaining TTL, or 0 if there is none. */
};

/* Release it with cairn_txn_result_free. It has items only if the status is CAIRN_OK. */
struct cairn_txn_result {
	enum cairn_status status;
	int succeeded;		  /* nonzero if all comparisons held */
	struct cairn_item *items; /* one for each operation of the executed branch */
	size_t item_count;
	uint32_t failed_op; /* NOT_A_NUMBER, OVERFLOW: the operation's index in its branch */
	uint32_t node;	    /* OLD_RELEASE: the node that refused, or CAIRN_ANY_SERVER */
};

/*
 * A transaction evaluates its comparisons. If all hold, it executes the `then` operations, and
 * otherwise the `else` operations. The operations run in order, and each sees the effects of the
 * earlier ones. The keys may belong to any shards. Transactions, snapshot reads and single-key
 * operations are strictly serializable: each takes effect at one instant during its call.
 *
 * cairn_txn runs a transaction, fills *result and returns its status. CAIRN_OK means that one
 * branch was executed; result->succeeded shows which. After CAIRN_UNKNOWN, either all writes of one
 * branch take effect, possibly later, or none does. Any other status means that nothing has
 * changed:
 *
 *   BAD_REQUEST             an empty key or request, or an invalid enum value, version or TTL
 *   TOO_LARGE               a limit above, or a limit of cairn_put or cairn_put_ttl, was exceeded
 *   NOT_A_NUMBER, OVERFLOW  an INCR failed
 *   BUSY                    other transactions held the keys until the timeout
 *   OLD_RELEASE             the nodes or this library must be upgraded
 *   NO_SPACE, NOT_SERVING, DENIED
 *
 * Releasing the locks can take up to one second beyond the timeout.
 */
enum cairn_status cairn_txn(struct cairn *c, const struct cairn_txn_request *request,
			    struct cairn_txn_result *result);

/*
 * Reads up to CAIRN_TXN_KEYS_MAX keys at one instant. result->items[i] belongs to keys[i]. The
 * values may total CAIRN_TXN_READ_BYTES_MAX. It takes locks only if the keys keep changing.
 */
enum cairn_status cairn_get_many(struct cairn *c, const struct cairn_bytes *keys, size_t count,
				 struct cairn_txn_result *result);

/*
 * The asynchronous forms. After CAIRN_OK, the library owns *result until cairn_poll returns a
 * result of kind CAIRN_TXN with this tag, or until cairn_close. A transaction counts as one
 * operation. It advances only during calls on the handle, so keep polling.
 */
enum cairn_status cairn_submit_txn(struct cairn *c, const struct cairn_txn_request *request,
				   uint64_t tag, struct cairn_txn_result *result);
enum cairn_status cairn_submit_get_many(struct cairn *c, const struct cairn_bytes *keys,
					size_t count, uint64_t tag,
					struct cairn_txn_result *result);

/* Frees the items and their values. It may be called after any status, and repeatedly. */
void cairn_txn_result_free(struct cairn_txn_result *result);

#ifdef __cplusplus
}
#endif

#endif
