/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/packets/link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/port/frame.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/udp_socket.h"
#include "perf/compare/outcome.h"

#define CONNECT_NS 20000000000ull
#define SELF_HOST  100u /* in the node's /24 network */
#define SELF_PORT  7399u

struct messages {
	struct mmsghdr header[LINK_BURST];
	struct iovec part[LINK_BURST];
	uint8_t data[LINK_BURST][FRAME_PAYLOAD_MAX];
};

struct link {
	struct frame_addr self, node;
	uint32_t queued, received;
	struct netdev *net; /* NULL for a socket */
	struct netdev_buf tx[LINK_BURST], rx[LINK_BURST];
	int socket;
	struct messages out, in;
};

static void messages_init(struct messages *m)
{
	for (uint32_t i = 0; i < LINK_BURST; i++) {
		m->part[i] = (struct iovec) { m->data[i], sizeof(m->data[i]) };
		m->header[i].msg_hdr = (struct msghdr) { .msg_iov = &m->part[i], .msg_iovlen = 1 };
	}
}

static void open_socket(struct link *l)
{
	struct sockaddr_in node = udp_socket_address(l->node.ip, l->node.port);
	int bytes = UDP_SOCKET_RECEIVE_BYTES;

	l->socket = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	if (l->socket < 0 || connect(l->socket, (struct sockaddr *)&node, sizeof(node)) < 0)
		outcome_fail("cannot open a UDP socket to the node: %s", strerror(errno));
	(void)setsockopt(l->socket, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof(bytes));
	messages_init(&l->out);
	messages_init(&l->in);
}

static void open_device(struct link *l, const char *device)
{
	const struct netdev_dpdk_options options = { .devices = &device,
						     .device_count = 1,
						     .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_dpdk_port port = { .device = device, .queue_count = 1 };
	uint64_t end_ns = outcome_clock_ns() + CONNECT_NS;
	struct link_datagram ignored[LINK_BURST];
	struct netdev_error error;
	struct netdev_buf buf;

	l->self = (struct frame_addr) { .mac = { 2, 0, 0, 0, 0, SELF_HOST },
					.port = SELF_PORT,
					.ip = (l->node.ip & ~0xffu) | SELF_HOST };
	memcpy(port.mac, l->self.mac, sizeof(port.mac));
	if (netdev_dpdk_start(&options, &error) < 0 || netdev_dpdk_open(&port, &l->net, &error) < 0)
		outcome_fail("%s", error.text);
	while (memcmp(l->node.mac, (uint8_t[6]) { 0 }, sizeof(l->node.mac)) == 0) {
		if (outcome_clock_ns() > end_ns)
			outcome_fail("no node responds to ARP on %s", device);
		if (netdev_maintain(l->net, outcome_clock_ns()) && netdev_alloc(l->net, &buf)) {
			buf.bytes = frame_arp_request(buf.data, &l->self, l->node.ip);
			(void)netdev_send(l->net, &buf, 1);
		}
		usleep(2000);
		(void)link_receive(l, ignored);
	}
}

struct link *link_open(const char *device, const char *address)
{
	struct link *l = calloc(1, sizeof(*l));
	const char *colon = strchr(address, ':');
	char host[INET_ADDRSTRLEN];
	struct in_addr ip;

	must(l);
	snprintf(host, sizeof(host), "%.*s", colon ? (int)(colon - address) : 0, address);
	if (!colon || inet_pton(AF_INET, host, &ip) != 1)
		outcome_fail("'%s' is not an address of the form IP:PORT", address);
	l->node.ip = ntohl(ip.s_addr);
	l->node.port = (uint16_t)outcome_number(colon + 1, 1, UINT16_MAX);
	if (strcmp(device, "udp") == 0)
		open_socket(l);
	else
		open_device(l, device);
	return l;
}

uint8_t *link_buffer(struct link *l)
{
	if (!l->net)
		return l->out.data[l->queued];
	must(netdev_alloc(l->net, &l->tx[l->queued]));
	return l->tx[l->queued].data + FRAME_HEADERS_BYTES;
}

void link_queue(struct link *l, uint32_t bytes)
{
	struct netdev_buf *buf = &l->tx[l->queued];

	if (l->net)
		buf->bytes = frame_udp_finish(buf->data, bytes, &l->self, &l->node);
	else
		l->out.part[l->queued].iov_len = bytes;
	if (++l->queued == LINK_BURST)
		link_flush(l);
}

void link_flush(struct link *l)
{
	if (l->queued == 0)
		return;
	if (l->net)
		(void)netdev_send(l->net, l->tx, l->queued);
	else
		(void)sendmmsg(l->socket, l->out.header, l->queued, 0);
	l->queued = 0;
}

static uint32_t receive_frames(struct link *l, struct link_datagram *datagrams)
{
	uint32_t count = 0;

	netdev_free(l->net, l->rx, l->received);
	l->received = netdev_receive(l->net, l->rx, LINK_BURST);
	for (uint32_t i = 0; i < l->received; i++) {
		struct frame_info info;
		enum frame_verdict verdict =
			frame_parse(l->rx[i].data, l->rx[i].bytes, &l->self, &info);

		if (verdict == FRAME_UDP)
			datagrams[count++] =
				(struct link_datagram) { info.payload, info.payload_bytes };
		else if (verdict == FRAME_ARP_REPLY && info.source.ip == l->node.ip)
			memcpy(l->node.mac, info.source.mac, sizeof(l->node.mac));
	}
	return count;
}

uint32_t link_receive(struct link *l, struct link_datagram ret_datagrams[LINK_BURST])
{
	int count;

	if (l->net)
		return receive_frames(l, ret_datagrams);
	count = recvmmsg(l->socket, l->in.header, LINK_BURST, 0, NULL);
	for (int i = 0; i < count; i++)
		ret_datagrams[i] =
			(struct link_datagram) { l->in.data[i], l->in.header[i].msg_len };
	return count < 0 ? 0 : (uint32_t)count;
}
