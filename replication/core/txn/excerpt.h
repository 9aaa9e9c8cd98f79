/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An excerpt is the write of one key in a committed transaction's records. It lets a client read
 * that key without permission for the transaction's other keys (docs/design/transactions.md).
 * A committed record never changes, so any node that stores it can respond without a lease.
 *
 * The request is a multi-get (get_many.h) whose routing key is the record. Its list has the key,
 * and optionally a ticket. The response is empty apart from its multi-get header if the node lacks
 * the record or rejects the ticket. Otherwise the header is followed by:
 *
 *   without a ticket  the record's item for the key without its key and value, or zeros if there
 *                     is none; then a ticket for the start of the value. A main record that has
 *                     lists gives only a u8 with their number, and the client asks each in turn.
 *   with a ticket     the bytes at the ticket's offset, at most up to the end of the value
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_EXCERPT_H
#define CAIRN_REPLICATION_CORE_TXN_EXCERPT_H

#include "replication/core/txn/get_many.h"
#include "replication/core/txn/record.h"

#define EXCERPT_LISTS_BYTES 1u

/* Offsets count through the records of values if there are any, and otherwise in the main one. */
struct excerpt_ticket {
	uint32_t offset; /* the client advances it; the node has signed all other fields */
	uint32_t start, end;
	uint32_t is_split;
	uint8_t signature[16];
};

_Static_assert(sizeof(struct excerpt_ticket) == 32, "it is sent as it is stored");

/* Returns the record that holds the byte at the ticket's offset. */
static inline enum lock_record excerpt_record(const struct excerpt_ticket *t)
{
	return t->is_split ? LOCK_RECORD_VALUES + t->offset / BODY_BYTES_MAX : LOCK_RECORD_MAIN;
}

#endif
