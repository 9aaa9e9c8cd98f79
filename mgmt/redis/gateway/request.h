/* SPDX-License-Identifier: Apache-2.0 */
/* request.h: one client command, from its parsed arguments to its reply. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_REQUEST_H
#define CAIRN_MGMT_REDIS_GATEWAY_REQUEST_H

#include "mgmt/redis/gateway/command.h"
#include "mgmt/redis/resp/query.h"
#include "mgmt/redis/store/task.h"

struct connection;
struct gateway;
struct request;

typedef void request_function(struct request *r);

struct request {
	struct request *next;
	struct gateway *gateway;
	struct connection *connection;
	const struct command *command; /* NULL for an unknown command */
	request_function *ended;       /* the owner's completion callback */
	void *owner;		       /* for `ended` */
	struct user *user;	       /* a reference, or NULL; see request_user() */
	struct reply reply;
	struct job job;
	enum outcome outcome;
	bool done;
	bool changed;	  /* the command is known to have changed something */
	bool silent;	  /* CLIENT REPLY suppresses the reply */
	bool one_key;	  /* the command refers to exactly one distinct key */
	bool is_indirect; /* a direct read of it has failed */
	bool has_flushed; /* a run of this script has reported a flush */
	uint8_t db, target_db;
	uint32_t key_count;	   /* 0 if the arity is wrong */
	size_t query_bytes, bytes; /* size on the wire, and size of this allocation */
	uint64_t began_ns;	   /* see meter.h */
	uint32_t keys_found;	   /* keys that existed after the last run */
	uint32_t argc;
	struct text argv[];
};

/* Create a request from a complete, non-empty query, charged to the connection. */
struct request *request_new(struct connection *c, const struct query *q, const uint8_t *input);
void request_free(struct request *r);

/*
 * request_pack() appends a compact form of a located request. request_unpack() recreates the one at
 * the start of *rest and advances *rest. Its arguments point into the packed bytes.
 */
void request_pack(const struct request *r, struct buffer *out);
struct request *request_unpack(struct connection *c, struct text *rest);

/* Create a located request that borrows its arguments. */
struct request *request_from_argv(struct connection *c, uint8_t db, const struct text *argv,
				  uint32_t argc);

/* Identify the request's keys, given the selected database. */
void request_locate(struct request *r, uint8_t db);
struct key request_key(const struct request *r, uint32_t index);

/* Return how a data command uses one of its keys. */
struct task_use request_use(const struct request *r, uint32_t index);

/* Return true for the commands that run, compile or look up scripts. They get a scope (scope.h). */
static inline bool request_is_script(const struct request *r)
{
	return (r->command->categories >> COMMAND_SCRIPTING & 1) && r->command->run;
}

/* Return the connection's user. Scripts and EXEC keep the rules that first authorized them. */
const struct user *request_user(const struct request *r);

/* Check the size of each key. Returns false with an error reply. */
bool request_has_valid_keys(struct request *r);

/* Check the syntax, the ACL and the connection's share and state. Returns false with an error
 * reply. */
bool request_is_allowed(struct request *r);

/* Start the request. `ended` is called when the reply is ready, possibly before this returns. */
void request_begin(struct request *r);

/* Complete the request, which may free it. A failed outcome replaces the reply. */
void request_finish(struct request *r, enum outcome outcome);

/* Prepare a call with one item per key, or with `only` for all keys if `items` is NULL. */
struct call request_call(struct request *r, struct item *only, struct item **items);

/* Run the command on one item, replacing any earlier reply. Returns the size of the reply. */
size_t request_run(struct request *r, struct item *only);

request_function request_unknown_subcommand;

#endif
