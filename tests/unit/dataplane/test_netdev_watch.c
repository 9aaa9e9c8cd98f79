/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Polling threads never ask a driver for its link, so the watching thread has to, in each round.
 * The drivers for the kernel's interfaces always say "up": so the port is real, and its driver's
 * answer is played. It is the loopback of a network that only this process has, which needs root.
 */
#include <errno.h>
#include <net/if.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/netdev_dpdk.h"

#define CANNOT_BE_TRIED 77
#define DEVICE		"af_packet:lo"
#define STEP_NS		20000000u /* longer than any look is put off */

/* The driver, in place of DPDK's (--wrap). */
static struct {
	bool up;
	uint64_t lost;
} driver = { .up = true };

bool __wrap_netdev_setup_look(uint16_t device, uint64_t *ret_lost);

bool __wrap_netdev_setup_look(uint16_t device, uint64_t *ret_lost)
{
	(void)device;
	*ret_lost = driver.lost;
	return driver.up;
}

static struct netdev *open_port(void)
{
	const char *const devices[] = { DEVICE };
	struct netdev_dpdk_options options = { .devices = devices,
					       .device_count = 1,
					       .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_dpdk_port port = { .device = DEVICE, .queue_count = 1 };
	struct ifreq request = { .ifr_name = "lo", .ifr_flags = IFF_UP };
	struct netdev_error error = { 0 };
	struct netdev *dev = NULL;
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	assert_int_equal(ioctl(fd, SIOCSIFFLAGS, &request), 0);
	close(fd);
	if (netdev_dpdk_start(&options, &error) < 0 || netdev_dpdk_open(&port, &dev, &error) < 0)
		fail_msg("%s", error.text);
	return dev;
}

static void each_round_asks_the_driver(void **state)
{
	struct netdev *dev = open_port();
	uint64_t now_ns = STEP_NS;

	(void)state;
	assert_true(netdev_maintain(dev, now_ns));
	for (uint32_t round = 0; round < 6; round++) {
		driver.up = !driver.up;
		driver.lost += 3;
		assert_int_equal(netdev_dpdk_watch(), NETDEV_PRESENT);
		now_ns += STEP_NS;
		assert_int_equal(netdev_maintain(dev, now_ns), driver.up);
		assert_int_equal(netdev_counters(dev)->rx_no_buffer, driver.lost);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_round_asks_the_driver),
	};

	if (unshare(CLONE_NEWNET) < 0) {
		fprintf(stderr, "no network of its own: %s\n", strerror(errno));
		return CANNOT_BE_TRIED;
	}
	return cmocka_run_group_tests(tests, NULL, NULL);
}
