/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_netdev_memif.c: both ends of a memif link hear one handshake over a real socket, and wake
 * each other. The test plays the drivers of both.
 */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/netdev_memif.h"

#define REGION_BYTES 65536u
#define TO_SERVER_AT 0u
#define TO_CLIENT_AT 16512u
#define MASKED	     1u
#define PATIENCE_MS  1000 /* the sleeper's own deadline */
#define ID	     5u

enum end { CLIENT, SERVER };

static char name[64];
static struct memif_link links[2]; /* by end */
static int listener, at[2];	   /* sockets, by end */
static int region, event[2];	   /* of the rings to the client, to the server */
static uint8_t *memory;
static const uint32_t flags_at[] = { TO_CLIENT_AT + 4, TO_SERVER_AT + 4 }; /* of the receiver */

static void address_of(struct sockaddr_un *address, socklen_t *bytes)
{
	*address = (struct sockaddr_un) { .sun_family = AF_UNIX };
	memcpy(address->sun_path + 1, name, strlen(name));
	*bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(name));
}

static void meet(void)
{
	struct sockaddr_un address;
	socklen_t bytes;

	address_of(&address, &bytes);
	at[CLIENT] = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	assert_int_equal(connect(at[CLIENT], (struct sockaddr *)&address, bytes), 0);
	at[SERVER] = accept(listener, NULL, NULL);
	assert_true(at[SERVER] >= 0);
}

static int start(void **state)
{
	struct sockaddr_un address;
	socklen_t bytes;

	(void)state;
	snprintf(name, sizeof(name), "cairn-test-memif-%d", (int)getpid());
	address_of(&address, &bytes);
	listener = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	region = memfd_create("region", MFD_CLOEXEC);
	if (bind(listener, (struct sockaddr *)&address, bytes) != 0 || listen(listener, 4) != 0 ||
	    ftruncate(region, REGION_BYTES) != 0)
		return -1;
	memory = mmap(NULL, REGION_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, region, 0);
	event[0] = eventfd(0, EFD_NONBLOCK);
	event[1] = eventfd(0, EFD_NONBLOCK);
	netdev_memif_add(&links[CLIENT], name, ID, false);
	netdev_memif_add(&links[SERVER], name, ID, true);
	return memory == MAP_FAILED ? -1 : 0;
}

/* Both ends hear what one sends and the other receives. */
static void say(uint8_t message[128], int fd)
{
	union {
		struct cmsghdr head;
		uint8_t bytes[CMSG_SPACE(sizeof(int))];
	} control = { .head = { .cmsg_len = CMSG_LEN(sizeof(int)),
				.cmsg_level = SOL_SOCKET,
				.cmsg_type = SCM_RIGHTS } };
	struct iovec part = { message, 128 };
	struct msghdr m = { .msg_iov = &part, .msg_iovlen = 1 };

	if (fd >= 0) {
		m.msg_control = &control;
		m.msg_controllen = sizeof(control);
		memcpy(CMSG_DATA(&control.head), &fd, sizeof(fd));
	}
	netdev_memif_observe(at[CLIENT], &m);
	netdev_memif_observe(at[SERVER], &m);
}

static void say_ring(uint16_t to_server, uint32_t offset)
{
	uint8_t message[128] = { 5 };

	store_u16(message + 2, to_server);
	store_u32(message + 8, offset);
	message[12] = 10; /* 1,024 slots */
	say(message, event[to_server]);
}

/* As DPDK's driver does it: each end connects when it has heard the other's last word. */
static void shake_hands(uint32_t id, uint32_t to_client_at)
{
	uint8_t init[128] = { 3 }, add_region[128] = { 4 }, connect[128] = { 6 };
	uint8_t connected[128] = { 7 };

	meet();
	store_u32(init + 4, id);
	say(init, -1);
	store_u64(add_region + 4, REGION_BYTES);
	say(add_region, region);
	say_ring(1, TO_SERVER_AT);
	say_ring(0, to_client_at);
	memory[TO_SERVER_AT + 4] = memory[TO_CLIENT_AT + 4] = MASKED;
	say(connect, -1);
	netdev_memif_connect(&at[SERVER]);
	say(connected, -1);
	netdev_memif_connect(&at[CLIENT]);
}

static void part(void)
{
	for (int end = 0; end < 2; end++) {
		struct memif_link *lost = netdev_memif_lose(&at[end]);

		if (lost)
			netdev_memif_drop(lost);
		close(at[end]);
	}
}

static bool woken(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	uint64_t count;

	return poll(&p, 1, PATIENCE_MS) == 1 && read(fd, &count, sizeof(count)) == sizeof(count);
}

static bool quiet(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };

	return poll(&p, 1, 0) == 0;
}

/*
 * The sender's driver reads the flag, the receiver asks to be woken and finds an empty ring, and
 * only then the frame shows. The driver has not signalled: without a second look the receiver
 * sleeps until its deadline.
 */
static void no_wake_up_is_lost(void **state)
{
	(void)state;
	shake_hands(ID, TO_CLIENT_AT);
	for (int i = 0; i < 4; i++) {
		int to = i % 2, fd;
		uint16_t before = netdev_memif_before(&links[!to]);

		assert_true(before & MASKED);
		fd = netdev_memif_arm(&links[to]);
		assert_true(fd >= 0);
		assert_false(memory[flags_at[to]] & MASKED);
		assert_true(quiet(fd));
		netdev_memif_sent(&links[!to], before);
		assert_true(woken(fd));
		netdev_memif_disarm(&links[to]);
	}
	part();
}

/* The driver has seen that it must signal: once is enough, unless the receiver was up meanwhile. */
static void nobody_is_woken_twice(void **state)
{
	uint16_t before;

	(void)state;
	shake_hands(ID, TO_CLIENT_AT);
	assert_true(netdev_memif_arm(&links[CLIENT]) >= 0);
	before = netdev_memif_before(&links[SERVER]);
	netdev_memif_sent(&links[SERVER], before);
	assert_true(quiet(event[0]));
	netdev_memif_disarm(&links[CLIENT]);
	assert_true(netdev_memif_arm(&links[CLIENT]) >= 0);
	netdev_memif_sent(&links[SERVER], before);
	assert_true(woken(event[0]));
	part();
}

static void who_polls_is_left_alone(void **state)
{
	(void)state;
	shake_hands(ID, TO_CLIENT_AT);
	netdev_memif_sent(&links[SERVER], MASKED);
	assert_true(quiet(event[0]));
	assert_true(netdev_memif_arm(&links[CLIENT]) >= 0);
	netdev_memif_disarm(&links[CLIENT]);
	assert_true(memory[TO_CLIENT_AT + 4] & MASKED);
	netdev_memif_sent(&links[SERVER], MASKED);
	assert_true(quiet(event[0]));
	part();
}

static void links_come_and_go(void **state)
{
	(void)state;
	assert_int_equal(netdev_memif_arm(&links[CLIENT]), -1);
	for (int i = 0; i < 3; i++) {
		shake_hands(ID, TO_CLIENT_AT);
		assert_true(netdev_memif_arm(&links[CLIENT]) >= 0);
		assert_true(netdev_memif_arm(&links[SERVER]) >= 0);
		part();
		assert_int_equal(netdev_memif_arm(&links[CLIENT]), -1);
		netdev_memif_disarm(&links[CLIENT]);
		netdev_memif_sent(&links[SERVER], MASKED);
	}
}

/* Another link's handshake, one beside a link that is up, and a ring outside the memory. */
static void handshakes_that_are_none(void **state)
{
	int first[2];

	(void)state;
	shake_hands(ID + 1, TO_CLIENT_AT);
	assert_int_equal(netdev_memif_arm(&links[CLIENT]), -1);
	part();
	shake_hands(ID, REGION_BYTES - 64);
	assert_int_equal(netdev_memif_arm(&links[CLIENT]), -1);
	part();
	shake_hands(ID, TO_CLIENT_AT);
	memcpy(first, at, sizeof(at));
	shake_hands(ID, TO_CLIENT_AT);
	assert_true(netdev_memif_arm(&links[CLIENT]) >= 0);
	close(first[0]);
	close(first[1]);
	part();
}

static void only_an_empty_ring_skips_the_driver(void **state)
{
	(void)state;
	shake_hands(ID, TO_CLIENT_AT);
	for (int end = CLIENT; end <= SERVER; end++) {
		uint8_t *ring = memory + flags_at[end] - 4, *head = ring + 6, *tail = ring + 128;
		uint8_t *produced = end == SERVER ? head : tail;

		store_u16(tail, UINT16_MAX);
		store_u16(head, end == SERVER ? UINT16_MAX : 1023);
		assert_true(netdev_memif_idle(&links[end], 128));
		netdev_memif_arm(&links[end]);
		assert_true(netdev_memif_idle(&links[end], 128));
		links[end].signalled = true;
		assert_false(netdev_memif_idle(&links[end], 128));
		assert_true(netdev_memif_idle(&links[end], 128));
		store_u16(produced, 0);
		assert_false(netdev_memif_idle(&links[end], 128));
	}
	part();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_empty_ring_skips_the_driver),
		cmocka_unit_test(no_wake_up_is_lost),
		cmocka_unit_test(nobody_is_woken_twice),
		cmocka_unit_test(who_polls_is_left_alone),
		cmocka_unit_test(links_come_and_go),
		cmocka_unit_test(handshakes_that_are_none),
	};

	return cmocka_run_group_tests(tests, start, NULL);
}
