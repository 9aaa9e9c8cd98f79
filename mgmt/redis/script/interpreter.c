/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/interpreter.h"

#include <inttypes.h>

#include "mgmt/redis/script/convert.h"
#include "mgmt/redis/script/globals.h"
#include "replication/core/time_units.h"

#define CHUNK_NAME	 "@user_script"
#define SOURCE_BYTES_MAX (1u << 20)
#define STOPPED		 "ERR the script was stopped and changed nothing: "

struct interpreter {
	struct runtime *runtime;
	lua_State *lua;
	struct api_host *host;
	const char *redis_version;
};

/* A compilation or a run. `function` receives the task as its only argument. */
struct task {
	lua_State *lua;
	lua_CFunction function;
	struct reply *reply;
	const struct interpreter_input *input;
	struct text source;
	struct buffer *code;
};

static void *allocate(void *context, void *memory, size_t old_bytes, size_t bytes)
{
	(void)context;
	(void)old_bytes;
	if (bytes > 0)
		return runtime_realloc(memory, bytes);
	runtime_dealloc(memory);
	return NULL;
}

static void initialize(void *context)
{
	struct interpreter *in = context;

	in->lua = lua_newstate(allocate, NULL);
	globals_open(in->lua);
	api_open(in->lua, &in->host, in->redis_version);
	/* Defining these now saves each run from growing the global table. */
	lua_newtable(in->lua);
	lua_setglobal(in->lua, "KEYS");
	lua_newtable(in->lua);
	lua_setglobal(in->lua, "ARGV");
	globals_protect(in->lua);
	lua_gc(in->lua, LUA_GCCOLLECT, 0);
}

struct interpreter *interpreter_new(const char *redis_version)
{
	struct interpreter *in = buffer_alloc(NULL, sizeof(*in));

	*in = (struct interpreter) { .redis_version = redis_version };
	in->runtime = runtime_new(initialize, in);
	if (in->runtime)
		return in;
	buffer_release(NULL, in, 0);
	return NULL;
}

void interpreter_free(struct interpreter *in)
{
	if (!in)
		return;
	runtime_free(in->runtime);
	buffer_release(NULL, in, 0);
}

static void report_limit(enum runtime_result limit, const struct runtime_budget *budget,
			 struct reply *reply)
{
	switch (limit) {
	case RUNTIME_COMPLETED:
	case RUNTIME_CANCELLED:
		break;
	case RUNTIME_TIME:
		reply_error(reply,
			    STOPPED "it used more than %" PRIu64
				    " ms of CPU time. Do less work per call",
			    budget->cpu_ns / NSEC_PER_MSEC);
		break;
	case RUNTIME_MEMORY:
		reply_error(reply,
			    STOPPED
			    "it used more than %zu MiB of memory. Process less data per call",
			    budget->memory_bytes >> 20);
		break;
	case RUNTIME_STACK:
		reply_error(reply, STOPPED "stack overflow. Use less recursion");
		break;
	case RUNTIME_PATTERN:
		reply_error(reply,
			    STOPPED
			    "a pattern has more than %u of the characters ()?*+-. Use a shorter "
			    "pattern",
			    GLOBALS_PATTERN_DEPTH_MAX);
		break;
	case RUNTIME_REPLY_DEPTH:
		reply_error(reply, "ERR reached lua stack limit"); /* Redis's wording */
		break;
	case RUNTIME_REPLY_SIZE:
		reply_error(reply, STOPPED "a reply exceeds %u MiB. Request less data per call",
			    REPLY_BYTES_MAX >> 20);
		break;
	}
}

static void call_task(void *context)
{
	struct task *t = context;

	/* Tasks catch the script's errors, so only Lua's internal size limits remain. */
	if (lua_cpcall(t->lua, t->function, t) != 0)
		runtime_abort(RUNTIME_MEMORY);
}

static bool perform(struct interpreter *in, struct task *t, struct runtime_budget *budget)
{
	size_t reply_bytes = t->reply->out.bytes;
	bool too_long = t->reply->too_long;

	t->lua = in->lua;
	enum runtime_result result = runtime_run(in->runtime, budget, call_task, t);

	if (result == RUNTIME_COMPLETED)
		return true;
	t->reply->out.bytes = reply_bytes;
	t->reply->too_long = too_long;
	report_limit(result, budget, t->reply);
	return false;
}

/* ---- compilation ---- */

static int append_code(lua_State *lua, const void *data, size_t bytes, void *code)
{
	(void)lua;
	runtime_hold();
	if (bytes > 0)
		buffer_add(code, (struct text) { data, bytes });
	runtime_release();
	return 0;
}

static int reply_compile_error(lua_State *lua, struct reply *reply)
{
	lua_pushfstring(lua, "ERR Error compiling script (new function): %s",
			lua_tostring(lua, -1));
	convert_tag(lua, "err");
	convert_to_reply(lua, reply, false);
	return 0;
}

static int compile(lua_State *lua)
{
	struct task *t = lua_touserdata(lua, 1);

	if (globals_compile(lua, t->source, CHUNK_NAME) != 0)
		return reply_compile_error(lua, t->reply);
	lua_dump(lua, append_code, t->code);
	return 0;
}

bool interpreter_compile(struct interpreter *in, struct script *s, struct text source,
			 struct runtime_budget *budget, struct reply *reply)
{
	struct task t = { .function = compile, .reply = reply, .source = source, .code = &s->code };

	if (source.bytes > SOURCE_BYTES_MAX)
		return reply_error(
			reply, "ERR a script has %zu bytes; the maximum is %u. Pass data in ARGV",
			source.bytes, SOURCE_BYTES_MAX);
	return script_take_shebang(s, &t.source, reply) && perform(in, &t, budget) &&
	       s->code.bytes > 0;
}

/* ---- execution ---- */

/* Turn an uncaught error into an error reply with its location. Upvalue 1 is the SHA-1. */
static int describe_error(lua_State *lua)
{
	lua_Debug frame;

	globals_check_error(lua);
	if (!convert_field(lua, 1, "err", LUA_TSTRING))
		lua_pushfstring(lua, "ERR %s",
				lua_isstring(lua, 1) ? lua_tostring(lua, 1) : "unknown error");
	for (int level = 1; level <= LUAI_MAXCCALLS && lua_getstack(lua, level, &frame); level++) {
		if (!lua_getinfo(lua, "Sl", &frame) || frame.currentline < 0)
			continue;
		lua_pushfstring(lua, "%s script: %s, on %s:%d.", lua_tostring(lua, -1),
				lua_tostring(lua, lua_upvalueindex(1)), frame.source,
				frame.currentline);
		break;
	}
	convert_tag(lua, "err");
	return 1;
}

static void set_array(lua_State *lua, const char *name, const struct text *words, uint32_t count)
{
	lua_createtable(lua, (int)count, 0);
	for (uint32_t i = 0; i < count; i++) {
		convert_push_text(lua, words[i]);
		lua_rawseti(lua, -2, (int)i + 1);
	}
	lua_setglobal(lua, name);
}

static int execute(lua_State *lua)
{
	struct task *t = lua_touserdata(lua, 1);
	const struct interpreter_input *input = t->input;

	set_array(lua, "KEYS", input->words, input->key_count);
	set_array(lua, "ARGV", input->words + input->key_count, input->argument_count);
	lua_pushstring(lua, input->script->sha.hex);
	lua_pushcclosure(lua, describe_error, 1);
	if (globals_load_trusted(lua, buffer_text(&input->script->code), CHUNK_NAME) != 0)
		return reply_compile_error(lua, t->reply);
	if (lua_pcall(lua, 0, 1, -2) == LUA_ERRERR)
		runtime_abort(RUNTIME_STACK);
	convert_to_reply(lua, t->reply, input->host->result.resp3);
	return 0;
}

bool interpreter_run(struct interpreter *in, const struct interpreter_input *input,
		     struct runtime_budget *budget, struct reply *reply)
{
	in->host = input->host;
	return perform(in, &(struct task) { .function = execute, .reply = reply, .input = input },
		       budget);
}
