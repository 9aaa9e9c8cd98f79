/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/globals.h"

#include <lauxlib.h>
#include <lua-bitop.h>
#include <lua-cjson.h>
#include <lualib.h>

#include "mgmt/redis/resp/reply.h"
#include "mgmt/redis/script/convert.h"
#include "mgmt/redis/script/runtime.h"

#define JSON_DEPTH_MAX 1000 /* cjson's default */

/* newproxy is omitted because it would let scripts define finalizers. */
static const char allowed[] =
	"_G _VERSION assert bit cjson collectgarbage coroutine error gcinfo getfenv getmetatable "
	"ipairs load loadstring math next pairs pcall rawequal rawget rawset select setfenv "
	"setmetatable string table tonumber tostring type unpack xpcall";

/* Replace a function in the table on top of the stack. The original becomes upvalue 1. */
static void wrap(lua_State *lua, const char *name, lua_CFunction wrapper)
{
	lua_getfield(lua, -1, name);
	lua_pushcclosure(lua, wrapper, 1);
	lua_setfield(lua, -2, name);
}

/* Call an original that has no upvalues. Sharing the wrapper's frame keeps its error messages. */
static int call_original(lua_State *lua)
{
	return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/* ---- loading code ---- */

int globals_load_trusted(lua_State *lua, struct text code, const char *name)
{
	/* The parser does not protect the name from the garbage collector (CVE-2025-49844). */
	lua_pushstring(lua, name);
	int status = luaL_loadbuffer(lua, (const char *)code.data, code.bytes, name);

	lua_remove(lua, -2);
	return status;
}

int globals_compile(lua_State *lua, struct text source, const char *name)
{
	if (source.bytes == 0 || source.data[0] != (uint8_t)LUA_SIGNATURE[0])
		return globals_load_trusted(lua, source, name);
	lua_pushliteral(lua, "bytecode is not accepted; send the source text");
	return LUA_ERRSYNTAX;
}

/* Return nil and the error on top of the stack. */
static int fail_load(lua_State *lua)
{
	lua_pushnil(lua);
	lua_insert(lua, -2);
	return 2;
}

static int load_string(lua_State *lua)
{
	const char *source = luaL_checkstring(lua, 1);

	if (globals_compile(lua, convert_text(lua, 1), luaL_optstring(lua, 2, source)) == 0)
		return 1;
	return fail_load(lua);
}

/* Collect the source first, so that no Lua code runs inside the parser. */
static int load_from_reader(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TFUNCTION);
	lua_settop(lua, 2);
	lua_pushcfunction(lua, globals_check_error);
	lua_pushliteral(lua, "");
	for (;;) {
		lua_pushvalue(lua, 1);
		int status = lua_pcall(lua, 0, 1, 3);

		if (status == LUA_ERRERR)
			runtime_abort(RUNTIME_STACK);
		if (status != 0)
			return fail_load(lua);
		if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1)) {
			lua_pushliteral(lua, "reader function must return a string");
			return fail_load(lua);
		}
		if (convert_text(lua, -1).bytes == 0)
			break;
		lua_concat(lua, 2);
	}
	lua_pop(lua, 1);
	lua_replace(lua, 1);
	return load_string(lua);
}

/* ---- errors: Lua's own depth limits must not be catchable either ---- */

static bool ends_with(struct text t, const char *suffix)
{
	return t.bytes >= strlen(suffix) &&
	       text_equal(text_from(t, t.bytes - strlen(suffix)), text_of(suffix));
}

/* Examine the error on top of the stack. `thread` raised it and has not been unwound. */
static void check_overflow(lua_State *lua, lua_State *thread)
{
	lua_Debug frame;

	if (lua_type(lua, -1) != LUA_TSTRING)
		return;
	if (ends_with(convert_text(lua, -1), "C stack overflow") ||
	    (ends_with(convert_text(lua, -1), "stack overflow") &&
	     lua_getstack(thread, LUAI_MAXCALLS / 2, &frame)))
		runtime_abort(RUNTIME_STACK);
}

int globals_check_error(lua_State *lua)
{
	check_overflow(lua, lua);
	return 1;
}

/* The stack holds a handler, a function and its arguments. Leaves the status and the results. */
static bool call_with_handler(lua_State *lua)
{
	int status = lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 1);

	if (status == LUA_ERRERR || !lua_checkstack(lua, 2))
		runtime_abort(RUNTIME_STACK);
	lua_pushboolean(lua, status == 0);
	lua_replace(lua, 1);
	return status == 0;
}

/* As in Redis, pcall() returns an error reply as a string. */
static int protected_call(lua_State *lua)
{
	luaL_checkany(lua, 1);
	lua_pushcfunction(lua, globals_check_error);
	lua_insert(lua, 1);
	if (!call_with_handler(lua) && convert_field(lua, 2, "err", LUA_TSTRING))
		lua_replace(lua, 2);
	return lua_gettop(lua);
}

static int call_script_handler(lua_State *lua)
{
	check_overflow(lua, lua);
	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	lua_call(lua, lua_gettop(lua) - 1, 1);
	return 1;
}

static int protected_call_with_handler(lua_State *lua)
{
	luaL_checkany(lua, 2);
	lua_settop(lua, 2);
	lua_pushcclosure(lua, call_script_handler, 1);
	lua_insert(lua, 1);
	call_with_handler(lua);
	return lua_gettop(lua);
}

static int resume(lua_State *lua)
{
	lua_State *thread = lua_tothread(lua, 1);
	int count = call_original(lua);

	if (!lua_toboolean(lua, -count))
		check_overflow(lua, thread);
	return count;
}

/* The upvalues are the original coroutine.resume and a coroutine. */
static int resume_wrapped(lua_State *lua)
{
	lua_pushvalue(lua, lua_upvalueindex(2));
	lua_insert(lua, 1);
	int count = resume(lua);

	return lua_toboolean(lua, -count) ? count - 1 : lua_error(lua);
}

/* The upvalues are the original coroutine.create and coroutine.resume. */
static int wrap_coroutine(lua_State *lua)
{
	call_original(lua);
	lua_pushvalue(lua, lua_upvalueindex(2));
	lua_insert(lua, -2);
	lua_pushcclosure(lua, resume_wrapped, 2);
	return 1;
}

/* ---- argument checks ---- */

/* The original overflows when it computes the count (CVE-2025-46817). */
static int unpack(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	int64_t first = luaL_optint(lua, 2, 1);
	int64_t last = luaL_optint(lua, 3, (lua_Integer)lua_objlen(lua, 1));
	int64_t count = max_i64(last - first + 1, 0);

	if (count > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)count))
		return luaL_error(lua, "too many results to unpack");
	for (int64_t i = first; i <= last; i++)
		lua_rawgeti(lua, 1, (int)i);
	return (int)count;
}

/* The matcher has no depth limit, and gsub keeps a large buffer on the stack during callbacks. */
static int match(lua_State *lua)
{
	struct text pattern = convert_text(lua, 2);
	size_t depth = 0;

	for (size_t i = 0; i < pattern.bytes && pattern.bytes > GLOBALS_PATTERN_DEPTH_MAX; i++)
		depth += memchr("()?*+-", pattern.data[i], 6) != NULL;
	if (depth > GLOBALS_PATTERN_DEPTH_MAX)
		runtime_abort(RUNTIME_PATTERN);
	runtime_check_stack();
	return call_original(lua);
}

static int find(lua_State *lua)
{
	bool is_plain = lua_toboolean(lua, 4);

	return is_plain ? call_original(lua) : match(lua);
}

/* The original overflows when it negates the width (CVE-2024-31449). */
static int to_hex(lua_State *lua)
{
	lua_Number width = luaL_optnumber(lua, 2, 8);

	lua_settop(lua, 1);
	lua_pushnumber(lua, width < -8 ? -8 : width < 8 ? width : 8);
	return call_original(lua);
}

static int set_json_depth(lua_State *lua)
{
	lua_Number depth = luaL_optnumber(lua, 1, 1);

	if (!(depth >= 1 && depth <= JSON_DEPTH_MAX))
		return luaL_error(lua, "JSON depth %f is not between 1 and %d", depth,
				  JSON_DEPTH_MAX);
	lua_pushvalue(lua, lua_upvalueindex(1));
	lua_insert(lua, 1);
	lua_call(lua, lua_gettop(lua) - 1, 1);
	return 1;
}

static int new_json(lua_State *lua)
{
	luaopen_cjson(lua);
	wrap(lua, "encode_max_depth", set_json_depth);
	wrap(lua, "decode_max_depth", set_json_depth);
	lua_pushcfunction(lua, new_json);
	lua_setfield(lua, -2, "new");
	return 1;
}

/* ---- the global table ---- */

static bool is_allowed(struct text name)
{
	for (struct text rest = text_of(allowed); rest.bytes > 0;)
		if (text_equal(text_split(&rest, ' '), name))
			return true;
	return false;
}

static void open_library(lua_State *lua, const char *name, lua_CFunction open)
{
	lua_pushcfunction(lua, open);
	lua_pushstring(lua, name);
	lua_call(lua, 1, 1);
	lua_pushvalue(lua, -1);
	lua_setglobal(lua, name);
}

void globals_open(lua_State *lua)
{
	open_library(lua, "_G", luaopen_base);
	lua_register(lua, "load", load_from_reader);
	lua_register(lua, "loadstring", load_string);
	lua_register(lua, "pcall", protected_call);
	lua_register(lua, "xpcall", protected_call_with_handler);
	lua_register(lua, "unpack", unpack);

	lua_getglobal(lua, "coroutine");
	lua_getfield(lua, -1, "create");
	lua_getfield(lua, -2, "resume");
	lua_pushcclosure(lua, wrap_coroutine, 2);
	lua_setfield(lua, -2, "wrap");
	wrap(lua, "resume", resume);

	open_library(lua, "string", luaopen_string);
	wrap(lua, "find", find);
	wrap(lua, "match", match);
	wrap(lua, "gmatch", match);
	wrap(lua, "gsub", match);
	lua_getfield(lua, -1, "gmatch");
	lua_setfield(lua, -2, "gfind");

	open_library(lua, "bit", luaopen_bit);
	wrap(lua, "tohex", to_hex);
	open_library(lua, "table", luaopen_table);
	open_library(lua, "math", luaopen_math);
	open_library(lua, "cjson", new_json);

	for (lua_pushnil(lua); lua_next(lua, LUA_GLOBALSINDEX); lua_pop(lua, 1)) {
		if (is_allowed(convert_text(lua, -2)))
			continue;
		lua_pushvalue(lua, -2);
		lua_pushnil(lua);
		lua_rawset(lua, LUA_GLOBALSINDEX);
	}
	lua_settop(lua, 0);
}

static int refuse_read(lua_State *lua)
{
	const char *name = luaL_checkstring(lua, 2);
	bool is_library = strcmp(name, "cmsgpack") == 0 || strcmp(name, "struct") == 0;

	return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'%s",
			  name,
			  is_library ? ": the gateway lacks this library" REPLY_USE_HOSTED : "");
}

static int refuse_write(lua_State *lua)
{
	return luaL_error(lua, "Attempt to modify a readonly table");
}

void globals_protect(lua_State *lua)
{
	static const luaL_Reg methods[] = { { "__index", refuse_read },
					    { "__newindex", refuse_write },
					    { NULL, NULL } };

	lua_newtable(lua);
	luaL_register(lua, NULL, methods);
	lua_setmetatable(lua, LUA_GLOBALSINDEX);
}
