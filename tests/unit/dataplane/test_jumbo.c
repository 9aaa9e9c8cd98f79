/* SPDX-License-Identifier: Apache-2.0 */
/* Bundling and probing between two nodes. cmocka checks for leaked buffers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/port/jumbo.h"

#define PORT	       7400u
#define ETHERNET_BYTES 14u
#define COUNT	       12u

static struct jumbo node[2];
static uint32_t path_mtu;
static unsigned seed;

bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	(void)dev;
	*ret_buf =
		(struct netdev_buf) { .data = test_malloc(NETDEV_JUMBO_MTU_MAX + ETHERNET_BYTES) };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		test_free(bufs[i].data);
}

static void start(uint16_t own_mtu, uint32_t mtu)
{
	for (uint32_t i = 0; i < 2; i++)
		node[i] = (struct jumbo) { .ip = 0x0a000001 + i,
					   .port_base = PORT,
					   .mtu = own_mtu,
					   .now_ns = JUMBO_VALID_NS };
	path_mtu = mtu;
	seed = 1;
}

static uint32_t below(uint32_t limit)
{
	return (uint32_t)rand_r(&seed) % limit;
}

static struct netdev_buf datagram(uint32_t shard, uint32_t bytes, uint32_t fill)
{
	struct frame_addr from = { { 2, 1 }, (uint16_t)(PORT + shard), node[0].ip };
	struct frame_addr to = { { 2, 2 }, from.port, node[1].ip };
	struct netdev_buf buf;

	netdev_alloc(NULL, &buf);
	memset(buf.data + FRAME_HEADERS_BYTES, (int)fill, bytes);
	buf.bytes = frame_udp_finish(buf.data, bytes, &from, &to);
	return buf;
}

/* Carries frames over the path and replaces them with what the receiver gets, one per call. */
static uint32_t carry(struct jumbo *to, struct netdev_buf *bufs, uint32_t count)
{
	uint32_t got = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (bufs[i].bytes <= path_mtu + ETHERNET_BYTES)
			to->input[to->input_count++] = bufs[i];
		else
			netdev_free(NULL, &bufs[i], 1);
	}
	while (to->input_count > 0)
		got += jumbo_unpack(to, bufs + got, 1);
	return got;
}

static void exchange_probes(void)
{
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(carry(&node[1 - i], node[i].control, node[i].control_count), 0);
		node[i].control_count = 0;
	}
}

/* Sends COUNT datagrams, all of which must arrive. Returns the number of frames on the wire. */
static uint32_t burst(uint32_t shard, uint32_t bytes)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t frames;

	for (uint32_t i = 0; i < COUNT; i++)
		bufs[i] = datagram(shard, bytes, i);
	frames = jumbo_pack(&node[0], bufs, COUNT);
	assert_int_equal(carry(&node[1], bufs, frames), COUNT);
	netdev_free(NULL, bufs, COUNT);
	exchange_probes();
	return frames;
}

static void only_confirmed_sizes_are_used(void **state)
{
	static const uint16_t cases[][3] = {
		{ 9000, 9000, 2 }, { 9000, 4500, 4 }, { 3000, 9000, 6 }, { 9000, 1500, COUNT }
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		start(cases[i][0], cases[i][1]);
		assert_int_equal(burst(0, FRAME_PAYLOAD_MAX), COUNT);
		assert_int_equal(burst(0, FRAME_PAYLOAD_MAX), cases[i][2]);
		assert_int_equal(burst(0, JUMBO_DATAGRAM_MIN - 1), COUNT);
		assert_int_equal(burst(1, FRAME_PAYLOAD_MAX), COUNT);
		path_mtu = 1500;
		node[0].now_ns += JUMBO_VALID_NS;
		assert_int_equal(burst(0, FRAME_PAYLOAD_MAX), COUNT);
	}
}

static void frames_arrive_unchanged_and_in_order(void **state)
{
	(void)state;
	start(9000, 9000);
	for (uint32_t round = 0; round < 100; round++) {
		uint32_t shard[NETDEV_BURST], bytes[NETDEV_BURST], next[3] = { 0 };
		struct netdev_buf bufs[NETDEV_BURST];

		for (uint32_t i = 0; i < NETDEV_BURST; i++) {
			shard[i] = below(3);
			bytes[i] = 1 + below(FRAME_PAYLOAD_MAX);
			bufs[i] = datagram(shard[i], bytes[i], i);
		}
		assert_int_equal(carry(&node[1], bufs, jumbo_pack(&node[0], bufs, NETDEV_BURST)),
				 NETDEV_BURST);
		for (uint32_t i = 0; i < NETDEV_BURST; i++) {
			uint32_t n = bufs[i].data[FRAME_HEADERS_BYTES];
			struct netdev_buf sent = datagram(shard[n], bytes[n], n);

			assert_true(n >= next[shard[n]]);
			next[shard[n]] = n + 1;
			assert_int_equal(bufs[i].bytes, sent.bytes);
			assert_memory_equal(bufs[i].data, sent.data, sent.bytes);
			netdev_free(NULL, &sent, 1);
		}
		netdev_free(NULL, bufs, NETDEV_BURST);
		exchange_probes();
	}
}

static void malformed_frames_never_exceed_the_standard_size(void **state)
{
	(void)state;
	start(9000, 9000);
	for (uint32_t round = 0; round < 2000; round++) {
		struct netdev_buf bufs[NETDEV_BURST] = { datagram(0, 4 + below(8900), below(8)) };
		uint32_t count, sent = bufs[0].bytes, payload = 0;

		store_u32(bufs[0].data + FRAME_HEADERS_BYTES, 0x4a43 | below(5) << 16);
		count = carry(&node[1], bufs, 1);
		for (uint32_t i = 0; i < count; i++) {
			assert_true(bufs[i].bytes <= NETDEV_FRAME_MAX);
			payload += bufs[i].bytes - FRAME_HEADERS_BYTES;
		}
		assert_true(payload < sent);
		netdev_free(NULL, bufs, count);
		exchange_probes();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_confirmed_sizes_are_used),
		cmocka_unit_test(frames_arrive_unchanged_and_in_order),
		cmocka_unit_test(malformed_frames_never_exceed_the_standard_size),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
