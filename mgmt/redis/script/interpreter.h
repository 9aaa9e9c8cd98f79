/* SPDX-License-Identifier: Apache-2.0 */
/*
 * interpreter.h: a sandboxed Lua 5.1 interpreter that compiles and runs scripts. It knows nothing
 * about commands or keys, which the host provides (api.h). One thread creates and uses it.
 */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_INTERPRETER_H
#define CAIRN_MGMT_REDIS_SCRIPT_INTERPRETER_H

#include "mgmt/redis/script/api.h"
#include "mgmt/redis/script/runtime.h"
#include "mgmt/redis/script/script.h"

struct interpreter;

struct interpreter_input {
	const struct script *script;
	const struct text *words; /* KEYS, then ARGV */
	uint32_t key_count, argument_count;
	struct api_host *host;
};

/* Returns NULL and sets errno on failure. interpreter_free() accepts NULL. */
struct interpreter *interpreter_new(const char *redis_version);
void interpreter_free(struct interpreter *in);

/* Fill in a new script's flags and code. Returns false with an error reply. */
bool interpreter_compile(struct interpreter *in, struct script *s, struct text source,
			 struct runtime_budget *budget, struct reply *reply);

/*
 * Run a script and append its result or error to the reply. Returns false if the host must discard
 * the script's effects: after a limit, with an error reply, or after cancellation, with no reply.
 */
bool interpreter_run(struct interpreter *in, const struct interpreter_input *input,
		     struct runtime_budget *budget, struct reply *reply);

#endif
