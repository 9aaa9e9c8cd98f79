/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peers.c: which node a server is, and where the others are.
 *
 * A node takes only what is addressed to it, and its number is not known before it has answered.
 * A client that was told of some nodes only asks the first that answers for the others' addresses,
 * one in each OPEN, first for its own.
 * What the addresses are good for the caller decides.
 */
#include "dataplane/client/core/core_priv.h"

#define TRIES_MAX 4u

/* ---- who it is ---- */

bool peers_long_silent(const struct client_core *c, const struct server_session *ss)
{
	return ss->ping_ns != 0 && c->now_ns >= ss->ping_ns + c->config.failover_ns;
}

/*
 * open_asks: a node takes only what is addressed to it, and which one a server is nobody has to
 * know: where the likeliest does not answer, or nothing speaks for one, all are asked.
 */
static uint8_t open_asks(const struct client_core *c, const struct server_session *ss)
{
	uint8_t server = ss->server;
	uint16_t bit = server_bit(server);
	bool only = client_core_used(c) == bit;

	if (ss->state == SESSION_OPEN && !peers_long_silent(c, ss))
		return (uint8_t)server_bit(ss->node);
	if (ss->state != SESSION_OPEN && ss->attempts == 0 && (!only || (c->answered & bit) != 0))
		return (uint8_t)server_bit(c->node[server]);
	return (uint8_t)((1u << NODES_MAX) - 1);
}

uint8_t peers_open_to(const struct client_core *c, struct server_session *ss)
{
	uint8_t to = c->node[ss->server];

	if (ss->ask == 0)
		ss->ask = open_asks(c, ss);
	if ((ss->ask & server_bit(to)) == 0)
		to = (uint8_t)__builtin_ctz(ss->ask);
	ss->ask &= (uint8_t)~server_bit(to);
	return to;
}

/* To two sessions of one client the node's memory of updates would look like that of two. */
bool peers_taken(const struct client_core *c, const struct server_session *ss, uint8_t node)
{
	uint32_t index = session_index(c, ss);

	for (uint32_t i = index % c->shards_max; i < c->session_count; i += c->shards_max) {
		const struct server_session *other = &c->sessions[i];

		if (i != index && other->state == SESSION_OPEN && other->node == node &&
		    other->avoid_ns == 0)
			return true;
	}
	return false;
}

/* ---- where the others are ---- */

/* asking: after the last try another server may be asked; until then a late answer counts. */
static bool asking(const struct peer_search *p)
{
	return p->left > 0 && p->tries <= TRIES_MAX;
}

void peers_begin(struct client_core *c, struct server_session *ss)
{
	struct peer_search *p = &c->search;

	if (!c->config.find_peers || asking(p))
		return;
	*p = (struct peer_search) { .session = session_index(c, ss),
				    .node = ss->node,
				    .left = NODES_MAX };
	peers_timer(c, ss);
}

void peers_timer(struct client_core *c, struct server_session *ss)
{
	struct peer_search *p = &c->search;

	if (asking(p) && p->session == session_index(c, ss) && p->tries++ < TRIES_MAX)
		session_inquire(c, ss);
}

uint8_t peers_wanted(const struct client_core *c, const struct server_session *ss)
{
	const struct peer_search *p = &c->search;

	return p->left > 0 && p->session == session_index(c, ss) ? (uint8_t)(p->node + 1) : 0;
}

void peers_told(struct client_core *c, struct server_session *ss, const uint8_t *value)
{
	struct peer_search *p = &c->search;
	uint8_t told = value[WIRE_OPENED_PEER];

	if (p->left == 0 || p->session != session_index(c, ss))
		return;
	if (told != p->node + 1) /* it answers an earlier OPEN, or does not know how */
		return;
	c->peers[p->node] = (struct client_peer) {
		.ip = load_u32(value + WIRE_OPENED_PEER_IP),
		.port = load_u16(value + WIRE_OPENED_PEER_PORT),
		.node = p->node,
		.server = ss->server,
		.self = p->node == ss->node,
	};
	c->peers_new |= (uint8_t)server_bit(p->node);
	p->node = (uint8_t)((p->node + 1) % NODES_MAX);
	p->tries = 0;
	p->left--;
	peers_timer(c, ss);
}

/* Whoever answers is as good as any. */
void client_core_ask_peers(struct client_core *c)
{
	/* Where a search got no answer, the next server comes first. */
	uint32_t first = c->search.session + (c->search.left > 0 ? c->shards_max : 0);

	for (uint32_t i = 0; i < c->session_count && c->config.find_peers; i++) {
		struct server_session *ss = &c->sessions[(first + i) % c->session_count];

		if (asking(&c->search))
			return;
		if (ss->state == SESSION_OPEN && ss->ping_ns == 0 && ss->avoid_ns == 0)
			peers_begin(c, ss);
	}
}

void client_core_follow_peers(struct client_core *c)
{
	if (!c->config.find_peers || asking(&c->search))
		return;
	if (c->search.left == 0)
		client_core_ask_peers(c);
	if (asking(&c->search))
		return;
	c->search.left = 0;
	for (uint32_t i = 0; i < c->config.server_count; i++) {
		struct server_session *ss = &c->sessions[(size_t)i * c->shards_max];

		if ((client_core_used(c) & server_bit(i)) == 0)
			continue;
		session_ping(c, ss);
		if (ss->state == SESSION_OPENING)
			ss->ask = (uint8_t)((1u << NODES_MAX) - 1);
	}
}

void client_core_hint(struct client_core *c, uint16_t servers, uint64_t cluster)
{
	c->hinted = servers;
	c->hinted_cluster = cluster;
}

void client_core_assume_cluster(struct client_core *c, uint64_t cluster)
{
	if (c->cluster == 0)
		c->cluster = cluster;
}

bool client_core_peer(struct client_core *c, struct client_peer *ret_peer)
{
	uint32_t node;

	if (c->peers_new == 0)
		return false;
	node = (uint32_t)__builtin_ctz(c->peers_new);
	c->peers_new &= (uint8_t)~server_bit(node);
	*ret_peer = c->peers[node];
	return true;
}

void client_core_peers_end(struct client_core *c)
{
	c->search.left = 0;
	c->config.find_peers = false;
}

void client_core_use(struct client_core *c, uint8_t server, uint8_t node)
{
	must(server < c->config.server_count && node < NODES_MAX);
	c->config.servers_unused &= (uint16_t)~server_bit(server);
	c->node[server] = node;
}

void client_core_leave(struct client_core *c, uint8_t server)
{
	uint16_t used = client_core_used(c);

	if ((used & server_bit(server)) == 0 || used == server_bit(server))
		return;
	c->config.servers_unused |= server_bit(server);
	/* Its node may have another address now: peers_taken. */
	for (uint32_t i = 0; i < c->shards_max; i++)
		c->sessions[server * c->shards_max + i].avoid_ns = max_u64(c->now_ns, 1);
}

uint16_t client_core_used(const struct client_core *c)
{
	return (uint16_t)(((1u << c->config.server_count) - 1) & ~c->config.servers_unused);
}

bool client_core_is(const struct client_core *c, uint8_t server, uint8_t node)
{
	return (c->answered & server_bit(server)) != 0 && c->node[server] == node;
}
