/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/effect.h"

#include <string.h>
#include <strings.h>

#include "replication/core/base.h"

/* None of these writes, blocks or reveals credentials, whatever its arguments. */
static const char *const redis_reads[] = {
	"bitcount",  "bitpos",	  "dbsize",  "echo",   "exists",      "expiretime",    "get",
	"getbit",    "getrange",  "hexists", "hget",   "hgetall",     "hkeys",	       "hlen",
	"hmget",     "hscan",	  "hstrlen", "hvals",  "info",	      "keys",	       "lindex",
	"llen",	     "lpos",	  "lrange",  "mget",   "pexpiretime", "ping",	       "pttl",
	"randomkey", "role",	  "scan",    "scard",  "sismember",   "smembers",      "sscan",
	"strlen",    "time",	  "ttl",     "type",   "xinfo",	      "xlen",	       "xpending",
	"xrange",    "xrevrange", "zcard",   "zcount", "zrange",      "zrangebyscore", "zrank",
	"zrevrange", "zscan",	  "zscore",
};

static bool is_redis_read(const struct ctl_call *call)
{
	if (!args_has_trait(call, CTL_REDIS_COMMAND) || call->argument_count == 0)
		return false;
	for (size_t i = 0; i < ARRAY_LEN(redis_reads); i++)
		if (strcasecmp(call->argument[0], redis_reads[i]) == 0)
			return true;
	return call->argument_count > 1 && strcasecmp(call->argument[0], "config") == 0 &&
	       strcasecmp(call->argument[1], "get") == 0 && !args_option(call, "hosted");
}

enum ctl_effect effect_of(const struct ctl_call *call)
{
	return is_redis_read(call) ? CTL_LOOKS : call->command->effect;
}
