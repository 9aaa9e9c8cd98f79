/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history.h: the operations on one set of keys, and the search for a serial order that explains
 * their replies. Each history has its own keys, which bounds the search.
 */
#ifndef CAIRN_TESTS_GATEWAY_HISTORY_H
#define CAIRN_TESTS_GATEWAY_HISTORY_H

#include "tests/gateway/op.h"

#define HISTORY_OPS_MAX 128u

struct history {
	uint32_t number, count;
	struct op op[HISTORY_OPS_MAX]; /* in the order in which they were sent */
};

/*
 * Report a violation unless the model gives the same replies in some order that respects real time
 * and the order of each connection. An operation of unknown outcome may take effect at any time
 * after it was sent, or never. If the search exceeds its budget, the history counts as undecided.
 */
void history_check(const struct history *h);

void history_free(struct history *h);

#endif
