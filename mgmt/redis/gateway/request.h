/* SPDX-License-Identifier: Apache-2.0 */
/* request.h: one command of a client, from its words to its reply. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_REQUEST_H
#define CAIRN_MGMT_REDIS_GATEWAY_REQUEST_H

#include "mgmt/redis/gateway/command.h"
#include "mgmt/redis/resp/query.h"
#include "mgmt/redis/store/queue.h"

struct connection;
struct gateway;
struct request;

typedef void request_function(struct request *r);

struct request {
	struct request *next;
	struct gateway *gateway;
	struct connection *connection;
	const struct command *command; /* NULL: there is none of that name */
	request_function *ended;       /* its owner's */
	struct reply reply;
	struct job job;
	enum outcome outcome;
	bool done;
	bool changed; /* something, as far as is known */
	bool silent;  /* CLIENT REPLY */
	bool one_key; /* it has keys, and all are the same */
	uint8_t db, target_db;
	uint32_t key_count;	   /* 0 also if its words are too few or too many */
	size_t query_bytes, bytes; /* as it came; with this structure */
	uint32_t argc;
	struct text argv[];
};

/* request_new: of a whole query with words, on the connection's account. */
struct request *request_new(struct connection *c, const struct query *q, const uint8_t *input);
void request_free(struct request *r);

/* request_locate: finds its keys, in this database. */
void request_locate(struct request *r, uint8_t db);
struct key request_key(const struct request *r, uint32_t index);

/* request_is_allowed: now, on its connection. If not, it has the error as its reply. */
bool request_is_allowed(struct request *r);

/* request_begin: `ended` is called when it has its reply, perhaps at once. */
void request_begin(struct request *r);

/* request_finish: with OUTCOME_OK its reply stays. It may be freed by this. */
void request_finish(struct request *r, enum outcome outcome);

/* request_call: its command on the item that all its keys are, or with `items` on those. */
struct call request_call(struct request *r, struct item *only, struct item **items);

/* request_run: that, with a reply of its own; returns its bytes. */
size_t request_run(struct request *r, struct item *only, struct item **items);

request_function request_unknown_subcommand;

/* request_refuse_keys: the reply to a change of several keys, with [redis] exec = "one-key". */
void request_refuse_keys(struct reply *reply);

#endif
