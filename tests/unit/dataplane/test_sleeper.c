/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_sleeper.c: whatever may wake a polling thread does, long before its deadline: DPDK over
 * memif, a file, sockets, other threads.
 */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/frame.h"
#include "dataplane/port/sleeper.h"
#include "storage/blockdev_file.h"

#define BASE	 7400u
#define FRAMES	 20000u
#define PATIENCE 20000000000ull
#define DEADLINE 900000000ull /* from now */
#define SOON	 2000000ull

static char text[2][NETDEV_DEVICE_BYTES];
static struct netdev *wire, *worker[2], *local;
static struct frame_addr node = { .ip = 0x0a000001 };
static struct frame_addr other = { .mac = { 2, 0, 0, 0, 0, 9 }, .ip = 0x0a000002 };

/* One for each thread that ever sleeps here: somebody may ring them to the end of the process. */
static struct sleeper of_wire, of_worker[2], of_pair, alone;
static int pair[2];

static void link_up(void)
{
	uint64_t start_ns = idle_clock_ns(), now_ns = start_ns;
	bool up = false;

	while (!up && now_ns < start_ns + PATIENCE) {
		now_ns = idle_clock_ns();
		up = netdev_maintain(worker[0], now_ns);
		up = netdev_maintain(wire, now_ns) && up;
		usleep(1000);
	}
	assert_true(up);
}

static int start(void **state)
{
	const char *devices[] = { text[0], text[1] };
	struct netdev_dpdk_options options = { .devices = devices,
					       .device_count = 2,
					       .queue_count = 2 };
	struct netdev_dpdk_port server = { .device = text[0], .queue_count = 1 };
	struct netdev_dpdk_port client = {
		.device = text[1], .queue_count = 2, .port_base = BASE, .local = true
	};
	struct netdev_error error = { 0 };

	(void)state;
	for (int i = 0; i < 2; i++)
		snprintf(text[i], sizeof(text[i]), "memif%s:cairn-sleeper-%d:0",
			 i == 0 ? "-server" : "", (int)getpid());
	if (netdev_dpdk_start(&options, &error) < 0 ||
	    netdev_dpdk_open(&server, &wire, &error) < 0 ||
	    netdev_dpdk_open(&client, worker, &error) < 0)
		fail_msg("%s", error.text);
	local = netdev_dpdk_local(worker[0]);
	memcpy(node.mac, netdev_link(worker[0]).mac, 6);
	link_up();
	sleeper_init(&of_wire, IDLE_WAIT);
	sleeper_add_port(&of_wire, wire);
	for (int i = 0; i < 2; i++) {
		sleeper_init(&of_worker[i], IDLE_WAIT);
		sleeper_add_port(&of_worker[i], worker[i]);
	}
	return socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
}

static void put(struct netdev *from, struct frame_addr source, struct frame_addr target,
		uint16_t port)
{
	struct netdev_buf buf;

	source.port = target.port = port;
	assert_true(netdev_alloc(from, &buf));
	memset(buf.data + FRAME_HEADERS_BYTES, 0, 64);
	buf.bytes = frame_udp_finish(buf.data, 64, &source, &target);
	assert_int_equal(netdev_send(from, &buf, 1), 1);
}

static uint32_t take(struct netdev *net)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = netdev_receive(net, bufs, NETDEV_BURST);

	netdev_free(net, bufs, count);
	return count;
}

/* What is done to a thread once it sleeps, by another one. */
struct act {
	struct sleeper *to;
	void (*what)(void);
};

static void *act_thread(void *argument)
{
	const struct act *act = argument;

	while (!atomic_load(&act->to->asleep))
		sched_yield();
	act->what();
	return NULL;
}

/* One sleep of a thread that has this netdev, or none, while another one does something. */
static enum sleeper_end sleep_through(struct sleeper *s, struct netdev *net, void (*what)(void))
{
	struct act act = { s, what };
	enum sleeper_end end = SLEEPER_AWAKE;
	pthread_t thread;

	assert_int_equal(pthread_create(&thread, NULL, act_thread, &act), 0);
	while (end == SLEEPER_AWAKE) {
		uint64_t now_ns = idle_clock_ns();

		/* Between the two looks it counts as found in time. */
		if (net && take(net) > 0)
			end = SLEEPER_PORT;
		else
			end = sleeper_rest(s, now_ns, now_ns + DEADLINE);
	}
	assert_int_equal(pthread_join(thread, NULL), 0);
	while (net && take(net) > 0)
		sleeper_work(s);
	sleeper_work(s);
	return end;
}

static void to_first(void)
{
	put(wire, other, node, BASE);
}

static void to_second(void)
{
	put(wire, other, node, BASE + 1);
}

static void from_first(void)
{
	put(worker[0], node, other, BASE);
}

static void from_second(void)
{
	put(worker[1], node, other, BASE);
}

static void frames_wake(void **state)
{
	(void)state;
	assert_int_equal(sleep_through(&of_worker[0], worker[0], to_first), SLEEPER_PORT);
	assert_int_equal(sleep_through(&of_wire, wire, from_first), SLEEPER_PORT);
}

/* The first worker has the device's only queue: it passes on to the other, and sends for it. */
static void workers_wake_each_other(void **state)
{
	struct netdev_buf buf;

	(void)state;
	assert_int_equal(sleep_through(&of_worker[0], worker[0], from_second), SLEEPER_BELL);
	assert_true(take(wire) == 1);
	to_second();
	while (netdev_dpdk_settled(worker[1]))
		assert_int_equal(take(worker[0]), 0);
	assert_int_equal(netdev_receive(worker[1], &buf, 1), 1);
	netdev_free(worker[1], &buf, 1);
}

static void pass_on(void)
{
	to_second();
	while (atomic_load(&of_worker[1].asleep))
		assert_int_equal(take(worker[0]), 0);
}

static void a_frame_passed_on_wakes(void **state)
{
	enum sleeper_end end = sleep_through(&of_worker[1], worker[1], pass_on);

	(void)state;
	assert_true(end == SLEEPER_BELL || end == SLEEPER_PORT);
}

static void ring_it(void)
{
	sleeper_ring(&alone);
}

static void write_it(void)
{
	assert_int_equal(write(pair[1], "x", 1), 1);
}

/* Rounds without work until it has slept. */
static enum sleeper_end sleep_once(struct sleeper *s, uint64_t ns)
{
	enum sleeper_end end = SLEEPER_AWAKE;
	uint64_t now_ns = idle_clock_ns();

	for (uint32_t rounds = 0; end == SLEEPER_AWAKE && rounds < 3; rounds++)
		end = sleeper_rest(s, now_ns, now_ns + ns);
	return end;
}

static void bell_and_socket_wake(void **state)
{
	char byte;

	(void)state;
	sleeper_init(&alone, IDLE_WAIT);
	assert_int_equal(sleep_through(&alone, NULL, ring_it), SLEEPER_BELL);
	sleeper_init(&of_pair, IDLE_WAIT);
	sleeper_add_socket(&of_pair, pair[0]);
	assert_int_equal(sleep_through(&of_pair, NULL, write_it), SLEEPER_SOCKET);
	assert_int_equal(sleep_once(&of_pair, DEADLINE), SLEEPER_SOCKET); /* until it was read */
	while (recv(pair[0], &byte, 1, MSG_DONTWAIT) == 1)
		;
	assert_int_equal(sleep_once(&of_pair, SOON), SLEEPER_DEADLINE);
}

/* A ring at any moment between two sleeps ends the next one; none ends two. */
static void rings_are_neither_lost_nor_kept(void **state)
{
	uint64_t now_ns = idle_clock_ns();

	(void)state;
	sleeper_wake(&alone);
	sleeper_ring(&alone); /* it polls, and will see for itself */
	assert_int_equal(sleep_once(&alone, SOON), SLEEPER_DEADLINE);
	for (int working = 0; working < 2; working++) {
		sleeper_ring(&alone);
		if (working)
			sleeper_work(&alone);
		assert_int_equal(sleep_once(&alone, DEADLINE), SLEEPER_BELL);
		assert_int_equal(sleep_once(&alone, SOON), SLEEPER_DEADLINE);
	}
	assert_true(idle_clock_ns() >= now_ns + 3 * SOON / 2);
}

/* Who is always late with something that he cannot do leaves the core to others all the same. */
static void what_is_due_for_ever(void **state)
{
	enum sleeper_end end = SLEEPER_AWAKE;
	uint32_t rounds = 0;

	(void)state;
	for (; end == SLEEPER_AWAKE && rounds < 1000; rounds++)
		end = sleeper_rest(&alone, idle_clock_ns(), 0);
	assert_int_equal(end, SLEEPER_DEADLINE);
	sleeper_work(&alone);
}

/* ---- disks ---- */

static void disks_wake(void **state)
{
	static _Alignas(BLOCK_BYTES) uint8_t block[BLOCK_BYTES];
	static struct sleeper sleeper[2];
	const char *base = getenv("TMPDIR");
	char path[200];

	(void)state;
	snprintf(path, sizeof(path), "%s/sleeper-test-%d", base ? base : "/var/tmp", (int)getpid());
	assert_int_equal(blockdev_file_create(path, 4 * BLOCK_BYTES), 0);
	for (int i = 0; i < 2; i++) {
		struct blockdev_file_options options = { .uring_disabled = i == 1 };
		struct blockdev_completion done;
		struct blockdev *disk;

		assert_int_equal(blockdev_file_open(path, &options, &disk), 0);
		sleeper_init(&sleeper[i], IDLE_WAIT);
		sleeper_add_disk(&sleeper[i], blockdev_file_event(disk));
		for (uint64_t n = 0; n < 20; n++) {
			assert_int_equal(sleep_once(&sleeper[i], SOON / 10), SLEEPER_DEADLINE);
			assert_int_equal(blockdev_write(disk, n, block, BLOCK_BYTES, 0), 0);
			assert_int_equal(sleep_once(&sleeper[i], DEADLINE), SLEEPER_DISK);
			while (blockdev_poll(disk, &done, 1) == 0) /* a flush may follow */
				sched_yield();
			assert_int_equal(done.result, BLOCK_BYTES);
			sleeper_work(&sleeper[i]);
		}
		blockdev_file_close(disk);
	}
	unlink(path);
}

/* ---- a wake-up that is lost ---- */

static _Atomic uint32_t taken;

/* Sends as soon as the frame before was taken: around the moment when the other falls asleep. */
static void *sender_thread(void *unused)
{
	(void)unused;
	(void)netdev_dpdk_thread_start();
	for (uint32_t i = 0; i < FRAMES; i++) {
		uint64_t until_ns = idle_clock_ns() + i % 64 * 50;

		while (idle_clock_ns() < until_ns)
			;
		put(wire, other, node, BASE);
		while (atomic_load(&taken) == i)
			sched_yield();
	}
	return NULL;
}

static void no_frame_waits_for_a_deadline(void **state)
{
	struct sleeper *s = &of_worker[0];
	uint64_t before = s->ends[SLEEPER_DEADLINE];
	pthread_t thread;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, sender_thread, NULL), 0);
	while (atomic_load(&taken) < FRAMES) {
		uint64_t now_ns = idle_clock_ns();
		uint32_t count = take(worker[0]);

		if (count > 0) {
			sleeper_work(s);
			atomic_fetch_add(&taken, count);
		} else {
			sleeper_rest(s, now_ns, now_ns + DEADLINE);
		}
	}
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(s->ends[SLEEPER_DEADLINE], before);
	assert_true(s->ends[SLEEPER_PORT] > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(frames_wake),
		cmocka_unit_test(workers_wake_each_other),
		cmocka_unit_test(a_frame_passed_on_wakes),
		cmocka_unit_test(bell_and_socket_wake),
		cmocka_unit_test(rings_are_neither_lost_nor_kept),
		cmocka_unit_test(what_is_due_for_ever),
		cmocka_unit_test(disks_wake),
		cmocka_unit_test(no_frame_waits_for_a_deadline),
	};

	return cmocka_run_group_tests(tests, start, NULL);
}
