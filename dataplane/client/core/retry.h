/* SPDX-License-Identifier: Apache-2.0 */
/* Where an operation goes after its server has failed. Internal to the client core. */
#ifndef CAIRN_DATAPLANE_CLIENT_RETRY_H
#define CAIRN_DATAPLANE_CLIENT_RETRY_H

#include "dataplane/client/core/core.h"

struct op;
struct server_session;

/* Handles the timer of an open operation whose deadline has not passed. */
void retry_timer(struct client_core *c, struct op *op);

/* The operation was sent in a session that is lost. `was` and `is` are incarnations. */
void retry_lost(struct client_core *c, struct op *op, struct server_session *ss, uint32_t was,
		uint32_t is);

/*
 * The session has opened, so the server may now report the outcome of updates whose session it had
 * lost. `was` is the incarnation that received them, or 0 if that was another node.
 */
void retry_opened(struct client_core *c, struct server_session *ss, uint32_t was);

/* Another node than before is about to respond in this session. */
void retry_other_node(struct client_core *c, const struct server_session *ss);

/* The server refuses to open the session for which the operation waits. */
void retry_refused(struct client_core *c, struct op *op, enum status status);

/*
 * Interprets a server's response to an open operation. Returns true if the caller must end the
 * operation with *status, which may have changed.
 */
bool retry_result(struct client_core *c, struct op *op, uint8_t server, enum status *status);

/* Schedules a retry after a lock has refused the operation. Returns false if time is up. */
bool retry_locked(struct client_core *c, struct op *op);

/* Returns whether the operation may be sent to another server. */
bool retry_can_move(const struct client_core *c, const struct op *op);

/* Returns `first`, or the next server if new operations of the shard must avoid it. */
uint8_t retry_begins_at(struct client_core *c, uint8_t first, uint32_t shard);

/* Returns how long the server of op->session may be silent before the operation moves on. */
uint64_t retry_patience_ns(const struct client_core *c, const struct op *op);

#endif
