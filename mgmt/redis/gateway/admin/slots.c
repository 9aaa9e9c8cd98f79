/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/slots.h"

#include <inttypes.h>
#include <stdio.h>

#include "mgmt/common/gateway_table.h"
#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/slot.h"

struct member {
	char id[41];
	const char *host;
	uint16_t port;
};

struct shard {
	struct gateway_table table;
	bool is_tls;
	uint32_t count;
	struct member member[NODES_MAX]; /* the master comes first */
	const struct member *own;
};

static uint16_t port_of(const struct shard *s, uint64_t node)
{
	return s->is_tls ? s->table.node[node].tls_port : s->table.node[node].port;
}

static void add_member(struct shard *s, uint64_t node)
{
	struct member *m = &s->member[s->count++];

	*m = (struct member) { .host = s->table.node[node].host, .port = port_of(s, node) };
	snprintf(m->id, sizeof(m->id), "%016" PRIx64 "%024" PRIx64, s->table.cluster, node);
	if (node == s->table.own)
		s->own = m;
}

/* A gateway that knows no current primary names itself, which is always correct. */
static bool read_shard(const struct request *r, struct shard *s)
{
	const struct gateway_table *t = &s->table;
	struct gateway *g = r->gateway;

	if (!g->read_table || !g->read_table(g, &s->table))
		return false;
	bool is_current = g->alarms.now_ns < t->written_ns + GATEWAY_STALE_NS;
	uint64_t master = t->own;

	s->is_tls = r->connection->is_tls || t->node[t->own].port == 0;
	for (uint64_t n = NODES_MAX; is_current && n-- > 0;)
		if ((t->node[n].flags & GATEWAY_PRIMARY) && port_of(s, n) != 0)
			master = n;
	add_member(s, master);
	for (uint64_t n = 0; n < NODES_MAX; n++)
		if (n != master && (n == t->own || (t->node[n].flags != 0 && port_of(s, n) != 0)))
			add_member(s, n);
	return true;
}

static void reply_slots(struct reply *out, const struct shard *s)
{
	reply_array(out, 1);
	reply_array(out, 2 + s->count);
	reply_integer(out, 0);
	reply_integer(out, SLOT_COUNT - 1);
	for (const struct member *m = s->member; m < s->member + s->count; m++) {
		reply_array(out, 4);
		reply_string(out, m->host);
		reply_integer(out, m->port);
		reply_string(out, m->id);
		reply_map(out, 0);
	}
}

static void reply_shards(struct reply *out, const struct shard *s)
{
	reply_array(out, 1);
	reply_map(out, 2);
	reply_string(out, "slots");
	reply_array(out, 2);
	reply_integer(out, 0);
	reply_integer(out, SLOT_COUNT - 1);
	reply_string(out, "nodes");
	reply_array(out, s->count);
	for (const struct member *m = s->member; m < s->member + s->count; m++) {
		const char *const texts[][2] = {
			{ "id", m->id },	 { "ip", m->host },
			{ "endpoint", m->host }, { "role", m == s->member ? "master" : "replica" },
			{ "health", "online" },
		};

		reply_map(out, ARRAY_LEN(texts) + 2);
		for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
			reply_string(out, texts[i][0]);
			reply_string(out, texts[i][1]);
		}
		reply_string(out, s->is_tls ? "tls-port" : "port");
		reply_integer(out, m->port);
		reply_string(out, "replication-offset");
		reply_integer(out, 1); /* no gateway lags behind another */
	}
}

static void reply_nodes(struct reply *out, const struct shard *s)
{
	struct buffer text = { 0 };

	for (const struct member *m = s->member; m < s->member + s->count; m++) {
		buffer_printf(&text, "%s %s:%u@0 %s", m->id, m->host, m->port,
			      m == s->own ? "myself," : "");
		if (m == s->member)
			buffer_printf(&text, "master - 0 0 1 connected 0-%u\n", SLOT_COUNT - 1);
		else
			buffer_printf(&text, "slave %s 0 0 1 connected\n", s->member->id);
	}
	reply_lines(out, buffer_text(&text));
	buffer_free(&text);
}

static void reply_info(struct reply *out, const struct shard *s)
{
	struct buffer text = { 0 };

	buffer_printf(&text,
		      "cluster_state:ok\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
		      "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%u\r\n"
		      "cluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n",
		      SLOT_COUNT, SLOT_COUNT, s->count);
	reply_lines(out, buffer_text(&text));
	buffer_free(&text);
}

static void reply_id(struct reply *out, const struct shard *s)
{
	reply_string(out, s->own->id);
}

void slots_serve(struct request *r)
{
	static const struct {
		const char *name;
		void (*reply)(struct reply *out, const struct shard *s);
	} reports[] = { { "slots", reply_slots },
			{ "shards", reply_shards },
			{ "nodes", reply_nodes },
			{ "info", reply_info },
			{ "myid", reply_id } };
	struct shard shard = { 0 };
	size_t i = 0;

	while (i < ARRAY_LEN(reports) && !text_is(r->argv[1], reports[i].name))
		i++;
	if (!r->gateway->settings.cluster_mode)
		reply_error(
			&r->reply,
			"ERR This instance has cluster support disabled: connect to any node in "
			"standalone mode, or run cairnctl config set redis.cluster_mode=true");
	else if (text_is(r->argv[1], "keyslot"))
		reply_integer(&r->reply, slot_of_key(r->argv[2].data, (uint32_t)r->argv[2].bytes));
	else if (i == ARRAY_LEN(reports))
		reply_error(&r->reply, "ERR unknown subcommand '%.*s'. Try CLUSTER HELP.",
			    TEXT_SHOWN(r->argv[1]));
	else if (r->gateway->cut_off || !read_shard(r, &shard))
		reply_error(&r->reply, "CLUSTERDOWN this gateway does not reach its cluster");
	else
		reports[i].reply(&r->reply, &shard);
}
