/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scripts.h: the Lua scripts of lock, cache and rate-limit libraries, known by their SHA1 and done
 * in C. There is no interpreter: others are refused.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_SCRIPTS_H
#define CAIRN_MGMT_REDIS_DATA_SCRIPTS_H

#include "mgmt/redis/data/call.h"

#define SCRIPTS_SHA_BYTES 40u

struct script {
	const char *sha;
	const char *library;
	call_function *run;
	uint8_t argument_count; /* behind the keys, at least */
	bool many_keys;		/* else it has exactly one */
};

/* scripts_at: NULL behind the last one. */
const struct script *scripts_at(size_t index);

/* scripts_key_count: of EVAL or EVALSHA; 0 also where that number is wrong. */
uint32_t scripts_key_count(const struct text *argv, uint32_t argc);

call_function scripts_eval, scripts_load, scripts_exists;

#endif
