/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A polling memif client survives the exits of its server. It used to stop its device while DPDK's
 * interrupt thread was still handling the disconnect.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_dpdk.h"

#define SERVERS 3u

static atomic_uint stops, stops_by_poller;

int __real_rte_eth_dev_stop(uint16_t device);
int __wrap_rte_eth_dev_stop(uint16_t device);

int __wrap_rte_eth_dev_stop(uint16_t device)
{
	stops++;
	stops_by_poller += gettid() == getpid();
	return __real_rte_eth_dev_stop(device);
}

static struct netdev *open_link(const char *kind, pid_t test)
{
	char device[NETDEV_DEVICE_BYTES];
	struct netdev_dpdk_options options = { .buffers = NETDEV_BUFFERS_MIN,
					       .memory = NETDEV_MEMORY_NORMAL };
	struct netdev_dpdk_port port = { .device = device, .queue_count = 1 };
	struct netdev_error error;
	struct netdev *dev;

	snprintf(device, sizeof(device), "%s:cairn-test-reconnect-%d:0", kind, (int)test);
	must(netdev_dpdk_start(&options, &error) == 0);
	must(netdev_dpdk_open(&port, &dev, &error) == 0);
	return dev;
}

/* The server starts when the test writes to *ret_trigger. */
static pid_t fork_server(int *ret_trigger)
{
	int ends[2];
	char byte;

	must(pipe(ends) == 0);
	pid_t child = fork();

	must(child >= 0);
	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (read(ends[0], &byte, 1) == 1)
			open_link("memif-server", getppid());
		_exit(pause());
	}
	close(ends[0]);
	*ret_trigger = ends[1];
	return child;
}

static void await_link(struct netdev *dev, bool up, uint64_t skew_ns)
{
	struct netdev_buf buf;

	while (netdev_maintain(dev, idle_clock_ns() + skew_ns) != up) {
		assert_int_equal(netdev_receive(dev, &buf, 1), 0);
		usleep(100);
	}
}

static void test_server_exits(void **state)
{
	uint64_t skew_ns = 0;
	pid_t server[SERVERS];
	int trigger[SERVERS];

	(void)state;
	for (uint32_t i = 0; i < SERVERS; i++)
		server[i] = fork_server(&trigger[i]);
	struct netdev *dev = open_link("memif", getpid());

	for (uint32_t i = 0; i < SERVERS; i++) {
		assert_int_equal(write(trigger[i], "", 1), 1);
		await_link(dev, true, skew_ns);
		kill(server[i], SIGKILL);
		skew_ns += 1000000000; /* the restart is due as soon as the link is down */
		await_link(dev, false, skew_ns);
		assert_int_equal(waitpid(server[i], NULL, 0), server[i]);
	}
	assert_true(netdev_counters(dev)->link_restarts >= SERVERS);
	assert_true(stops >= SERVERS - 1);
	assert_int_equal(stops_by_poller, 0);
	netdev_dpdk_stop();
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_server_exits) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
