/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Cancels a forwarded update that a full leader will not append. A copy of the update may still be
 * in a log or in the network, so only the log can decide. A cancellation is an entry with the same
 * request ID and the outcome NO_SPACE. The session table executes whichever entry comes first.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_CANCEL_H
#define CAIRN_REPLICATION_RAFT_SHARD_CANCEL_H

#include "replication/raft_shard/raft_shard_priv.h"

#define CANCEL_VALUE	   "NO_SPACE"
#define CANCEL_VALUE_BYTES (sizeof(CANCEL_VALUE) - 1)

/* A cancellation is a CAS that cannot match, so it changes no key in any release. */
static inline bool command_is_cancellation(const struct command *c)
{
	return c->type == WIRE_CAS && c->expected == WIRE_NEVER &&
	       c->value_bytes == CANCEL_VALUE_BYTES &&
	       memcmp(c->value, CANCEL_VALUE, CANCEL_VALUE_BYTES) == 0;
}

/* Turns a command into its cancellation. */
void cancel_command(struct command *c);

/*
 * Replaces the update's entry with its cancellation. Does nothing unless all data nodes are
 * reachable and have sent a HELLO in their current incarnation.
 */
void cancel_update(struct replica *r, struct pending_request *k);

#endif
