/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/compare_script.h"

#include "replication/core/base.h"

/* clang-format off */

/*
 * An item is a part of a key: a range, or the members that it names, because two servers scan a
 * hash table in different orders. Scores are parsed, because releases format them differently. Of a
 * consumer group, the name, the number of pending entries and the last delivered ID count.
 */
#define SHARED \
	"local call = redis.call\n" \
	"local function groups(key)\n" \
	" local r = call('XINFO', 'GROUPS', key)\n" \
	" for i, g in ipairs(r) do r[i] = {g[2], g[6], g[8]} end\n" \
	" return r\n" \
	"end\n" \
	"local function read(kind, key, at, n)\n" \
	" if kind == 'string' then\n" \
	"  return call('GETRANGE', key, at, at + n - 1), call('STRLEN', key)\n" \
	" elseif kind == 'list' then\n" \
	"  return call('LRANGE', key, at, at + n - 1), call('LLEN', key)\n" \
	" elseif kind == 'set' then\n" \
	"  return #at > 0 and call('SMISMEMBER', key, unpack(at)), call('SCARD', key)\n" \
	" elseif kind == 'hash' then\n" \
	"  return #at > 0 and call('HMGET', key, unpack(at)), call('HLEN', key)\n" \
	" elseif kind == 'stream' then\n" \
	"  return call('XREVRANGE', key, at, '-', 'COUNT', n), call('XLEN', key),\n" \
	"   at == '+' and groups(key)\n" \
	" elseif kind == 'zset' then\n" \
	"  local r = call('ZRANGE', key, at, at + n - 1, 'WITHSCORES')\n" \
	"  for i = 2, #r, 2 do r[i] = tonumber(r[i]) or r[i] end\n" \
	"  return r, call('ZCARD', key)\n" \
	" end\n" \
	"end\n" \
	"local function add(digest, kind, key, at, n)\n" \
	" local r = {read(kind, key, at, n)}\n" \
	" local data = cmsgpack.pack(r, call('PEXPIRETIME', key))\n" \
	" return redis.sha1hex(digest .. data), #data, r[1]\n" \
	"end\n" \
	"local function sizes()\n" \
	" local r = {}\n" \
	" for db = 0, 15 do call('SELECT', db) r[db + 1] = call('DBSIZE') end\n" \
	" return r\n" \
	"end\n"

static const char check[] = SHARED
	"local db, items, expected = cmsgpack.unpack(ARGV[1])\n"
	"local digest = ''\n"
	"call('SELECT', db)\n"
	"for _, item in ipairs(items) do\n"
	" if call('TYPE', item[2]).ok ~= item[1] then digest = '?' break end\n"
	" digest = add(digest, unpack(item))\n"
	"end\n"
	"if digest .. table.concat(sizes(), ' ') ~= expected then\n"
	" return redis.error_reply('DIVERGED from the owner near a key of database ' .. db)\n"
	"end\n";

/*
 * part() returns the next item of a key and where the one after it starts. Ranges are visited from
 * the end, so that a growing key does not prolong the pass.
 */
static const char step[] = SHARED
	"local STEP_BYTES, PART_BYTES, NAME_BYTES = 65536, 32768, 1024\n"
	"local lengths = {string = 'STRLEN', list = 'LLEN', zset = 'ZCARD', set = 'SCARD',\n"
	" hash = 'HLEN', stream = 'XLEN'}\n"
	"local function short(names, stride)\n"
	" local r = {}\n"
	" for i = 1, #names, stride do\n"
	"  if #names[i] <= NAME_BYTES then r[#r + 1] = names[i] end end\n"
	" return r\n"
	"end\n"
	"local function part(kind, key, at)\n"
	" if not lengths[kind] then return 0, 0 end\n"
	" local length, n = call(lengths[kind], key), PART_BYTES\n"
	" if kind ~= 'string' then\n"
	"  n = math.max(1, math.min(128, math.floor(n * length / call('MEMORY', 'USAGE', key))))\n"
	" end\n"
	" if kind == 'stream' then return at or '+', n end\n"
	" if kind == 'set' or kind == 'hash' then\n"
	"  local r = call(kind == 'set' and 'SSCAN' or 'HSCAN', key, at or 0, 'COUNT', n)\n"
	"  return short(r[2], kind == 'set' and 1 or 2), n, r[1] ~= '0' and r[1]\n"
	" end\n"
	" at = math.max((at or length) - n, 0)\n"
	" return at, n, at > 0 and at\n"
	"end\n"
	"local s = ARGV[2] == '' and {db = 0, cursor = '0', keys = {}}\n"
	"  or cmsgpack.unpack(ARGV[2])\n"
	"local items, digest, bytes = {}, '', 0\n"
	"call('SELECT', s.db)\n"
	"if #s.keys == 0 then\n"
	" local r = call('SCAN', s.cursor, 'COUNT', 100)\n"
	" s.cursor, s.keys = r[1], short(r[2], 1)\n"
	"end\n"
	"while #s.keys > 0 and bytes < STEP_BYTES do\n"
	" local key = s.keys[#s.keys]\n"
	" local kind = call('TYPE', key).ok\n"
	" local at, n, rest = part(kind, key, kind == s.kind and s.at)\n"
	" local size, data\n"
	" digest, size, data = add(digest, kind, key, at, n)\n"
	" if kind == 'stream' and #data == n then rest = '(' .. data[n][1] end\n"
	" items[#items + 1] = {kind, key, at, n}\n"
	" bytes = bytes + 300 + size + (type(data) == 'table' and 40 * #data or 0)\n"
	" s.kind, s.at = kind, rest\n"
	" if not rest then s.keys[#s.keys] = nil end\n"
	"end\n"
	"local counts = sizes()\n"
	"call('SPUBLISH', ARGV[1], cmsgpack.pack(s.db, items, digest\n"
	"  .. table.concat(counts, ' ')))\n"
	"if #s.keys == 0 and s.cursor == '0' then\n"
	" repeat s.db = s.db + 1 until counts[s.db + 1] ~= 0\n"
	"end\n"
	"return s.db < 16 and cmsgpack.pack(s) or ''\n";

/* clang-format on */

struct text compare_script_step(void)
{
	return text_of(step);
}

void compare_script_prepare(uint64_t id, struct buffer *channel, struct buffer *marker,
			    struct buffer *replacement)
{
	int bytes = (int)(strlen(check) + strlen("EVAL$1\r\n0\r\n") - strlen("SPUBLISH"));

	buffer_printf(channel, "%0*llx", bytes, (unsigned long long)id);
	buffer_printf(marker, "*3\r\n$8\r\nSPUBLISH\r\n$%d\r\n%.*s\r\n", bytes, bytes,
		      (const char *)channel->data);
	buffer_printf(replacement, "*4\r\n$4\r\nEVAL\r\n$%zu\r\n%s\r\n$1\r\n0\r\n", strlen(check),
		      check);
	must(marker->bytes == replacement->bytes);
}
