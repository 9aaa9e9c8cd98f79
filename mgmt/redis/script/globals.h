/* SPDX-License-Identifier: Apache-2.0 */
/*
 * globals.h: the standard functions and libraries that scripts may use. Functions that are unsafe
 * in stock Lua 5.1.5, cjson or BitOp are replaced or have their arguments checked.
 */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_GLOBALS_H
#define CAIRN_MGMT_REDIS_SCRIPT_GLOBALS_H

#include <lua.h>

#include "mgmt/redis/resp/text.h"

/* The matcher recurses once for each of the characters ()?*+- in a pattern. */
#define GLOBALS_PATTERN_DEPTH_MAX 4000u

void globals_open(lua_State *lua);

/* From now on, reading an undefined global or defining a new one is an error. */
void globals_protect(lua_State *lua);

/* Like luaL_loadbuffer(). globals_compile() refuses bytecode. */
int globals_load_trusted(lua_State *lua, struct text code, const char *name);
int globals_compile(lua_State *lua, struct text source, const char *name);

/* An error handler that aborts the run after a stack overflow and passes other errors on. */
int globals_check_error(lua_State *lua);

#endif
