/* SPDX-License-Identifier: Apache-2.0 */
/* Translates a struct cairn_txn_request into a transaction for the coordinator, without I/O. */
#ifndef CAIRN_DATAPLANE_CLIENT_TXN_PROGRAM_H
#define CAIRN_DATAPLANE_CLIENT_TXN_PROGRAM_H

#include "dataplane/client/core/txn/txn.h"
#include "dataplane/client/include/cairn.h"

/*
 * Validates and copies the request, and initialises *result. Returns NULL if result->status is not
 * CAIRN_OK.
 */
struct txn *txn_program_create(const struct cairn_txn_request *request,
			       struct cairn_txn_result *result);

/* Also accepts CAIRN_ATTACH. Such a write has EDIT_AT, and the caller must set its mark. */
struct txn *txn_program_create_leased(const struct cairn_txn_request *request,
				      struct cairn_txn_result *result);

/* Returns whether txn_program_create made the transaction. */
bool txn_is_program(const struct txn *t);

/* Completes the result according to t->status, and frees the transaction. */
void txn_program_finish(struct txn *t);

#endif
