/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/server_commands.h"

#include <strings.h>

#include "mgmt/redis/resp/reply.h"

/* clang-format off */
#define USE_HOSTED REPLY_USE_HOSTED

static const struct command_refusal refusals[] = {
	{ "lpush rpush lpushx rpushx lpop rpop lmpop blpop brpop blmpop lmove blmove rpoplpush"
	  " brpoplpush lindex linsert llen lpos lrange lrem lset ltrim sort sort_ro",
	  "the gateway has no lists" USE_HOSTED, "UNSUPPORTED" },
	{ "sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smismember smembers"
	  " smove spop srandmember srem sscan sunion sunionstore",
	  "the gateway has no sets" USE_HOSTED, "UNSUPPORTED" },
	{ "zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop"
	  " bzmpop zmscore zpopmax zpopmin bzpopmax bzpopmin zrandmember zrange zrangebylex"
	  " zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore"
	  " zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore"
	  " geoadd geodist geohash geopos georadius georadius_ro georadiusbymember"
	  " georadiusbymember_ro geosearch geosearchstore",
	  "the gateway has no sorted sets" USE_HOSTED, "UNSUPPORTED" },
	{ "xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup"
	  " xrevrange xsetid xtrim",
	  "the gateway has no streams" USE_HOSTED, "UNSUPPORTED" },
	{ "pfadd pfcount pfmerge", "the gateway has no HyperLogLog" USE_HOSTED, "UNSUPPORTED" },
	{ "hexpire hpexpire hexpireat hpexpireat hpersist httl hpttl hexpiretime hpexpiretime",
	  "the gateway's hash fields cannot expire" USE_HOSTED ", or separate keys", "ERR" },
	{ "fcall fcall_ro", "the gateway has no functions" USE_HOSTED ", or EVAL", "ERR" },
	{ "module", "Cairn has no modules; use EVAL", "ERR" },
	{ "dump restore", "the gateway cannot serialize values" USE_HOSTED, "ERR" },
	{ "save bgsave bgrewriteaof lastsave migrate",
	  "every acknowledged write is already on disk; use cairnctl backups export to copy data",
	  "ERR" },
	{ "swapdb",
	  "a key's database is part of its stored name" USE_HOSTED ", or MOVE", "ERR" },
	{ "replicaof slaveof sync psync replconf failover shutdown",
	  "replication is automatic; use cairnctl node", "ERR" },
	{ "latency",
	  "the gateway has no latency monitor" USE_HOSTED ", SLOWLOG or cairnctl latency", "ERR" },
	{ "monitor debug", "use cairnctl top, trace and latency", "ERR" },
};
/* clang-format on */

/* From COMMAND LIST and ACL CAT, without the names above and in command_table.c. */
static const char names[] =
	"@array acl|dryrun acl|load acl|save arcount ardel ardelrange arget argetrange "
	"argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan "
	"arseek arset client|caching client|capa client|getredir client|import-source "
	"client|pause client|trackinginfo client|unblock clusterscan cluster|addslots "
	"cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations "
	"cluster|count-failure-reports cluster|delslots "
	"cluster|delslotsrange cluster|failover cluster|flushslot cluster|flushslots "
	"cluster|forget cluster|getslotmigrations "
	"cluster|links cluster|meet cluster|migrateslots cluster|migration "
	"cluster|replicate "
	"cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
	"cluster|slot-stats cluster|syncslots "
	"commandlog commandlog|get commandlog|help commandlog|len commandlog|reset digest "
	"function|delete function|dump function|kill function|list function|load "
	"function|restore function|stats hgetdel hgetex hotkeys hotkeys|get hotkeys|help "
	"hotkeys|reset hotkeys|start hotkeys|stop hsetex increx latency|doctor latency|graph "
	"latency|help latency|histogram latency|history latency|latest latency|reset "
	"memory|doctor memory|malloc-stats memory|purge memory|stats module|help module|list "
	"module|load module|loadex module|unload msetex object|freq object|idletime pfdebug "
	"pfselftest restore-asking script|debug "
	"script|show trimslots vadd vcard "
	"vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim "
	"xackdel xcfgset xdelex xgroup|create xgroup|createconsumer xgroup|delconsumer "
	"xgroup|destroy xgroup|help xgroup|setid xidmprecord xinfo|consumers xinfo|groups "
	"xinfo|help xinfo|stream xnack ";

const struct command_refusal *command_refusal_at(size_t index)
{
	return index < ARRAY_LEN(refusals) ? &refusals[index] : NULL;
}

static const struct command_refusal *find_refusal(struct text name)
{
	const struct command_refusal *refusal;

	for (size_t i = 0; (refusal = command_refusal_at(i)); i++) {
		for (struct text rest = text_of(refusal->names); rest.bytes > 0;) {
			struct text word = text_split(&rest, ' ');

			if (word.bytes == name.bytes &&
			    strncasecmp((const char *)word.data, (const char *)name.data,
					name.bytes) == 0)
				return refusal;
		}
	}
	return NULL;
}

const char *command_refusal(struct text name)
{
	const struct command_refusal *refusal = find_refusal(name);

	return refusal ? refusal->reason : NULL;
}

const char *server_commands_error_code(struct text name)
{
	const struct command_refusal *refusal = find_refusal(name);

	return refusal ? refusal->code : "ERR";
}

bool server_commands_has(struct text name)
{
	for (struct text rest = text_of(names); rest.bytes > 0;) {
		struct text word = text_split(&rest, ' ');

		if (word.bytes == name.bytes &&
		    strncasecmp((const char *)word.data, (const char *)name.data, name.bytes) == 0)
			return true;
	}
	return command_refusal(name) != NULL;
}

const char *server_commands_refusal(struct text name)
{
	const char *reason = command_refusal(name);

	return reason || !server_commands_has(name) ? reason
						    : "the gateway lacks it" REPLY_USE_HOSTED;
}

bool server_commands_offers(const char *parent, struct text name)
{
	static const char *const denied[] = { "acl|load", "acl|save", "client|pause",
					      "script|debug" };
	struct buffer full = { 0 };

	buffer_printf(&full, "%s|%.*s", parent, TEXT_SHOWN(name));
	bool offers = server_commands_has(buffer_text(&full));

	for (size_t i = 0; i < ARRAY_LEN(denied); i++)
		offers &= !text_is(buffer_text(&full), denied[i]);
	buffer_free(&full);
	return offers;
}
