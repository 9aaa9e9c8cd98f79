/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dataplane/client/handle/endpoint.h"
#include "dataplane/client/handle/gso.h"
#include "dataplane/client/include/cairn.h"
#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/udp_socket.h"
#include "perf/cli/cairn_bench.h"

#define MAINTAIN_NS 5000000u
#define CLIENT_PORT 7399u
#define BATCH	    32u /* datagrams per system call, as in libcairn */

struct port_batch {
	enum gso_mode gso;
	struct mmsghdr header[BATCH];
	struct iovec part[BATCH];
	struct sockaddr_in address[BATCH];
	uint8_t data[BATCH][BUNDLE_BYTES_MAX];
	struct gso_reader reader;
};

void port_device(const struct target *target, uint32_t client, char *out)
{
	snprintf(out, NETDEV_DEVICE_BYTES, "memif:%s:%u", target->memif_socket,
		 target->memif_client_first + client);
}

static int wait_for_link(struct port *p)
{
	uint64_t start_ns = idle_clock_ns(), now_ns = start_ns;
	struct idle idle;

	idle_init(&idle, IDLE_ADAPTIVE);
	while (now_ns < start_ns + 5000000000ull) {
		if (netdev_maintain(p->net, now_ns))
			return 0;
		idle_wait(&idle, now_ns, now_ns + 1000000);
		now_ns = idle_clock_ns();
	}
	return -ETIMEDOUT;
}

int port_memif(struct port *p, const struct target *target, uint32_t client)
{
	char device[NETDEV_DEVICE_BYTES];
	struct netdev_dpdk_port config = { .device = device, .queue_count = 1 };
	struct netdev_error error;
	int rc;

	*p = (struct port) { .target = target, .self = target_client_addr(client, CLIENT_PORT) };
	p->socket = -1;
	client_bundler_init(&p->bundler, BUNDLE_TIMING);
	port_device(target, client, device);
	memcpy(config.mac, p->self.mac, sizeof(config.mac));
	rc = netdev_dpdk_open(&config, &p->net, &error);
	if (rc < 0)
		return bench_fail(rc, "%s", error.text);
	if (wait_for_link(p) < 0)
		return bench_fail(-ETIMEDOUT,
				  "%s: no link after 5 s; is the lab up ('cairnctl lab "
				  "status'), and client port %u free?",
				  device, client);
	return 0;
}

int port_udp(struct port *p, const struct target *target)
{
	int size = 4 << 20;
	char error[CAIRN_ERROR_BYTES];

	*p = (struct port) { .target = target, .batch = calloc(1, sizeof(*p->batch)) };
	p->socket = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p->socket < 0 || !p->batch)
		return bench_fail(-errno, "UDP socket: %s", strerror(errno));
	if (setsockopt(p->socket, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size)) < 0)
		(void)setsockopt(p->socket, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
	if (gso_init(&p->batch->gso, error) < 0)
		return bench_fail(-EINVAL, "%s", error);
	if (p->batch->gso != GSO_OFF)
		gso_receive_trains(p->socket);
	client_bundler_init(&p->bundler, BUNDLE_TIMING);
	for (uint32_t i = 0; i < target->node_count; i++) {
		const struct target_server *s = &target->udp[i];
		bool direct = target->udp_port_per_shard && !s->relay;

		p->bundler.bytes_max[i] = (uint16_t)min_u32(
			endpoint_carries(&(struct endpoint) { .ip = s->ip, .port = s->port }),
			direct ? BUNDLE_BYTES_MAX : FRAME_PAYLOAD_MAX);
		p->bundler.offload |= (uint16_t)((direct && p->batch->gso != GSO_OFF) << i);
	}
	return 0;
}

void port_wakes(const struct port *p, struct sleeper *sleeper)
{
	if (p->net)
		sleeper_add_port(sleeper, p->net);
	sleeper_add_socket(sleeper, p->socket);
}

static uint32_t receive_memif(struct port *p, struct client_core *core, uint64_t now_ns)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n = netdev_receive(p->net, bufs, NETDEV_BURST);

	for (uint32_t i = 0; i < n; i++) {
		struct frame_info info;
		uint32_t node;

		switch (frame_parse(bufs[i].data, bufs[i].bytes, &p->self, &info)) {
		case FRAME_UDP:
			node = info.source.ip - TARGET_NETWORK - 1;
			if (node < p->target->node_count)
				client_bundler_input(&p->bundler, core, (uint8_t)node, info.payload,
						     info.payload_bytes, now_ns);
			break;
		case FRAME_ARP_REQUEST:
			bufs[i].bytes = frame_arp_reply(bufs[i].data, &p->self);
			netdev_send(p->net, &bufs[i], 1);
			continue;
		case FRAME_ARP_REPLY:
		case FRAME_PING:
		case FRAME_SHORT:
		case FRAME_NOT_OURS:
		case FRAME_BAD_ETHERTYPE:
		case FRAME_BAD_IP:
		case FRAME_FRAGMENT:
		case FRAME_BAD_PROTOCOL:
		case FRAME_BAD_UDP:
		case FRAME_BAD_ARP:
		case FRAME_VERDICT_COUNT:
			break;
		}
		netdev_free(p->net, &bufs[i], 1);
	}
	if (now_ns >= p->maintain_ns) {
		netdev_maintain(p->net, now_ns);
		p->maintain_ns = now_ns + MAINTAIN_NS;
	}
	return n;
}

static void batch_set(struct port_batch *b, uint32_t index, struct iovec part)
{
	b->part[index] = part;
	b->header[index].msg_hdr = (struct msghdr) { .msg_name = &b->address[index],
						     .msg_namelen = sizeof(b->address[index]),
						     .msg_iov = &b->part[index],
						     .msg_iovlen = 1 };
}

/* Returns the node that sends from this address, or NODES_MAX. The highest matching port wins. */
static uint32_t node_of(const struct target *t, const struct sockaddr_in *from)
{
	uint32_t ip = ntohl(from->sin_addr.s_addr), port = ntohs(from->sin_port), best = NODES_MAX;

	for (uint32_t i = 0; i < t->node_count; i++)
		if (t->udp[i].ip == ip && port - t->udp[i].port < SHARDS_MAX &&
		    (best == NODES_MAX || t->udp[i].port > t->udp[best].port))
			best = i;
	return best;
}

static uint32_t receive_udp(struct port *p, struct client_core *core, uint64_t now_ns)
{
	struct gso_packet packet;
	uint32_t count = 0;

	(void)gso_read(&p->batch->reader, p->socket, GSO_READS, 0, 0);
	for (; gso_next(&p->batch->reader, &packet); count++) {
		uint32_t node = node_of(p->target, packet.from);

		if (node == NODES_MAX)
			continue;
		uint16_t shard =
			(uint16_t)(ntohs(packet.from->sin_port) - p->target->udp[node].port);
		struct client_datagram d = { packet.payload, packet.bytes, shard, (uint8_t)node };

		client_bundler_count(&p->bundler, core, &d, now_ns);
		client_bundler_input(&p->bundler, core, d.server, d.payload, d.bytes, now_ns);
	}
	return count;
}

uint32_t port_receive(struct port *p, struct client_core *core, uint64_t now_ns)
{
	return p->net ? receive_memif(p, core, now_ns) : receive_udp(p, core, now_ns);
}

/* Takes the next datagram into a new buffer. Returns false if there is none. */
static bool next_frame(struct port *p, struct client_core *core, struct netdev_buf *ret_buf,
		       struct client_datagram *ret_datagram, uint64_t now_ns)
{
	if (!netdev_alloc(p->net, ret_buf))
		return false;
	ret_datagram->payload = ret_buf->data + FRAME_HEADERS_BYTES;
	if (client_bundler_output(&p->bundler, core, ret_datagram, 1, now_ns) == 1)
		return true;
	netdev_free(p->net, ret_buf, 1);
	return false;
}

static uint32_t send_memif(struct port *p, struct client_core *core, uint64_t now_ns)
{
	struct client_datagram d[NETDEV_BURST];
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = 0, kept = 0;

	while (count < NETDEV_BURST && next_frame(p, core, &bufs[count], &d[count], now_ns))
		count++;
	client_bundler_pack(&p->bundler, core, d, count, now_ns);
	for (uint32_t i = 0; i < count; i++) {
		uint16_t port = (uint16_t)(p->target->port_base + d[i].shard);
		struct frame_addr to = target_node_addr(d[i].server, port);

		if (d[i].bytes == 0) {
			netdev_free(p->net, &bufs[i], 1);
			continue;
		}
		bufs[i].bytes = frame_udp_finish(bufs[i].data, d[i].bytes, &p->self, &to);
		bufs[kept++] = bufs[i];
	}
	if (kept > 0)
		p->tx_dropped += kept - netdev_send(p->net, bufs, kept);
	return count;
}

static uint32_t send_udp(struct port *p, struct client_core *core, uint64_t now_ns)
{
	struct port_batch *b = p->batch;
	struct client_datagram d[BATCH];
	uint32_t count, kept = 0;

	for (uint32_t i = 0; i < BATCH; i++)
		d[i].payload = b->data[i];
	count = client_bundler_output(&p->bundler, core, d, BATCH, now_ns);
	for (uint32_t i = 0; i < count; i++) {
		const struct target_server *s = &p->target->udp[d[i].server];
		uint32_t add = p->target->udp_port_per_shard && !s->relay ? d[i].shard : 0;

		if (d[i].bytes == 0)
			continue;
		b->address[kept] = udp_socket_address(s->ip, (uint16_t)(s->port + add));
		batch_set(b, kept++, (struct iovec) { d[i].payload, d[i].bytes });
	}
	uint64_t pending = (1ull << kept) - 1;
	uint64_t refused = gso_send(p->socket, b->header, &pending, &b->gso);

	p->tx_dropped += (uint32_t)__builtin_popcountll(refused | pending);
	return count;
}

uint32_t port_send(struct port *p, struct client_core *core, uint64_t now_ns)
{
	return p->net ? send_memif(p, core, now_ns) : send_udp(p, core, now_ns);
}

void port_close(struct port *p)
{
	if (p->socket >= 0)
		close(p->socket);
	free(p->batch);
}
