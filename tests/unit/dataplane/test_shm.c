/* SPDX-License-Identifier: Apache-2.0 */
/* The shared-memory transport, with the server, its workers and the clients in one thread. */
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/handle/shm_link.h"
#include "dataplane/local/shm_server.h"
#include "dataplane/port/frame.h"
#include "dataplane/shm/handshake.h"
#include "replication/core/wire/wire.h"

#define WORKERS 2u

static const struct frame_addr node = { .mac = { 2, 0, 0, 0, 0, 1 }, .ip = 0x0a000001 };
static struct shm_server server;
static int udp, buffers_alive;
static uint16_t port; /* of `udp`, which reserves the server's name and receives the wakeups */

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

struct netdev_link netdev_link(const struct netdev *dev)
{
	struct netdev_link link = { .up = true };

	(void)dev;
	memcpy(link.mac, node.mac, sizeof(link.mac));
	return link;
}

static int setup(void **state)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t length = sizeof(address);

	(void)state;
	udp = socket(AF_INET, SOCK_DGRAM, 0);
	assert_int_equal(bind(udp, (struct sockaddr *)&address, length), 0);
	assert_int_equal(getsockname(udp, (struct sockaddr *)&address, &length), 0);
	port = ntohs(address.sin_port);
	assert_int_equal(shm_server_open(&server, WORKERS, node.ip, 7400), 0);
	return shm_server_listen(&server, port);
}

static int teardown(void **state)
{
	(void)state;
	shm_server_close(&server);
	close(udp);
	return buffers_alive;
}

static int attach(struct shm_link *link)
{
	int rc;

	assert_true(shm_link_open(link, port, port));
	while ((rc = shm_link_accept(link)) == -EAGAIN)
		(void)shm_server_poll(&server);
	return rc;
}

static bool put(struct shm_link *link, uint16_t shard, uint8_t fill, uint32_t bytes)
{
	uint8_t payload[SHM_PAYLOAD_MAX];

	memset(payload, fill, bytes);
	payload[WIRE_KIND_AT] = WIRE_REQUEST;
	return shm_link_put(link, shard, payload, bytes);
}

static void reply(uint32_t worker, struct netdev_buf *buf)
{
	struct frame_info info;

	assert_int_equal(frame_parse(buf->data, buf->bytes, &node, &info), FRAME_UDP);
	frame_udp_finish(buf->data, info.payload_bytes, &info.target, &info.source);
	assert_int_equal(shm_queue_send(&server.queue[worker], NULL, buf, 1), 0);
}

/* One poll iteration of a worker that returns each datagram to its sender. */
static uint32_t echo(uint32_t worker)
{
	struct netdev_buf bufs[4];
	uint32_t count = shm_queue_receive(&server.queue[worker], NULL, bufs, ARRAY_LEN(bufs));

	for (uint32_t i = 0; i < count; i++)
		reply(worker, &bufs[i]);
	return count;
}

/* The reply must arrive within one poll iteration, whatever other clients do. */
static void round_trip(struct shm_link *link, uint32_t n)
{
	uint32_t bytes = WIRE_HEADER_BYTES + n * 37 % (SHM_PAYLOAD_MAX - WIRE_HEADER_BYTES + 1);
	struct shm_cursor *replies = &link->replies[n % WORKERS];
	uint8_t payload[SHM_PAYLOAD_MAX], expected[SHM_PAYLOAD_MAX];

	assert_true(put(link, n % SHARDS_MAX, (uint8_t)n, bytes));
	shm_link_flush(link);
	echo(n % WORKERS);
	assert_true(shm_ring_poll(replies));
	assert_int_equal(shm_ring_take(replies, payload), bytes);
	memset(expected, (uint8_t)n, bytes);
	expected[WIRE_KIND_AT] = WIRE_REQUEST;
	assert_memory_equal(payload, expected, bytes);
	assert_false(shm_ring_poll(replies));
}

static void detach(struct shm_link *link)
{
	shm_link_close(link, false);
	while (shm_server_poll(&server) >= 0)
		for (uint32_t w = 0; w < WORKERS; w++)
			echo(w);
}

static bool readable(int fd, int timeout_ms)
{
	return poll(&(struct pollfd) { .fd = fd, .events = POLLIN }, 1, timeout_ms) == 1;
}

static void positions_wrap_around(void **state)
{
	static struct shm_ring ring = { .head = -4096u, .tail = -4096u };
	struct shm_cursor producer = { &ring, -4096u, -4096u }, consumer = producer;
	uint8_t payload[SHM_PAYLOAD_MAX] = { 0 };
	uint32_t produced = 0, consumed = 0;

	(void)state;
	while (consumed < 2000) {
		for (;; produced++) {
			memset(payload, (uint8_t)produced, sizeof(payload));
			if (!shm_ring_put(&producer, payload, 1 + produced % SHM_PAYLOAD_MAX))
				break;
		}
		shm_ring_publish(&producer);
		assert_true(shm_ring_poll(&consumer));
		assert_int_equal(shm_ring_take(&consumer, payload), 1 + consumed % SHM_PAYLOAD_MAX);
		assert_int_equal(payload[consumed % SHM_PAYLOAD_MAX], (uint8_t)consumed);
		consumed++;
	}
}

static void only_a_sleeping_side_is_woken(void **state)
{
	struct shm_queue *q = &server.queue[0];
	struct shm_link link;

	(void)state;
	assert_int_equal(attach(&link), 0);
	shm_queue_drain(q);
	shm_queue_arm(q, false);
	round_trip(&link, 0);
	assert_false(readable(q->events, 0) || readable(udp, 0));
	for (int i = 0; i < 3; i++) {
		shm_queue_arm(q, true);
		shm_ring_arm(&link.replies[0], true);
		round_trip(&link, 0);
		assert_true(readable(q->events, 0) && readable(udp, 60000));
		shm_queue_drain(q);
		assert_int_equal(recv(udp, NULL, 0, 0), 0);
		round_trip(&link, 0);
		assert_false(readable(q->events, 0) || readable(udp, 0));
	}
	detach(&link);
}

static void a_client_that_floods_and_never_reads_delays_no_other(void **state)
{
	struct shm_link flood, good;

	(void)state;
	assert_int_equal(attach(&flood), 0);
	assert_int_equal(attach(&good), 0);
	for (uint32_t n = 0; n < 2000; n++) {
		while (put(&flood, n % WORKERS, 0, SHM_PAYLOAD_MAX))
			;
		shm_link_flush(&flood);
		round_trip(&good, n);
	}
	detach(&flood);
	detach(&good);
}

/* Values of all magnitudes, so that many lengths and positions are plausible. */
static uint32_t draw(uint64_t *seed)
{
	*seed = *seed * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(*seed >> 32) >> (*seed >> 27 & 31);
}

static void scribble(struct shm_ring *ring, uint64_t *seed)
{
	for (uint32_t at = 0; at < 8192; at += 4)
		store_u32(ring->data + at, draw(seed));
	ring->tail = draw(seed);
	ring->head = draw(seed);
	ring->asleep = draw(seed);
}

static void random_bytes_disconnect_only_their_writer(void **state)
{
	struct shm_link bad, good;
	uint64_t seed = 1;

	(void)state;
	assert_int_equal(attach(&good), 0);
	for (uint32_t n = 0; n < 100; n++) {
		assert_int_equal(attach(&bad), 0);
		for (uint32_t tries = 0; shm_link_alive(&bad); tries++) {
			assert_true(tries < 100);
			scribble(&bad.pairs[n % WORKERS].requests, &seed);
			scribble(&bad.pairs[n % WORKERS].replies, &seed);
			round_trip(&good, n);
		}
		detach(&bad);
	}
	assert_true(shm_link_alive(&good));
	detach(&good);
}

static void a_ring_carries_no_frames_between_nodes(void **state)
{
	const uint8_t payload[WIRE_HEADER_BYTES] = { [WIRE_KIND_AT] = WIRE_RAFT };
	struct shm_link link;

	(void)state;
	assert_int_equal(attach(&link), 0);
	assert_true(shm_link_put(&link, 0, payload, sizeof(payload)));
	shm_link_flush(&link);
	assert_int_equal(echo(0), 0);
	assert_false(shm_link_alive(&link));
	detach(&link);
}

static void a_late_reply_does_not_reach_the_next_client(void **state)
{
	struct netdev_buf late;
	struct shm_link link;

	(void)state;
	assert_int_equal(attach(&link), 0);
	assert_true(put(&link, 0, 1, 100));
	shm_link_flush(&link);
	assert_int_equal(shm_queue_receive(&server.queue[0], NULL, &late, 1), 1);
	detach(&link);
	assert_int_equal(attach(&link), 0);
	round_trip(&link, 0);
	reply(0, &late);
	assert_false(shm_ring_poll(&link.replies[0]));
	detach(&link);
}

static void rings_stay_mapped_until_every_worker_has_released_them(void **state)
{
	struct shm_link link;

	(void)state;
	assert_int_equal(attach(&link), 0);
	round_trip(&link, 1);
	assert_int_equal(shm_server_listen(&server, 0), 0);
	assert_false(shm_link_alive(&link));
	echo(0);
	(void)shm_server_poll(&server);
	assert_int_equal(server.used, 1);
	detach(&link);
	assert_int_equal(server.used, 0);
	assert_false(shm_link_open(&link, port, port));
}

static void clients_beyond_the_limit_are_refused(void **state)
{
	int silent[SHM_CLIENTS_MAX - 1];
	struct shm_link last, refused;

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(silent); i++)
		silent[i] = shm_connect(SHM_NODE_PREFIX, port);
	assert_int_equal(attach(&last), 0);
	assert_int_equal(attach(&refused), -ECONNREFUSED);
	round_trip(&last, 0);
	for (uint32_t i = 0; i < ARRAY_LEN(silent); i++)
		close(silent[i]);
	detach(&refused);
	detach(&last);
	assert_int_equal(server.used, 0);
}

#define SERVER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(positions_wrap_around),
		SERVER_TEST(only_a_sleeping_side_is_woken),
		SERVER_TEST(a_client_that_floods_and_never_reads_delays_no_other),
		SERVER_TEST(random_bytes_disconnect_only_their_writer),
		SERVER_TEST(a_ring_carries_no_frames_between_nodes),
		SERVER_TEST(a_late_reply_does_not_reach_the_next_client),
		SERVER_TEST(rings_stay_mapped_until_every_worker_has_released_them),
		SERVER_TEST(clients_beyond_the_limit_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
