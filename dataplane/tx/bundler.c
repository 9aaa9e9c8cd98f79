/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/tx/bundler.h"

#include "dataplane/tx/tx.h"
#include "replication/core/session/session_id.h"
#include "replication/core/transfer/narrow.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

#define IP_UDP_BYTES  28u
#define IP_TARGET_AT  30u
#define UDP_SOURCE_AT 34u
#define UDP_TARGET_AT 36u
#define TO_AT	      29u /* in the wire header */
#define SECRET_LABEL  0x62756e646c650000ull

_Static_assert(NETDEV_BURST <= BUNDLE_BURST, "a burst is packed in one call");

void bundler_housekeep(struct tx *tx)
{
	const struct base *base = tx->base;
	const struct worker_config *c = &base->config;
	struct netdev_link link = netdev_link(base->net);
	struct bundler *b = &tx->bundler;
	uint32_t mtu = link.mtu < NETDEV_MTU_MAX ? link.mtu : c->bundle_mtu;

	b->unproven_bytes = 0;
	if (c->bundle_mtu == 0)
		return;
	if (b->bytes_max == 0) {
		b->end = (struct bundle_end) { .timing = c->bundle_timing, .node = base->sb.node };
		for (uint32_t i = 0; i < ARRAY_LEN(b->end.secret); i++)
			b->end.secret[i] = session_id_of(c->secret, SECRET_LABEL | i,
							 ~(uint64_t)c->worker_index);
	}
	/* One narrow link slows all updates, so the other paths carry little traffic too. */
	b->end.is_congested = base->shard_count != 0 &&
			      congestion_is_narrow(replica_limits(base->own[0])->worst_path.window);
	/* A bundle gains nothing as IP fragments. */
	if (link.fragment_mtu != 0)
		mtu = min_u32(mtu, link.fragment_mtu);
	b->bytes_max = (uint16_t)(mtu - IP_UDP_BYTES);
	b->offload = link.offload;
	b->capable = base->shard_count == 0 ? 0 : replica_progress(base->own[0]).peers;
}

/* ---- routes ---------------------------------------------------------------------------------- */

static struct bundle_route peer_route(struct tx *tx, uint8_t node, uint16_t shard)
{
	uint16_t carries = tx->path[node].carries, bytes_max = tx->bundler.bytes_max;

	if (carries < FRAME_PAYLOAD_MAX && carries < bytes_max)
		bytes_max = carries;
	return (struct bundle_route) { &tx->bundler.peer[node][shard], tx->peer[node].ip, shard,
				       bytes_max, tx->bundler.offload };
}

/* The route has no path yet. A client's port is never 0, so its `remote` is not a peer's. */
static struct bundle_route client_route(const struct tx *tx, uint32_t ip, uint16_t port,
					uint16_t shard)
{
	return (struct bundle_route) { NULL, (uint64_t)port << 32 | ip, shard,
				       tx->bundler.bytes_max, tx->bundler.offload };
}

static uint64_t client_id(const struct bundle_route *route)
{
	return route->remote | (uint64_t)route->shard << 48;
}

static struct bundler_client *client_slot(struct bundler *b, const struct bundle_route *route)
{
	uint64_t hash = route->remote * 0x9e3779b97f4a7c15ull >> 40;

	return &b->client[(hash + route->shard) & (BUNDLER_CLIENTS - 1)];
}

/* Returns the client's path for a shard, or NULL if it has none. */
static struct bundle_path *client_path(struct bundler *b, struct bundle_route route, uint16_t shard)
{
	route.shard = shard;
	struct bundler_client *slot = client_slot(b, &route);

	return slot->id == client_id(&route) ? &slot->path : NULL;
}

bool bundler_admits(struct tx *tx, const struct frame_info *info)
{
	uint16_t shard = (uint16_t)(info->target.port - tx->base->config.port_base);
	struct bundle_route route = client_route(tx, info->source.ip, info->source.port, shard);
	struct bundler *b = &tx->bundler;
	struct bundle_path *path = client_path(b, route, shard);

	if (path) {
		path->trains.received++;
		return true;
	}
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		if (tx->peer[n].ip != info->source.ip)
			continue;
		if (shard < SHARDS_MAX)
			b->peer[n][shard].trains.received++;
		return true;
	}
	if (b->unproven_bytes >= BUNDLER_UNPROVEN_BYTES)
		return false;
	b->unproven_bytes += info->payload_bytes;
	return true;
}

/* ---- control datagrams ----------------------------------------------------------------------- */

static bool control_frame(struct tx *tx, const struct bundle_control *c,
			  const struct frame_addr *target, struct netdev_buf *ret_buf)
{
	struct frame_addr source = tx->base->self;

	if (!netdev_alloc(tx->base->net, ret_buf)) {
		tx->base->count.drop_no_buffer++;
		return false;
	}
	source.port = (uint16_t)(tx->base->config.port_base + c->shard);
	uint32_t bytes = bundle_control_encode(c, ret_buf->data + FRAME_HEADERS_BYTES);

	ret_buf->bytes = frame_udp_finish(ret_buf->data, bytes, &source, target);
	return true;
}

static void send_control(struct tx *tx, const struct bundle_control *c,
			 const struct frame_addr *target)
{
	struct netdev_buf buf;

	if (control_frame(tx, c, target, &buf))
		netdev_send(tx->base->net, &buf, 1);
}

/* Passes a control datagram to its path. Returns true if *ret_response must be sent. */
static bool control_receive(struct tx *tx, const struct bundle_route *route,
			    const struct bundle_control *c, struct bundle_control *ret_response)
{
	const struct bundle_trains *trains = &route->path->trains;
	struct bundle_path *paths[SHARDS_MAX];
	struct bundler *b = &tx->bundler;
	uint64_t now_ns = tx->base->now_ns, resume_ns = trains->resume_ns;
	bool respond = bundle_control_receive(&b->end, route, c, now_ns, ret_response);

	tx->base->extra.offload_suspensions += trains->resume_ns != resume_ns;
	if (c->kind == BUNDLE_PROBE || !b->offload)
		return respond;
	for (uint16_t s = 0; s < SHARDS_MAX; s++) {
		if (!tx->base->replica[s])
			paths[s] = NULL;
		else if (c->from == WIRE_NODE_CLIENT)
			paths[s] = client_path(b, *route, s);
		else
			paths[s] = &b->peer[c->from][s];
	}
	bundle_elect(&b->end, paths, route->shard, now_ns);
	return respond;
}

/* A client gets a slot only after it has proved that it receives at its address. */
static bool from_client(struct tx *tx, const struct frame_addr *source,
			const struct bundle_control *c, struct bundle_control *ret_response)
{
	struct bundle_route route = client_route(tx, source->ip, source->port, c->shard);
	struct bundler_client *slot = client_slot(&tx->bundler, &route);
	uint64_t now_ns = tx->base->now_ns;
	struct bundle_path fresh = { 0 };

	route.path = slot->id == client_id(&route) ? &slot->path : &fresh;
	if (route.path == &fresh && now_ns < slot->path.valid_ns)
		return false;
	bool respond = control_receive(tx, &route, c, ret_response);

	if (fresh.valid_ns != 0)
		*slot = (struct bundler_client) { client_id(&route), fresh };
	return respond;
}

void bundler_receive(struct tx *tx, const struct frame_info *info)
{
	struct base *base = tx->base;
	struct frame_addr target = info->source;
	struct bundle_control c, response;
	bool respond = false;

	if (!bundle_control_decode(info->payload, info->payload_bytes, &c)) {
		base->count.drop_wire[WIRE_BAD_MAGIC]++;
	} else if (!base->replica[c.shard] ||
		   info->target.port != base->config.port_base + c.shard) {
		base->count.drop_shard++;
	} else if (c.from == WIRE_NODE_CLIENT && target.port != 0) {
		respond = from_client(tx, &info->source, &c, &response);
	} else if (c.from < NODES_MAX && tx->peer_known[c.from] &&
		   tx->peer[c.from].ip == target.ip) {
		struct bundle_route route = peer_route(tx, c.from, c.shard);

		respond = control_receive(tx, &route, &c, &response);
	} else {
		base->count.drop_unknown_peer++;
	}
	if (!respond || base->apart)
		return;
	memcpy(target.mac, routes_mac(tx, &info->source), sizeof(target.mac));
	send_control(tx, &response, &target);
}

/* ---- sending --------------------------------------------------------------------------------- */

static struct bundle_item item_of(struct tx *tx, const struct netdev_buf *buf)
{
	struct bundle_item item = { .payload = buf->data + FRAME_HEADERS_BYTES,
				    .bytes = buf->bytes - FRAME_HEADERS_BYTES };
	uint16_t port = frame_udp_source_port(buf->data);
	uint16_t shard = (uint16_t)(port - tx->base->config.port_base);
	uint32_t ip = __builtin_bswap32(load_u32(buf->data + IP_TARGET_AT));

	if (port == 0 || shard >= SHARDS_MAX)
		return item;
	item.route = (struct bundle_route) { .remote = ip, .shard = shard };
	if (!bundle_may_contain(item.payload, item.bytes))
		return item;
	uint8_t to = item.payload[TO_AT];

	if (to == WIRE_NODE_CLIENT) {
		port = __builtin_bswap16(load_u16(buf->data + UDP_TARGET_AT));
		item.route = client_route(tx, ip, port, shard);
		item.route.path = client_path(&tx->bundler, item.route, shard);
		if (item.route.path && item.route.offload)
			item.lead =
				client_path(&tx->bundler, item.route, item.route.path->trains.lead);
	} else if (to < NODES_MAX && (tx->bundler.capable >> to & 1) && tx->peer[to].ip == ip) {
		item.route = peer_route(tx, to, shard);
		if (item.route.offload)
			item.lead = &tx->bundler.peer[to][item.route.path->trains.lead];
	}
	return item;
}

static void probe_peer(struct tx *tx, const struct bundle_item *items, uint32_t count,
		       uint32_t index)
{
	struct bundle_control probes[BUNDLE_PROBES_MAX];
	uint32_t n = bundle_probe(&tx->bundler.end, items, count, index, tx->base->now_ns, probes);

	for (uint32_t i = 0; i < n; i++) {
		struct frame_addr target = tx->peer[items[index].payload[TO_AT]];

		target.port = (uint16_t)(tx->base->config.port_base + probes[i].shard);
		send_control(tx, &probes[i], &target);
	}
}

/* Gives a frame the ports of the item's path. Frames have no UDP checksum. */
static void set_ports(const struct tx *tx, struct netdev_buf *buf, const struct bundle_item *item)
{
	uint16_t port = (uint16_t)(tx->base->config.port_base + item->route.shard);

	store_u16(buf->data + UDP_SOURCE_AT, __builtin_bswap16(port));
	if (item->payload[TO_AT] != WIRE_NODE_CLIENT)
		store_u16(buf->data + UDP_TARGET_AT, __builtin_bswap16(port));
}

/* Returns the number of frames that remain. */
static __attribute__((noinline)) uint32_t pack(struct tx *tx, struct netdev_buf *bufs,
					       uint32_t count)
{
	struct bundle_item items[NETDEV_BURST];
	uint32_t kept = 0, with_path = 0;

	for (uint32_t i = 0; i < count; i++) {
		items[i] = item_of(tx, &bufs[i]);
		with_path += items[i].route.path != NULL;
	}
	if (with_path < (tx->bundler.offload ? 1u : 2u))
		return count;
	for (uint32_t i = 0; i < count; i++)
		if (items[i].route.path && items[i].payload[TO_AT] != WIRE_NODE_CLIENT)
			probe_peer(tx, items, count, i);
	bundle_pack(items, count, tx->base->now_ns);
	for (uint32_t i = 0; i < count; i++) {
		if (items[i].route.path && items[i].bytes == 0) {
			netdev_free(tx->base->net, &bufs[i], 1);
			tx->base->extra.frames_saved++;
			continue;
		}
		if (FRAME_HEADERS_BYTES + items[i].bytes != bufs[i].bytes)
			bufs[i].bytes = frame_udp_resize(bufs[i].data, items[i].bytes);
		if (items[i].terminated) {
			set_ports(tx, &bufs[i], &items[i]);
			tx->base->extra.offload_frames++;
		}
		bufs[kept++] = bufs[i];
	}
	return kept;
}

void bundler_send(struct tx *tx, struct netdev_buf *bufs, uint32_t count)
{
	/* A lone datagram follows the trains to their port, so that it cannot overtake them. */
	if ((count > 1 || tx->bundler.offload) && tx->bundler.bytes_max != 0)
		count = pack(tx, bufs, count);
	netdev_send(tx->base->net, bufs, count);
}
