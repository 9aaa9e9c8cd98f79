/* SPDX-License-Identifier: Apache-2.0 */
/* transaction.h: MULTI, WATCH and the checks before EXEC. sequence.h runs the commands. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H
#define CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H

#include "mgmt/redis/gateway/request.h"

struct watched_key {
	struct watched_key *next;
	struct key key;
	struct cairn_version version; /* zeros if the key was absent */
	struct absence absence;	      /* zeros if it existed */
	struct request *request;      /* the WATCH, until the version is known */
	struct job job;
	struct task task; /* reads an absent key again, with the proof */
	uint8_t text[];
};

/* A connection's transaction state, all zeros when there is no transaction. */
struct transaction {
	bool is_open;
	bool is_refused; /* a command was rejected, so EXEC will abort */
	uint8_t db;	 /* the database after the queued SELECT commands */
	/* The commands are packed (request_pack), because a request is many times their size. */
	struct buffer queued;
	size_t count, bytes; /* bytes as sent by the client */

	struct watched_key *watched;
	uint32_t watched_count;
	uint32_t unread; /* watched keys whose version is being read */
	bool is_lost;	 /* WATCH failed, so EXEC must fail rather than run unprotected */
};

request_function transaction_multi, transaction_exec, transaction_discard, transaction_watch,
	transaction_unwatch;

/* Return true if the key may have changed since WATCH. Call it while the EXEC's task runs. */
bool transaction_is_outdated(const struct watched_key *w, const struct task *t);

/* Queue a copy of the request. Returns false with an error reply if it does not fit. */
bool transaction_add(struct request *r);

/* Update the transaction state after any request on the connection is rejected. */
void transaction_refused(struct request *r);

/* Discard the queued commands and the watch. No EXEC may be running. */
void transaction_clear(struct transaction *t);

#endif
