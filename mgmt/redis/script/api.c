/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/api.h"

#include <lauxlib.h>
#include <math.h>

#include "mgmt/redis/script/convert.h"
#include "mgmt/redis/script/runtime.h"
#include "mgmt/redis/script/script.h"

enum { LEVEL_DEBUG, LEVEL_VERBOSE, LEVEL_NOTICE, LEVEL_WARNING };
enum { REPL_NONE, REPL_AOF, REPL_REPLICA, REPL_ALL };

static struct api_host *host_of(lua_State *lua)
{
	return *(struct api_host **)lua_touserdata(lua, lua_upvalueindex(1));
}

/* The error messages in this file use Redis's wording. */
static int push_error(lua_State *lua, const char *message)
{
	lua_pushfstring(lua, "ERR %s", message);
	convert_tag(lua, "err");
	return 1;
}

static int raise_error(lua_State *lua, const char *message)
{
	push_error(lua, message);
	return lua_error(lua);
}

/* ---- commands ---- */

/* Return the arguments in garbage-collected memory, or push an error and return NULL. */
static const struct text *take_arguments(lua_State *lua, int count)
{
	struct text *argv = lua_newuserdata(lua, (size_t)count * sizeof(*argv));
	char digits[CONVERT_NUMBER_BYTES];

	if (count == 0) {
		push_error(lua, "Please specify at least one argument for this redis lib call");
		return NULL;
	}
	for (int i = 1; i <= count; i++) {
		if (lua_type(lua, i) == LUA_TNUMBER) { /* Lua itself would keep only 14 digits */
			convert_push_text(lua, convert_number(lua_tonumber(lua, i), digits));
			lua_replace(lua, i);
		} else if (!lua_isstring(lua, i)) {
			push_error(lua,
				   "Lua redis lib command arguments must be strings or integers");
			return NULL;
		}
		argv[i - 1] = convert_text(lua, i);
	}
	return argv;
}

/* Push the command's reply. Returns false if it is an error. */
static bool run_command(lua_State *lua)
{
	struct api_host *h = host_of(lua);
	int count = lua_gettop(lua);
	const struct text *argv = take_arguments(lua, count);

	if (!argv)
		return false;
	runtime_hold();
	reply_clear(&h->result);
	if (!h->call(h, argv, (uint32_t)count))
		runtime_abort(RUNTIME_CANCELLED);
	runtime_release();
	if (h->result.too_long)
		runtime_abort(RUNTIME_REPLY_SIZE);
	struct text encoded = buffer_text(&h->result.out);

	lua_settop(lua, 0);
	convert_from_reply(lua, &encoded);
	return !reply_is_error(&h->result);
}

static int call(lua_State *lua)
{
	return run_command(lua) ? 1 : lua_error(lua);
}

static int protected_call(lua_State *lua)
{
	run_command(lua);
	return 1;
}

static int check_permission(lua_State *lua)
{
	struct api_host *h = host_of(lua);
	int count = lua_gettop(lua);
	const struct text *argv = take_arguments(lua, count);

	if (!argv)
		return lua_error(lua);
	runtime_hold();
	enum api_permission permission = h->check(h, argv, (uint32_t)count);

	runtime_release();
	if (permission == API_UNKNOWN_COMMAND)
		return raise_error(lua, "Invalid command passed to redis.acl_check_cmd()");
	lua_pushboolean(lua, permission == API_ALLOWED);
	return 1;
}

static int set_protocol(lua_State *lua)
{
	lua_Integer version = lua_tointeger(lua, 1);

	if (lua_gettop(lua) != 1)
		return raise_error(lua, "redis.setresp() requires one argument.");
	if (version != 2 && version != 3)
		return raise_error(lua, "RESP version must be 2 or 3.");
	host_of(lua)->result.resp3 = version == 3;
	return 0;
}

/* ---- helpers ---- */

static int status_reply(lua_State *lua)
{
	if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
		return push_error(lua, "wrong number or type of arguments");
	convert_tag(lua, "ok");
	return 1;
}

/* The first of several words is the error code. */
static int error_reply(lua_State *lua)
{
	if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
		return push_error(lua, "wrong number or type of arguments");
	const char *given = lua_tostring(lua, 1);
	struct text message = text_of(given + (given[0] == '-'));

	while (message.bytes > 0 && strchr("\r\n", message.data[message.bytes - 1]))
		message.bytes--;
	lua_pushstring(lua, strchr(given, ' ') ? "" : "ERR ");
	convert_push_text(lua, message);
	lua_concat(lua, 2);
	convert_tag(lua, "err");
	return 1;
}

static int sha1_hex(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return raise_error(lua, "wrong number of arguments");
	struct text input = convert_text(lua, 1);

	runtime_hold();
	struct script_sha sha = script_sha_of(input);

	runtime_release();
	lua_pushstring(lua, sha.hex);
	return 1;
}

/* ---- functions that have no effect in Cairn ---- */

/* A message could come from a speculative run, so it is discarded. */
static int log_message(lua_State *lua)
{
	if (lua_gettop(lua) < 2)
		return raise_error(lua, "redis.log() requires two arguments or more.");
	if (!lua_isnumber(lua, 1))
		return raise_error(lua, "First argument must be a number (log level).");
	if (lua_tointeger(lua, 1) < LEVEL_DEBUG || lua_tointeger(lua, 1) > LEVEL_WARNING)
		return raise_error(lua, "Invalid debug level.");
	return 0;
}

static int set_replication(lua_State *lua)
{
	if (lua_gettop(lua) != 1 || (lua_tointeger(lua, 1) & ~REPL_ALL))
		return raise_error(lua,
				   "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, "
				   "REPL_ALL or REPL_NONE.");
	return 0;
}

static int replicate_commands(lua_State *lua)
{
	lua_pushboolean(lua, true);
	return 1;
}

static int debug(lua_State *lua)
{
	(void)lua;
	return 0;
}

/* ---- random numbers: POSIX lrand48(), so that a seed gives the same sequence as in Redis ---- */

static int random_seed(lua_State *lua)
{
	host_of(lua)->random = (uint64_t)luaL_checkinteger(lua, 1) << 16 | 0x330e;
	return 0;
}

static int random_number(lua_State *lua)
{
	struct api_host *h = host_of(lua);
	int count = lua_gettop(lua);

	if (count > 2)
		return luaL_error(lua, "wrong number of arguments");
	h->random = h->random * 0x5deece66d + 11;
	double number = (double)((h->random >> 17 & INT32_MAX) % INT32_MAX) / INT32_MAX;

	if (count > 0) {
		double low = count == 2 ? luaL_checkint(lua, 1) : 1;
		double high = luaL_checkint(lua, count);

		luaL_argcheck(lua, low <= high, count, "interval is empty");
		number = low + floor(number * (high - low + 1));
	}
	lua_pushnumber(lua, number);
	return 1;
}

/* ---- registration ---- */

static void add_function(lua_State *lua, struct api_host **host, const char *name, lua_CFunction f)
{
	lua_pushlightuserdata(lua, host);
	lua_pushcclosure(lua, f, 1);
	lua_setfield(lua, -2, name);
}

static void add_constant(lua_State *lua, const char *name, int64_t value)
{
	lua_pushinteger(lua, value);
	lua_setfield(lua, -2, name);
}

static void add_version(lua_State *lua, const char *version)
{
	int64_t number = 0, part;

	for (struct text rest = text_of(version); text_integer(text_split(&rest, '.'), &part);)
		number = number << 8 | part;
	add_constant(lua, "REDIS_VERSION_NUM", number);
	lua_pushstring(lua, version);
	lua_setfield(lua, -2, "REDIS_VERSION");
}

void api_open(lua_State *lua, struct api_host **host, const char *redis_version)
{
	lua_newtable(lua);
	add_function(lua, host, "call", call);
	add_function(lua, host, "pcall", protected_call);
	add_function(lua, host, "acl_check_cmd", check_permission);
	add_function(lua, host, "setresp", set_protocol);
	add_function(lua, host, "status_reply", status_reply);
	add_function(lua, host, "error_reply", error_reply);
	add_function(lua, host, "sha1hex", sha1_hex);
	add_function(lua, host, "log", log_message);
	add_function(lua, host, "set_repl", set_replication);
	add_function(lua, host, "replicate_commands", replicate_commands);
	add_function(lua, host, "debug", debug);
	add_function(lua, host, "breakpoint", debug);
	add_constant(lua, "LOG_DEBUG", LEVEL_DEBUG);
	add_constant(lua, "LOG_VERBOSE", LEVEL_VERBOSE);
	add_constant(lua, "LOG_NOTICE", LEVEL_NOTICE);
	add_constant(lua, "LOG_WARNING", LEVEL_WARNING);
	add_constant(lua, "REPL_NONE", REPL_NONE);
	add_constant(lua, "REPL_AOF", REPL_AOF);
	add_constant(lua, "REPL_SLAVE", REPL_REPLICA);
	add_constant(lua, "REPL_REPLICA", REPL_REPLICA);
	add_constant(lua, "REPL_ALL", REPL_ALL);
	add_version(lua, redis_version);
	lua_pushvalue(lua, -1);
	lua_setglobal(lua, "server"); /* Valkey's name */
	lua_setglobal(lua, "redis");

	lua_getglobal(lua, "math");
	add_function(lua, host, "random", random_number);
	add_function(lua, host, "randomseed", random_seed);
	lua_pop(lua, 1);
}
