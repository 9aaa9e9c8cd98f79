/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/command_head.h"

#include <stdio.h>

#define STREAMS_AT_MAX 10u /* XREADGROUP GROUP G C COUNT N BLOCK MS NOACK STREAMS */

enum place { NOWHERE, FIRST, SECOND, THIRD, AFTER_SCRIPT, AFTER_STREAMS };

static const struct {
	enum place key;
	bool writes;
	const char *names; /* each between spaces */
} commands[] = {
	{ FIRST, false,
	  " get mget getrange substr strlen lcs exists type ttl pttl expiretime pexpiretime touch"
	  " dump watch getbit bitcount bitpos bitfield_ro hget hmget hgetall hexists hlen hkeys"
	  " hvals hstrlen hrandfield hscan httl hpttl hexpiretime hpexpiretime llen lindex lrange"
	  " lpos sort_ro scard sismember smismember smembers srandmember sscan sdiff sinter sunion"
	  " zcard zcount zlexcount zscore zmscore zrank zrevrank zrange zrevrange zrangebyscore"
	  " zrevrangebyscore zrangebylex zrevrangebylex zrandmember zscan xlen xrange xrevrange"
	  " xpending pfcount geodist geohash geopos geosearch georadius_ro georadiusbymember_ro " },
	{ FIRST, true,
	  " set setnx setex psetex mset msetnx getset getdel getex append setrange incr decr incrby"
	  " decrby incrbyfloat del unlink expire pexpire expireat pexpireat persist rename renamenx"
	  " copy move restore setbit bitfield hset hsetnx hmset hdel hincrby hincrbyfloat hexpire"
	  " hpexpire hexpireat hpexpireat hpersist hgetdel hgetex hsetex lpush rpush lpushx rpushx"
	  " lpop rpop blpop brpop lmove blmove rpoplpush brpoplpush linsert lrem lset ltrim sort"
	  " sadd srem spop smove sdiffstore sinterstore sunionstore zadd zincrby zrem zpopmin"
	  " zpopmax bzpopmin bzpopmax zremrangebyscore zremrangebyrank zremrangebylex zrangestore"
	  " zdiffstore zinterstore zunionstore xadd xack xdel xtrim xclaim xautoclaim xsetid pfadd"
	  " pfmerge geoadd geosearchstore georadius georadiusbymember " },
	{ SECOND, false, " sintercard zdiff zinter zintercard zunion xinfo object " },
	{ SECOND, true, " lmpop zmpop bitop xgroup " },
	{ THIRD, true, " blmpop bzmpop " },
	{ AFTER_SCRIPT, false, " eval_ro evalsha_ro fcall_ro " },
	{ AFTER_SCRIPT, true, " eval evalsha fcall " },
	{ AFTER_STREAMS, false, " xread " },
	{ AFTER_STREAMS, true, " xreadgroup " },
	{ NOWHERE, false,
	  " acl auth client command config dbsize discard echo exec flushall flushdb function hello"
	  " info keys memory multi ping publish pubsub quit randomkey reset scan script select"
	  " slowlog spublish swapdb time unwatch wait waitaof " },
};

struct text command_head_word(struct text head, uint32_t index)
{
	text_split(&head, '\n');
	for (;; index--) {
		struct text line = text_split(&head, '\n');
		int64_t length = 0;

		if (line.bytes < 3 || line.data[0] != '$' ||
		    !text_integer((struct text) { line.data + 1, line.bytes - 2 }, &length) ||
		    length < 0)
			return text_of("");
		if (index == 0)
			return (struct text) { head.data, min_u64((uint64_t)length, head.bytes) };
		head = text_from(head, min_u64((uint64_t)length + 2, head.bytes));
	}
}

static struct text find_key(struct text head, enum place place)
{
	int64_t count = 0;

	if (place == AFTER_SCRIPT && text_integer(command_head_word(head, 2), &count) && count > 0)
		return command_head_word(head, 3);
	for (uint32_t i = 1; place == AFTER_STREAMS && i <= STREAMS_AT_MAX; i++)
		if (text_is(command_head_word(head, i), "streams"))
			return command_head_word(head, i + 1);
	return place >= FIRST && place <= THIRD ? command_head_word(head, place) : text_of("");
}

void command_head_describe(struct text head, struct activity_record *r)
{
	struct text name = command_head_word(head, 0);
	char wanted[sizeof(r->command) + 2] = " ";

	snprintf(r->command, sizeof(r->command), "a command");
	if (name.bytes >= sizeof(r->command))
		return;
	for (size_t i = 0; i < name.bytes; i++)
		wanted[i + 1] = name.data[i] > ' ' ? (char)text_lower(name.data[i]) : '?';
	wanted[name.bytes + 1] = ' ';
	for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
		if (!strstr(commands[i].names, wanted))
			continue;
		struct text key = find_key(head, commands[i].key);

		snprintf(r->command, sizeof(r->command), "%.*s", (int)name.bytes, wanted + 1);
		r->writes = commands[i].writes;
		r->key_count = key.bytes > 0;
		activity_set_key(r, key.data, key.bytes);
		return;
	}
}
