/* SPDX-License-Identifier: Apache-2.0 */
/* What is worked out about a port before hardware is touched, and what the machine is asked. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/netdev_ethtool.h"
#include "dataplane/port/netdev_plan.h"

#define HUGE_BYTES (2ull << 20)

static uint16_t queues(const char *driver, uint16_t offered, bool hashes, uint16_t workers)
{
	struct netdev_offer offer = { .driver = driver, .queues = offered, .hashes = hashes };

	return netdev_plan_queues(&offer, workers);
}

static void queues_as_the_device_can(void **state)
{
	(void)state;
	assert_int_equal(queues("net_i40e", 64, true, 5), 5);
	assert_int_equal(queues("net_e1000_em", 2, true, 4), 2);
	assert_int_equal(queues("net_ixgbe", 128, true, 1), 1);
	assert_int_equal(queues("net_igc", 4, true, 8), 4);
	assert_int_equal(queues("mlx5_pci", 1024, true, 5), 5);
	assert_int_equal(queues("net_ena", 8, true, 6), 6);
	assert_int_equal(queues("net_netvsc", 64, true, 3), 3);
	/* Several queues and no hash: what comes in must not go where nobody looks. */
	assert_int_equal(queues("net_e1000_em", 2, false, 4), 1);
	/* These name no hash, and yet spread over the queues that there are. */
	assert_int_equal(queues("net_virtio", 4, false, 4), 4);
	assert_int_equal(queues("net_gve", 16, false, 6), 6);
	assert_int_equal(queues("net_virtio", 1, false, 4), 1);
	/* vmxnet3 refuses what is no power of two; mlx4 leaves the others empty. */
	assert_int_equal(queues("net_vmxnet3", 16, true, 3), 2);
	assert_int_equal(queues("net_vmxnet3", 16, true, 4), 4);
	assert_int_equal(queues("net_vmxnet3", 16, true, 15), 8);
	assert_int_equal(queues("net_mlx4", 65408, true, 7), 4);
}

/* One interrupt for everything, or one that comes too late, is none. */
static void who_interrupts_in_time(void **state)
{
	(void)state;
	assert_true(netdev_plan_wakes("net_virtio", 4) && netdev_plan_wakes("net_ice", 16));
	assert_false(netdev_plan_wakes("net_e1000_em", 1) || netdev_plan_wakes("net_ixgbe_vf", 1));
	assert_false(netdev_plan_wakes("net_memif", 1) || netdev_plan_wakes("net_i40e", 1));
	/* Its driver turns off the interrupt of another queue than it is told. */
	assert_true(netdev_plan_wakes("net_ixgbe", 1));
	assert_false(netdev_plan_wakes("net_ixgbe", 2) || netdev_plan_wakes("net_ixgbe", 16));
}

/* E810 without the file of its firmware: else its driver gives up. */
static void what_drivers_are_told(void **state)
{
	(void)state;
	assert_string_equal(netdev_plan_arguments("ice"), ",safe-mode-support=1");
	assert_string_equal(netdev_plan_arguments("i40e"), ",support-multi-driver=1");
	assert_string_equal(netdev_plan_arguments("iavf"), "");
	assert_string_equal(netdev_plan_arguments(NULL), "");
}

static void memory_of_the_driver(void **state)
{
	(void)state;
	assert_int_equal(netdev_plan_megabytes(NULL, 8), 0);
	assert_int_equal(netdev_plan_megabytes("ice", 8), 0);
	/* 16 queue pairs: 16 x (1024 + 512) pages of 4 KiB are there before the first frame. */
	assert_true(netdev_plan_megabytes("gve", 16) >= 16 * (1024 + 512) * 4 / 1024);
	assert_int_equal(netdev_plan_megabytes("gve", 400), netdev_plan_megabytes("gve", 32));
	assert_true(netdev_plan_megabytes("bnxt", 1) > 0);
}

/* What the drivers take and the workers hold must never be all there is. */
static void buffers_for_all_queues(void **state)
{
	(void)state;
	for (uint16_t workers = 1; workers <= WORKERS_MAX; workers++) {
		uint32_t nic = workers * (2u * 1024u + 1024u); /* vmxnet3: two rings, and sent */
		uint32_t ours = workers * (384u + 64u) + workers * 2048u + 1024u;

		assert_true(netdev_plan_buffers(NETDEV_PCI_NIC, workers, workers, 0) > nic + ours);
	}
	assert_true(netdev_plan_buffers(NETDEV_PCI_NIC, 1, 1, 4096) > 3 * 4096);
	/* Of each queue of the interface, whether or not there is a worker for it. */
	assert_true(netdev_plan_buffers(NETDEV_AF_XDP_IF, 1, 8, 0) > 8 * (2048u + 1024u));
	assert_int_equal(netdev_plan_buffers(NETDEV_MEMIF, 4, 1, 0), 0);
	assert_int_equal(netdev_plan_buffers(NETDEV_AF_PACKET_IF, 4, 4, 0), 0);
}

/* A buffer takes 2,368 bytes, or 9,536 for jumbo frames, and never crosses a page boundary. */
static void a_pool_fits_its_pages(void **state)
{
	const uint64_t n = 100000;

	(void)state;
	assert_in_range(netdev_plan_pool_bytes(n, false, 4096), n * (4096 + 8), n * 4200);
	assert_in_range(netdev_plan_pool_bytes(n, true, 4096), n * (3 * 4096 + 8), n * 12400);
	assert_in_range(netdev_plan_pool_bytes(n, false, 16384), n * 16384 / 6, n * 2800);
	assert_in_range(netdev_plan_pool_bytes(n, true, 16384), n * 16384, n * 16500);
	assert_in_range(netdev_plan_pool_bytes(n, false, HUGE_BYTES), n * 2400, n * 2600);
}

static void a_pci_device_may_name_its_port(void **state)
{
	static const char *const invalid[] = { "pci:0000:03:00.0@", "pci:0000:03:00.0@1",
					       "pci:0000:03:00.0@22", "pci:@2" };
	struct netdev_device device;
	struct netdev_error error;

	(void)state;
	assert_int_equal(netdev_device_parse("pci:0000:03:00.0", &device, &error), 0);
	assert_int_equal(device.id, 1);
	assert_int_equal(netdev_device_parse("pci:0000:03:00.0@2", &device, &error), 0);
	assert_int_equal(device.id, 2);
	assert_string_equal(device.name, "0000:03:00.0");
	for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
		assert_int_equal(netdev_device_parse(invalid[i], &device, &error), -EINVAL);
}

static void a_pool_for_each_numa_node(void **state)
{
	static const int apart[] = { 1, 0, 1, 0, 2 }, none[] = { -1, -1, -1 };
	static const uint16_t wanted[] = { 0, 1, 0, 1, 4 };

	(void)state;
	for (uint16_t w = 0; w < ARRAY_LEN(apart); w++)
		assert_int_equal(netdev_plan_pool(apart, w), wanted[w]);
	assert_int_equal(netdev_plan_pool(none, 2), 0);
}

static void expect_cores(const cpu_set_t *set, const char *wanted)
{
	char text[NETDEV_CORES_BYTES];

	assert_true(netdev_plan_cores(set, text));
	assert_string_equal(text, wanted);
}

static void cores_beyond_128(void **state)
{
	char text[NETDEV_CORES_BYTES];
	cpu_set_t set;

	(void)state;
	CPU_ZERO(&set);
	assert_false(netdev_plan_cores(&set, text));
	CPU_SET(130, &set);
	expect_cores(&set, "0@(130)");
	for (int cpu = 200; cpu <= 255; cpu++)
		CPU_SET(cpu, &set);
	CPU_SET(0, &set);
	CPU_SET(1023, &set);
	expect_cores(&set, "0@(0,130,200-255,1023)");
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
		CPU_SET(cpu, &set);
	expect_cores(&set, "0@(0-1023)");
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu += 2)
		CPU_CLR(cpu, &set);
	assert_true(netdev_plan_cores(&set, text));
	assert_string_equal(text + strlen(text) - 11, ",1021,1023)");
}

/*
 * A mapping that the kernel promises and has no pages for, as beyond the limit of a control group:
 * more than the machine has, unreserved. Touched, it would end this test with SIGBUS.
 */
static void huge_pages_that_are_not_there(void **state)
{
	uint64_t beyond = (hugepage_free_bytes(UINT64_MAX / 4) / HUGE_BYTES + 2) * HUGE_BYTES;

	(void)state;
	assert_null(hugepage_map(beyond, HUGE_BYTES, MAP_NORESERVE));
}

static void huge_pages_that_are_there(void **state)
{
	uint8_t *mem = hugepage_map(HUGE_BYTES, HUGE_BYTES, 0);

	(void)state;
	if (!mem) {
		assert_int_equal(hugepage_free_bytes(HUGE_BYTES), 0);
		return;
	}
	memset(mem, 1, HUGE_BYTES);
	assert_int_equal(munmap(mem, HUGE_BYTES), 0);
}

/* A NIC without an IOMMU cannot do without huge pages; nobody else is refused for want of them. */
static void memory_for_the_nic(void **state)
{
	(void)state;
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_AUTO, true, 100, 99),
			 NETDEV_PAGES_LACKING);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_AUTO, true, 100, 100), NETDEV_PAGES_HUGE);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_NORMAL, true, 100, 0),
			 NETDEV_PAGES_LACKING);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_AUTO, false, 100, 199),
			 NETDEV_PAGES_NORMAL);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_AUTO, false, 100, 200), NETDEV_PAGES_HUGE);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_HUGE, false, 100, 99),
			 NETDEV_PAGES_LACKING);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_HUGE, false, 100, 100), NETDEV_PAGES_HUGE);
	assert_int_equal(netdev_plan_pages(NETDEV_MEMORY_NORMAL, false, 100, 500),
			 NETDEV_PAGES_NORMAL);
}

static void interfaces(void **state)
{
	int at = socket(AF_INET, SOCK_DGRAM, 0);
	struct netdev_link link = { 0 };

	(void)state;
	assert_true(at >= 0);
	assert_true(netdev_interface_read(at, "lo", &link) > 0);
	assert_int_equal(link.mtu, NETDEV_JUMBO_MTU_MAX); /* it says 65536 */
	assert_int_equal(netdev_interface_read(at, "cairn-none0", &link), -ENODEV);
	assert_int_equal(netdev_interface_read(at, "a-name-that-is-too-long", &link), -ENODEV);
	assert_int_equal(netdev_ethtool_queues("lo"), 1);
	close(at);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(queues_as_the_device_can),
		cmocka_unit_test(who_interrupts_in_time),
		cmocka_unit_test(what_drivers_are_told),
		cmocka_unit_test(memory_of_the_driver),
		cmocka_unit_test(buffers_for_all_queues),
		cmocka_unit_test(a_pool_fits_its_pages),
		cmocka_unit_test(a_pci_device_may_name_its_port),
		cmocka_unit_test(a_pool_for_each_numa_node),
		cmocka_unit_test(cores_beyond_128),
		cmocka_unit_test(huge_pages_that_are_not_there),
		cmocka_unit_test(huge_pages_that_are_there),
		cmocka_unit_test(memory_for_the_nic),
		cmocka_unit_test(interfaces),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
