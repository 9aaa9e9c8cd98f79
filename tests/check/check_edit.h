/* SPDX-License-Identifier: Apache-2.0 */
/*
 * check_edit.h: is the history of one key linearizable, with EDITs and deadlines? It has a model of
 * its own of what they mean, and shares no code with the product. The key may vanish at any moment
 * after the earliest time that its deadline allows, and at no other; like all else that happens
 * once, for everybody.
 *
 * An exact search over all orders (Wing and Gong), which remembers where it has been. So histories
 * are short, and few operations have an unknown outcome.
 */
#ifndef CAIRN_TESTS_CHECK_CHECK_EDIT_H
#define CAIRN_TESTS_CHECK_CHECK_EDIT_H
#include "replication/core/edit.h"

#define CHECK_EDIT_OPS_MAX 256u

/* check_text: a value. Of one over VALUE_BYTES_MAX only so many bytes are there. */
struct check_text {
	const uint8_t *data;
	uint32_t bytes;
};

/* One operation. Older kinds of updates are given as the EDITs that they are. */
struct check_edit {
	uint64_t start_ns, end_ns;
	uint8_t outcome; /* enum status */
	bool reads;	 /* a GET: `value` is what it read; else an EDIT */
	uint8_t guard, change, timing;
	struct op_ts expected, ts; /* ts: of the answer */
	struct check_text compare, value;
	int64_t number, result; /* result: the answer's number; of a GET: ms left, 0: no deadline */
	/* IN, FIRST, AT: the key stays until then at least. LATER: so much longer. */
	uint64_t earliest_ns;
	uint64_t longest_ms; /* IN, FIRST, LATER: no more is ever left of it; AT: UINT32_MAX or more
			      */
};

/*
 * check_edits: ops in the order of their starts, CHECK_EDIT_OPS_MAX at most. NULL: it is. Else the
 * operation that no order gets past.
 */
const struct check_edit *check_edits(const struct check_edit *ops, uint32_t count);

#endif
