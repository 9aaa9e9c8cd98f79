/* SPDX-License-Identifier: Apache-2.0 */
/* A port's frames between its workers, programs of this machine and the wire: DPDK over memif. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/frame.h"
#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_dpdk.h"

#define BASE	 7400u
#define CLIENT	 40000u
#define PAIRS	 3u
#define PATIENCE 20000000000ull
#define QUIET	 20000000ull /* so long nothing comes where nothing should */

/* A node's port and what is at the other end of its wire. */
struct pair {
	char text[2][NETDEV_DEVICE_BYTES];
	struct netdev *worker[2], *local, *wire;
	uint16_t workers, vlan;
	struct frame_addr node, other;
};

static struct pair pairs[PAIRS] = {
	{ .workers = 1 },
	{ .workers = 2 },
	{ .workers = 2, .vlan = 7 },
};

static void link_up(struct pair *p)
{
	uint64_t start_ns = idle_clock_ns(), now_ns = start_ns;
	bool up = false;

	while (!up && now_ns < start_ns + PATIENCE) {
		now_ns = idle_clock_ns();
		up = netdev_maintain(p->worker[0], now_ns);
		up = netdev_maintain(p->wire, now_ns) && up;
		usleep(1000);
	}
	assert_true(up);
}

static int start(void **state)
{
	const char *devices[2 * PAIRS];
	struct netdev_error error = { 0 };
	struct netdev_dpdk_options options = { .devices = devices,
					       .device_count = 2 * PAIRS,
					       .queue_count = 2 };

	(void)state;
	for (uint32_t i = 0; i < 2 * PAIRS; i++) {
		char *text = pairs[i / 2].text[i % 2];

		snprintf(text, NETDEV_DEVICE_BYTES, "memif%s:cairn-test-%d-%u:0",
			 i % 2 ? "" : "-server", (int)getpid(), i / 2);
		devices[i] = text;
	}
	if (netdev_dpdk_start(&options, &error) < 0)
		fail_msg("%s", error.text);
	for (uint32_t i = 0; i < PAIRS; i++) {
		struct pair *p = &pairs[i];
		struct netdev_dpdk_port wire = { .device = p->text[0], .queue_count = 1 };
		struct netdev_dpdk_port port = { .device = p->text[1],
						 .queue_count = p->workers,
						 .port_base = BASE,
						 .vlan = p->vlan,
						 .local = true };

		if (netdev_dpdk_open(&wire, &p->wire, &error) < 0 ||
		    netdev_dpdk_open(&port, p->worker, &error) < 0)
			fail_msg("%s", error.text);
		p->local = netdev_dpdk_local(p->worker[0]);
		p->node = (struct frame_addr) { .ip = 0x0a000001 };
		p->other = (struct frame_addr) { .mac = { 2, 0, 0, 0, 0, 9 }, .ip = 0x0a000002 };
		memcpy(p->node.mac, netdev_link(p->worker[0]).mac, 6);
		link_up(p);
	}
	return 0;
}

/* From that netdev a frame between two ports. */
static void put(struct netdev *from, struct frame_addr source, uint16_t source_port,
		struct frame_addr target, uint16_t target_port)
{
	struct netdev_buf buf;

	source.port = source_port;
	target.port = target_port;
	assert_true(netdev_alloc(from, &buf));
	memset(buf.data + FRAME_HEADERS_BYTES, 0, 64);
	buf.bytes = frame_udp_finish(buf.data, 64, &source, &target);
	assert_int_equal(netdev_send(from, &buf, 1), 1);
}

/* Who gets the next frame, and for which UDP port; NULL: nobody. */
static struct netdev *taker_of(struct pair *p, uint64_t patience_ns, uint16_t *ret_port)
{
	struct netdev *all[] = { p->worker[0], p->worker[1], p->local, p->wire };
	uint64_t start_ns = idle_clock_ns();
	struct netdev_buf buf;

	while (idle_clock_ns() < start_ns + patience_ns) {
		for (uint32_t i = 0; i < ARRAY_LEN(all); i++) {
			if (!all[i] || netdev_receive(all[i], &buf, 1) == 0)
				continue;
			uint32_t tag = all[i] == p->wire && p->vlan ? 4 : 0;

			assert_int_equal(buf.data[12], tag ? 0x81 : 0x08);
			*ret_port = (uint16_t)(buf.data[36 + tag] << 8 | buf.data[37 + tag]);
			netdev_free(all[i], &buf, 1);
			return all[i];
		}
	}
	return NULL;
}

static void expect(struct pair *p, struct netdev *who, uint16_t port)
{
	uint16_t got = 0, more;

	assert_ptr_equal(taker_of(p, PATIENCE, &got), who);
	assert_int_equal(got, port);
	assert_null(taker_of(p, QUIET, &more));
}

static void programs_of_this_machine(void **state)
{
	(void)state;
	for (struct pair *p = pairs; p < pairs + PAIRS; p++) {
		struct netdev *last = p->worker[p->workers - 1];

		netdev_dpdk_listen(p->local, true);
		/* A program, this node's worker, and back. */
		put(p->local, p->node, CLIENT, p->node, BASE + 1);
		expect(p, last, BASE + 1);
		put(last, p->node, BASE + 1, p->node, CLIENT);
		expect(p, p->local, CLIENT);
		/* A program, and the wire. */
		put(p->local, p->node, CLIENT, p->other, BASE + 1);
		expect(p, p->wire, BASE + 1);
		/* Workers still speak with the others. */
		put(last, p->node, BASE + 1, p->other, BASE + 1);
		expect(p, p->wire, BASE + 1);
		netdev_dpdk_listen(p->local, false);
	}
}

static void frames_from_the_wire(void **state)
{
	(void)state;
	for (struct pair *p = pairs; p < pairs + PAIRS; p++) {
		if (p->vlan)
			continue; /* this end of the wire has none */
		netdev_dpdk_listen(p->local, true);
		put(p->wire, p->other, BASE + 1, p->node, CLIENT);
		expect(p, p->local, CLIENT);
		put(p->wire, p->other, BASE + 1, p->node, BASE + 1);
		expect(p, p->worker[p->workers - 1], BASE + 1);
		netdev_dpdk_listen(p->local, false);
		put(p->wire, p->other, BASE + 1, p->node, CLIENT);
		expect(p, p->worker[0], CLIENT);
	}
}

/* receive: what this one gets, each frame by its port; the others get theirs by themselves. */
static uint32_t receive(struct netdev *dev, uint32_t max, uint16_t *ret_port)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t n = netdev_receive(dev, bufs, max);

	for (uint32_t i = 0; i < n; i++)
		ret_port[i] = (uint16_t)(bufs[i].data[36] << 8 | bufs[i].data[37]);
	netdev_free(dev, bufs, n);
	return n;
}

/*
 * Once a worker whose log was full took no frames, and so nobody got any whose frames came in at
 * its queue. However few it takes, the others get theirs in the same round, and its own stay in
 * order.
 */
static void who_is_slow_silences_nobody(void **state)
{
	enum { OWN = 40, SHARDS = 20 };
	struct pair *p = &pairs[1];
	uint64_t start_ns = idle_clock_ns();
	uint16_t port[NETDEV_BURST];
	uint32_t got = 0;

	(void)state;
	for (uint16_t i = 0; i < OWN; i++)
		put(p->wire, p->other, 1, p->node, (uint16_t)(BASE + 2 * (i % SHARDS)));
	put(p->wire, p->other, 1, p->node, BASE + 1);
	while (receive(p->worker[1], 1, port) == 0) {
		assert_true(idle_clock_ns() < start_ns + PATIENCE);
		assert_int_equal(receive(p->worker[0], 0, port), 0);
	}
	assert_int_equal(port[0], BASE + 1);
	while (got < OWN) {
		assert_int_equal(receive(p->worker[0], 1, port), 1);
		assert_int_equal(port[0], BASE + 2 * (got++ % SHARDS));
	}
	assert_int_equal(receive(p->worker[0], 1, port), 0);
}

/* Who does not listen any more keeps no buffers, however much came. */
static void nothing_is_kept(void **state)
{
	struct pair *p = &pairs[0];
	struct netdev_buf buf;

	(void)state;
	for (uint32_t i = 0; i < 20000; i++) {
		if (i % 500 == 0)
			netdev_dpdk_listen(p->local, true);
		put(p->worker[0], p->node, BASE, p->node, CLIENT);
		if (i % 500 == 499)
			netdev_dpdk_listen(p->local, false);
	}
	assert_true(netdev_alloc(p->worker[0], &buf));
	netdev_free(p->worker[0], &buf, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(programs_of_this_machine),
		cmocka_unit_test(frames_from_the_wire),
		cmocka_unit_test(who_is_slow_silences_nobody),
		cmocka_unit_test(nothing_is_kept),
	};

	return cmocka_run_group_tests(tests, start, NULL);
}
