/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/info.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <unistd.h>

#include "mgmt/common/version.h"
#include "mgmt/redis/gateway/admin/basics.h"
#include "mgmt/redis/gateway/admin/slots.h"
#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/store/backend_sample.h"
#include "replication/core/time_units.h"

/* Sum a 64-bit field of struct gateway over all threads. */
#define TOTAL(g, field) total(g, &(g)->field)

static uint64_t total(const struct gateway *g, const uint64_t *field)
{
	ptrdiff_t offset = (const uint8_t *)field - (const uint8_t *)g;
	uint64_t sum = 0;

	GROUP_FOREACH (m, g)
		sum += load_u64((const uint8_t *)m + offset);
	return sum;
}

static const struct gateway *first_with_topic(const struct gateway *g, enum pubsub_kind kind,
					      struct text name)
{
	uint64_t hash;

	GROUP_FOREACH (m, g)
		if (table_find(&m->pubsub.topics[kind], name, &hash))
			return m;
	return NULL;
}

/* A topic with subscribers on several threads counts once. */
static uint64_t topic_count(const struct gateway *g, enum pubsub_kind kind)
{
	uint64_t count = g->group->member[0]->pubsub.topics[kind].count;

	for (struct gateway *const *m = g->group->member + 1; *m; m++) {
		const struct table *topics = &(*m)->pubsub.topics[kind];

		for (struct table_entry *e = table_next(topics, NULL); e; e = table_next(topics, e))
			count += first_with_topic(g, kind, e->name) == *m;
	}
	return count;
}

static void number(struct buffer *out, const char *name, uint64_t value)
{
	buffer_printf(out, "%s:%" PRIu64 "\r\n", name, value);
}

static void server(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;

	buffer_printf(out,
		      "redis_version:" BASICS_REDIS_VERSION
		      "\r\nserver_name:cairn\r\n"
		      "cairn_version:%s\r\nredis_mode:%s\r\narch_bits:64\r\n",
		      version_text, slots_is_cluster(c) ? "cluster" : "standalone");
	number(out, "process_id", (uint64_t)getpid());
	number(out, "threads", g->group->count);
	number(out, "tcp_port", g->settings.port);
	number(out, "uptime_in_seconds", (g->alarms.now_ns - g->started_ns) / NSEC_PER_SEC);
	number(out, "uptime_in_days",
	       (g->alarms.now_ns - g->started_ns) / NSEC_PER_SEC / SEC_PER_DAY);
}

static void clients(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	uint64_t count = 0;

	GROUP_FOREACH (m, g)
		LIST_FOREACH (link, &m->connections)
			count += !connection_is_over(CONTAINER(link, struct connection, link));
	number(out, "connected_clients", count);
	number(out, "maxclients", g->settings.connections_max);
	number(out, "blocked_clients", 0);
}

static void memory(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	struct cache_usage scripts = cache_usage(gateway_scripts(g));
	uint64_t limit = backend_facts(g->queues.backend, 0).store_bytes_limit;

	if (limit == 0 || (g->settings.maxmemory != 0 && g->settings.maxmemory < limit))
		limit = g->settings.maxmemory;
	number(out, "used_memory", gateway_used_bytes(g));
	number(out, "used_memory_scripts", scripts.bytes);
	number(out, "number_of_cached_scripts", scripts.count);
	number(out, "mem_clients_normal", TOTAL(g, memory.bytes));
	number(out, "maxmemory", limit);
	buffer_printf(out, "maxmemory_policy:noeviction\r\nmem_allocator:libc\r\n");
}

/* Report what a Redis server with an append-only file and no snapshots would. */
static void persistence(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;

	number(out, "loading", 0);
	number(out, "rdb_changes_since_last_save", TOTAL(g, queues.count.changes));
	number(out, "rdb_bgsave_in_progress", 0);
	number(out, "aof_enabled", 1);
	number(out, "aof_rewrite_in_progress", 0);
}

static void stats(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	uint64_t commands = 0, since_ns = g->alarms.now_ns - g->group->sample.ns;

	for (size_t i = 0; i < COMMANDS_MAX; i++)
		commands += TOTAL(g, count.command[i].done);
	if (since_ns >= NSEC_PER_SEC / 10) {
		g->group->sample.per_second = (commands - g->group->sample.commands) *
					      MSEC_PER_SEC / (since_ns / NSEC_PER_MSEC);
		g->group->sample.commands = commands;
		g->group->sample.ns = g->alarms.now_ns;
	}
	number(out, "total_connections_received", TOTAL(g, count.connections));
	number(out, "total_commands_processed", commands);
	number(out, "instantaneous_ops_per_sec", g->group->sample.per_second);
	number(out, "total_net_input_bytes", TOTAL(g, count.bytes_in));
	number(out, "total_net_output_bytes", TOTAL(g, count.bytes_out));
	number(out, "rejected_connections", TOTAL(g, count.rejected));
	number(out, "evicted_clients", TOTAL(g, count.evicted));
	number(out, "evicted_keys", 0);
	number(out, "keyspace_hits", TOTAL(g, count.hits));
	number(out, "keyspace_misses", TOTAL(g, count.misses));
	number(out, "protocol_errors", TOTAL(g, count.protocol_errors));
	number(out, "acl_access_denied_auth", TOTAL(g, count.wrong_passwords));
	number(out, "pubsub_channels", topic_count(g, PUBSUB_CHANNEL));
	number(out, "pubsub_patterns", topic_count(g, PUBSUB_PATTERN));
	number(out, "pubsubshard_channels", topic_count(g, PUBSUB_SHARDED));
}

static void replication(const struct connection *c, struct buffer *out)
{
	struct announce master;

	/* Load balancers look for role:master. */
	if (c->gateway->cut_off)
		buffer_printf(out, "role:slave\r\nmaster_link_status:down\r\n");
	else if (slots_find_master(c, &master))
		buffer_printf(out,
			      "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n"
			      "master_link_status:up\r\n",
			      master.host, master.port);
	else
		buffer_printf(out, "role:master\r\n");
	buffer_printf(out, "connected_slaves:0\r\nmaster_repl_offset:0\r\n");
}

static void seconds(struct buffer *out, const char *name, struct timeval t)
{
	buffer_printf(out, "used_cpu_%s:%ld.%06ld\r\n", name, (long)t.tv_sec, (long)t.tv_usec);
}

static void cpu(const struct connection *c, struct buffer *out)
{
	struct rusage usage = { 0 };

	(void)c;
	getrusage(RUSAGE_SELF, &usage);
	seconds(out, "sys", usage.ru_stime);
	seconds(out, "user", usage.ru_utime);
}

static void commandstats(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	const struct command *command;

	for (size_t i = 0; (command = command_at(i)); i++) {
		struct gateway_calls n = { TOTAL(g, count.command[i].done),
					   TOTAL(g, count.command[i].failed),
					   TOTAL(g, count.command[i].refused),
					   TOTAL(g, count.command[i].lasted_ns) };

		if (n.done + n.refused > 0)
			buffer_printf(out,
				      "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
				      ",usec_per_call=%.2f,"
				      "rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
				      command->name, n.done, n.lasted_ns / NSEC_PER_USEC,
				      (double)n.lasted_ns / NSEC_PER_USEC /
					      (double)(n.done + n.refused),
				      n.refused, n.failed);
	}
}

static void cluster(const struct connection *c, struct buffer *out)
{
	number(out, "cluster_enabled", slots_is_cluster(c));
}

static void consensus(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	struct backend_facts facts = backend_facts(g->queues.backend, 0);

	buffer_printf(out, "engine:%s\r\n", facts.raft ? "raft" : "hermes");
	number(out, "node", facts.node);
	number(out, "disks_per_write", facts.disks);
	number(out, "store_reads", TOTAL(g, queues.count.reads));
	number(out, "store_writes", TOTAL(g, queues.count.writes));
	number(out, "store_conflicts", TOTAL(g, queues.count.conflicts));
	number(out, "store_unknown", TOTAL(g, queues.count.unknown));
	number(out, "store_transactions", TOTAL(g, executor.count.transactions));
	number(out, "store_snapshots", TOTAL(g, executor.count.snapshots));
	number(out, "direct_reads", TOTAL(g, count.direct[BACKEND_DIRECT_OK]));
	number(out, "direct_fallbacks_changing", TOTAL(g, count.direct[BACKEND_DIRECT_CHANGING]));
	number(out, "direct_fallbacks_unsupported",
	       TOTAL(g, count.direct[BACKEND_DIRECT_UNSUPPORTED]));
	number(out, "direct_fallbacks_unavailable",
	       TOTAL(g, count.direct[BACKEND_DIRECT_UNAVAILABLE]));
}

/*
 * A confined user sees only its databases. A cluster port has one database, and the nodes do not
 * count by slot, so it reports an equal share.
 */
static void keyspace(const struct connection *c, struct buffer *out)
{
	struct gateway *g = c->gateway;
	bool is_partial = share_is_partial(&c->share);
	uint32_t shares = is_partial ? g->settings.cluster_masters : 1;

	for (uint8_t db = 0; db < CALL_DATABASES; db++) {
		bool is_served = !is_partial || db == c->db;

		if (!is_served || !c->user || !user_may_use_db(c->user, db))
			continue;
		struct backend_database d = backend_database(g->queues.backend, db);
		uint64_t keys = (d.keys + shares - 1) / shares;

		if (keys > 0)
			buffer_printf(out, "db%u:keys=%" PRIu64 ",expires=%.0f\r\n",
				      is_partial ? 0 : db, keys, (double)keys * d.ttl_share);
	}
}

static const struct section {
	const char *name, *title;
	void (*write)(const struct connection *c, struct buffer *out);
} sections[] = {
	{ "server", "Server", server },
	{ "clients", "Clients", clients },
	{ "memory", "Memory", memory },
	{ "persistence", "Persistence", persistence },
	{ "stats", "Stats", stats },
	{ "replication", "Replication", replication },
	{ "cpu", "CPU", cpu },
	{ "commandstats", "Commandstats", commandstats },
	{ "cluster", "Cluster", cluster },
	{ "consensus", "Consensus", consensus },
	{ "keyspace", "Keyspace", keyspace },
};

static bool is_wanted(const struct request *r, const struct section *s)
{
	bool is_usual = s->write != commandstats;

	for (uint32_t i = 1; i < r->argc; i++)
		if (text_is(r->argv[i], s->name) || text_is(r->argv[i], "all") ||
		    text_is(r->argv[i], "everything") ||
		    (is_usual && text_is(r->argv[i], "default")))
			return true;
	return r->argc == 1 && is_usual;
}

void info_show(struct request *r)
{
	struct buffer out = { 0 };

	group_lock(r->gateway);
	for (const struct section *s = sections; s < sections + ARRAY_LEN(sections); s++) {
		if (!is_wanted(r, s))
			continue;
		buffer_printf(&out, "%s# %s\r\n", out.bytes > 0 ? "\r\n" : "", s->title);
		s->write(r->connection, &out);
	}
	group_unlock(r->gateway);
	reply_lines(&r->reply, buffer_text(&out));
	buffer_free(&out);
}

void info_reset(struct request *r)
{
	group_lock(r->gateway);
	GROUP_FOREACH (m, r->gateway)
		memset(&m->count, 0, sizeof(m->count));
	r->gateway->group->sample.commands = 0;
	group_unlock(r->gateway);
	reply_ok(&r->reply);
}

void info_role(struct request *r)
{
	struct announce master;

	if (slots_find_master(r->connection, &master)) {
		reply_array(&r->reply, 5);
		reply_string(&r->reply, "slave");
		reply_string(&r->reply, master.host);
		reply_integer(&r->reply, master.port);
		reply_string(&r->reply, "connected");
		reply_integer(&r->reply, 0);
		return;
	}
	reply_array(&r->reply, 3);
	reply_string(&r->reply, "master");
	reply_integer(&r->reply, 0);
	reply_array(&r->reply, 0);
}

void info_reply_time(struct reply *reply, int64_t unix_us)
{
	uint8_t buf[TEXT_INTEGER_BYTES];

	reply_array(reply, 2);
	reply_bulk(reply, text_of_integer(unix_us / USEC_PER_SEC, buf));
	reply_bulk(reply, text_of_integer(unix_us % USEC_PER_SEC, buf));
}

void info_time(struct request *r)
{
	info_reply_time(&r->reply, r->gateway->alarms.unix_us);
}

void info_version(struct request *r)
{
	struct buffer out = { 0 };

	buffer_printf(&out, "Cairn %s\n", version_text);
	reply_lines(&r->reply, buffer_text(&out));
	buffer_free(&out);
}
