/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_settings.h"

#include <stdio.h>

#include "mgmt/cli/output.h"

static const struct {
	const char *name, *usual, *effect;
} others[] = {
	{ "databases", "16", "there will be 16 databases" },
	{ "timeout", "0", "idle clients will stay connected" },
	{ "maxclients", "10000", "connections_max in the nodes' configuration will apply" },
	{ "proto-max-bulk-len", "536870912", "Cairn's limit on values will apply" },
	{ "client-query-buffer-limit", "1073741824", "Cairn's limit on commands will apply" },
	{ "maxmemory-clients", "0", "Cairn's limit on clients' buffers will apply" },
	{ "client-output-buffer-limit", "normal 0 0 0 slave * pubsub 33554432 8388608 60",
	  "Cairn's limits on unread replies will apply" },
	{ "lua-time-limit", "5000", "Cairn's time limit for scripts will apply" },
	{ "locale-collate", "", "strings will be sorted by their bytes" },
	{ "maxmemory-samples", "5", "eviction may choose other keys" },
	{ "lfu-log-factor", "10", "eviction may choose other keys" },
	{ "lfu-decay-time", "1", "eviction may choose other keys" },
	{ "stream-node-max-entries", "100", "approximate trimming will keep other lengths" },
	{ "stream-node-max-bytes", "4096", "approximate trimming will keep other lengths" },
	{ "tracking-table-max-keys", "1000000", "client-side caches will hold other keys" },
	{ "extended-redis-compatibility", "no", "Valkey will identify itself as Valkey" },
	{ "tls-port", "0", "TLS needs a certificate and a port in Cairn" },
};

/* Returns NULL if the source refuses the command. */
static const redisReply *read_array(struct redis_link *l)
{
	const redisReply *reply = redis_link_read(l);

	return reply && reply->type == REDIS_REPLY_ARRAY ? reply : NULL;
}

/* Returns NULL if the setting is unknown. The value is valid until the next read. */
static const char *get(struct redis_link *l, const char *name)
{
	redis_link_send(l, "CONFIG GET %s", name);
	const redisReply *pair = read_array(l);

	return pair && pair->elements == 2 ? pair->element[1]->str : NULL;
}

static void note_others(struct redis_link *l)
{
	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		const char *value = get(l, others[i].name);

		if (value && !text_matches(text_of(others[i].usual), text_of(value)))
			output_note("not copied: %s '%.128s'; %s", others[i].name, value,
				    others[i].effect);
	}
}

static void note_users(struct redis_link *l)
{
	redis_link_send(l, "ACL USERS");
	const redisReply *users = read_array(l);

	if (l->url.login.password[0] || (users && users->elements > 1))
		output_note(
			"not copied: users and passwords; create them with cairnctl redis -- acl "
			"setuser");
}

/* Redis lists its vector sets as a module, and Valkey its Lua engine. */
static void note_modules(const struct redis_info *info)
{
	for (struct text rest = text_of(info->text); rest.bytes > 0;) {
		struct text line = text_split(&rest, '\n'), name = text_split(&line, ',');

		if (text_is(text_split(&name, '='), "module:name") && !text_is(name, "vectorset") &&
		    !text_is(name, "lua"))
			output_note("not copied: the module %.*s; its commands will be unknown",
				    TEXT_SHOWN(name));
	}
}

struct redis_settings redis_settings_review(struct redis_link *l, const struct redis_info *info)
{
	struct redis_settings s = { .maxmemory = redis_info_number(info, "maxmemory") };
	struct text policy = redis_info_field(info, "maxmemory_policy");
	const char *events = get(l, "notify-keyspace-events");

	if (s.maxmemory != 0 && !text_is(policy, "noeviction"))
		snprintf(s.policy, sizeof(s.policy), "%.*s", (int)min_u64(policy.bytes, 64),
			 (const char *)policy.data);
	if (events) {
		snprintf(s.events, sizeof(s.events), "%s", events);
		note_others(l);
	} else if (!l->rc) {
		output_note(
			"not copied: settings such as notify-keyspace-events, because the source "
			"refuses CONFIG GET; compare them yourself, or grant the user +config|get");
	}
	note_users(l);
	note_modules(info);
	return s;
}
