/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Links and lost frames, as a polling thread learns of them. Drivers may take 20 ms to tell, or 2
 * s: once they were asked by the thread that has a heartbeat due every 2 ms.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/netdev_setup.h"

#define STEP_NS 20000000u /* longer than any look is put off */

/* The driver, in place of DPDK's (--wrap). */
static struct {
	bool up, silent;
	uint64_t lost[4]; /* by device */
	uint32_t asked;
} driver;

bool __wrap_netdev_setup_look(uint16_t device, uint64_t *ret_lost);

bool __wrap_netdev_setup_look(uint16_t device, uint64_t *ret_lost)
{
	driver.asked++;
	if (!driver.silent)
		*ret_lost = driver.lost[device];
	return driver.up;
}

static struct port port;
static uint64_t now_ns;

/* A port with two queues, of one device or (AF_XDP) of two. */
static void port_new(enum netdev_kind kind)
{
	bool apart = kind == NETDEV_AF_XDP_IF;

	memset(&port, 0, sizeof(port));
	memset(&driver, 0, sizeof(driver));
	port.device.kind = kind;
	port.queue_count = port.device_queues = port.pair_count = 2;
	port.carrier = true;
	for (uint16_t q = 0; q < 2; q++) {
		port.queue[q].port = &port;
		port.queue[q].index = q;
		port.queue[q].has_queue = true;
		port.queue[q].started = true;
		port.pair[q] = (struct queue_pair) { apart ? q : 0, apart ? 0 : q };
	}
}

static bool look(uint16_t queue)
{
	now_ns += STEP_NS;
	return netdev_maintain(&port.queue[queue], now_ns);
}

static uint64_t lost(void)
{
	(void)look(0);
	return netdev_counters(&port.queue[0])->rx_no_buffer;
}

/* Whatever the card: who polls it only reads what another thread has left. */
static void who_polls_never_asks(void **state)
{
	static const enum netdev_kind kinds[] = { NETDEV_PCI_NIC, NETDEV_VMBUS_NIC,
						  NETDEV_AF_XDP_IF, NETDEV_AF_PACKET_IF };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
		port_new(kinds[i]);
		driver.up = true;
		for (uint16_t n = 0; n < 100; n++)
			assert_false(look(n % 2));
		assert_int_equal(driver.asked, 0);
		netdev_port_refresh(&port);
		assert_true(driver.asked > 0);
		driver.asked = 0;
		assert_true(look(0) && look(1) && netdev_link(&port.queue[1]).up);
		driver.up = false;
		assert_true(look(0) && look(1));
		assert_int_equal(driver.asked, 0);
		netdev_port_refresh(&port);
		assert_false(look(0) || look(1) || netdev_link(&port.queue[1]).up);
	}
}

/* Shared memory has no driver that waits, and programs without a watching thread. */
static void memif_needs_nobody(void **state)
{
	(void)state;
	port_new(NETDEV_MEMIF_SERVER);
	port.queue_count = port.device_queues = port.pair_count = 1;
	assert_false(look(0));
	driver.up = true;
	driver.lost[0] = 3;
	assert_true(look(0));
	assert_int_equal(lost(), 3);
	port.queue[0].started = false; /* the other end is gone, and its memory with it */
	driver.asked = 0;
	assert_false(look(0));
	assert_int_equal(driver.asked, 0);
}

/* Each lost frame counts once, whatever happens to the driver's own count. */
static void frames_are_counted_once(void **state)
{
	(void)state;
	port_new(NETDEV_AF_XDP_IF);
	driver.lost[0] = 5;
	driver.lost[1] = 2;
	netdev_port_refresh(&port);
	assert_int_equal(lost(), 7);
	assert_int_equal(lost(), 7);
	driver.lost[1] = 4;
	netdev_port_refresh(&port);
	netdev_port_refresh(&port);
	assert_int_equal(lost(), 9);
	driver.silent = true;
	netdev_port_refresh(&port);
	driver.silent = false;
	netdev_port_refresh(&port);
	assert_int_equal(lost(), 9);
	driver.lost[0] = 1; /* it began anew */
	netdev_port_refresh(&port);
	assert_int_equal(lost(), 10);
}

/* The calls in which af_packet and memif would wait forever for a stuck interface or peer. */
static void drivers_cannot_block(void **state)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	struct sockaddr *at = (struct sockaddr *)&address;
	socklen_t bytes = sizeof(address);
	int fd[3];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(fd); i++)
		fd[i] = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	assert_int_equal(bind(fd[0], at, sizeof(address.sun_family)), 0); /* picks a free name */
	assert_int_equal(getsockname(fd[0], at, &bytes), 0);
	assert_int_equal(listen(fd[0], 0), 0);
	netdev_nowait = true;
	assert_int_equal(poll(&(struct pollfd) { fd[0], POLLIN, 0 }, 1, -1), 0);
	assert_int_equal(connect(fd[1], at, bytes), 0);
	assert_int_equal(connect(fd[2], at, bytes), -1);
	assert_int_equal(errno, EAGAIN);
	netdev_nowait = false;
	for (size_t i = 0; i < ARRAY_LEN(fd); i++)
		close(fd[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drivers_cannot_block),
		cmocka_unit_test(who_polls_never_asks),
		cmocka_unit_test(memif_needs_nobody),
		cmocka_unit_test(frames_are_counted_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
