/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks a history of operations on a few keys for strict serializability, by searching for a
 * serial order that respects real time. Values are small numbers, and 0 stands for an absent key.
 */
#ifndef CAIRN_TESTS_CHECK_CHECK_TXN_H
#define CAIRN_TESTS_CHECK_CHECK_TXN_H

#include "replication/core/base.h"

#define CHECK_TXN_KEYS	  4u
#define CHECK_TXN_OPS_MAX 512u
#define CHECK_TXN_EXPIRES 0x8000u /* set in a value that may disappear between two operations */

struct check_txn {
	uint64_t start_ns, end_ns;
	bool unknown; /* it may take effect at any time after its start, or never */
	/* Bitmaps of the keys that it found equal to `seen`, found different, and wrote. */
	uint8_t equal, differs, writes;
	uint16_t seen[CHECK_TXN_KEYS], written[CHECK_TXN_KEYS];
};

/*
 * All keys start absent. Returns NULL if there is a serial order, and otherwise the operation at
 * which the longest partial order ends.
 */
const struct check_txn *check_txns(const struct check_txn *ops, uint32_t count);

#endif
