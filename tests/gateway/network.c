/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/network.h"

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"
#include "mgmt/redis/resp/list.h"
#include "tests/unit/dataplane/service_rig.h"

#define SLOTS		1024u /* one per turn */
#define LATE_NS_MAX	(30 * MS)
#define SOCKETS_MAX	32u
#define FIRST_PORT	1000u
#define CLIENT_MAC	0xffu /* last byte of the address that all handles share */
#define SUBNET		0x0a000000u
#define RETRANSMIT_NS	(2 * MS)
#define OPERATIONS_MAX	32u
#define BUFFERED_FRAMES 256u

uint32_t __wrap_netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count);
int __real_direct_connect(const struct cairn_options *o, const char *credential,
			  struct cairn **ret);
int __wrap_direct_connect(const struct cairn_options *o, const char *credential,
			  struct cairn **ret);
uint32_t __wrap_endpoint_carries(const struct endpoint *e);
int __wrap_datagrams_open(struct cairn *c);
void __wrap_datagrams_send(struct cairn *c);
void __wrap_datagrams_receive(struct cairn *c, bool all);

struct socket {
	struct cairn *handle; /* NULL if the port is free */
	uint8_t host;
	struct list received;
};

struct packet {
	struct list link;
	uint8_t from, to;      /* hosts */
	struct socket *socket; /* NULL if the packet is for a node */
	uint32_t bytes;
	uint8_t data[];
};

static struct network {
	struct rng rng;
	uint32_t loss_ppm;
	uint8_t partition;
	bool is_one_way;
	struct list slot[SLOTS];
	struct socket socket[SOCKETS_MAX];
} network;

static void drop_all(struct list *packets)
{
	for (struct list *link; (link = list_take(packets));)
		free(CONTAINER(link, struct packet, link));
}

void network_begin(void)
{
	network = (struct network) { .rng = rng_make(plan.seed, RUN_NETWORK) };
	for (uint32_t i = 0; i < SLOTS; i++)
		list_init(&network.slot[i]);
}

void network_end(void)
{
	for (uint32_t i = 0; i < SLOTS; i++)
		drop_all(&network.slot[i]);
}

void network_set_loss(uint32_t ppm)
{
	network.loss_ppm = ppm;
}

void network_partition(uint8_t hosts, bool one_way)
{
	network.partition = hosts;
	network.is_one_way = one_way;
}

/* ---- packets ---- */

static void transmit(uint8_t from, uint8_t to, struct socket *socket, const struct netdev_buf *buf)
{
	struct rng *rng = &network.rng;

	if (rng_chance(rng, network.loss_ppm))
		return;
	for (uint32_t copies = 1 + rng_chance(rng, network.loss_ppm); copies > 0; copies--) {
		struct packet *p = malloc(sizeof(*p) + buf->bytes);
		uint64_t delay_ns = rng_chance(rng, network.loss_ppm)
					    ? rng_below(rng, LATE_NS_MAX)
					    : rng_exponential(rng, plan.delay_ns);

		must(p != NULL && delay_ns / TURN_NS + 1 < SLOTS);
		*p = (struct packet) { .from = from, .to = to, .socket = socket };
		p->bytes = buf->bytes;
		memcpy(p->data, buf->data, buf->bytes);
		list_init(&p->link);
		list_add(&network.slot[(rig.now_ns + delay_ns) / TURN_NS % SLOTS], &p->link);
	}
}

static bool is_reachable(uint8_t from, uint8_t to)
{
	bool from_inside = network.partition >> from & 1, to_inside = network.partition >> to & 1;

	return from_inside == to_inside || (from_inside && network.is_one_way);
}

void network_step(void)
{
	struct list *due = &network.slot[rig.now_ns / TURN_NS % SLOTS];

	for (struct list *link; (link = list_take(due));) {
		struct packet *p = CONTAINER(link, struct packet, link);
		bool passes = is_reachable(p->from, p->to);

		if (passes && p->socket && p->socket->handle) {
			list_add(&p->socket->received, link);
			continue;
		}
		if (passes && !p->socket)
			to_node(p->to, p->from,
				&(struct netdev_buf) { .data = p->data, .bytes = p->bytes });
		free(p);
	}
}

uint32_t __wrap_netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	uint8_t from = dev->link.mac[5];
	struct frame_info info;

	for (struct netdev_buf *buf = bufs; buf < bufs + count; buf++) {
		bool is_broadcast = buf->data[0] == 0xff;

		for (uint8_t n = 0; n < RUN_NODES; n++)
			if (n != from && (is_broadcast || buf->data[5] == n))
				transmit(from, n, NULL, buf);
		if (is_broadcast || buf->data[5] != CLIENT_MAC)
			continue;
		must(frame_is_udp(buf->data, buf->bytes, &info));
		must(info.target.port - FIRST_PORT < SOCKETS_MAX);
		struct socket *s = &network.socket[info.target.port - FIRST_PORT];

		transmit(from, s->host, s, buf);
	}
	netdev_free(dev, bufs, count);
	return count;
}

/* ---- libcairn's sockets ---- */

static struct socket *socket_of(const struct cairn *handle)
{
	struct socket *s = network.socket;

	for (; s->handle != handle; s++)
		must(s + 1 < network.socket + SOCKETS_MAX);
	return s;
}

void network_attach(struct cairn *handle, uint8_t host)
{
	struct socket *s = socket_of(NULL);

	*s = (struct socket) { .handle = handle, .host = host };
	list_init(&s->received);
}

void network_detach(const struct cairn *handle)
{
	struct socket *s = socket_of(handle);

	drop_all(&s->received);
	s->handle = NULL;
}

bool network_is_readable(const struct cairn *handle)
{
	return !list_is_empty(&socket_of(handle)->received);
}

/* Scales the handle's timers and tables down, like the nodes'. */
int __wrap_direct_connect(const struct cairn_options *o, const char *credential, struct cairn **ret)
{
	struct cairn_options scaled = *o;

	(void)credential;
	unsetenv("CAIRN_KEY");
	scaled.retransmit_ns = RETRANSMIT_NS;
	scaled.operations_max = OPERATIONS_MAX;
	return __real_direct_connect(&scaled, NULL, ret);
}

uint32_t __wrap_endpoint_carries(const struct endpoint *e)
{
	(void)e;
	return FRAME_PAYLOAD_MAX;
}

int __wrap_datagrams_open(struct cairn *c)
{
	client_core_buffers(c->core, BUFFERED_FRAMES);
	return 0;
}

void __wrap_datagrams_send(struct cairn *c)
{
	const struct socket *s = socket_of(c);
	const struct frame_addr source = { { 2, 0, 0, 0, 0, CLIENT_MAC },
					   (uint16_t)(FIRST_PORT + (s - network.socket)),
					   SUBNET + CLIENT_MAC };
	uint8_t frame[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(c->core, frame + FRAME_HEADERS_BYTES, &node, &shard,
					   c->now_ns)) != 0) {
		const struct frame_addr target = { { 2, 0, 0, 0, 0, node },
						   (uint16_t)(PORT + shard),
						   SUBNET + node };

		must(node < RUN_NODES);
		bytes = frame_udp_finish(frame, bytes, &source, &target);
		transmit(s->host, node, NULL,
			 &(struct netdev_buf) { .data = frame, .bytes = bytes });
	}
}

void __wrap_datagrams_receive(struct cairn *c, bool all)
{
	struct socket *s = socket_of(c);
	struct frame_info info;

	(void)all;
	c->now_ns = client_clock_ns();
	for (struct list *link; (link = list_take(&s->received));) {
		struct packet *p = CONTAINER(link, struct packet, link);

		must(frame_is_udp(p->data, p->bytes, &info));
		client_core_input(c->core, p->from, info.payload, info.payload_bytes, c->now_ns);
		free(p);
	}
}
