/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/convert.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/redis/script/runtime.h"

#define DEPTH_MAX   1000u
#define LEVEL_SLOTS 6 /* Lua stack slots that one level of nesting may use */

struct text convert_text(lua_State *lua, int index)
{
	size_t bytes;
	const char *data = lua_tolstring(lua, index, &bytes);

	return data ? (struct text) { (const uint8_t *)data, bytes } : text_of("");
}

void convert_push_text(lua_State *lua, struct text t)
{
	lua_pushlstring(lua, (const char *)t.data, t.bytes);
}

/* Print a finite number as D.DDDe+XX without loss, and return the number of digits. */
static int shortest_scientific(double number, char buf[CONVERT_NUMBER_BYTES])
{
	/* Any shorter form of a normal number is the 15-digit form without its trailing zeros. */
	int digits = isnormal(number) ? 15 : 1;

	for (;; digits++) {
		snprintf(buf, CONVERT_NUMBER_BYTES, "%.*e", digits - 1, number);
		if (digits == 17 || strtod(buf, NULL) == number)
			break;
	}
	for (const char *last = strchr(buf, 'e') - 1; *last == '0'; last--)
		digits--;
	snprintf(buf, CONVERT_NUMBER_BYTES, "%.*e", digits - 1, number);
	return digits;
}

struct text convert_number(double number, char buf[CONVERT_NUMBER_BYTES])
{
	if (isnan(number))
		return text_of("nan");
	if (fabs(number) < 0x1p63 && number == floor(number))
		return text_of_integer((int64_t)number, (uint8_t *)buf);
	if (isinf(number))
		return text_of(number < 0 ? "-inf" : "inf");
	int digits = shortest_scientific(number, buf);
	char *mark = strchr(buf, 'e');
	int exponent = (int)strtol(mark + 1, NULL, 10), decimals = digits - 1 - exponent;

	if (decimals > 0 && (decimals < 7 || abs(exponent) < 4)) {
		snprintf(buf, CONVERT_NUMBER_BYTES, "%.*f", decimals, number);
	} else if (decimals <= 0 && decimals > -8) {
		char *point = strchr(buf, '.'); /* the number is at least 2^63, so it has one */

		memmove(point, point + 1, (size_t)digits - 1);
		memset(mark - 1, '0', (size_t)-decimals);
		mark[-decimals - 1] = '\0';
	} else {
		snprintf(mark, CONVERT_NUMBER_BYTES - (size_t)(mark - buf), "e%+d", exponent);
	}
	return text_of(buf);
}

bool convert_field(lua_State *lua, int index, const char *name, int type)
{
	if (!lua_istable(lua, index))
		return false;
	lua_pushstring(lua, name);
	lua_rawget(lua, index);
	if (lua_type(lua, -1) == type)
		return true;
	lua_pop(lua, 1);
	return false;
}

void convert_tag(lua_State *lua, const char *name)
{
	lua_createtable(lua, 0, 1);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, name);
}

/* ---- RESP to Lua ---- */

static void push_aggregate(lua_State *lua, uint8_t type, int count, struct text *rest)
{
	lua_createtable(lua, type == '*' ? count : 0, 0);
	for (int i = 1; i <= count; i++) {
		if (type == '*')
			lua_pushinteger(lua, i);
		else
			convert_from_reply(lua, rest);
		if (type == '~')
			lua_pushboolean(lua, true);
		else
			convert_from_reply(lua, rest);
		lua_rawset(lua, -3);
	}
	if (type != '*')
		convert_tag(lua, type == '%' ? "map" : "set");
}

static void push_verbatim(lua_State *lua, struct text t)
{
	convert_push_text(lua, text_split(&t, ':'));
	convert_tag(lua, "format");
	convert_push_text(lua, t);
	lua_setfield(lua, -2, "string");
	convert_tag(lua, "verbatim_string");
}

void convert_from_reply(lua_State *lua, struct text *rest)
{
	uint8_t type = rest->data[0];
	struct text line = text_from(text_split(rest, '\r'), 1);
	int64_t number = 0;

	if (!lua_checkstack(lua, LEVEL_SLOTS))
		runtime_abort(RUNTIME_STACK);
	*rest = text_from(*rest, 1);
	text_integer(line, &number);
	if (type == '+' || type == '-') {
		convert_push_text(lua, line);
		convert_tag(lua, type == '+' ? "ok" : "err");
	} else if (type == ':') {
		lua_pushnumber(lua, (lua_Number)number);
	} else if (type == '_') {
		lua_pushnil(lua);
	} else if (number < 0) {
		lua_pushboolean(lua, false);
	} else if (type == '$' || type == '=') {
		struct text value = { rest->data, (size_t)number };

		(type == '$' ? convert_push_text : push_verbatim)(lua, value);
		*rest = text_from(*rest, value.bytes + 2);
	} else {
		push_aggregate(lua, type, (int)number, rest);
	}
}

/* ---- Lua to RESP: this runs under runtime_hold(), because it allocates the reply ---- */

struct encoder {
	lua_State *lua;
	struct reply *reply;
	bool script_resp3;
	uint32_t depth;
};

static void add_value(struct encoder *e);

/* Append a one-line element, or a bulk string if type is "$". Line breaks become spaces. */
static void add_line(struct reply *r, const char *type, struct text t)
{
	if (type[0] == '$') {
		reply_bulk(r, t);
	} else {
		reply_raw(r, text_of(type));
		reply_raw(r, t);
		reply_raw(r, text_of("\r\n"));
	}
	if (r->too_long)
		return;
	uint8_t *copy = r->out.data + r->out.bytes - 2 - t.bytes;

	for (size_t i = 0; i < t.bytes; i++)
		if (copy[i] == '\r' || copy[i] == '\n')
			copy[i] = ' ';
}

static void add_double(struct reply *r, double number)
{
	char digits[CONVERT_NUMBER_BYTES];

	add_line(r, r->resp3 ? "," : "$", convert_number(number, digits));
}

static void add_verbatim(struct reply *r, const char *format, struct text t)
{
	if (!r->resp3) {
		reply_bulk(r, t);
		return;
	}
	buffer_printf(&r->out, "=%zu\r\n%-3.3s:", t.bytes + 4, format);
	reply_raw(r, t);
	reply_raw(r, text_of("\r\n"));
}

static void add_map_or_set(struct encoder *e, bool is_map)
{
	size_t count = 0;

	/* A collection between the two passes could remove entries of a weak table. */
	lua_gc(e->lua, LUA_GCSTOP, 0);
	for (lua_pushnil(e->lua); lua_next(e->lua, -2); lua_pop(e->lua, 1))
		count++;
	(is_map ? reply_map : reply_set)(e->reply, count);
	for (lua_pushnil(e->lua); lua_next(e->lua, -2);) {
		lua_pushvalue(e->lua, -2);
		add_value(e);
		if (is_map)
			add_value(e);
		else
			lua_pop(e->lua, 1);
	}
}

/* An array ends before its first nil. */
static void add_array(struct encoder *e, int table)
{
	int count = 0;

	for (bool more = true; more; count += more) {
		lua_rawgeti(e->lua, table, count + 1);
		more = !lua_isnil(e->lua, -1);
		lua_pop(e->lua, 1);
	}
	reply_array(e->reply, (size_t)count);
	for (int i = 1; i <= count; i++) {
		lua_rawgeti(e->lua, table, i);
		add_value(e);
	}
}

static void add_table(struct encoder *e, int table)
{
	lua_State *lua = e->lua;

	if (convert_field(lua, table, "err", LUA_TSTRING))
		add_line(e->reply, "-", text_of(lua_tostring(lua, -1)));
	else if (convert_field(lua, table, "ok", LUA_TSTRING))
		add_line(e->reply, "+", text_of(lua_tostring(lua, -1)));
	else if (convert_field(lua, table, "double", LUA_TNUMBER))
		add_double(e->reply, lua_tonumber(lua, -1));
	else if (convert_field(lua, table, "big_number", LUA_TSTRING))
		add_line(e->reply, e->reply->resp3 ? "(" : "$", convert_text(lua, -1));
	else if (convert_field(lua, table, "verbatim_string", LUA_TTABLE) &&
		 convert_field(lua, table + 1, "format", LUA_TSTRING) &&
		 convert_field(lua, table + 1, "string", LUA_TSTRING))
		add_verbatim(e->reply, lua_tostring(lua, -2), convert_text(lua, -1));
	else if (convert_field(lua, table, "map", LUA_TTABLE))
		add_map_or_set(e, true);
	else if (convert_field(lua, table, "set", LUA_TTABLE))
		add_map_or_set(e, false);
	else
		add_array(e, table);
}

static void add_boolean(struct encoder *e, bool value)
{
	if (e->script_resp3 && e->reply->resp3)
		add_line(e->reply, "#", text_of(value ? "t" : "f"));
	else if (e->script_resp3 || value)
		reply_integer(e->reply, value);
	else
		reply_null(e->reply);
}

/* A number that is out of range yields what Redis returns on x86-64. */
static int64_t truncated(double number)
{
	return fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN;
}

static void add_value(struct encoder *e)
{
	int index = lua_gettop(e->lua), type = lua_type(e->lua, index);

	runtime_release(); /* apply the time limit between elements */
	runtime_hold();
	if (e->depth++ > DEPTH_MAX || !lua_checkstack(e->lua, LEVEL_SLOTS))
		runtime_abort(RUNTIME_REPLY_DEPTH);
	if (type == LUA_TSTRING)
		reply_bulk(e->reply, convert_text(e->lua, index));
	else if (type == LUA_TNUMBER)
		reply_integer(e->reply, truncated(lua_tonumber(e->lua, index)));
	else if (type == LUA_TBOOLEAN)
		add_boolean(e, lua_toboolean(e->lua, index));
	else if (type == LUA_TTABLE)
		add_table(e, index);
	else
		reply_null(e->reply);
	if (e->reply->too_long || e->reply->out.bytes > REPLY_BYTES_MAX)
		runtime_abort(RUNTIME_REPLY_SIZE);
	e->depth--;
	lua_settop(e->lua, index - 1);
}

void convert_to_reply(lua_State *lua, struct reply *reply, bool script_resp3)
{
	runtime_hold();
	add_value(&(struct encoder) { .lua = lua, .reply = reply, .script_resp3 = script_resp3 });
	runtime_release();
}
