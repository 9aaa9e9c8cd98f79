/* SPDX-License-Identifier: Apache-2.0 */
/* The supported and unsupported Redis commands. command.h defines the columns. */
#include "mgmt/redis/data/bits.h"
#include "mgmt/redis/data/hashes.h"
#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/lcs.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/acl/acl.h"
#include "mgmt/redis/gateway/admin/basics.h"
#include "mgmt/redis/gateway/admin/command_info.h"
#include "mgmt/redis/gateway/admin/info.h"
#include "mgmt/redis/gateway/admin/logs.h"
#include "mgmt/redis/gateway/admin/sentinel.h"
#include "mgmt/redis/gateway/admin/settings.h"
#include "mgmt/redis/gateway/admin/slots.h"
#include "mgmt/redis/gateway/connection/auth.h"
#include "mgmt/redis/gateway/connection/clients.h"
#include "mgmt/redis/gateway/execution/eval.h"
#include "mgmt/redis/gateway/execution/flush.h"
#include "mgmt/redis/gateway/execution/keyspace.h"
#include "mgmt/redis/gateway/execution/library.h"
#include "mgmt/redis/gateway/execution/transaction.h"
#include "mgmt/redis/gateway/pubsub/pubsub.h"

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
#define ASYNC	  COMMAND_ASYNC
#define OFFLINE	  COMMAND_OFFLINE
#define NO_MULTI  COMMAND_NO_MULTI
#define UNQUEUED  COMMAND_UNQUEUED
#define WALKS	  (COMMAND_ALL_KEYS | ASYNC)
#define SUBSCRIBE (COMMAND_SUBSCRIBER | COMMAND_PUSHES | NO_MULTI)
#define SHARDED	  COMMAND_SHARDED
#define ANY_TIME  (COMMAND_NO_AUTH | COMMAND_SUBSCRIBER | UNQUEUED | OFFLINE)

/* Key positions and handler. */
#define ONE(run)		     1, 1, 1, run, NULL
#define KEYS(first, last, step, run) first, last, step, run, NULL
#define NONE(run)		     0, 0, 0, run, NULL
#define HERE(serve)		     0, 0, 0, NULL, serve
#define PARENT			     0, 0, 0, 0, 0, NULL, NULL

#define HELP(categories) 2, categories, OFFLINE, HERE(command_info_help), "Lists the subcommands"

/* clang-format off */
static const struct command commands[] = {
	{ "get", 2, R | STRING | FAST, 0, ONE(strings_get), "Reads a string" },
	{ "mget", -2, R | STRING | FAST, 0, KEYS(1, -1, 1, strings_mget),
	  "Reads several strings" },
	{ "getrange", 4, R | STRING, 0, ONE(strings_getrange), "Reads a substring" },
	{ "substr", 4, R | STRING, 0, ONE(strings_getrange), "Reads a substring" },
	{ "strlen", 2, R | STRING | FAST, 0, ONE(strings_strlen), "Returns a string's length" },
	{ "lcs", -3, R | STRING, 0, KEYS(1, 2, 1, lcs_run),
	  "Finds the longest common subsequence of two strings" },
	{ "set", -3, W | STRING, GROWS, ONE(strings_set),
	  "Writes a string; NX, XX, IFEQ, IFNE, GET, EX, PX, EXAT, PXAT, KEEPTTL" },
	{ "setnx", 3, W | STRING | FAST, GROWS, ONE(strings_msetnx), "Writes an absent key" },
	{ "setex", 4, W | STRING, GROWS, ONE(strings_setex),
	  "Writes a string with a TTL in seconds" },
	{ "psetex", 4, W | STRING, GROWS, ONE(strings_setex),
	  "Writes a string with a TTL in milliseconds" },
	{ "mset", -3, W | STRING, GROWS, KEYS(1, -1, 2, strings_mset),
	  "Writes several strings" },
	{ "msetnx", -3, W | STRING, GROWS, KEYS(1, -1, 2, strings_msetnx),
	  "Writes several strings if none of the keys exists" },
	{ "getset", 3, W | STRING | FAST, GROWS, ONE(strings_getset), "Reads and writes a string" },
	{ "getdel", 2, W | STRING | FAST, 0, ONE(strings_getdel), "Reads and deletes a string" },
	{ "getex", -2, W | STRING | FAST, 0, ONE(strings_getex),
	  "Reads a string and changes its TTL" },
	{ "delifeq", 3, W | STRING | FAST, 0, ONE(strings_delex),
	  "Deletes a key if it has the given value" },
	{ "delex", -2, W | STRING | FAST, 0, ONE(strings_delex), "Deletes a key; IFEQ, IFNE" },
	{ "append", 3, W | STRING | FAST, GROWS, ONE(strings_append), "Appends to a string" },
	{ "setrange", 4, W | STRING, GROWS, ONE(strings_setrange), "Overwrites a substring" },
	{ "incr", 2, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Adds 1" },
	{ "decr", 2, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr), "Subtracts 1" },
	{ "incrby", 3, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr),
	  "Adds an integer" },
	{ "decrby", 3, W | STRING | FAST, GROWS | COMMAND_ADDS, ONE(strings_incr),
	  "Subtracts an integer" },
	{ "incrbyfloat", 3, W | STRING | FAST, GROWS, ONE(strings_incrbyfloat),
	  "Adds a floating-point number" },

	{ "del", -2, W | KEY, 0, KEYS(1, -1, 1, keys_del), "Deletes keys" },
	{ "unlink", -2, W | KEY | FAST, 0, KEYS(1, -1, 1, keys_del), "Deletes keys" },
	{ "exists", -2, R | KEY | FAST, 0, KEYS(1, -1, 1, keys_exists),
	  "Counts how many of the keys exist" },
	{ "touch", -2, R | KEY | FAST, 0, KEYS(1, -1, 1, keys_exists),
	  "Counts how many of the keys exist" },
	{ "type", 2, R | KEY | FAST, 0, ONE(keys_type), "Returns string, hash or none" },
	{ "expire", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a TTL in seconds" },
	{ "pexpire", -3, W | KEY | FAST, 0, ONE(keys_expire), "Sets a TTL in milliseconds" },
	{ "expireat", -3, W | KEY | FAST, 0, ONE(keys_expire),
	  "Sets the expiry time in Unix seconds" },
	{ "pexpireat", -3, W | KEY | FAST, 0, ONE(keys_expire),
	  "Sets the expiry time in Unix milliseconds" },
	{ "persist", 2, W | KEY | FAST, 0, ONE(keys_persist), "Removes a key's TTL" },
	{ "ttl", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Returns the TTL in seconds" },
	{ "pttl", 2, R | KEY | FAST, 0, ONE(keys_ttl), "Returns the TTL in milliseconds" },
	{ "expiretime", 2, R | KEY | FAST, 0, ONE(keys_ttl),
	  "Returns the expiry time in Unix seconds" },
	{ "pexpiretime", 2, R | KEY | FAST, 0, ONE(keys_ttl),
	  "Returns the approximate expiry time in Unix milliseconds" },
	{ "rename", 3, W | KEY, 0, KEYS(1, 2, 1, keys_rename), "Renames a key" },
	{ "renamenx", 3, W | KEY | FAST, 0, KEYS(1, 2, 1, keys_rename),
	  "Renames a key if the new name does not exist" },
	{ "copy", -3, W | KEY, GROWS | COMMAND_TO_DB, KEYS(1, 2, 1, keys_copy), "Copies a value" },
	{ "move", 3, W | KEY | FAST, COMMAND_TO_DB, ONE(keys_move), "Moves a key to a database" },
	{ "scan", -2, R | KEY, WALKS, HERE(keyspace_scan),
	  "Iterates over keys; MATCH, COUNT, TYPE" },
	{ "keys", 2, R | KEY | DANGER, WALKS, HERE(keyspace_keys), "Lists all keys that match" },
	{ "randomkey", 1, R | KEY, WALKS, HERE(keyspace_random), "Returns a random key" },
	{ "dbsize", 1, R | KEY | FAST, WALKS, HERE(keyspace_size),
	  "Counts the keys with a full scan" },
	{ "flushdb", -1, W | KEY | DANGER, WALKS, HERE(flush_serve),
	  "Deletes the keys of a database, one by one" },
	{ "flushall", -1, W | KEY | DANGER, WALKS, HERE(flush_serve),
	  "Deletes the keys of all databases, one by one" },
	{ "object", -2, PARENT, "Describes a key" },
	{ "object|encoding", 3, R | KEY, 0, KEYS(2, 2, 1, keys_encoding),
	  "Returns the encoding that Redis would use" },
	{ "object|refcount", 3, R | KEY, 0, KEYS(2, 2, 1, keys_refcount), "Always returns 1" },
	{ "object|help", HELP(KEY) },
	{ "memory", -2, PARENT, "Describes memory" },
	{ "memory|usage", -3, R | KEY, 0, KEYS(2, 2, 1, keys_usage),
	  "Estimates a key's memory usage" },
	{ "memory|help", HELP(KEY) },

	{ "getbit", 3, R | BITS | FAST, 0, ONE(bits_get), "Reads a bit" },
	{ "setbit", 4, W | BITS, GROWS, ONE(bits_set), "Writes a bit" },
	{ "bitcount", -2, R | BITS, 0, ONE(bits_count), "Counts the bits that are set" },
	{ "bitpos", -3, R | BITS, 0, ONE(bits_position), "Finds the first 0 or 1" },
	{ "bitop", -4, W | BITS, GROWS, KEYS(2, -1, 1, bits_combine), "AND, OR, XOR or NOT" },
	{ "bitfield", -2, W | BITS, GROWS, ONE(bits_field),
	  "Reads and modifies integer bit fields" },
	{ "bitfield_ro", -2, R | BITS | FAST, 0, ONE(bits_field), "Reads integer bit fields" },

	{ "hget", 3, R | HASH | FAST, 0, ONE(hashes_get), "Reads a field" },
	{ "hmget", -3, R | HASH | FAST, 0, ONE(hashes_mget), "Reads fields" },
	{ "hgetall", 2, R | HASH, 0, ONE(hashes_all), "Reads a hash" },
	{ "hkeys", 2, R | HASH, 0, ONE(hashes_all), "Lists the names of the fields" },
	{ "hvals", 2, R | HASH, 0, ONE(hashes_all), "Lists the values of the fields" },
	{ "hlen", 2, R | HASH | FAST, 0, ONE(hashes_length), "Counts the fields" },
	{ "hexists", 3, R | HASH | FAST, 0, ONE(hashes_exists), "Checks whether a field exists" },
	{ "hstrlen", 3, R | HASH | FAST, 0, ONE(hashes_strlen),
	  "Returns the length of a field's value" },
	{ "hscan", -3, R | HASH, 0, ONE(hashes_scan), "Lists the fields that match" },
	{ "hrandfield", -2, R | HASH, 0, ONE(hashes_random), "Returns random fields" },
	{ "hset", -4, W | HASH | FAST, GROWS, ONE(hashes_set), "Writes fields" },
	{ "hmset", -4, W | HASH | FAST, GROWS, ONE(hashes_set), "Writes fields" },
	{ "hsetnx", 4, W | HASH | FAST, GROWS, ONE(hashes_setnx), "Writes a field that is absent" },
	{ "hdel", -3, W | HASH | FAST, 0, ONE(hashes_del), "Deletes fields" },
	{ "hincrby", 4, W | HASH | FAST, GROWS, ONE(hashes_incr), "Adds to a field" },
	{ "hincrbyfloat", 4, W | HASH | FAST, GROWS, ONE(hashes_incrbyfloat),
	  "Adds a floating-point number to a field" },

	{ "multi", 1, MULTI | FAST, UNQUEUED | OFFLINE, HERE(transaction_multi),
	  "Starts a transaction" },
	{ "exec", 1, MULTI, UNQUEUED | ASYNC, HERE(transaction_exec),
	  "Runs the queued commands atomically" },
	{ "discard", 1, MULTI | FAST, UNQUEUED | OFFLINE, HERE(transaction_discard),
	  "Discards the queued commands" },
	{ "watch", -2, MULTI | FAST, UNQUEUED | ASYNC, 1, -1, 1, NULL, transaction_watch,
	  "Makes EXEC fail if one of the keys changes" },
	{ "unwatch", 1, MULTI | FAST, OFFLINE, HERE(transaction_unwatch),
	  "Stops watching all keys" },

	{ "eval", -3, SCRIPT, COMMAND_NUMKEYS | COMMAND_MAY_WRITE, NONE(eval_run),
	  "Runs a Lua script atomically" },
	{ "evalsha", -3, SCRIPT, COMMAND_NUMKEYS | COMMAND_MAY_WRITE, NONE(eval_run),
	  "Runs a cached script atomically" },
	{ "eval_ro", -3, SCRIPT, COMMAND_NUMKEYS, NONE(eval_run), "Runs a read-only Lua script" },
	{ "evalsha_ro", -3, SCRIPT, COMMAND_NUMKEYS, NONE(eval_run),
	  "Runs a cached read-only script" },
	{ "script", -2, PARENT, "Manages the loaded scripts" },
	{ "script|load", 3, SCRIPT, 0, NONE(eval_load),
	  "Stores a script for all gateways and returns its SHA1" },
	{ "script|exists", -3, SCRIPT, 0, NONE(eval_exists), "Checks which scripts are known" },
	{ "script|flush", -2, SCRIPT, ASYNC, HERE(library_flush),
	  "Removes the scripts of all gateways" },
	{ "script|kill", 2, SCRIPT, 0, HERE(basics_not_busy), "Reports that no script is running" },
	{ "script|help", HELP(SCRIPT) },
	{ "function", -2, PARENT, "Functions are not supported" },
	{ "function|flush", -2, SCRIPT, 0, HERE(basics_ok), "Does nothing" },
	{ "function|help", HELP(SCRIPT) },

	{ "publish", 3, PUBSUB | FAST, ASYNC | COMMAND_CHANNELS, HERE(pubsub_publish),
	  "Publishes on all nodes and returns the number of subscribers" },
	{ "subscribe", -2, PUBSUB, SUBSCRIBE | ASYNC | COMMAND_CHANNELS, HERE(pubsub_subscribe),
	  "Subscribes to channels" },
	{ "psubscribe", -2, PUBSUB, SUBSCRIBE | ASYNC | COMMAND_CHANNELS, HERE(pubsub_subscribe),
	  "Subscribes to channel patterns" },
	{ "unsubscribe", -1, PUBSUB, SUBSCRIBE | ASYNC | OFFLINE, HERE(pubsub_unsubscribe),
	  "Unsubscribes from channels" },
	{ "punsubscribe", -1, PUBSUB, SUBSCRIBE | ASYNC | OFFLINE, HERE(pubsub_unsubscribe),
	  "Unsubscribes from channel patterns" },
	{ "spublish", 3, PUBSUB | FAST, ASYNC | COMMAND_CHANNELS | SHARDED, HERE(pubsub_publish),
	  "Publishes to a sharded channel and returns the number of subscribers" },
	{ "ssubscribe", -2, PUBSUB, SUBSCRIBE | ASYNC | COMMAND_CHANNELS | SHARDED,
	  HERE(pubsub_subscribe), "Subscribes to sharded channels" },
	{ "sunsubscribe", -1, PUBSUB, SUBSCRIBE | ASYNC | OFFLINE | SHARDED,
	  HERE(pubsub_unsubscribe), "Unsubscribes from sharded channels" },
	{ "pubsub", -2, PARENT, "Describes the subscriptions on all nodes" },
	{ "pubsub|channels", -2, PUBSUB, ASYNC, HERE(pubsub_channels),
	  "Lists the active channels" },
	{ "pubsub|numsub", -2, PUBSUB, ASYNC, HERE(pubsub_numsub),
	  "Counts the subscribers of channels" },
	{ "pubsub|numpat", 2, PUBSUB, ASYNC, HERE(pubsub_numpat),
	  "Counts the subscribed patterns" },
	{ "pubsub|shardchannels", -2, PUBSUB, ASYNC, HERE(pubsub_channels),
	  "Lists the active sharded channels" },
	{ "pubsub|shardnumsub", -2, PUBSUB, ASYNC, HERE(pubsub_numsub),
	  "Counts the subscribers of sharded channels" },
	{ "pubsub|help", HELP(PUBSUB) },

	{ "ping", -1, LINK | FAST, COMMAND_SUBSCRIBER, HERE(basics_ping),
	  "Returns PONG if the gateway reaches its cluster" },
	{ "echo", 2, LINK | FAST, OFFLINE, HERE(basics_echo), "Returns its argument" },
	{ "hello", -1, LINK | FAST, COMMAND_NO_AUTH | NO_MULTI, HERE(auth_hello),
	  "Chooses RESP2 or RESP3; AUTH, SETNAME" },
	{ "auth", -2, LINK | FAST, COMMAND_NO_AUTH | NO_MULTI, HERE(auth_login),
	  "Authenticates the connection" },
	{ "select", 2, LINK | FAST, OFFLINE, HERE(basics_select), "Chooses a database, 0 to 15" },
	{ "quit", -1, LINK | FAST, ANY_TIME, HERE(basics_quit), "Closes the connection" },
	{ "reset", 1, LINK | FAST, ANY_TIME, HERE(basics_reset), "Resets the connection" },
	{ "readonly", 1, LINK | FAST, OFFLINE, HERE(basics_ok),
	  "Does nothing; every node serves reads and writes" },
	{ "readwrite", 1, LINK | FAST, OFFLINE, HERE(basics_ok),
	  "Does nothing; every node serves reads and writes" },
	{ "asking", 1, LINK | FAST, OFFLINE, HERE(basics_ok),
	  "Does nothing; keys never migrate between nodes" },
	{ "wait", 3, LINK, ASYNC, HERE(basics_wait),
	  "Returns the number of disks that hold the last write, minus one" },
	{ "waitaof", 4, LINK, ASYNC, HERE(basics_wait), "Returns 1 and the result of WAIT" },
	{ "client", -2, PARENT, "Manages this gateway's connections" },
	{ "client|id", 2, LINK, OFFLINE, HERE(clients_id), "Returns the connection's ID" },
	{ "client|setname", 3, LINK, OFFLINE, HERE(clients_setname), "Sets the connection's name" },
	{ "client|getname", 2, LINK, OFFLINE, HERE(clients_getname),
	  "Returns the connection's name" },
	{ "client|setinfo", 4, LINK, COMMAND_NO_AUTH | OFFLINE, HERE(clients_setinfo),
	  "Sets the client library's name or version" },
	{ "client|info", 2, LINK, OFFLINE, HERE(clients_info), "Describes the connection" },
	{ "client|reply", 3, LINK, OFFLINE | NO_MULTI, HERE(clients_reply),
	  "Controls replies; ON, OFF, SKIP" },
	{ "client|list", -2, LINK | ADMIN, 0, HERE(clients_list), "Lists connections; TYPE, ID" },
	{ "client|kill", -3, LINK | ADMIN, 0, HERE(clients_kill),
	  "Closes connections; ID, TYPE, USER, ADDR, LADDR, SKIPME" },
	{ "client|no-evict", 3, LINK | ADMIN, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|no-touch", 3, LINK, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|unpause", 2, LINK | ADMIN, OFFLINE, HERE(basics_ok), "Does nothing" },
	{ "client|tracking", -3, LINK, OFFLINE, HERE(clients_tracking), "Accepts only OFF" },
	{ "client|help", HELP(LINK) },
	{ "command", -1, LINK, OFFLINE, HERE(command_info_all), "Describes all commands" },
	{ "command|count", 2, LINK, OFFLINE, HERE(command_info_count), "Counts the commands" },
	{ "command|list", -2, LINK, OFFLINE, HERE(command_info_list),
	  "Lists command names; FILTERBY" },
	{ "command|info", -2, LINK, OFFLINE, HERE(command_info_some),
	  "Describes the given commands" },
	{ "command|docs", -2, LINK, OFFLINE, HERE(command_info_docs),
	  "Returns command documentation" },
	{ "command|getkeys", -3, LINK, OFFLINE, HERE(command_info_keys), "Finds a command's keys" },
	{ "command|getkeysandflags", -3, LINK, OFFLINE, HERE(command_info_keys),
	  "Finds a command's keys and their access flags" },
	{ "command|help", HELP(LINK) },

	{ "acl", -2, PARENT, "Manages users for the entire cluster" },
	{ "acl|setuser", -3, ADMIN, ASYNC, HERE(acl_setuser), "Creates or changes a user" },
	{ "acl|deluser", -3, ADMIN, ASYNC, HERE(acl_deluser), "Deletes users" },
	{ "acl|getuser", 3, ADMIN, ASYNC, HERE(acl_show), "Describes a user" },
	{ "acl|list", 2, ADMIN, ASYNC, HERE(acl_show), "Lists the users' rules" },
	{ "acl|users", 2, ADMIN, ASYNC, HERE(acl_show), "Lists the user names" },
	{ "acl|whoami", 2, 0, 0, HERE(acl_whoami), "Returns the connection's user" },
	{ "acl|cat", -2, 0, 0, HERE(acl_cat), "Lists categories, or the commands of one" },
	{ "acl|genpass", 2, 0, 0, HERE(acl_genpass), "Generates a password" },
	{ "acl|log", -2, ADMIN, ASYNC | OFFLINE, HERE(logs_acl),
	  "Lists the refusals of all gateways; a count, or RESET" },
	{ "acl|help", HELP(0) },
	{ "info", -1, DANGER, OFFLINE, HERE(info_show), "Describes this gateway" },
	{ "role", 1, ADMIN | FAST, 0, HERE(info_role),
	  "Returns master if the gateway reaches its cluster" },
	{ "time", 1, FAST, OFFLINE, HERE(info_time), "Returns this machine's time" },
	{ "lolwut", -1, FAST, OFFLINE, HERE(info_version), "Returns the Cairn version" },
	{ "config", -2, PARENT, "Manages this gateway's settings" },
	{ "config|get", -3, ADMIN, OFFLINE, HERE(settings_get), "Returns the matching settings" },
	{ "config|set", -4, ADMIN, ASYNC, HERE(settings_set),
	  "Stores maxmemory in the cluster, or changes this gateway until it restarts" },
	{ "config|resetstat", 2, ADMIN, 0, HERE(info_reset), "Resets the INFO counters" },
	{ "config|rewrite", 2, ADMIN, 0, HERE(settings_rewrite),
	  "Not supported; edit [redis] instead" },
	{ "config|help", HELP(0) },
	{ "slowlog", -2, PARENT, "Manages the slow commands of all gateways" },
	{ "slowlog|get", -2, ADMIN, ASYNC | OFFLINE, HERE(logs_slow_get),
	  "Lists the latest slow commands, with their keys but no other arguments" },
	{ "slowlog|len", 2, ADMIN, ASYNC | OFFLINE, HERE(logs_slow_length), "Counts them" },
	{ "slowlog|reset", 2, ADMIN, ASYNC, HERE(logs_slow_reset), "Discards them" },
	{ "slowlog|help", HELP(0) },
	{ "sentinel", -2, PARENT, "Lets Sentinel clients find a working gateway" },
	{ "sentinel|get-master-addr-by-name", 3, FAST, COMMAND_NO_AUTH | ASYNC,
	  HERE(sentinel_address),
	  "Returns the address of this gateway, or of the owner of hosted:NAME" },
	{ "sentinel|master", 3, FAST, COMMAND_NO_AUTH | ASYNC, HERE(sentinel_master),
	  "Describes this gateway, or the owner of hosted:NAME, as the master" },
	{ "sentinel|masters", 2, FAST, COMMAND_NO_AUTH | ASYNC, HERE(sentinel_masters),
	  "Lists this gateway as the master of mymaster, and the hosted databases" },
	{ "sentinel|replicas", 3, FAST, COMMAND_NO_AUTH, HERE(sentinel_none),
	  "Returns an empty list" },
	{ "sentinel|slaves", 3, FAST, COMMAND_NO_AUTH, HERE(sentinel_none),
	  "Returns an empty list" },
	{ "sentinel|sentinels", 3, FAST, COMMAND_NO_AUTH, HERE(sentinel_others),
	  "Lists the other gateways if they have cluster ports" },
	{ "sentinel|ckquorum", 3, FAST, COMMAND_NO_AUTH | ASYNC, HERE(sentinel_quorum),
	  "Checks that this gateway can name the master" },
	{ "sentinel|help", HELP(0) },
	{ "cluster", -2, 0, OFFLINE, HERE(slots_serve), "Describes the slot map" },
	{ "cluster|slots", 2, 0, OFFLINE, HERE(slots_serve), "Lists the gateways of each range" },
	{ "cluster|shards", 2, 0, OFFLINE, HERE(slots_serve), "Lists the gateways of each shard" },
	{ "cluster|nodes", 2, 0, OFFLINE, HERE(slots_serve), "Lists the gateways" },
	{ "cluster|info", 2, 0, OFFLINE, HERE(slots_serve), "Describes the cluster" },
	{ "cluster|myid", 2, 0, OFFLINE, HERE(slots_serve), "Returns this gateway's ID" },
	{ "cluster|myshardid", 2, 0, OFFLINE, HERE(slots_serve), "Returns this shard's ID" },
	{ "cluster|replicas", 3, 0, OFFLINE, HERE(slots_serve), "Lists a master's replicas" },
	{ "cluster|slaves", 3, 0, OFFLINE, HERE(slots_serve), "Lists a master's replicas" },
	{ "cluster|countkeysinslot", 3, 0, ASYNC | NO_MULTI, HERE(keyspace_slot),
	  "Counts the keys of a slot with a full scan" },
	{ "cluster|getkeysinslot", 4, R | KEY, ASYNC | NO_MULTI, HERE(keyspace_slot),
	  "Lists the keys of a slot with a full scan" },
	{ "cluster|keyslot", 3, 0, OFFLINE, HERE(slots_serve), "Returns a key's slot" },
	{ "cluster|help", HELP(0) },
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
