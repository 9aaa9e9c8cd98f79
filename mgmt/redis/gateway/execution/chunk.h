/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chunk.h: consecutive commands of one connection that take effect atomically, as one task
 * (store/task.h). Only the data commands run in the task; sequence.h runs the others afterwards.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CHUNK_H
#define CAIRN_MGMT_REDIS_GATEWAY_CHUNK_H

#include "mgmt/redis/gateway/execution/convoy.h"
#include "mgmt/redis/gateway/execution/scope.h"
#include "mgmt/redis/gateway/execution/throttle.h"
#include "mgmt/redis/store/bus.h"

/* Either the packed commands of an EXEC, or requests that are linked through `next`. */
struct commands {
	struct connection *connection;
	bool is_exec;
	struct user *user; /* of the EXEC */
	struct text packed;
	struct request *request;
	uint32_t count;
};

/* Remove and return the first command. The caller frees it if it belongs to an EXEC. */
struct request *chunk_take_command(struct commands *all);

struct chunk {
	void (*done)(struct chunk *c, enum outcome outcome);

	/* Set by chunk_plan(). */
	struct commands commands;
	struct task task;
	bool has_script;

	/* Results. */
	uint32_t ran;	  /* number of leading commands that ran; an EXEC's chunk runs completely */
	bool is_outdated; /* a watched key has changed, so no command ran */
	struct reply results; /* of an EXEC's data commands */

	/* Private. */
	struct scope scope;
	struct bus_waiter census;
	struct convoy_member convoy;
	struct throttle_waiter throttled;
	bool is_throttled; /* the last run was skipped or undone */
	uint64_t work_ns;  /* estimated CPU time of the last run's commands, without scripts */
	uint64_t began_ns;
	uint64_t wait_until_ns; /* deadline for the throttle, per start */
	struct text unreported, unpublished;
};

/* Initialize an empty chunk. chunk_clear() empties it again and frees its memory. */
void chunk_init(struct chunk *c, struct connection *connection);
void chunk_clear(struct chunk *c);

/*
 * Fill the chunk with an EXEC and its watched keys, or with the leading commands of a pipeline that
 * fit in a group (store/task.h). It has at least the first. With `one_key`, only a chunk of one
 * command may have several keys. Returns false if the chunk does not fit in a transaction.
 */
bool chunk_plan(struct chunk *c, struct commands from, bool one_key);

/* Run the chunk and call `done`, possibly before this returns. */
void chunk_start(struct chunk *c);

/*
 * Give the next data command that ran its reply. Returns the channels and messages that it has
 * published, as fields.
 */
struct text chunk_take_result(struct chunk *c, struct request *r);

#endif
