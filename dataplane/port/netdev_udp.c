/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_udp.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <rte_mbuf.h>
#include <rte_ring.h>

#include "dataplane/port/netdev_priv.h"

#define REFRESH_NS     100000000u
#define ETHERNET_BYTES 14u
#define IP_UDP_BYTES   (FRAME_HEADERS_BYTES - ETHERNET_BYTES)

_Static_assert(NETDEV_BURST <= 64, "a burst fits a bit set");

/* These addresses never leave the process. The kernel's stands for every other host. */
static const uint8_t own_mac[6] = { 0x02, 0xca, 0x1a, 0xff, 0, 1 };
static const uint8_t kernel_mac[6] = { 0x02, 0xca, 0x1a, 0xff, 0, 2 };

static struct frame_addr address_of(const uint8_t mac[6], uint32_t ip, uint16_t port)
{
	struct frame_addr address = { .ip = ip, .port = port };

	memcpy(address.mac, mac, sizeof(address.mac));
	return address;
}

/* ---- setup and status ------------------------------------------------------------------------ */

static bool has_one_shard(const struct port *port, uint16_t worker)
{
	return worker + port->queue_count >= port->wanted.shard_count;
}

/* Returns a descriptor that is readable while any of the worker's sockets is, or -1. */
static int open_event(const struct port *port, uint16_t worker)
{
	if (has_one_shard(port, worker))
		return port->udp.socket[worker].fd[0];
	int all = epoll_create1(EPOLL_CLOEXEC);

	for (uint16_t s = worker; all >= 0 && s < port->wanted.shard_count;
	     s += port->queue_count) {
		struct epoll_event event = { .events = EPOLLIN, .data.u32 = s };

		if (epoll_ctl(all, EPOLL_CTL_ADD, port->udp.socket[s].fd[0], &event) < 0) {
			close(all);
			return -1;
		}
	}
	return all;
}

static int open_sockets(struct port *port, struct netdev_error *error)
{
	struct in_addr ip = { htonl(port->wanted.ip) };
	char text[INET_ADDRSTRLEN];

	for (uint16_t s = 0; s < port->wanted.shard_count; s++) {
		uint16_t number = (uint16_t)(port->port_base + s);
		int rc = udp_socket_open(&port->udp.socket[s], port->wanted.ip, number);

		if (rc == 0) {
			gso_receive_trains(port->udp.socket[s].fd[0]);
			continue;
		}
		while (s > 0)
			udp_socket_close(&port->udp.socket[--s]);
		return netdev_fail(error, rc, "cannot open UDP port %s:%u: %s",
				   inet_ntop(AF_INET, &ip, text, sizeof(text)), number,
				   strerror(-rc));
	}
	return 0;
}

int netdev_udp_open(struct port *port, struct netdev_error *error)
{
	/* The kernel fragments what exceeds the interface's MTU, so every message fits. */
	uint64_t identity = (uint64_t)NETDEV_MTU_MAX << IDENTITY_MTU_SHIFT;

	if (port->wanted.ip == 0 || port->wanted.shard_count < port->queue_count ||
	    port->wanted.shard_count > SHARDS_MAX)
		return netdev_fail(error, -EINVAL, "udp: works only as the main port of a node");
	int rc = open_sockets(port, error);

	if (rc < 0)
		return rc;
	for (uint16_t q = 0; q < port->queue_count; q++) {
		port->queue[q].event = open_event(port, q);
		if (port->queue[q].event < 0)
			return netdev_fail(error, -EIO, "cannot poll the UDP sockets: %s",
					   strerror(errno));
	}
	memcpy(&identity, own_mac, sizeof(own_mac));
	port->identity = identity;
	port->device_queues = port->queue_count;
	port->carrier = true;
	port->steered = true;
	port->udp.offload = gso_is_supported();
	snprintf(port->driver, sizeof(port->driver), "socket");
	netdev_udp_refresh(port);
	return 0;
}

void netdev_udp_refresh(struct port *port)
{
	uint64_t now_ns = idle_clock_ns();
	struct netdev_link link = { .mtu = NETDEV_MTU_MAX };
	struct netdev_error error;
	uint32_t drops = 0;

	if (now_ns < port->udp.refresh_ns)
		return;
	port->udp.refresh_ns = now_ns + REFRESH_NS;
	/* The sockets outlive their address, and work again when it returns. */
	(void)netdev_address_find(port->wanted.ip, &link, &error);
	port->up = link.up;
	port->wire_mtu =
		(uint16_t)min_u32(link.mtu, max_u32(netdev_process.jumbo_mtu, NETDEV_MTU_MAX));
	port->fragment_mtu = port->wire_mtu;
	for (uint16_t s = 0; s < port->wanted.shard_count; s++)
		drops += udp_socket_drops(&port->udp.socket[s]);
	port->lost += (uint32_t)(drops - port->udp.drops);
	port->udp.drops = drops;
}

/* ---- receive --------------------------------------------------------------------------------- */

/* Copies a packet into a new frame. Returns NULL if the packet must be dropped. */
static struct rte_mbuf *frame_make(struct netdev *dev, const struct gso_packet *packet)
{
	uint32_t payload_max = max_u32(netdev_process.jumbo_mtu, NETDEV_MTU_MAX) - IP_UDP_BYTES;
	struct frame_addr source = address_of(kernel_mac, ntohl(packet->from->sin_addr.s_addr),
					      ntohs(packet->from->sin_port));
	struct frame_addr target = address_of(own_mac, dev->port->wanted.ip,
					      (uint16_t)(dev->port->port_base + packet->tag));
	struct rte_mbuf *frame = NULL;

	/* A local user can bind the loopback addresses that stand for shared-memory clients. */
	if (packet->bytes <= payload_max && (source.ip & SHM_NETMASK) != SHM_NETWORK)
		frame = rte_pktmbuf_alloc(dev->pool);
	if (!frame) {
		dev->counters.rx_no_buffer++;
		return NULL;
	}
	uint8_t *data = rte_pktmbuf_mtod(frame, uint8_t *);

	memcpy(data + FRAME_HEADERS_BYTES, packet->payload, packet->bytes);
	frame->pkt_len = frame_udp_finish(data, packet->bytes, &source, &target);
	frame->data_len = (uint16_t)frame->pkt_len;
	return frame;
}

/* Fills the worker's empty reader. Returns whether a socket may hold more. */
static bool read_sockets(struct netdev *dev, struct gso_reader *reader)
{
	struct epoll_event ready[GSO_READS];
	/*
	 * If the sockets were empty a moment ago, a second message is unlikely. The kernel's search
	 * for it would only delay the first.
	 */
	bool expects_one = dev->spins && dev->was_empty;
	uint32_t space = GSO_READS;
	bool more = false;
	int n = 1;

	ready[0].data.u32 = dev->index;
	if (!has_one_shard(dev->port, dev->index))
		n = epoll_wait(dev->event, ready, GSO_READS, 0);
	/* Every ready socket gets a share of the reader, so a busy one cannot delay heartbeats. */
	for (int i = 0; i < n; i++) {
		uint16_t shard = (uint16_t)ready[i].data.u32;
		uint32_t share = expects_one ? 1 : space / (uint32_t)(n - i);
		int count = gso_read(reader, dev->port->udp.socket[shard].fd[0], share,
				     MSG_DONTWAIT, shard);

		space -= count > 0 ? (uint32_t)count : 0;
		more |= count == (int)share;
	}
	dev->was_empty = space == GSO_READS;
	return more && !expects_one;
}

uint16_t netdev_udp_receive(struct netdev *dev, struct rte_mbuf **frames, uint16_t max)
{
	struct gso_reader *reader = &dev->port->udp.reader[dev->index];
	struct gso_packet packet;
	/* The limit keeps a flood of packets that are dropped from holding up the worker. */
	uint32_t reads = NETDEV_BURST / GSO_READS;
	uint16_t count = 0;

	while (count < max) {
		if (reads > 0 && !gso_is_pending(reader))
			reads = read_sockets(dev, reader) ? reads - 1 : 0;
		if (!gso_next(reader, &packet))
			break;
		frames[count] = frame_make(dev, &packet);
		if (frames[count])
			count++;
	}
	return count;
}

bool netdev_udp_is_pending(const struct netdev *dev)
{
	return dev->has_queue && gso_is_pending(&dev->port->udp.reader[dev->index]);
}

/* ---- send ------------------------------------------------------------------------------------ */

/* The frames of one call of netdev_udp_send. The bit sets are indexed like the frames. */
struct burst {
	struct frame_info info[NETDEV_BURST];
	uint64_t pending; /* datagrams that are yet to be sent */
	uint64_t refused;
	uint64_t answers; /* ARP replies, which return to the worker */
};

/* Turns an ARP request into its reply. Returns false for other frames, such as announcements. */
static bool answer_arp(struct rte_mbuf *frame)
{
	uint8_t *data = rte_pktmbuf_mtod(frame, uint8_t *);
	struct frame_addr asked = address_of(kernel_mac, frame_arp_target(data), 0);
	struct frame_info info;

	if (frame_parse(data, frame->data_len, &asked, &info) != FRAME_ARP_REQUEST ||
	    info.source.ip == asked.ip)
		return false;
	frame->pkt_len = frame_arp_reply(data, &asked);
	frame->data_len = (uint16_t)frame->pkt_len;
	return true;
}

static void classify(const struct port *port, struct rte_mbuf *frame, uint32_t index,
		     struct burst *b)
{
	const struct frame_info *info = &b->info[index];
	uint32_t mtu = max_u32(port->fragment_mtu, NETDEV_MTU_MAX);

	if (!frame_is_udp(rte_pktmbuf_mtod(frame, uint8_t *), frame->data_len, &b->info[index])) {
		b->answers |= (uint64_t)answer_arp(frame) << index;
		return;
	}
	/* Jumbo frames gain nothing as fragments. Refusing their probes keeps them disabled. */
	if ((uint16_t)(info->source.port - port->port_base) >= port->wanted.shard_count ||
	    memcmp(info->target.mac, own_mac, sizeof(own_mac)) == 0 ||
	    info->payload_bytes + IP_UDP_BYTES > mtu)
		b->refused |= 1ull << index;
	else
		b->pending |= 1ull << index;
}

/* Sends the pending datagrams that have the same source port as the first one. */
static void send_shard(struct port *port, struct burst *b)
{
	uint16_t source = b->info[__builtin_ctzll(b->pending)].source.port;
	struct mmsghdr messages[NETDEV_BURST];
	struct sockaddr_in to[NETDEV_BURST];
	struct iovec parts[NETDEV_BURST];
	uint8_t index[NETDEV_BURST];
	uint32_t n = 0;

	for (uint64_t left = b->pending; left != 0; left &= left - 1) {
		const struct frame_info *info = &b->info[__builtin_ctzll(left)];

		if (info->source.port != source)
			continue;
		index[n] = (uint8_t)(info - b->info);
		b->pending &= ~(1ull << index[n]);
		to[n] = udp_socket_address(info->target.ip, info->target.port);
		parts[n] = (struct iovec) { info->payload, info->payload_bytes };
		messages[n].msg_hdr = (struct msghdr) { .msg_name = &to[n],
							.msg_namelen = sizeof(to[n]),
							.msg_iov = &parts[n],
							.msg_iovlen = 1 };
		n++;
	}
	uint64_t refused =
		udp_socket_send(&port->udp.socket[source - port->port_base], messages, n);

	for (uint32_t i = 0; i < n; i++)
		b->refused |= (refused >> i & 1) << index[i];
}

uint16_t netdev_udp_send(struct netdev *dev, struct rte_mbuf **frames, uint16_t count)
{
	uint16_t consumed = count;
	struct burst b;

	b.pending = b.refused = b.answers = 0;
	for (uint32_t i = 0; i < count; i++)
		classify(dev->port, frames[i], i, &b);
	while (b.pending != 0)
		send_shard(dev->port, &b);
	for (uint32_t i = count; i-- > 0;) {
		if (b.refused >> i & 1)
			frames[--consumed] = frames[i];
		else if (!(b.answers >> i & 1) || rte_ring_enqueue(dev->inbox, frames[i]) != 0)
			rte_pktmbuf_free(frames[i]);
	}
	return consumed;
}
