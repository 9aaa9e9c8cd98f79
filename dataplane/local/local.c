/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/local/local.h"

#include "dataplane/auth/handshake.h"
#include "dataplane/links/path.h"
#include "dataplane/port/bundle.h"

#define AWAKE_NS 2000000000u /* after a client's last datagram; it asks again sooner */

int local_open(struct local *l, const struct local_config *config, struct netdev_error *ret_error)
{
	struct gateway_udp_config gateway = {
		.node_count = NODES_MAX,
		.self = { .ip = config->ip },
		.shards_from = config->port_base,
		.excluded = config->own_only ? ~(1u << config->node) : 0,
	};

	*l = (struct local) { .config = *config };
	/* A client that is under way finds the node again after its restart. */
	memcpy(gateway.listen_port, config->region->port, sizeof(gateway.listen_port));
	int r = gateway_udp_open(&gateway, &l->gateway, ret_error);

	if (r < 0) {
		memset(gateway.listen_port, 0, sizeof(gateway.listen_port));
		r = gateway_udp_open(&gateway, &l->gateway, ret_error);
	}
	for (uint32_t n = 0; r == 0 && n < NODES_MAX; n++)
		config->region->port[n] = gateway_udp_port(l->gateway, n);
	return r;
}

/* Where node n is; ip 0: not known. */
static struct frame_addr place_of(const struct local *l, const struct view_board_order *order,
				  uint32_t n)
{
	const struct local_config *c = &l->config;
	struct frame_addr place = { .port = c->port_base, .ip = order->ip[n] };
	bool direct = c->gateway == 0 || ((place.ip ^ c->ip) & c->netmask) == 0;
	uint8_t mac[8];

	if (n == c->node) {
		place.ip = c->ip;
		memcpy(place.mac, l->mac, sizeof(place.mac));
		return place;
	}
	store_u64(mac, atomic_load_explicit(&c->board->links.mac[direct ? n : LINKS_GATEWAY],
					    memory_order_relaxed));
	memcpy(place.mac, mac, sizeof(place.mac));
	if (load_u64(mac) == 0)
		place.ip = 0;
	return place;
}

/* Addresses, as the workers know them now. */
static void look(struct local *l)
{
	const struct view_board *board = l->config.board;
	uint32_t links = atomic_load_explicit(&board->links.version, memory_order_acquire), version;
	struct netdev_link link = netdev_link(l->config.net);
	struct frame_addr self = { .ip = l->config.ip };
	struct view_board_order order;

	if (links == l->links && view_board_version(board) == l->order &&
	    memcmp(link.mac, l->mac, sizeof(l->mac)) == 0)
		return;
	if (!view_board_read(board, &order, &version))
		return;
	l->links = links;
	l->order = version;
	memcpy(l->mac, link.mac, sizeof(l->mac));
	memcpy(self.mac, link.mac, sizeof(self.mac));
	gateway_udp_move(l->gateway, &self);
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		struct frame_addr place = place_of(l, &order, n);

		gateway_udp_place(l->gateway, n, &place);
	}
}

/*
 * narrow: client and node tell each other how large a datagram may be, and neither knows of this
 * port: where it takes less than both, their words are made smaller on the way.
 */
static void narrow(uint8_t *payload, uint32_t bytes, uint16_t carries)
{
	uint32_t from = WIRE_HEADER_BYTES;
	struct wire_message m = { 0 };
	struct handshake handshake;
	struct wire_header h;

	/* Sealed frames cannot be changed, so the handshake has a field for this limit. */
	if (handshake_decode(payload, bytes, &handshake)) {
		handshake.relay_bytes = carries;
		handshake_encode(&handshake, payload);
		return;
	}
	if (wire_header_decode(payload, bytes, &h) != WIRE_OK ||
	    (h.kind != WIRE_REQUEST && h.kind != WIRE_REPLY))
		return;
	while (from < bytes && wire_message_decode(payload, bytes, h.kind, &from, &m) == WIRE_OK) {
		uint32_t at = m.type == WIRE_OPEN ? WIRE_OPEN_PAYLOAD : WIRE_OPENED_PAYLOAD;

		if (m.type != WIRE_OPEN && m.type != WIRE_OPENED)
			continue;
		at += (uint32_t)(m.value - payload);
		if (load_u16(payload + at) == 0 || load_u16(payload + at) > carries)
			store_u16(payload + at, carries);
	}
	wire_seal(payload, bytes);
}

/* Narrows each datagram of a bundle, and leaves the bundle's structure intact. */
static void narrow_packet(uint8_t *payload, uint32_t bytes, uint16_t carries)
{
	while (bytes >= WIRE_HEADER_BYTES) {
		uint16_t mark = load_u16(payload);
		uint32_t first = bundle_split(payload, &bytes);

		narrow(payload, first, carries);
		store_u16(payload, mark);
		payload += first;
	}
}

static void narrow_all(const struct local *l, const struct netdev_buf *bufs, uint32_t count)
{
	uint16_t mtu = netdev_link(l->config.net).mtu;

	for (uint32_t i = 0; i < count && mtu < NETDEV_MTU_MAX; i++)
		if (bufs[i].bytes >= FRAME_HEADERS_BYTES)
			narrow_packet(bufs[i].data + FRAME_HEADERS_BYTES,
				      bufs[i].bytes - FRAME_HEADERS_BYTES,
				      (uint16_t)(mtu - PATH_HEADERS));
}

uint32_t local_poll(struct local *l, uint64_t now_ns)
{
	struct netdev *net = l->config.net;
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t asked, answered;

	look(l);
	asked = gateway_udp_receive(l->gateway, net, now_ns, bufs, NETDEV_BURST);
	if (asked > 0) {
		if (!l->awake)
			netdev_dpdk_listen(net, true);
		l->awake = true;
		l->asked_ns = now_ns;
		narrow_all(l, bufs, asked);
		netdev_send(net, bufs, asked);
	}
	/* Also when it does not listen: a worker may have been about to pass something on. */
	answered = netdev_receive(net, bufs, NETDEV_BURST);
	if (answered > 0) {
		narrow_all(l, bufs, answered);
		gateway_udp_send(l->gateway, net, bufs, answered);
	}
	return asked + answered;
}

uint64_t local_deadline_ns(struct local *l, uint64_t now_ns)
{
	if (l->awake && now_ns - l->asked_ns >= AWAKE_NS) {
		netdev_dpdk_listen(l->config.net, false);
		l->awake = false;
	}
	l->config.region->counters = *gateway_udp_counters(l->gateway);
	return l->awake ? l->asked_ns + AWAKE_NS : UINT64_MAX;
}

void local_close(struct local *l)
{
	if (l->gateway)
		gateway_udp_close(l->gateway, l->config.net);
	l->gateway = NULL;
}
