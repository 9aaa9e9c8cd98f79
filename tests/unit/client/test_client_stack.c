/* SPDX-License-Identifier: Apache-2.0 */
/* The UDP/IP stack of the DPDK client, on a netdev that records what it sends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/client/dpdk/stack.h"

#define TICK_NS 10000000u

static const struct frame_addr client = { { 2, 0, 0, 0, 0, 50 }, 7500, 0x0a000032 };
static const struct frame_addr node = { { 2, 0, 0, 0, 0, 1 }, 7400, 0x0a000001 };
static const struct frame_addr router = { { 2, 0, 0, 0, 0, 254 }, 0, 0x0a0000fe };

static struct resolver resolver;
static struct stack stack, sibling;
static struct wire {
	struct netdev_buf incoming;
	uint32_t datagrams, arp_frames, arp_target;
	struct frame_addr destination; /* of the last datagram */
} wire;

/* cmocka fails a test that leaks such a buffer or frees it twice. */
bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf)
{
	*ret_buf = (struct netdev_buf) { .data = test_malloc(NETDEV_FRAME_MAX), .handle = dev };
	return true;
}

void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	(void)dev;
	for (uint32_t i = 0; i < count; i++)
		test_free(bufs[i].data);
}

uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count)
{
	struct frame_info info;

	for (uint32_t i = 0; i < count; i++) {
		if (frame_is_udp(bufs[i].data, bufs[i].bytes, &info)) {
			wire.datagrams++;
			wire.destination = info.target;
		} else {
			wire.arp_frames++;
			wire.arp_target = frame_arp_target(bufs[i].data);
		}
	}
	netdev_free(dev, bufs, count);
	return count;
}

uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max)
{
	(void)dev, (void)max;
	*bufs = wire.incoming;
	wire.incoming.data = NULL;
	return bufs->data != NULL;
}

struct netdev_link netdev_link(const struct netdev *dev)
{
	struct netdev_link link = { .up = true };

	(void)dev;
	memcpy(link.mac, client.mac, sizeof(link.mac));
	return link;
}

bool netdev_maintain(struct netdev *dev, uint64_t now_ns)
{
	(void)dev, (void)now_ns;
	return true;
}

static void tick(void)
{
	stack_tick(&stack, stack.now_ns + TICK_NS);
}

static int set_up(void **state)
{
	(void)state;
	wire = (struct wire) { 0 };
	resolver_init(&resolver);
	stack = (struct stack) {
		.resolver = &resolver, .self = client, .netmask = 0xffffff00, .gateway = router.ip
	};
	tick();
	sibling = stack;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	stack_clear(&stack);
	return 0;
}

static uint32_t send_to(uint32_t ip)
{
	uint8_t payload[64] = { 0 };

	return stack_send(&stack,
			  &(struct cairn_packet) { payload, sizeof(payload), ip, node.port }, 1);
}

static void arp_reply(struct stack *s, const struct frame_addr *from)
{
	netdev_alloc(NULL, &wire.incoming);
	frame_arp_request(wire.incoming.data, &client, from->ip);
	wire.incoming.bytes = frame_arp_reply(wire.incoming.data, from);
	stack_poll(s);
}

static void deliver(uint32_t number, uint16_t port)
{
	struct frame_addr to = client;

	to.port = port;
	netdev_alloc(NULL, &wire.incoming);
	store_u32(wire.incoming.data + FRAME_HEADERS_BYTES, number);
	wire.incoming.bytes = frame_udp_finish(wire.incoming.data, sizeof(number), &node, &to);
	stack_poll(&stack);
}

static void test_arp_reply_on_another_queue_releases_frames(void **state)
{
	(void)state;
	assert_int_equal(send_to(node.ip) + send_to(node.ip), 2);
	assert_int_equal(wire.arp_frames, 1);
	assert_int_equal(wire.datagrams, 0);
	arp_reply(&sibling, &node);
	stack_poll(&stack);
	assert_int_equal(wire.datagrams, 2);
	assert_memory_equal(&wire.destination, &node, sizeof(node));
}

static void test_gateway(void **state)
{
	(void)state;
	send_to(node.ip + 256);
	assert_int_equal(wire.arp_target, router.ip);
	arp_reply(&stack, &router);
	assert_int_equal(wire.destination.ip, node.ip + 256);
	assert_memory_equal(wire.destination.mac, router.mac, sizeof(router.mac));
}

static void test_dead_node_does_not_block_the_others(void **state)
{
	uint32_t accepted = 0;

	(void)state;
	for (uint32_t i = 0; i < 1000; i++)
		accepted += send_to(node.ip + 1);
	assert_int_equal(accepted, STACK_HELD_FRAMES);
	send_to(node.ip);
	arp_reply(&stack, &node);
	assert_int_equal(send_to(node.ip), 1);
	assert_int_equal(wire.datagrams, 1);
	for (uint32_t i = 0; i < 1000; i++)
		tick();
	assert_int_equal(stack.held_count, 0);
	assert_in_range(wire.arp_frames, 3, 10);
}

/* The replacement machine does not announce itself, and responds only when it is asked. */
static void test_node_changes_its_mac_address(void **state)
{
	struct frame_addr moved = node;

	(void)state;
	moved.mac[4] = 1;
	send_to(node.ip);
	arp_reply(&stack, &node);
	for (uint32_t i = 0; i < 30; i++) {
		wire.arp_frames = 0;
		tick();
		send_to(node.ip);
		if (wire.arp_frames != 0)
			arp_reply(&stack, &moved);
	}
	assert_memory_equal(&wire.destination, &moved, sizeof(moved));
}

static void test_more_addresses_than_entries(void **state)
{
	struct frame_addr next = node;

	(void)state;
	stack.gateway = 0;
	for (uint32_t i = 0; i < 3 * RESOLVER_ENTRIES; i++) {
		next.ip += 256;
		next.mac[5]++;
		tick();
		send_to(next.ip);
		arp_reply(&stack, &next);
		assert_memory_equal(&wire.destination, &next, sizeof(next));
	}
}

static void test_full_queue_keeps_lent_packets(void **state)
{
	struct cairn_packet packet;
	uint32_t expected = 1;

	(void)state;
	deliver(7, client.port + 1);
	deliver(0, client.port);
	assert_int_equal(stack_receive(&stack, &packet, 1), 1);
	for (uint32_t i = 1; i < 2 * STACK_QUEUE_PACKETS; i++)
		deliver(i, client.port);
	assert_int_equal(load_u32(packet.payload), 0);
	while (stack_receive(&stack, &packet, 1) == 1)
		assert_int_equal(load_u32(packet.payload), expected++);
	assert_int_equal(expected, STACK_QUEUE_PACKETS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_arp_reply_on_another_queue_releases_frames),
		TEST(test_gateway),
		TEST(test_dead_node_does_not_block_the_others),
		TEST(test_node_changes_its_mac_address),
		TEST(test_more_addresses_than_entries),
		TEST(test_full_queue_keeps_lent_packets),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
