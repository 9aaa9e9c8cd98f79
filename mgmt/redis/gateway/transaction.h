/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transaction.h: MULTI, EXEC and WATCH. Commands on one key are one job of its queue, and so take
 * effect as a whole; the others of that EXEC, such as PUBLISH, follow in order. On several keys all
 * are done in order, neighbours on the same key as a whole, and the first that the cluster fails
 * ends it.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H
#define CAIRN_MGMT_REDIS_GATEWAY_TRANSACTION_H

#include "mgmt/redis/gateway/request.h"

enum transaction_watch {
	TRANSACTION_UNWATCHED,
	TRANSACTION_WATCHED,
	TRANSACTION_LOST, /* a WATCH has failed: whoever sends EXEC all the same is not protected */
};

/* Of a connection. Zeros: there is none. */
struct transaction {
	bool is_open;
	bool is_refused; /* one of its commands was */
	uint8_t db;	 /* as its SELECTs will leave it */
	struct request *first, *last;
	size_t count, bytes;

	enum transaction_watch watch;
	struct buffer watched;
	uint8_t watched_db;
	struct cairn_version version;

	/* While EXEC is under way. */
	struct request *exec;
	struct request *step, *group_end; /* the next one; behind those that the job is for */
	struct job job;
	bool is_guarded, is_outdated, waits, runs;
};

request_function transaction_multi, transaction_exec, transaction_discard, transaction_watch,
	transaction_unwatch;

/* transaction_add: the request is the transaction's from here on. false: it has an error instead.
 */
bool transaction_add(struct request *r);

/* transaction_refused: this request of its connection was, for whatever reason. */
void transaction_refused(struct request *r);

/* transaction_clear: with what is watched; no EXEC is under way. */
void transaction_clear(struct transaction *t);

#endif
