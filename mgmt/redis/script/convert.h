/* SPDX-License-Identifier: Apache-2.0 */
/* convert.h: conversion between RESP replies and Lua values, by the rules of Redis 7. */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_CONVERT_H
#define CAIRN_MGMT_REDIS_SCRIPT_CONVERT_H

#include <lua.h>

#include "mgmt/redis/resp/reply.h"

#define CONVERT_NUMBER_BYTES 32u

/*
 * Format a number with the fewest digits that preserve it. 64-bit integers have no exponent, and
 * other numbers have one where Redis uses one.
 */
struct text convert_number(double number, char buf[CONVERT_NUMBER_BYTES]);

/* Return a string, or a number after turning it into a string. Other values yield an empty text. */
struct text convert_text(lua_State *lua, int index);
void convert_push_text(lua_State *lua, struct text t);

/* If the value at the positive index is a table whose field has that type, push the field. */
bool convert_field(lua_State *lua, int index, const char *name, int type);

/* Replace the value on top of the stack with { name = value }. */
void convert_tag(lua_State *lua, const char *name);

/* Push the first element of a complete reply that reply.h encoded, and advance *rest. */
void convert_from_reply(lua_State *lua, struct text *rest);

/*
 * Pop a value and append it to the reply. script_resp3 is the script's choice in redis.setresp().
 * Aborts the run if the reply is too deep or too large.
 */
void convert_to_reply(lua_State *lua, struct reply *reply, bool script_resp3);

#endif
