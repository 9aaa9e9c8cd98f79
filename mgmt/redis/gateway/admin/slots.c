/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/slots.h"

#include <stdio.h>

#include "mgmt/redis/gateway/admin/slot_map.h"
#include "mgmt/redis/gateway/gateway.h"

bool slots_is_cluster(const struct connection *c)
{
	return share_is_partial(&c->share);
}

bool slots_require_cluster(struct request *r)
{
	return slots_is_cluster(r->connection) ||
	       reply_error(&r->reply,
			   "ERR This instance has cluster support disabled: connect in standalone "
			   "mode, or to the port that cairnctl config set redis.cluster_port=7000 "
			   "opens");
}

static bool is_master(const struct slot_map *m, const struct slot_server *s)
{
	return m->master[s->share] == s->node;
}

static struct slot_server own_server(const struct slot_map *m)
{
	return slot_map_server(m, m->own_share, (uint32_t)m->table.own);
}

bool slots_find_master(const struct connection *c, struct announce *ret_master)
{
	struct slot_map m;

	if (!slots_is_cluster(c) || !slot_map_read(c, &m) || m.master[m.own_share] == m.table.own)
		return false;
	const struct slot_server master = slot_map_server(&m, m.own_share, m.master[m.own_share]);

	*ret_master = (struct announce) { .port = master.port };
	snprintf(ret_master->host, sizeof(ret_master->host), "%.*s", (int)GATEWAY_HOST_BYTES,
		 master.host);
	return true;
}

static void reply_range(struct reply *out, const struct slot_map *m, uint32_t share)
{
	const struct share range = share_make(share, m->share_count, 0);

	reply_integer(out, range.first);
	reply_integer(out, range.end - 1);
}

/* Writes the element for one share, whose master is the first server. */
typedef void share_writer(struct reply *out, const struct slot_map *m,
			  const struct slot_server *servers, uint32_t count);

static void reply_each_share(struct reply *out, const struct slot_map *m, share_writer *write_share)
{
	struct slot_server servers[NODES_MAX];

	reply_array(out, m->share_count);
	for (uint32_t share = 0; share < m->share_count; share++)
		write_share(out, m, servers, slot_map_servers(m, share, servers));
}

static void reply_slot_range(struct reply *out, const struct slot_map *m,
			     const struct slot_server *servers, uint32_t count)
{
	reply_array(out, 2 + count);
	reply_range(out, m, servers->share);
	for (const struct slot_server *s = servers; s < servers + count; s++) {
		reply_array(out, 4);
		reply_string(out, s->host);
		reply_integer(out, s->port);
		reply_string(out, s->id);
		reply_map(out, 0);
	}
}

static void reply_slots(struct request *r, const struct slot_map *m)
{
	reply_each_share(&r->reply, m, reply_slot_range);
}

static void reply_shard_member(struct reply *out, const struct slot_map *m,
			       const struct slot_server *s)
{
	const char *const texts[][2] = {
		{ "id", s->id },	 { "ip", s->host },
		{ "endpoint", s->host }, { "role", is_master(m, s) ? "master" : "replica" },
		{ "health", "online" },
	};

	reply_map(out, ARRAY_LEN(texts) + 2);
	for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
		reply_string(out, texts[i][0]);
		reply_string(out, texts[i][1]);
	}
	reply_string(out, m->is_tls ? "tls-port" : "port");
	reply_integer(out, s->port);
	reply_string(out, "replication-offset");
	reply_integer(out, 1); /* no gateway lags behind another */
}

static void reply_shard(struct reply *out, const struct slot_map *m,
			const struct slot_server *servers, uint32_t count)
{
	reply_map(out, 2);
	reply_string(out, "slots");
	reply_array(out, 2);
	reply_range(out, m, servers->share);
	reply_string(out, "nodes");
	reply_array(out, count);
	for (uint32_t i = 0; i < count; i++)
		reply_shard_member(out, m, &servers[i]);
}

static void reply_shards(struct request *r, const struct slot_map *m)
{
	reply_each_share(&r->reply, m, reply_shard);
}

/* Append a line of CLUSTER NODES, without its end. Masters must differ in their epochs. */
static void describe(struct buffer *out, const struct slot_map *m, const struct slot_server *s)
{
	const struct share range = share_make(s->share, m->share_count, 0);
	const struct slot_server master = slot_map_server(m, s->share, m->master[s->share]);
	bool is_own = s->share == m->own_share && s->node == m->table.own;

	buffer_printf(out, "%s %s:%u@0 %s", s->id, s->host, s->port, is_own ? "myself," : "");
	if (is_master(m, s))
		buffer_printf(out, "master - 0 0 %u connected %u-%u", s->share + 1u, range.first,
			      range.end - 1u);
	else
		buffer_printf(out, "slave %s 0 0 %u connected", master.id, s->share + 1u);
}

/* Clients of CLUSTER NODES need the line for "myself", even while this gateway is not ready. */
static bool lacks_own(const struct slot_map *m)
{
	return !(m->nodes >> m->table.own & 1);
}

static void reply_nodes(struct request *r, const struct slot_map *m)
{
	struct slot_server servers[NODES_MAX];
	struct buffer text = { 0 };

	for (uint32_t share = 0; share < m->share_count; share++) {
		uint32_t count = slot_map_servers(m, share, servers);

		if (share == m->own_share && lacks_own(m))
			servers[count++] = own_server(m);
		for (uint32_t i = 0; i < count; i++) {
			describe(&text, m, &servers[i]);
			buffer_printf(&text, "\n");
		}
	}
	reply_lines(&r->reply, buffer_text(&text));
	buffer_free(&text);
}

static void reply_lines_of(struct reply *out, const struct slot_map *m,
			   const struct slot_server *servers, uint32_t count)
{
	reply_array(out, count);
	for (uint32_t i = 0; i < count; i++) {
		struct buffer line = { 0 };

		describe(&line, m, &servers[i]);
		reply_bulk(out, buffer_text(&line));
		buffer_free(&line);
	}
}

static void reply_replicas(struct request *r, const struct slot_map *m)
{
	struct slot_server servers[NODES_MAX];

	for (uint32_t share = 0; share < m->share_count; share++) {
		uint32_t count = slot_map_servers(m, share, servers), i = 0;

		while (i < count && !text_equal(r->argv[2], text_of(servers[i].id)))
			i++;
		if (i == count)
			continue;
		if (i == 0)
			reply_lines_of(&r->reply, m, servers + 1, count - 1);
		else
			reply_error(&r->reply, "ERR The specified node is not a master");
		return;
	}
	reply_error(&r->reply, "ERR Unknown node %.*s", TEXT_SHOWN(r->argv[2]));
}

static void reply_info(struct request *r, const struct slot_map *m)
{
	uint32_t known = m->share_count * (uint32_t)__builtin_popcount(m->nodes) + lacks_own(m);
	struct buffer text = { 0 };

	buffer_printf(&text,
		      "cluster_state:ok\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
		      "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%u\r\n"
		      "cluster_size:%u\r\ncluster_current_epoch:%u\r\ncluster_my_epoch:%u\r\n",
		      SLOT_COUNT, SLOT_COUNT, known, m->share_count, m->share_count,
		      m->own_share + 1u);
	reply_lines(&r->reply, buffer_text(&text));
	buffer_free(&text);
}

static void reply_id(struct request *r, const struct slot_map *m)
{
	const struct slot_server own = own_server(m);

	reply_string(&r->reply, own.id);
}

/* All gateways agree on it, because it is the ID of the share's port on node 0. */
static void reply_shard_id(struct request *r, const struct slot_map *m)
{
	const struct slot_server first = slot_map_server(m, m->own_share, 0);

	reply_string(&r->reply, first.id);
}

void slots_serve(struct request *r)
{
	static const struct {
		const char *name;
		void (*reply)(struct request *r, const struct slot_map *m);
	} reports[] = { { "slots", reply_slots },	{ "shards", reply_shards },
			{ "nodes", reply_nodes },	{ "info", reply_info },
			{ "myid", reply_id },		{ "myshardid", reply_shard_id },
			{ "replicas", reply_replicas }, { "slaves", reply_replicas } };
	struct slot_map map;
	size_t i = 0;

	while (i < ARRAY_LEN(reports) && !text_is(r->argv[1], reports[i].name))
		i++;
	if (!slots_require_cluster(r))
		return;
	if (text_is(r->argv[1], "keyslot"))
		reply_integer(&r->reply, share_slot_of(r->argv[2]));
	else if (i == ARRAY_LEN(reports))
		reply_error(&r->reply, "ERR unknown subcommand '%.*s'. Try CLUSTER HELP.",
			    TEXT_SHOWN(r->argv[1]));
	else if (r->gateway->cut_off || !slot_map_read(r->connection, &map))
		reply_error(&r->reply, SLOT_MAP_DOWN);
	else
		reports[i].reply(r, &map);
}
