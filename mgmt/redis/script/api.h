/* SPDX-License-Identifier: Apache-2.0 */
/* api.h: the `redis` table and math.random, through which a script reaches its host. */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_API_H
#define CAIRN_MGMT_REDIS_SCRIPT_API_H

#include "mgmt/redis/resp/reply.h"

struct lua_State;

enum api_permission { API_DENIED, API_ALLOWED, API_UNKNOWN_COMMAND };

/*
 * The host of one run. Its callbacks are never interrupted, and their arguments are valid only
 * during the call.
 */
struct api_host {
	/* Run a command and write its reply to `result`. Returning false cancels the run. */
	bool (*call)(struct api_host *h, const struct text *argv, uint32_t argc);
	enum api_permission (*check)(struct api_host *h, const struct text *argv, uint32_t argc);
	struct reply result; /* the script sets resp3; the host frees the buffer */
	uint64_t random;     /* the state of math.random */
};

/* During a run, *host must point to its host. The version has the form "7.0.15". */
void api_open(struct lua_State *lua, struct api_host **host, const char *redis_version);

#endif
