/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the input of `cairnctl kv txn`. docs/guides/transactions.md defines the syntax. */
#ifndef CAIRN_MGMT_KV_TXN_SCRIPT_H
#define CAIRN_MGMT_KV_TXN_SCRIPT_H

#include <stdbool.h>

#include "dataplane/client/include/cairn_lease.h"

struct txn_script {
	struct cairn_txn_request request;
	struct cairn_compare compares[CAIRN_TXN_KEYS_MAX];
	struct cairn_txn_op then_ops[CAIRN_TXN_KEYS_MAX], else_ops[CAIRN_TXN_KEYS_MAX];
	uint64_t lease; /* to which the operations attach keys, or 0 */
	unsigned line;	/* of the error */
	char error[256];
};

/*
 * Parses `text`, which is followed by a NUL, in place. The request then points into it. Returns
 * false if it is invalid.
 */
bool txn_script_parse(struct txn_script *script, char *text, size_t bytes);

/* Returns "get", "put" and so on. */
const char *txn_script_verb(const struct cairn_txn_op *op);

#endif
