/* SPDX-License-Identifier: Apache-2.0 */
/* Control group limits and the choice of timers, against fake sysfs trees. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/config_reads.h"
#include "mgmt/common/config_timers.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/pages.h"
#include "mgmt/os/file.h"

#define GROUPS "sys/fs/cgroup/"
#define NODE                                                     \
	"[node]\nid = 0\ndata = \"/d\"\n[cluster]\nid = \"1\"\n" \
	"[net]\ndevice = \"pci:1\"\naddress = \"10.0.0.1\"\n"

static char root[64];
static struct config config;

static void put(const char *path, const char *text)
{
	char parent[256];

	for (const char *s = strchr(path, '/'); s; s = strchr(s + 1, '/')) {
		snprintf(parent, sizeof(parent), "%.*s", (int)(s - path), path);
		mkdir(parent, 0700);
	}
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	fprintf(f, "%s\n", text);
	fclose(f);
}

static int set_up(void **state)
{
	(void)state;
	snprintf(root, sizeof(root), "/tmp/cairn-test-machine-XXXXXX");
	assert_true(mkdtemp(root) && chdir(root) == 0);
	put("proc/meminfo", "MemTotal: 9000 kB\nMemAvailable:    8000 kB");
	return 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	return remove(path);
}

static int tear_down(void **state)
{
	(void)state;
	return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

static void an_ancestor_limits_a_v2_group(void **state)
{
	(void)state;
	put("proc/self/cgroup", "0::/pod/node");
	put(GROUPS "pod/node/memory.max", "max");
	put(GROUPS "pod/node/cpu.max", "max 100000");
	assert_true(machine_memory_limit(root) == MACHINE_UNLIMITED);
	assert_true(machine_cpu_quota(root) == MACHINE_UNLIMITED);
	assert_int_equal(machine_memory_available(root), 8000 << 10);
	put(GROUPS "pod/memory.max", "5000");
	put(GROUPS "pod/memory.current", "4000");
	put(GROUPS "pod/memory.stat", "anon 1000\ninactive_file 2000\nactive_file 500");
	put(GROUPS "pod/cpu.max", "25000 50000");
	assert_int_equal(machine_memory_limit(root), 5000);
	assert_int_equal(machine_memory_available(root), 3500);
	assert_int_equal(machine_cpu_quota(root), 500);
	assert_int_equal(machine_cpu_count(root), 1);
}

static void a_container_sees_its_v1_group_at_the_top(void **state)
{
	(void)state;
	put("proc/self/cgroup", "5:cpuset:/other\n4:memory:/docker/a\n3:cpu,cpuacct:/docker/a");
	put(GROUPS "memory/memory.limit_in_bytes", "9223372036854771712");
	put(GROUPS "cpu/cpu.cfs_quota_us", "-1");
	put(GROUPS "cpu/cpu.cfs_period_us", "100000");
	put(GROUPS "cpu/other/cpu.max", "1000 100000");
	assert_true(machine_memory_limit(root) == MACHINE_UNLIMITED);
	assert_true(machine_cpu_quota(root) == MACHINE_UNLIMITED);
	put(GROUPS "memory/memory.limit_in_bytes", "5000");
	put(GROUPS "memory/memory.usage_in_bytes", "6000");
	put(GROUPS "cpu/cpu.cfs_quota_us", "250000");
	assert_int_equal(machine_memory_available(root), 0);
	put(GROUPS "memory/memory.stat", "inactive_file 1\ntotal_inactive_file 3000");
	assert_int_equal(machine_memory_available(root), 2000);
	assert_int_equal(machine_cpu_quota(root), 2500);
}

#define PINNED NODE "[cpu]\ncores = [1]\n"

static const char *timers_of(const char *text)
{
	struct problem p;

	assert_int_equal(config_parse_text(text, strlen(text), "f", &config, &p), 0);
	config_timers_choose(&config, root);
	assert_int_equal(config_validate(&config, "f", &p), 0);
	return config_timers_name(&config);
}

static void disks_have_their_own_threshold(void **state)
{
	(void)state;
	timers_of(PINNED);
	assert_int_equal(config_timers_stall_us(&config), 30000);
	timers_of(NODE);
	assert_int_equal(config_timers_stall_us(&config), 150000);
	timers_of(NODE "[timers]\nslow_floor_us = 400000\n");
	assert_int_equal(config_timers_stall_us(&config), 400000);
	timers_of(NODE "[timers]\nheartbeat_us = 30000\n");
	assert_int_equal(config_timers_stall_us(&config), 180000);
	timers_of(PINNED "[timers]\ndetect_us = 200000\n");
	assert_int_equal(config_timers_stall_us(&config), 150000);
	timers_of(NODE "[timers]\nslow_ms = 2000\n");
	assert_int_equal(config_timers_stall_us(&config), 0);
}

static bool confirms(uint64_t setting)
{
	struct problem p;

	assert_int_equal(config_parse_text(NODE, strlen(NODE), "f", &config, &p), 0);
	assert_int_equal(config.cluster_reads, CONFIG_READS_AUTO);
	config.cluster_reads = setting;
	config_reads_choose(&config, root);
	return config_confirms_reads(&config);
}

static void only_physical_machines_rely_on_leases(void **state)
{
	static const struct {
		const char *flags, *device_tree, *vendor, *product;
		bool confirms;
	} machines[] = {
		{ "fpu lm", NULL, "Dell Inc.", "PowerEdge R650", false },
		{ "fpu lm", NULL, "Hetzner", "AX102", false },
		{ "fpu hypervisor lm", NULL, "Dell Inc.", "PowerEdge R650", true },
		{ "fpu lm", NULL, "QEMU", "Standard PC", true }, /* a hidden hypervisor */
		{ NULL, "raspberrypi,5-model-b", NULL, NULL, false },
		{ NULL, "linux,dummy-virt", NULL, NULL, true },
		{ NULL, "xen,xenvm-4.17", NULL, NULL, true },
		{ NULL, NULL, "Amazon EC2", "c7g.large", true },
		{ NULL, NULL, "Amazon EC2", "c7g.metal", false },
		{ NULL, NULL, "Unfamiliar", "Server", true },
		{ NULL, NULL, NULL, NULL, true },
	};
	static const char *const paths[] = { "proc/cpuinfo", "proc/device-tree/compatible",
					     "sys/class/dmi/id/sys_vendor",
					     "sys/class/dmi/id/product_name" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(machines); i++) {
		char flags[64];
		const char *texts[] = { machines[i].flags ? flags : NULL, machines[i].device_tree,
					machines[i].vendor, machines[i].product };

		if (machines[i].flags)
			snprintf(flags, sizeof(flags), "flags\t\t: %s", machines[i].flags);
		for (size_t f = 0; f < ARRAY_LEN(paths); f++) {
			remove(paths[f]);
			if (texts[f])
				put(paths[f], texts[f]);
		}
		assert_int_equal(confirms(CONFIG_READS_AUTO), machines[i].confirms);
		assert_true(confirms(CONFIG_READS_CONFIRMED));
		assert_false(confirms(CONFIG_READS_LEASE));
	}
}

static void shared_machines_get_longer_timers(void **state)
{
	(void)state;
	put("sys/class/dmi/id/sys_vendor", "Amazon EC2");
	put("sys/class/dmi/id/product_name", "c7g.large");
	assert_string_equal(timers_of(PINNED), "shared");
	put("sys/class/dmi/id/product_name", "c7g.metal");
	assert_string_equal(timers_of(PINNED), "dedicated");
	put("proc/cpuinfo", "processor\t: 0\nflags\t\t: fpu hypervisor lahf_lm");
	assert_string_equal(timers_of(PINNED), "shared");
	put("proc/cpuinfo", "processor\t: 0\nflags\t\t: fpu lahf_lm");
	assert_string_equal(timers_of(NODE), "shared");
	assert_string_equal(timers_of(PINNED), "dedicated");
	assert_int_equal(config_timers_idle_us(&config), 0);
	const struct config dedicated = config;

	timers_of(NODE "[timers]\nlease_us = 300000\ndetect_us = 200000\nelection_us = 150000\n");
	assert_int_equal(config_timers_idle_us(&config), 40000);

	put(GROUPS "cpu.max", "200000 100000");
	assert_string_equal(timers_of(PINNED), "shared");
	assert_true(config.timers_lease_us > 100000 && config.timers_detect_us > 100000);
	/* Peers that keep the short timeouts must hear from this node as often as before. */
	assert_int_equal(config.timers_heartbeat_us, dedicated.timers_heartbeat_us);
	const struct config shared = config;

	/* One setting leaves the other timers alone, unless they would contradict it. */
	assert_string_equal(timers_of(NODE "[timers]\nrecover_ms = 5000\n"), "configured");
	assert_int_equal(config.timers_lease_us, shared.timers_lease_us);
	assert_int_equal(config_timers_idle_us(&config), 40000);
	timers_of(NODE "[timers]\nlease_us = 40000\n");
	assert_int_equal(config.timers_lease_us, 40000);
	assert_int_equal(config_timers_idle_us(&config), 0);
	assert_int_equal(config.timers_detect_us, shared.timers_detect_us);
	timers_of(NODE "[timers]\nrecover_ms = 50\nslow_ms = 60\n");
	assert_int_equal(config.timers_lease_us, 50000);
	assert_int_equal(config.timers_detect_us, 60000);
	assert_string_equal(
		timers_of(NODE "[[peer]]\nid = 1\naddr = \"10.0.0.2\"\ndevice = \"pci:2\"\n"),
		"dedicated");
}

#define POOL "sys/kernel/mm/hugepages/hugepages-2048kB/"

static void only_the_nodes_own_huge_pages_are_released(void **state)
{
	char path[256], line[16];

	(void)state;
	timers_of(NODE "[memory]\nhugepages = \"never\"\n");
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s/run", root);
	snprintf(path, sizeof(path), "%s/" POOL "nr_hugepages", root);
	put(POOL "nr_hugepages", "500");
	put(POOL "free_hugepages", "400");
	put("run/dataplane.pages", "300");
	assert_int_equal(pages_reserve(&config, root), PAGES_RESERVED);
	assert_true(file_read_line(path, line, sizeof(line)));
	assert_string_equal(line, "200");
}

static uint64_t pool_pages(void)
{
	char line[16];

	assert_true(file_read_line(POOL "nr_hugepages", line, sizeof(line)));
	return strtoull(line, NULL, 10);
}

static void boot_with_pool(uint64_t pages)
{
	char text[24];

	snprintf(text, sizeof(text), "%llu", (unsigned long long)pages);
	put(POOL "nr_hugepages", text);
	put(POOL "free_hugepages", text);
}

/* The node took the free pages that were reserved for a program that starts later. */
static void huge_pages_of_other_programs_stay_free(void **state)
{
	char text[128], setting[64];

	(void)state;
	timers_of(NODE "[memory]\nkeys_max = 4096\nvalue_bytes = \"4MiB\"\n");
	config.node_runtime[0] = '\0';
	put("proc/meminfo", "MemAvailable: 100000000 kB\nHugepagesize: 2048 kB");
	put("etc/sysctl.d/database.conf", "vm.nr_hugepages=1000");
	boot_with_pool(0);
	assert_int_equal(pages_install(&config, root), 0);
	assert_true(file_read_text("." PAGES_FILE, text, sizeof(text)) > 0);
	uint64_t need = strtoull(strchr(text, '=') + 1, NULL, 10);

	assert_in_range(need, 50, 1000);
	pages_uninstall(root);
	boot_with_pool(1000);
	(void)pages_reserve(&config, root);
	assert_int_equal(pool_pages(), 1000 + need);

	boot_with_pool(1000);
	assert_int_equal(pages_install(&config, root), 0);
	assert_true(file_read_text("." PAGES_FILE, text, sizeof(text)) > 0);
	snprintf(setting, sizeof(setting), "\nvm.nr_hugepages=%llu\n", 1000ull + need);
	assert_non_null(strstr(text, setting));
	boot_with_pool(1000 + need);
	assert_int_equal(pages_reserve(&config, root), PAGES_RESERVED);
	assert_int_equal(pool_pages(), 1000 + need);
	pages_uninstall(root);
	assert_int_equal(pool_pages(), 1000);

	put("proc/meminfo", "MemAvailable: 8000 kB\nHugepagesize: 2048 kB");
	boot_with_pool(1000);
	assert_int_equal(pages_reserve(&config, root), PAGES_BORROWED);
	put("etc/sysctl.d/cairn.conf", "vm.nr_hugepages=1000"); /* all are the node's */
	assert_int_equal(pages_reserve(&config, root), PAGES_RESERVED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(huge_pages_of_other_programs_stay_free, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(only_the_nodes_own_huge_pages_are_released, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(an_ancestor_limits_a_v2_group, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_container_sees_its_v1_group_at_the_top, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(disks_have_their_own_threshold, set_up, tear_down),
		cmocka_unit_test_setup_teardown(only_physical_machines_rely_on_leases, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(shared_machines_get_longer_timers, set_up,
						tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
