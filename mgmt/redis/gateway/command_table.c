/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of command.h. */
#include "mgmt/redis/data/bits.h"
#include "mgmt/redis/data/hashes.h"
#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/lcs.h"
#include "mgmt/redis/data/scripts.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/acl.h"
#include "mgmt/redis/gateway/auth.h"
#include "mgmt/redis/gateway/basics.h"
#include "mgmt/redis/gateway/clients.h"
#include "mgmt/redis/gateway/command_info.h"
#include "mgmt/redis/gateway/info.h"
#include "mgmt/redis/gateway/keyspace.h"
#include "mgmt/redis/gateway/pubsub.h"
#include "mgmt/redis/gateway/settings.h"
#include "mgmt/redis/gateway/transaction.h"

#define IS(category) (1u << COMMAND_##category)
#define R	     IS(READ)
#define W	     IS(WRITE)
#define FAST	     IS(FAST)
#define STRING	     IS(STRING)
#define KEY	     IS(KEYSPACE)
#define HASH	     IS(HASH)
#define BITS	     IS(BITMAP)
#define PUBSUB	     IS(PUBSUB)
#define LINK	     IS(CONNECTION)
#define SCRIPT	     IS(SCRIPTING)
#define MULTI	     IS(TRANSACTION)
#define DANGER	     IS(DANGEROUS)
#define ADMIN	     (IS(ADMIN) | DANGER)

#define GROWS	  COMMAND_GROWS
#define SPLITS	  COMMAND_SPLITS
#define LATER	  COMMAND_LATER
#define OFFLINE	  COMMAND_OFFLINE
#define NO_MULTI  COMMAND_NO_MULTI
#define UNQUEUED  COMMAND_UNQUEUED
#define WALKS	  (COMMAND_ALL_KEYS | LATER)
#define SUBSCRIBE (COMMAND_SUBSCRIBER | COMMAND_PUSHES | NO_MULTI)
#define ANY_TIME  (COMMAND_NO_AUTH | COMMAND_SUBSCRIBER | UNQUEUED | OFFLINE)

/* Its keys, and who does it. */
#define ONE(run)		     1, 1, 1, run, NULL
#define KEYS(first, last, step, run) first, last, step, run, NULL
#define NONE(run)		     0, 0, 0, run, NULL
#define HERE(serve)		     0, 0, 0, NULL, serve
#define PARENT			     0, 0, 0, 0, 0, NULL, NULL
#define HELP(categories)	     2, categories, OFFLINE, HERE(command_info_help), "Lists these"

/* clang-format off */
static const struct command commands[] = {
	{ "get", 2, R | STRING | FAST, 0, ONE(strings_get), "Reads a string" },
	{ "mget", -2, R | STRING | FAST, SPLITS, KEYS(1, -1, 1, strings_mget),
	  "Reads strings, each at a moment of its own" },
	{ "getrange", 4, R | STRING, 0, ONE(strings_getrange), "Reads a part of a string" },
	{ "substr", 4, R | STRING, 0, ONE(strings_getrange), "Reads a part of a string" },
	{ "strlen", 2, R | STRING | FAST, 0, ONE(strings_strlen), "Tells a string's length" },
	{ "lcs", -3, R | STRING, 0, KEYS(1, 2, 1, lcs_run),
	  "Finds the longest common subsequence of two strings" },
	{ "set", -3, W | STRING, GROWS, ONE(strings_set),
	  "Writes a string; NX, XX, IFEQ, IFNE, GET, EX, PX, EXAT, PXAT, KEEPTTL" },
	{ "setnx", 3, W | STRING | FAST, GROWS, ONE(strings_msetnx), "Writes an absent key" },
	{ "setex", 4, W | STRING, GROWS, ONE(strings_setex), "Writes a string for some seconds" },
	{ "psetex", 4, W | STRING, GROWS, ONE(strings_setex), "Writes a string for some ms" },
	{ "mset", -3, W | STRING, GROWS | SPLITS, KEYS(1, -1, 2, strings_mset),
	  "Writes strings, each at a moment of its own" },
	{ "msetnx", -3, W | STRING, GROWS, KEYS(1, -1, 2, strings_msetnx),
	  "Writes strings, if all the keys are absent" },
	{ "getset", 3, W | STRING | FAST, GROWS, ONE(strings_getset), "Reads and writes a string" },
	{ "getdel", 2, W | STRING | FAST, 0, ONE(strings_getdel), "Reads and deletes a string" },
	{ "getex", -2, W | STRING | FAST, 0, ONE(strings_getex),
	  "Reads a string, and changes its deadline" },
	{ "delifeq", 3, W | STRING | FAST, 0, ONE(strings_delex), "Deletes a key with this value" },
	{ "delex", -2, W | STRING | FAST, 0, ONE(strings_delex), "Deletes a key; IFEQ, IFNE" },
	{ "append", 3, W | STRING | FAST, GROWS, ONE(strings_append), "Makes a string longer" },
	{ "setrange", 4, W | STRING, GROWS, ONE(strings_setrange), "Writes a part of a string" },
	{ "incr", 2, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Adds 1" },
	{ "decr", 2, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Subtracts 1" },
	{ "incrby", 3, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Adds" },
	{ "decrby", 3, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Subtracts" },
	{ "incrbyfloat", 3, W | STRING | FAST, GROWS, ONE(strings_incrbyfloat), "Adds a fraction" },

	{ "del", -2, W | KEY, SPLITS, KEYS(1, -1, 1, keys_del), "Deletes keys" },
	{ "unlink", -2, W | KEY | FAST, SPLITS, KEYS(1, -1, 1, keys_del), "Deletes keys" },
	{ "exists", -2, R | KEY | FAST, SPLITS, KEYS(1, -1, 1, keys_exists), "Counts these keys" },
	{ "touch", -2, R | KEY | FAST, SPLITS, KEYS(1, -1, 1, keys_exists), "Counts these keys" },
	{ "type", 2, R | KEY | FAST, 0, ONE(keys_type), "Tells string, hash or none" },
	{ "expire", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a deadline, in seconds" },
	{ "pexpire", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a deadline, in ms" },
	{ "expireat", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a deadline, at a second" },
	{ "pexpireat", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a deadline, at a ms" },
	{ "persist", 2, W | KEY | FAST, 0, ONE(keys_persist), "Takes a deadline away" },
	{ "ttl", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Tells the seconds that are left" },
	{ "pttl", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Tells the ms that are left" },
	{ "expiretime", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Tells the second of a deadline" },
	{ "pexpiretime", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Tells a deadline, to some ms" },
	{ "rename", 3, W | KEY, 0, KEYS(1, 2, 1, keys_rename), "Gives a value another key" },
	{ "renamenx", 3, W | KEY | FAST, 0, KEYS(1, 2, 1, keys_rename),
	  "Gives a value a key that is absent" },
	{ "copy", -3, W | KEY, GROWS | COMMAND_TO_DB, KEYS(1, 2, 1, keys_copy), "Copies a value" },
	{ "move", 3, W | KEY | FAST, COMMAND_TO_DB, ONE(keys_move), "Moves a key to a database" },
	{ "scan", -2, R | KEY, WALKS, HERE(keyspace_scan), "Lists some keys; MATCH, COUNT, TYPE" },
	{ "keys", 2, R | KEY | DANGER, WALKS, HERE(keyspace_keys), "Lists all keys that match" },
	{ "randomkey", 1, R | KEY, WALKS, HERE(keyspace_random), "Names some key" },
	{ "dbsize", 1, R | KEY | FAST, WALKS, HERE(keyspace_size), "Counts the keys, one by one" },
	{ "flushdb", -1, W | KEY | DANGER, WALKS, HERE(keyspace_flush),
	  "Deletes the keys of a database, one by one" },
	{ "flushall", -1, W | KEY | DANGER, WALKS, HERE(keyspace_flush),
	  "Deletes the keys of all databases, one by one" },
	{ "object", -2, PARENT, "Describes a key" },
	{ "object|encoding", 3, R | KEY, 0, KEYS(2, 2, 1, keys_encoding),
	  "Tells how Redis would hold the value" },
	{ "object|refcount", 3, R | KEY, 0, KEYS(2, 2, 1, keys_refcount), "Tells 1" },
	{ "object|help", HELP(KEY) },
	{ "memory", -2, PARENT, "Describes memory" },
	{ "memory|usage", -3, R | KEY, 0, KEYS(2, 2, 1, keys_usage), "Tells what a key takes" },
	{ "memory|help", HELP(KEY) },

	{ "getbit", 3, R | BITS | FAST, 0, ONE(bits_get), "Reads a bit" },
	{ "setbit", 4, W | BITS, GROWS, ONE(bits_set), "Writes a bit" },
	{ "bitcount", -2, R | BITS, 0, ONE(bits_count), "Counts the bits that are set" },
	{ "bitpos", -3, R | BITS, 0, ONE(bits_position), "Finds the first 0 or 1" },
	{ "bitop", -4, W | BITS, GROWS, KEYS(2, -1, 1, bits_combine), "AND, OR, XOR or NOT" },
	{ "bitfield", -2, W | BITS, GROWS, ONE(bits_field), "Reads and changes numbers of bits" },
	{ "bitfield_ro", -2, R | BITS | FAST, 0, ONE(bits_field), "Reads numbers of bits" },

	{ "hget", 3, R | HASH | FAST, 0, ONE(hashes_get), "Reads a field" },
	{ "hmget", -3, R | HASH | FAST, 0, ONE(hashes_mget), "Reads fields" },
	{ "hgetall", 2, R | HASH, 0, ONE(hashes_all), "Reads a hash" },
	{ "hkeys", 2, R | HASH, 0, ONE(hashes_all), "Lists the names of the fields" },
	{ "hvals", 2, R | HASH, 0, ONE(hashes_all), "Lists the values of the fields" },
	{ "hlen", 2, R | HASH | FAST, 0, ONE(hashes_length), "Counts the fields" },
	{ "hexists", 3, R | HASH | FAST, 0, ONE(hashes_exists), "Tells whether a field exists" },
	{ "hstrlen", 3, R | HASH | FAST, 0, ONE(hashes_strlen), "Tells a field's length" },
	{ "hscan", -3, R | HASH, 0, ONE(hashes_scan), "Lists the fields that match" },
	{ "hrandfield", -2, R | HASH, 0, ONE(hashes_random), "Names some fields" },
	{ "hset", -4, W | HASH | FAST, GROWS, ONE(hashes_set), "Writes fields" },
	{ "hmset", -4, W | HASH | FAST, GROWS, ONE(hashes_set), "Writes fields" },
	{ "hsetnx", 4, W | HASH | FAST, GROWS, ONE(hashes_setnx), "Writes a field that is absent" },
	{ "hdel", -3, W | HASH | FAST, 0, ONE(hashes_del), "Deletes fields" },
	{ "hincrby", 4, W | HASH | FAST, GROWS, ONE(hashes_incr), "Adds to a field" },
	{ "hincrbyfloat", 4, W | HASH | FAST, GROWS, ONE(hashes_incrbyfloat),
	  "Adds a fraction to a field" },

	{ "multi", 1, MULTI | FAST, UNQUEUED | OFFLINE, HERE(transaction_multi),
	  "Begins to queue commands" },
	{ "exec", 1, MULTI, UNQUEUED | LATER, HERE(transaction_exec),
	  "Does them: as a whole on one key, in order on several" },
	{ "discard", 1, MULTI | FAST, UNQUEUED | OFFLINE, HERE(transaction_discard), "Drops them" },
	{ "watch", -2, MULTI | FAST, UNQUEUED | LATER, 1, -1, 1, NULL, transaction_watch,
	  "Lets EXEC fail if one key changes" },
	{ "unwatch", 1, MULTI | FAST, OFFLINE, HERE(transaction_unwatch), "Forgets that key" },

	{ "eval", -3, SCRIPT, COMMAND_COUNTS, NONE(scripts_eval), "Runs a known script" },
	{ "evalsha", -3, SCRIPT, COMMAND_COUNTS, NONE(scripts_eval), "Runs a known script" },
	{ "script", -2, PARENT, "Known scripts" },
	{ "script|load", 3, SCRIPT, 0, NONE(scripts_load), "Tells the SHA1 of a known script" },
	{ "script|exists", -3, SCRIPT, 0, NONE(scripts_exists), "Tells which scripts are known" },
	{ "script|flush", -2, SCRIPT, 0, HERE(basics_ok), "Does nothing" },
	{ "script|kill", 2, SCRIPT, 0, HERE(basics_not_busy), "Tells that no script runs" },
	{ "script|help", HELP(SCRIPT) },
	{ "function", -2, PARENT, "There are no functions" },
	{ "function|flush", -2, SCRIPT, 0, HERE(basics_ok), "Does nothing" },
	{ "function|help", HELP(SCRIPT) },

	{ "publish", 3, PUBSUB | FAST, LATER | COMMAND_CHANNELS, HERE(pubsub_publish),
	  "Sends to subscribers at all nodes, and counts those at this one" },
	{ "subscribe", -2, PUBSUB, SUBSCRIBE | LATER | COMMAND_CHANNELS, HERE(pubsub_subscribe),
	  "Listens to channels" },
	{ "psubscribe", -2, PUBSUB, SUBSCRIBE | LATER | COMMAND_CHANNELS, HERE(pubsub_subscribe),
	  "Listens to channels that match" },
	{ "unsubscribe", -1, PUBSUB, SUBSCRIBE | OFFLINE, HERE(pubsub_unsubscribe),
	  "Leaves channels" },
	{ "punsubscribe", -1, PUBSUB, SUBSCRIBE | OFFLINE, HERE(pubsub_unsubscribe),
	  "Leaves patterns" },
	{ "pubsub", -2, PARENT, "Subscribers at this node" },
	{ "pubsub|channels", -2, PUBSUB, 0, HERE(pubsub_channels), "Lists their channels" },
	{ "pubsub|numsub", -2, PUBSUB, 0, HERE(pubsub_numsub), "Counts those of channels" },
	{ "pubsub|numpat", 2, PUBSUB, 0, HERE(pubsub_numpat), "Counts their patterns" },
	{ "pubsub|help", HELP(PUBSUB) },

	{ "ping", -1, LINK | FAST, OFFLINE | COMMAND_SUBSCRIBER, HERE(basics_ping), "Answers" },
	{ "echo", 2, LINK | FAST, OFFLINE, HERE(basics_echo), "Answers the same" },
	{ "hello", -1, LINK | FAST, COMMAND_NO_AUTH | NO_MULTI, HERE(auth_hello),
	  "Chooses RESP2 or RESP3; AUTH, SETNAME" },
	{ "auth", -2, LINK | FAST, COMMAND_NO_AUTH | NO_MULTI, HERE(auth_login), "Logs in" },
	{ "select", 2, LINK | FAST, OFFLINE, HERE(basics_select), "Chooses a database, 0 to 15" },
	{ "quit", -1, LINK | FAST, ANY_TIME, HERE(basics_quit), "Ends the connection" },
	{ "reset", 1, LINK | FAST, ANY_TIME, HERE(basics_reset), "Makes the connection as new" },
	{ "readonly", 1, LINK | FAST, OFFLINE, HERE(basics_ok), "Does nothing: all nodes serve" },
	{ "readwrite", 1, LINK | FAST, OFFLINE, HERE(basics_ok), "Does nothing: all nodes serve" },
	{ "wait", 3, LINK, LATER, HERE(basics_wait),
	  "Tells the disks that the last OK rests on, less one" },
	{ "waitaof", 4, LINK, LATER, HERE(basics_wait), "Tells 1, and the same" },
	{ "client", -2, PARENT, "Connections to this node" },
	{ "client|id", 2, LINK, OFFLINE, HERE(clients_id), "Tells this one's number" },
	{ "client|setname", 3, LINK, OFFLINE, HERE(clients_setname), "Names it" },
	{ "client|getname", 2, LINK, OFFLINE, HERE(clients_getname), "Tells its name" },
	{ "client|setinfo", 4, LINK, OFFLINE, HERE(clients_setinfo), "Names its library" },
	{ "client|info", 2, LINK, OFFLINE, HERE(clients_info), "Describes it" },
	{ "client|reply", 3, LINK, OFFLINE | NO_MULTI, HERE(clients_reply), "ON, OFF or SKIP" },
	{ "client|list", -2, LINK | ADMIN, 0, HERE(clients_list), "Describes all; TYPE, ID" },
	{ "client|kill", -3, LINK | ADMIN, 0, HERE(clients_kill),
	  "Ends some; ID, TYPE, USER, ADDR, LADDR, SKIPME" },
	{ "client|no-evict", 3, LINK | ADMIN, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|no-touch", 3, LINK, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|unpause", 2, LINK | ADMIN, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|tracking", -3, LINK, OFFLINE, HERE(clients_tracking), "Takes OFF only" },
	{ "client|help", HELP(LINK) },
	{ "command", -1, LINK, OFFLINE, HERE(command_info_all), "Describes all commands" },
	{ "command|count", 2, LINK, OFFLINE, HERE(command_info_count), "Counts them" },
	{ "command|list", -2, LINK, OFFLINE, HERE(command_info_list), "Names them; FILTERBY" },
	{ "command|info", -2, LINK, OFFLINE, HERE(command_info_some), "Describes some" },
	{ "command|docs", -2, LINK, OFFLINE, HERE(command_info_docs), "Explains them" },
	{ "command|getkeys", -3, LINK, OFFLINE, HERE(command_info_keys), "Finds a command's keys" },
	{ "command|getkeysandflags", -3, LINK, OFFLINE, HERE(command_info_keys),
	  "Finds them, and what it does to them" },
	{ "command|help", HELP(LINK) },

	{ "acl", -2, PARENT, "Users, of the whole cluster" },
	{ "acl|setuser", -3, ADMIN, LATER, HERE(acl_setuser), "Makes or changes a user" },
	{ "acl|deluser", -3, ADMIN, LATER, HERE(acl_deluser), "Deletes users" },
	{ "acl|getuser", 3, ADMIN, LATER, HERE(acl_show), "Describes a user" },
	{ "acl|list", 2, ADMIN, LATER, HERE(acl_show), "Lists the users' rules" },
	{ "acl|users", 2, ADMIN, LATER, HERE(acl_show), "Names the users" },
	{ "acl|whoami", 2, 0, 0, HERE(acl_whoami), "Names this connection's user" },
	{ "acl|cat", -2, 0, 0, HERE(acl_cat), "Lists categories, or the commands of one" },
	{ "acl|genpass", 2, 0, 0, HERE(acl_genpass), "Makes a password" },
	{ "acl|help", HELP(0) },
	{ "info", -1, DANGER, OFFLINE, HERE(info_show), "Describes this gateway" },
	{ "role", 1, ADMIN | FAST, OFFLINE, HERE(info_role), "Tells master, as every node does" },
	{ "time", 1, FAST, OFFLINE, HERE(info_time), "Tells this machine's time" },
	{ "lolwut", -1, FAST, OFFLINE, HERE(info_version), "Tells the release" },
	{ "config", -2, PARENT, "Settings of this gateway" },
	{ "config|get", -3, ADMIN, OFFLINE, HERE(settings_get), "Shows those that match" },
	{ "config|set", -4, ADMIN, 0, HERE(settings_set), "Changes some, until it restarts" },
	{ "config|resetstat", 2, ADMIN, 0, HERE(info_reset), "Sets the counters of INFO to 0" },
	{ "config|rewrite", 2, ADMIN, 0, HERE(settings_rewrite), "Refuses: edit [redis] instead" },
	{ "config|help", HELP(0) },
	{ "cluster", -2, 0, OFFLINE, HERE(info_no_cluster), "Refuses: every node has all keys" },
	{ "cluster|help", HELP(0) },
};

static const struct command_refusal refusals[] = {
	{ "lpush rpush lpushx rpushx lpop rpop lmpop blpop brpop blmpop lmove blmove rpoplpush"
	  " brpoplpush lindex linsert llen lpos lrange lrem lset ltrim sort sort_ro",
	  "Cairn has no lists: it keeps a value as a whole, and a queue outgrows that" },
	{ "sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smismember smembers"
	  " smove spop srandmember srem sscan sunion sunionstore",
	  "Cairn has no sets: use the fields of a hash, or keys with one prefix" },
	{ "zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop"
	  " bzmpop zmscore zpopmax zpopmin bzpopmax bzpopmin zrandmember zrange zrangebylex"
	  " zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore"
	  " zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore"
	  " geoadd geodist geohash geopos georadius georadius_ro georadiusbymember"
	  " georadiusbymember_ro geosearch geosearchstore",
	  "Cairn has no sorted sets: it keeps a value as a whole, and its keys in no order" },
	{ "xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup"
	  " xrevrange xsetid xtrim",
	  "Cairn has no streams: it keeps a value as a whole, and a stream outgrows that" },
	{ "pfadd pfcount pfmerge", "Cairn has no HyperLogLog: count with INCR or SETBIT" },
	{ "hexpire hpexpire hexpireat hpexpireat hpersist httl hpttl hexpiretime hpexpiretime",
	  "only keys have deadlines: give such fields keys of their own" },
	{ "fcall fcall_ro eval_ro evalsha_ro module",
	  "Cairn runs no code of clients: use WATCH and MULTI, SET IFEQ or DELIFEQ" },
	{ "ssubscribe sunsubscribe spublish", "use SUBSCRIBE and PUBLISH, which reach all nodes" },
	{ "save bgsave bgrewriteaof lastsave dump restore migrate swapdb",
	  "every write is on disk when it is answered; for copies: cairnctl backup" },
	{ "replicaof slaveof sync psync replconf failover shutdown asking",
	  "Cairn replicates by itself: cairnctl member, cairnctl node" },
	{ "monitor slowlog latency debug", "use cairnctl top, trace and latency" },
};
/* clang-format on */

_Static_assert(ARRAY_LEN(commands) <= COMMANDS_MAX, "each has a bit in a user's rights");

const struct command *command_at(size_t index)
{
	return index < ARRAY_LEN(commands) ? &commands[index] : NULL;
}

size_t command_index(const struct command *c)
{
	return (size_t)(c - commands);
}

const struct command_refusal *command_refusal_at(size_t index)
{
	return index < ARRAY_LEN(refusals) ? &refusals[index] : NULL;
}
