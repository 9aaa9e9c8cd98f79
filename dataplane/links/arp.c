/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ARP for peers and the gateway (neighbour.h). Every worker responds to requests and forwards what
 * it learns to worker 0. Only worker 0 sends requests.
 */
#include "dataplane/links/links.h"

#define ANNOUNCES	 3u
#define ANNOUNCE_WAIT_NS 200000000ull /* after the first; five times as long after the second */

static void learn(struct links *l, uint32_t link, uint64_t mac, bool by_frame)
{
	struct neighbour *n = &l->neighbour[link];

	if (by_frame)
		neighbour_frame(n, mac, l->base->now_ns);
	else
		neighbour_claim(n, mac, l->base->now_ns);
}

/* Posts an address for worker 0, which picks it up during its housekeeping. */
static void post(struct links *l, uint32_t link, uint64_t mac, bool by_frame)
{
	_Atomic uint64_t *heard = &l->board->heard[l->base->config.worker_index].link[link];
	uint64_t before = atomic_load_explicit(heard, memory_order_relaxed);

	before &= ~(LINKS_MAC_MASK | LINKS_BY_FRAME);
	atomic_store_explicit(heard,
			      (before + LINKS_NUMBER_ONE) | mac | (by_frame ? LINKS_BY_FRAME : 0),
			      memory_order_relaxed);
}

void arp_claim(struct links *l, const struct frame_addr *source)
{
	uint64_t mac = neighbour_number(source->mac);

	if (source->ip == 0 || source->ip == l->base->self.ip)
		return;
	for (uint32_t i = 0; i < LINKS_COUNT; i++) {
		uint32_t ip = i == LINKS_GATEWAY ? l->base->config.gateway : l->base->config.ip[i];

		if (ip != source->ip || i == l->base->sb.node)
			continue;
		if (l->base->config.worker_index == 0)
			learn(l, i, mac, false);
		else
			post(l, i, mac, false);
	}
}

void arp_answer(struct links *l, const struct frame_addr *source, struct netdev_buf *buf)
{
	arp_claim(l, source);
	l->base->count.arp_answered++;
	buf->bytes = frame_arp_reply(buf->data, &l->base->self);
}

void arp_frame(struct links *l, uint8_t from, const struct frame_addr *source)
{
	uint32_t link = links_link_of(l, from);

	if (l->base->config.worker_index == 0 && link == LINKS_GATEWAY)
		neighbour_heard(&l->neighbour[link], l->base->now_ns);
	else if (l->base->config.worker_index == 0)
		learn(l, from, neighbour_number(source->mac), true);
	else if (link != LINKS_GATEWAY && memcmp(source->mac, l->tx->peer[from].mac, 6) != 0)
		post(l, from, neighbour_number(source->mac), true);
}

static void send_arp(struct links *l, uint32_t ip, const uint8_t *to)
{
	struct netdev_buf buf;

	if (!netdev_alloc(l->base->net, &buf)) {
		l->base->count.drop_no_buffer++;
		return;
	}
	buf.bytes = frame_arp_request(buf.data, &l->base->self, ip);
	if (to)
		frame_send_to(buf.data, to);
	tx_buf(l->tx, &buf);
}

/* Collects the addresses that other workers have posted. */
static void collect(struct links *l)
{
	for (uint32_t i = 1; i < l->base->config.worker_count; i++) {
		for (uint32_t link = 0; link < LINKS_COUNT; link++) {
			uint64_t heard = atomic_load_explicit(&l->board->heard[i].link[link],
							      memory_order_relaxed);

			if (heard == l->heard[i][link])
				continue;
			l->heard[i][link] = heard;
			learn(l, link, heard & LINKS_MAC_MASK, (heard & LINKS_BY_FRAME) != 0);
		}
	}
}

/* Sends gratuitous ARP at startup and when the link comes up, fails over or changes address. */
static void announce(struct links *l, const struct netdev_link *link)
{
	if (link->up && (!l->up || link->failovers != l->failovers ||
			 memcmp(link->mac, l->base->self.mac, 6) != 0)) {
		l->announced = 0;
		l->announce_ns = l->base->now_ns;
		for (uint32_t i = 0; i < LINKS_COUNT; i++)
			neighbour_request_now(&l->neighbour[i], l->base->now_ns);
	}
	l->up = link->up;
	l->failovers = link->failovers;
	memcpy(l->base->self.mac, link->mac, sizeof(link->mac));
	if (!l->up || l->announced == ANNOUNCES || l->base->now_ns < l->announce_ns)
		return;
	l->announce_ns = l->base->now_ns + (l->announced == 0 ? 1 : 5) * ANNOUNCE_WAIT_NS;
	l->announced++;
	send_arp(l, l->base->self.ip, NULL);
}

void arp_asked(struct links *l, uint8_t from, const struct frame_addr *source)
{
	uint32_t link = links_link_of(l, from);

	arp_frame(l, from, source);
	if (!l->tx->peer_known[from])
		return; /* the path MTU is unknown too, until the next housekeeping */
	links_put(l, &l->board->mac[link], l->neighbour[link].mac);
	links_refresh(l);
}

static void poll_neighbour(struct links *l, uint32_t link)
{
	struct neighbour *n = &l->neighbour[link];
	uint32_t ip = link == LINKS_GATEWAY ? l->base->config.gateway : l->base->config.ip[link];
	uint8_t mac[8];

	if (link == l->base->sb.node || ip == 0 ||
	    (link != LINKS_GATEWAY && !routes_is_direct(l->tx, ip)))
		return;
	switch (neighbour_tick(n, l->base->now_ns)) {
	case NEIGHBOUR_BROADCAST:
		send_arp(l, ip, NULL);
		break;
	case NEIGHBOUR_UNICAST:
		store_u64(mac, n->mac);
		send_arp(l, ip, mac);
		break;
	case NEIGHBOUR_NO_REQUEST:
		break;
	}
	links_put(l, &l->board->mac[link], n->mac);
}

void arp_housekeep(struct links *l, const struct netdev_link *link)
{
	collect(l);
	announce(l, link);
	for (uint32_t i = 0; i < LINKS_COUNT; i++)
		poll_neighbour(l, i);
}
