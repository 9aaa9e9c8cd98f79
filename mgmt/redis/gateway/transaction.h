/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transaction.h: MULTI, EXEC and WATCH.
 *
 * If a transaction uses one key, its data commands run as a single job and are atomic. Its other
 * commands, such as PUBLISH, follow in order. With several keys, commands run in order and only
 * adjacent commands on the same key are atomic. The first cluster failure ends the transaction.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H
#define CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H

#include "mgmt/redis/gateway/request.h"

enum transaction_watch {
	TRANSACTION_UNWATCHED,
	TRANSACTION_WATCHED,
	TRANSACTION_LOST, /* WATCH failed, so EXEC must fail rather than run unprotected */
};

/* A connection's transaction state, all zeros when there is no transaction. */
struct transaction {
	bool is_open;
	bool is_refused; /* a command was rejected, so EXEC will abort */
	uint8_t db;	 /* the database after the queued SELECT commands */
	/* The commands are packed (request_pack), because a request is many times their size. */
	struct buffer queued;
	size_t count, bytes; /* bytes as sent by the client */

	enum transaction_watch watch;
	struct buffer watched;
	uint8_t watched_db;
	struct cairn_version version;

	/* State of a running EXEC. */
	struct request *exec;
	struct request *step;	/* the command in progress, or NULL */
	struct text rest;	/* the packed commands after it */
	struct text group;	/* the packed commands that the job covers */
	struct reply results;	/* the result of each data command in the group */
	struct text unreported; /* the part of `results` that EXEC's reply still lacks */
	struct job job;
	bool is_guarded, is_outdated, waits, runs;
};

request_function transaction_multi, transaction_exec, transaction_discard, transaction_watch,
	transaction_unwatch;

/* Queue a copy of the request. Returns false with an error reply if it does not fit. */
bool transaction_add(struct request *r);

/* Update the transaction state after any request on the connection is rejected. */
void transaction_refused(struct request *r);

/* Discard the queued commands and the watch. No EXEC may be running. */
void transaction_clear(struct transaction *t);

#endif
