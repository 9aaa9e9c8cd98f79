/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A random workload of transactions, snapshot reads and single-key operations, and its checks. All
 * slots work on one group of keys, and move to a new group before its history gets long.
 *
 * T-SERIAL: each group's history is strictly serializable, including the reads of aborted attempts.
 * T-VERSION: a value is always seen with the same version and content.
 * T-PROVISIONAL: a value's provisional version matches no guard, and is ordered among the versions
 * of other values like its final one.
 */
#ifndef CAIRN_TESTS_SIM_TXN_LOAD_H
#define CAIRN_TESTS_SIM_TXN_LOAD_H

#include "dataplane/client/core/txn/txn.h"
#include "tests/check/check_txn.h"
#include "tests/sim/rng.h"

#define TXN_LOAD_SLOTS	     6u
#define TXN_LOAD_GROUPS	     12u
#define TXN_LOAD_TAG	     (1ull << 37) /* plus the slot, in single-key operations */
#define TXN_LOAD_PREFIX	     '%'
#define TXN_LOAD_VALUE_BYTES 2048u

struct txn_load_options {
	bool long_keys;			/* one key of each group has the maximum length */
	bool full_values, large_values; /* some values fill a message, or exceed it */
	bool only_txns;			/* no single-key operations */
	bool no_txns;			/* only single-key operations */
	bool code;			/* some transactions have code for the sequencer */
	bool mostly_code;		/* most operations do; needs `code` */
	uint32_t ttl_ms;		/* some values have a TTL up to this, unless it is 0 */
};

struct txn_group {
	uint32_t count, unknown;
	struct check_txn op[CHECK_TXN_OPS_MAX];
	struct op_ts version[CHECK_TXN_OPS_MAX][CHECK_TXN_KEYS]; /* by writing operation */
	struct op_ts provisional[CHECK_TXN_OPS_MAX][CHECK_TXN_KEYS];
	uint16_t latest[CHECK_TXN_KEYS]; /* a value whose version is known, or 0 */
};

struct txn_load_slot {
	struct txn txn; /* first, so that the pointers convert */
	struct txn_load *load;
	struct txn_group *group;
	struct check_txn *op; /* NULL until a transaction decides */
	bool is_tentative;    /* `op` has read writes that were not committed yet */
	uint64_t start_ns;
	enum wire_type type; /* of a single-key operation */
	bool expects_provisional;
	struct txn_key keys[CHECK_TXN_KEYS];
	struct program_statement statements[2 * CHECK_TXN_KEYS];
	uint8_t number[CHECK_TXN_KEYS]; /* of each of those within the group */
	uint8_t name[CHECK_TXN_KEYS][KEY_BYTES_MAX];
	uint8_t value[CHECK_TXN_KEYS][TXN_LOAD_VALUE_BYTES];
};

struct txn_load {
	struct txn_load_options options;
	struct rng rng;
	const uint64_t *now_ns;
	uint32_t current; /* group */
	uint32_t commits, snapshots, verdicts;
	char violation[160]; /* the first one */
	struct txn_load_slot slot[TXN_LOAD_SLOTS];
	struct txn_group group[TXN_LOAD_GROUPS];
};

void txn_load_init(struct txn_load *l, const struct txn_load_options *options, uint64_t seed,
		   const uint64_t *now_ns);

/* Where and how an operation runs. */
struct txn_load_route {
	struct client_core *core;
	struct txn_client *txns;
	uint8_t server;
	uint64_t timeout_ns;
	uint64_t clock_lag_ns; /* the client's clock is this far behind the history's */
};

/* Starts an operation in an idle slot. Returns false when all groups are used up. */
bool txn_load_start(struct txn_load *l, uint32_t slot, const struct txn_load_route *route);

/* Record the end of a transaction, whose tag is its slot, or of a single-key operation. */
void txn_load_end_txn(struct txn_load *l, uint32_t slot);
void txn_load_end_single(struct txn_load *l, const struct client_completion *done);

/* Writes the name of key `index`, counted across all groups, and returns its length. */
uint16_t txn_load_name(const struct txn_load *l, uint32_t index, uint8_t *name);

/* Records the committed state of a key as a final read. `e` may be NULL. */
void txn_load_final(struct txn_load *l, uint32_t index, const struct entry *e);

/* Records a read that ends now, unless the history is long. `keys` is a bitmap. */
void txn_load_observe(struct txn_load *l, uint32_t group, uint8_t keys, const uint16_t *values,
		      uint64_t start_ns);

/* Checks all histories. Returns false if l->violation is set. */
bool txn_load_check(struct txn_load *l);

#endif
