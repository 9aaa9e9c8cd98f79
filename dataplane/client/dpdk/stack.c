/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/dpdk/stack.h"

/* ---- next hops ---- */

static uint32_t next_hop(const struct stack *s, uint32_t ip)
{
	return s->gateway != 0 && ((ip ^ s->self.ip) & s->netmask) != 0 ? s->gateway : ip;
}

static struct stack_hop *cached_hop(struct stack *s, uint32_t ip)
{
	for (uint32_t i = 0; i < s->hop_count; i++)
		if (s->hop[i].ip == ip)
			return &s->hop[i];
	return NULL;
}

static void set_destination(struct netdev_buf *buf, uint64_t mac)
{
	uint8_t bytes[sizeof(mac)];

	store_u64(bytes, mac);
	frame_send_to(buf->data, bytes);
}

/* Returns the MAC address of a next hop, or 0 until it has responded to ARP. */
static uint64_t resolve(struct stack *s, uint32_t ip)
{
	const struct stack_hop *hop = cached_hop(s, ip);
	enum neighbour_request request;
	struct netdev_buf buf;

	if (hop)
		return hop->mac;
	uint64_t mac = resolver_lookup(s->resolver, ip, s->now_ns, &request);

	if (s->hop_count < STACK_HOPS)
		s->hop[s->hop_count++] = (struct stack_hop) { .mac = mac, .ip = ip };
	if (request != NEIGHBOUR_NO_REQUEST && netdev_alloc(s->net, &buf)) {
		buf.bytes = frame_arp_request(buf.data, &s->self, ip);
		if (request == NEIGHBOUR_UNICAST)
			set_destination(&buf, mac);
		(void)netdev_send(s->net, &buf, 1);
	}
	return mac;
}

/* Empties the cache, and sends the held frames whose next hop is now known. */
static void refresh_hops(struct stack *s)
{
	uint32_t kept = 0;

	s->resolver_changes = s->resolver->changes;
	s->hop_count = 0;
	for (uint32_t i = 0; i < s->held_count; i++) {
		struct stack_held *held = &s->held[i];
		uint64_t mac = resolve(s, held->hop);

		if (s->now_ns >= held->until_ns) {
			netdev_free(s->net, &held->buf, 1);
		} else if (mac != 0) {
			set_destination(&held->buf, mac);
			(void)netdev_send(s->net, &held->buf, 1);
		} else {
			s->held[kept++] = *held;
		}
	}
	s->held_count = kept;
}

void stack_tick(struct stack *s, uint64_t now_ns)
{
	struct netdev_link link = netdev_link(s->net);

	s->now_ns = now_ns;
	memcpy(s->self.mac, link.mac, sizeof(link.mac));
	(void)netdev_maintain(s->net, now_ns);
	refresh_hops(s);
}

/* ---- send ---- */

static bool hold(struct stack *s, struct netdev_buf *buf, uint32_t hop)
{
	if (s->held_count == STACK_HELD_FRAMES) {
		netdev_free(s->net, buf, 1);
		return false;
	}
	s->held[s->held_count++] = (struct stack_held) { *buf, s->now_ns + STACK_HOLD_NS, hop };
	return true;
}

uint32_t stack_send(struct stack *s, const struct cairn_packet *packets, uint32_t count)
{
	struct netdev_buf bufs[CAIRN_TRANSPORT_BURST];
	uint32_t ready = 0, held = 0;

	must_dbg(count <= CAIRN_TRANSPORT_BURST);
	for (uint32_t i = 0; i < count && netdev_alloc(s->net, &bufs[ready]); i++) {
		const struct cairn_packet *p = &packets[i];
		struct frame_addr to = { .port = p->port, .ip = p->ip };
		struct netdev_buf *buf = &bufs[ready];
		uint32_t hop = next_hop(s, p->ip);
		uint64_t mac = resolve(s, hop);

		memcpy(to.mac, &mac, sizeof(to.mac));
		memcpy(buf->data + FRAME_HEADERS_BYTES, p->payload, p->bytes);
		buf->bytes = frame_udp_finish(buf->data, p->bytes, &s->self, &to);
		if (mac != 0)
			ready++;
		else
			held += hold(s, buf, hop);
	}
	return held + (ready != 0 ? netdev_send(s->net, bufs, ready) : 0);
}

/* ---- receive ---- */

static void enqueue(struct stack *s, const struct netdev_buf *buf, const struct frame_info *info)
{
	struct stack_hop *hop = cached_hop(s, next_hop(s, info->source.ip));

	if (hop && !hop->heard) {
		hop->heard = true;
		resolver_heard(s->resolver, hop->ip, s->now_ns);
	}
	s->queue[s->tail++ % STACK_QUEUE_PACKETS] = (struct stack_received) {
		*buf, { info->payload, info->payload_bytes, info->source.ip, info->source.port }
	};
}

static void input(struct stack *s, struct netdev_buf *buf)
{
	struct frame_info info;
	enum frame_verdict verdict = frame_parse(buf->data, buf->bytes, &s->self, &info);

	if (verdict == FRAME_UDP && info.target.port == s->self.port &&
	    s->tail - s->lent < STACK_QUEUE_PACKETS) {
		enqueue(s, buf, &info);
		return;
	}
	if (verdict == FRAME_ARP_REQUEST || verdict == FRAME_ARP_REPLY)
		resolver_claim(s->resolver, info.source.ip, neighbour_number(info.source.mac),
			       s->now_ns);
	if (verdict != FRAME_ARP_REQUEST && verdict != FRAME_PING) {
		netdev_free(s->net, buf, 1);
		return;
	}
	buf->bytes = verdict == FRAME_PING ? frame_ping_reply(buf->data, buf->bytes, &s->self)
					   : frame_arp_reply(buf->data, &s->self);
	(void)netdev_send(s->net, buf, 1);
}

void stack_poll(struct stack *s)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = netdev_receive(s->net, bufs, NETDEV_BURST);

	for (uint32_t i = 0; i < count; i++)
		input(s, &bufs[i]);
	if (atomic_load_explicit(&s->resolver->changes, memory_order_relaxed) !=
	    s->resolver_changes)
		refresh_hops(s);
}

static void free_lent(struct stack *s)
{
	for (; s->lent != s->head; s->lent++)
		netdev_free(s->net, &s->queue[s->lent % STACK_QUEUE_PACKETS].buf, 1);
	/* Restarting an empty queue keeps a lightly loaded handle within one cache line of it. */
	if (s->head == s->tail)
		s->lent = s->head = s->tail = 0;
}

uint32_t stack_receive(struct stack *s, struct cairn_packet *packets, uint32_t max)
{
	uint32_t count = 0;

	free_lent(s);
	if (s->tail - s->head < max)
		stack_poll(s);
	while (count < max && s->head != s->tail)
		packets[count++] = s->queue[s->head++ % STACK_QUEUE_PACKETS].packet;
	return count;
}

void stack_clear(struct stack *s)
{
	s->head = s->tail;
	free_lent(s);
	while (s->held_count > 0)
		netdev_free(s->net, &s->held[--s->held_count].buf, 1);
}
