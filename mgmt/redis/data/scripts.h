/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scripts.h: C implementations of the Lua scripts that common lock, cache and rate-limit libraries
 * send, identified by SHA1. The gateway has no Lua interpreter and rejects other scripts.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_SCRIPTS_H
#define CAIRN_MGMT_REDIS_DATA_SCRIPTS_H

#include "mgmt/redis/data/call.h"

#define SCRIPTS_SHA_BYTES 40u

struct script {
	const char *sha;
	const char *library;
	call_function *run;
	uint8_t argument_count; /* minimum number of arguments after the keys */
	bool many_keys;		/* if false, the script takes exactly one key */
};

/* Iterate over the supported scripts. Returns NULL past the end. */
const struct script *scripts_at(size_t index);

/* Return the numkeys argument of EVAL or EVALSHA, or 0 if it is invalid. */
uint32_t scripts_key_count(const struct text *argv, uint32_t argc);

call_function scripts_eval, scripts_load, scripts_exists;

#endif
