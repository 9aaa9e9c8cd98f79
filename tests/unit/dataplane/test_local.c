/* SPDX-License-Identifier: Apache-2.0 */
/* Programs of the node's machine: they speak from its address, and only they are answered. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/local/local.h"
#include "replication/core/wire/wire.h"

#define QUEUE	 16u
#define BASE	 7400u
#define SELF_IP	 0x0a000001u
#define FAR_IP	 0x0b000003u
#define MINUTE	 60000000000ull
#define SOON(us) (1000000000ull + (us)*1000ull)

struct netdev {
	struct netdev_buf in[QUEUE], out[QUEUE];
	uint32_t in_count, out_count;
	bool listens;
};

static const uint8_t self_mac[6] = { 2, 0, 0, 0, 0, 1 };
static int buffers_alive;
static uint16_t mtu = NETDEV_MTU_MAX;

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	buffers_alive++;
	*ret_buf = (struct netdev_buf) { .data = malloc(NETDEV_FRAME_MAX) };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++, buffers_alive--)
		free(bufs[i].data);
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	uint32_t n = (uint32_t)min_u64(max, dev->in_count);

	memcpy(bufs, dev->in, n * sizeof(bufs[0]));
	dev->in_count = 0;
	return n;
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	assert_true(dev->listens && dev->out_count + count <= QUEUE);
	memcpy(dev->out + dev->out_count, bufs, count * sizeof(bufs[0]));
	dev->out_count += count;
	return count;
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	struct netdev_link link = { .mtu = mtu, .up = true };

	(void)dev;
	memcpy(link.mac, self_mac, sizeof(self_mac));
	return link;
}

void netdev_dpdk_listen(struct netdev *dev, bool on)
{
	dev->listens = on;
}

struct rig {
	struct netdev net;
	struct view_board board;
	struct local_region region;
	struct local local;
	int client;
	uint16_t port; /* the client's */
};

static int socket_make(uint16_t *ret_port)
{
	struct sockaddr_in here = { .sin_family = AF_INET,
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(here);
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&here, sizeof(here)), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&here, &size), 0);
	*ret_port = ntohs(here.sin_port);
	return fd;
}

/* Node 0; node 1 beside it, node 2 behind a router, node 3 at a place nobody has found yet. */
static struct rig *rig_make(uint16_t (*base)(uint16_t client))
{
	struct rig *r = aligned_alloc(THREAD_LINE_BYTES, sizeof(*r));
	struct view_board_order order = { .ip = { 0, SELF_IP + 1, FAR_IP, SELF_IP + 3 } };
	struct local_config config = { .netmask = 0xffffff00u,
				       .gateway = SELF_IP + 253,
				       .ip = SELF_IP };
	struct netdev_error error;

	memset(r, 0, sizeof(*r));
	r->client = socket_make(&r->port);
	config.port_base = base ? base(r->port) : BASE;
	config.net = &r->net;
	config.board = &r->board;
	config.region = &r->region;
	view_board_init(&r->board);
	r->board.links.mac[1] = 0x020000000002;
	r->board.links.mac[LINKS_GATEWAY] = 0x0200000000fe;
	r->board.links.version = 1;
	view_board_post(&r->board, &order);
	assert_int_equal(local_open(&r->local, &config, &error), 0);
	return r;
}

static void rig_end(struct rig *r)
{
	local_close(&r->local);
	netdev_free(&r->net, r->net.out, r->net.out_count);
	close(r->client);
	free(r);
	assert_int_equal(buffers_alive, 0);
}

static void ask_with(struct rig *r, uint32_t node, const uint8_t *payload, size_t bytes)
{
	struct sockaddr_in there = { .sin_family = AF_INET,
				     .sin_port = htons(r->region.port[node]),
				     .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	assert_int_equal(
		sendto(r->client, payload, bytes, 0, (struct sockaddr *)&there, sizeof(there)),
		bytes);
}

static void ask(struct rig *r, uint32_t node)
{
	uint8_t payload[64] = { [30] = 5 }; /* shard 5 */

	ask_with(r, node, payload, sizeof(payload));
}

/* The one frame that went out: to that MAC and IP address, from the node's own. */
static void asks(struct rig *r, uint64_t mac, uint32_t ip)
{
	struct frame_addr to = { .ip = ip };
	struct frame_info info;
	uint8_t bytes[8];

	store_u64(bytes, mac);
	memcpy(to.mac, bytes, sizeof(to.mac));
	assert_int_equal(r->net.out_count, 1);
	assert_int_equal(frame_parse(r->net.out[0].data, r->net.out[0].bytes, &to, &info),
			 FRAME_UDP);
	assert_int_equal(info.source.ip, SELF_IP);
	assert_memory_equal(info.source.mac, self_mac, 6);
	assert_int_equal(info.source.port, r->port);
	assert_int_equal(info.target.port, r->local.config.port_base + 5);
	netdev_free(&r->net, r->net.out, 1);
	r->net.out_count = 0;
}

/* A datagram from that node's shard 5 to a UDP port of this one. */
static void answer_with(struct rig *r, uint32_t ip, uint16_t port, const void *payload,
			uint32_t bytes)
{
	struct frame_addr from = { .ip = ip, .port = BASE + 5 }, to = { .ip = SELF_IP };
	struct netdev_buf *buf = &r->net.in[r->net.in_count++];

	memcpy(to.mac, self_mac, sizeof(to.mac));
	to.port = port;
	netdev_alloc(&r->net, buf);
	memcpy(buf->data + FRAME_HEADERS_BYTES, payload, bytes);
	buf->bytes = frame_udp_finish(buf->data, bytes, &from, &to);
}

static void answer(struct rig *r, uint32_t ip, uint16_t port)
{
	answer_with(r, ip, port, "answer", 6);
}

static uint64_t self_number(void)
{
	uint8_t bytes[8] = { 0 };

	memcpy(bytes, self_mac, sizeof(self_mac));
	return load_u64(bytes);
}

static void every_node_is_reached(void **state)
{
	struct rig *r = rig_make(NULL);
	char got[8];

	(void)state;
	ask(r, 0);
	assert_int_equal(local_poll(&r->local, SOON(0)), 1);
	asks(r, self_number(), SELF_IP);
	ask(r, 1);
	local_poll(&r->local, SOON(100));
	asks(r, 0x020000000002, SELF_IP + 1);
	ask(r, 2);
	local_poll(&r->local, SOON(200));
	asks(r, 0x0200000000fe, FAR_IP);
	ask(r, 3);
	ask(r, 4);
	assert_int_equal(local_poll(&r->local, SOON(300)), 0);
	assert_int_equal(gateway_udp_counters(r->local.gateway)->rx_refused, 2);
	answer(r, FAR_IP, r->port);
	local_poll(&r->local, SOON(400));
	assert_int_equal(recv(r->client, got, sizeof(got), MSG_DONTWAIT), 6);
	/* Node 1 has moved. */
	struct view_board_order order = { .ip = { 0, SELF_IP + 7 } };

	view_board_post(&r->board, &order);
	ask(r, 1);
	local_poll(&r->local, SOON(500));
	asks(r, 0x020000000002, SELF_IP + 7);
	rig_end(r);
}

/* Whoever can send a frame to the node must not reach what else listens on this machine. */
static void only_who_asked_is_answered(void **state)
{
	struct rig *r = rig_make(NULL);
	uint16_t port;
	int other = socket_make(&port);
	char got[8];

	(void)state;
	ask(r, 1);
	local_poll(&r->local, SOON(0));
	asks(r, 0x020000000002, SELF_IP + 1);
	answer(r, SELF_IP + 1, port);	 /* has not asked */
	answer(r, SELF_IP + 9, r->port); /* is no node */
	answer(r, 0, r->port);
	local_poll(&r->local, SOON(100));
	assert_int_equal(recv(other, got, sizeof(got), MSG_DONTWAIT), -1);
	assert_int_equal(recv(r->client, got, sizeof(got), MSG_DONTWAIT), -1);
	assert_int_equal(gateway_udp_counters(r->local.gateway)->tx_refused, 3);
	/* Whoever asked a minute ago may still be answered, later not any more. */
	local_poll(&r->local, SOON(0) + MINUTE + 1);
	answer(r, SELF_IP + 1, r->port);
	local_poll(&r->local, SOON(0) + MINUTE + 2);
	assert_int_equal(recv(r->client, got, sizeof(got), MSG_DONTWAIT), 6);
	local_poll(&r->local, SOON(0) + 3 * MINUTE);
	answer(r, SELF_IP + 1, r->port);
	local_poll(&r->local, SOON(0) + 3 * MINUTE + 1);
	assert_int_equal(recv(r->client, got, sizeof(got), MSG_DONTWAIT), -1);
	close(other);
	rig_end(r);
}

static uint16_t below(uint16_t client)
{
	return (uint16_t)(client - 5);
}

/* Its answers would go to a shard. */
static void a_client_has_no_port_of_a_shard(void **state)
{
	struct rig *r = rig_make(below);

	(void)state;
	ask(r, 1);
	assert_int_equal(local_poll(&r->local, SOON(0)), 0);
	assert_int_equal(gateway_udp_counters(r->local.gateway)->rx_port, 1);
	rig_end(r);
}

static void it_sleeps_when_nobody_asks(void **state)
{
	struct rig *r = rig_make(NULL);

	(void)state;
	assert_int_equal(local_poll(&r->local, SOON(0)), 0);
	assert_true(local_deadline_ns(&r->local, SOON(0)) == UINT64_MAX);
	assert_false(r->net.listens);
	ask(r, 1);
	local_poll(&r->local, SOON(100));
	assert_true(r->net.listens);
	assert_int_equal(local_deadline_ns(&r->local, SOON(100)), SOON(2000100));
	assert_int_equal(local_deadline_ns(&r->local, SOON(1000000)), SOON(2000100));
	assert_true(r->net.listens);
	assert_int_equal(r->region.counters.rx_datagrams, 1);
	assert_true(local_deadline_ns(&r->local, SOON(2000100)) == UINT64_MAX);
	assert_false(r->net.listens);
	rig_end(r);
}

/* So that an import goes on when the node has been restarted. */
static void its_ports_stay(void **state)
{
	struct rig *r = rig_make(NULL);
	struct local_config config = r->local.config;
	uint16_t before[NODES_MAX], port;
	struct netdev_error error;

	(void)state;
	memcpy(before, r->region.port, sizeof(before));
	local_close(&r->local);
	assert_int_equal(local_open(&r->local, &config, &error), 0);
	assert_memory_equal(r->region.port, before, sizeof(before));
	local_close(&r->local);
	/* Taken meanwhile: others will do. */
	int other = socket_make(&port);

	r->region.port[2] = port;
	assert_int_equal(local_open(&r->local, &config, &error), 0);
	assert_int_not_equal(r->region.port[2], port);
	close(other);
	rig_end(r);
}

/* One message that says how large datagrams may be. Returns its bytes. */
static uint32_t opening(uint8_t *payload, enum wire_kind kind, uint32_t at, uint16_t carries)
{
	uint8_t value[WIRE_OPEN_BYTES] = { 1, [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_header h = { .kind = kind, .from = WIRE_NODE_CLIENT, .to = 1 };
	struct wire_message m = { .type = kind == WIRE_REPLY ? WIRE_OPENED : WIRE_OPEN,
				  .id = 1,
				  .value = value,
				  .value_bytes = sizeof(value) };

	if (kind == WIRE_REPLY) {
		h.from = 1;
		h.to = WIRE_NODE_CLIENT;
	}
	store_u16(value + at, carries);
	wire_header_encode(payload, &h);
	wire_message_encode(payload + WIRE_HEADER_BYTES, &m);
	wire_seal(payload, WIRE_HEADER_BYTES + wire_message_bytes(&m));
	return WIRE_HEADER_BYTES + wire_message_bytes(&m);
}

/* What it says now; its checksum is right. */
static uint16_t opened(const uint8_t *payload, uint32_t bytes, uint32_t at)
{
	uint32_t from = WIRE_HEADER_BYTES;
	struct wire_message m;
	struct wire_header h;

	assert_int_equal(wire_header_decode(payload, bytes, &h), WIRE_OK);
	assert_int_equal(wire_message_decode(payload, bytes, h.kind, &from, &m), WIRE_OK);
	return load_u16(m.value + at);
}

/* A port that takes less than a client and a node believe. */
static void both_hear_of_a_narrow_port(void **state)
{
	static const uint16_t said[] = { 1472, 0, 1000 }, heard[] = { 1252, 1252, 1000 };
	struct rig *r = rig_make(NULL);
	uint8_t payload[200];

	(void)state;
	mtu = 1280;
	for (uint32_t i = 0; i < ARRAY_LEN(said); i++) {
		uint32_t bytes = opening(payload, WIRE_REQUEST, WIRE_OPEN_PAYLOAD, said[i]);

		ask_with(r, 1, payload, bytes);
		local_poll(&r->local, SOON(i * 1000));
		assert_int_equal(r->net.out_count, 1);
		assert_int_equal(
			opened(r->net.out[0].data + FRAME_HEADERS_BYTES, bytes, WIRE_OPEN_PAYLOAD),
			heard[i]);
		netdev_free(&r->net, r->net.out, 1);
		r->net.out_count = 0;
		bytes = opening(payload, WIRE_REPLY, WIRE_OPENED_PAYLOAD, said[i]);
		answer_with(r, SELF_IP + 1, r->port, payload, bytes);
		local_poll(&r->local, SOON(i * 1000 + 500));
		assert_int_equal(recv(r->client, payload, sizeof(payload), MSG_DONTWAIT), bytes);
		assert_int_equal(opened(payload, bytes, WIRE_OPENED_PAYLOAD), heard[i]);
	}
	mtu = NETDEV_MTU_MAX;
	rig_end(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_node_is_reached),
		cmocka_unit_test(only_who_asked_is_answered),
		cmocka_unit_test(a_client_has_no_port_of_a_shard),
		cmocka_unit_test(it_sleeps_when_nobody_asks),
		cmocka_unit_test(its_ports_stay),
		cmocka_unit_test(both_hear_of_a_narrow_port),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
