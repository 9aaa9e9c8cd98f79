/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `cairn-bench qualify`, against fake sysfs trees and cairnd responses. */
#include <ftw.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cmocka.h>

#include "perf/qualify/polling.h"

#define CPU  "sys/devices/system/cpu/"
#define NIC  "sys/bus/pci/devices/0000:03:00.0/"
#define NET  "sys/class/net/"
#define DISK "sys/devices/host/sda/"

static char root[64];
static struct config config;
static struct qualify q;

/* Create the parent directories of a path, and remove any file there. */
static void prepare(const char *path)
{
	char parent[256];

	for (const char *s = strchr(path, '/'); s; s = strchr(s + 1, '/')) {
		snprintf(parent, sizeof(parent), "%.*s", (int)(s - path), path);
		mkdir(parent, 0700);
	}
	unlink(path);
}

static void put(const char *path, const char *text)
{
	prepare(path);
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	fprintf(f, "%s\n", text);
	fclose(f);
}

static void link_to(const char *path, const char *target)
{
	char absolute[256];

	prepare(path);
	snprintf(absolute, sizeof(absolute), "%s/%s", root, target);
	assert_int_equal(symlink(absolute, path), 0);
}

/* Two workers and an Intel X520, all on the second of two NUMA nodes. */
static int set_up(void **state)
{
	(void)state;
	snprintf(root, sizeof(root), "/tmp/cairn-test-qualify-XXXXXX");
	assert_true(mkdtemp(root) && chdir(root) == 0);
	config_defaults(&config);
	config.cpu_workers = 2;
	config.cpu_cores = (struct config_cores) { 2, { 4, 6 } };
	snprintf(config.node_data, sizeof(config.node_data), "data/node");
	snprintf(config.net_device, sizeof(config.net_device), "pci:0000:03:00.0");
	q = (struct qualify) { .config = &config, .root = root, .findings = json_array() };
	put(CPU "online", "0-7");
	put("sys/devices/system/node/online", "0-1");
	put("sys/devices/system/node/node0/cpulist", "0-3");
	put("sys/devices/system/node/node1/cpulist", "4-7");
	put(NIC "class", "0x020000");
	put(NIC "vendor", "0x8086");
	put(NIC "device", "0x10fb");
	put(NIC "numa_node", "1");
	put(NIC "iommu_group/type", "DMA");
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
	json_decref(q.findings);
	return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* Run a check and compare its results. Those that depend on the real /tmp are ignored. */
static void expect(void (*check)(struct qualify *q), const char *results, const char *part)
{
	char found[512] = "";

	json_array_clear(q.findings);
	check(&q);
	for (size_t i = 0; i < json_array_size(q.findings); i++) {
		const json_t *f = json_array_get(q.findings, i);
		const char *name = json_string_value(json_object_get(f, "check"));

		if (strcmp(name, "file_system") != 0)
			snprintf(found + strlen(found), sizeof(found) - strlen(found), " %s=%s",
				 name, json_string_value(json_object_get(f, "result")));
	}
	char *all = json_dumps(q.findings, 0);

	assert_string_equal(found + 1, results);
	if (!strstr(all, part))
		fail_msg("no '%s' in %s", part, all);
	free(all);
}

static void bypass_ports(void **state)
{
	(void)state;
	expect(qualify_ports, "nic=failed queues=skipped numa=ok", "modprobe vfio-pci");
	link_to(NIC "driver", "vfio-pci");
	expect(qualify_ports, "nic=ok queues=skipped numa=ok", "ixgbe on vfio-pci");
	put(NIC "numa_node", "0");
	config.peer[config.peer_count++] = (struct config_peer) { .device = "af_xdp:eth9" };
	expect(qualify_ports, "nic=ok queues=skipped numa=warning nic=failed", "from 0-3");
	json_t *status = json_pack("{s:[{s:s, s:s, s:i}]}", "ports", "device", config.net_device,
				   "link", "up", "queues", 1);

	q.status = status;
	expect(qualify_ports, "nic=ok link=ok queues=warning numa=warning nic=failed",
	       "workers: 2");
	json_decref(status);
}

static void kernel_ports(void **state)
{
	(void)state;
	link_to(NET "eth1/device", NIC);
	put(NET "eth1/mtu", "1400");
	put(NET "eth1/queues/rx-0/rps_cpus", "0");
	snprintf(config.net_device, sizeof(config.net_device), "af_xdp:eth1");
	expect(qualify_ports, "nic=ok link=failed queues=warning numa=ok", "eth1 combined 2");
	put(NET "eth1/carrier", "1");
	put(NET "eth1/queues/rx-1/rps_cpus", "0");
	put(NET "bond0/mtu", "1500");
	put(NET "bond0/carrier", "1");
	link_to(NET "bond0/lower_eth1", NET "eth1");
	snprintf(config.net_device, sizeof(config.net_device), "af_packet:bond0");
	expect(qualify_ports, "nic=warning link=ok link=warning queues=ok numa=ok", "mtu 1500");
}

static void af_xdp_accepts_many_queues(void **state)
{
	char path[128];

	(void)state;
	link_to(NET "eth1/device", NIC);
	put(NET "eth1/mtu", "1500");
	put(NET "eth1/carrier", "1");
	for (unsigned i = 0; i < 17; i++) {
		snprintf(path, sizeof(path), NET "eth1/queues/rx-%u/rps_cpus", i);
		put(path, "0");
	}
	snprintf(config.net_device, sizeof(config.net_device), "af_xdp:eth1");
	expect(qualify_ports, "nic=ok link=ok queues=ok numa=ok", "queues of eth1: 17");
}

static void cores(void **state)
{
	(void)state;
	put(CPU "isolated", "1,4-6");
	put(CPU "nohz_full", "(null)");
	expect(qualify_cpus, "isolation=warning isolation=warning", "timer ticks");
	put(CPU "nohz_full", "4,6");
	put(CPU "cpu4/topology/thread_siblings_list", "4-5");
	put(CPU "cpu6/topology/thread_siblings_list", "6-7");
	put(CPU "cpu6/cpufreq/scaling_governor", "powersave");
	expect(qualify_cpus, "isolation=ok isolation=ok smt=warning governor=warning", "core 7");
	put(CPU "online", "0-5");
	expect(qualify_cpus, "isolation=ok isolation=failed", "from 0-5");
}

static void put_interrupt(int irq, const char *handler, const char *allowed, const char *effective)
{
	char path[96];

	snprintf(path, sizeof(path), DISK "../msi_irqs/%d", irq);
	put(path, "msix");
	snprintf(path, sizeof(path), "proc/irq/%d/%s", irq, handler);
	put(path, "");
	snprintf(path, sizeof(path), "proc/irq/%d/smp_affinity_list", irq);
	put(path, allowed);
	snprintf(path, sizeof(path), "proc/irq/%d/effective_affinity_list", irq);
	put(path, effective);
}

static void disks_below_a_mapped_partition(void **state)
{
	char path[96];
	struct stat st;

	(void)state;
	expect(qualify_disks, "write_cache=skipped", "no log yet");
	assert_false(q.scratch_elsewhere);
	assert_int_equal(stat(root, &st), 0);
	snprintf(path, sizeof(path), "sys/dev/block/%u:%u/slaves/sda1", major(st.st_dev),
		 minor(st.st_dev));
	link_to(path, DISK "sda1");
	put(DISK "sda1/partition", "1");
	put(DISK "../numa_node", "1");
	put(DISK "queue/write_cache", "write back");
	put(DISK "device/scsi_disk/0:0:0:0/cache_type", "write back");
	expect(qualify_disks, "write_cache=ok numa=ok interrupts=skipped", "sda has a volatile");
	put(DISK "../irq", "0");
	put_interrupt(30, "nvme0q0", "0-7", "4");
	put_interrupt(31, "nvme0q1", "0-3", "3");
	expect(qualify_disks, "write_cache=ok numa=ok interrupts=ok", "interrupt no worker");
	put_interrupt(32, "nvme0q2", "4-7", "6");
	put(DISK "mq/1/nr_tags", "1023");
	expect(qualify_disks, "write_cache=ok numa=ok interrupts=warning", "in [cpu] io_core");
	config.cpu_io_core = (struct config_cores) { 1, { 5 } };
	expect(qualify_disks, "write_cache=ok numa=ok interrupts=warning", "core 6 (IRQ 32)");
	config.cpu_io_core.core[0] = 2;
	put(DISK "queue/write_cache", "write through");
	put(DISK "device/type", "SD");
	expect(qualify_disks, "disk=warning write_cache=failed numa=ok interrupts=ok",
	       "sends it no flushes");
}

static void the_floor_follows_the_engine(void **state)
{
	json_t *status = json_pack("{s:[{s:i}, {s:i, s:b, s:i, s:s}, {s:i, s:b, s:i, s:s}, {s:i}]}",
				   "members", "node", 0, "node", 1, "heard", 1, "rtt_us", 20,
				   "state", "SERVING", "node", 2, "heard", 1, "rtt_us", 2000,
				   "state", "SERVING", "node", 3);
	json_t *latency = json_pack("{s:{s:{s:i, s:i}, s:{s:i}}}", "stages", "durable", "79", 98,
				    "511", 2, "answered", "2303", 100);

	(void)state;
	q.scratch_elsewhere = true; /* as for a log that fills its own disk */
	expect(qualify_flush, "flush=skipped", "too few writes");
	q.status = status;
	q.latency = latency;
	expect(qualify_flush, "flush=ok", "p50 79 us, p99 511 us");
	expect(qualify_peers, "peer=ok peer=warning peer=failed", "node 3 does not respond");
	expect(qualify_latency, "latency=ok", "floor of 2079 us");
	json_object_set_new(status, "leaders", json_array());
	qualify_peers(&q);
	expect(qualify_latency, "latency=warning", "floor of 99 us");
	json_decref(status);
	json_decref(latency);
}

static void a_stopped_node_pings_its_peers(void **state)
{
	int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP);

	(void)state;
	if (fd < 0)
		skip();
	close(fd);
	config.peer[config.peer_count++] = (struct config_peer) { .id = 1, .ip = INADDR_LOOPBACK };
	qualify_peers(&q);
	assert_non_null(json_object_get(json_array_get(q.findings, 0), "rtt_us"));
}

static uint64_t write_us[QUALIFY_WAITS];

static void report_core(struct qualify *report)
{
	polling_report(report, 4, write_us);
}

static void polling_that_starves_the_disk_is_reported(void **state)
{
	json_t *slow = json_pack("{s:{s:{s:i}}}", "stages", "durable", "4000", 100);

	(void)state;
	write_us[QUALIFY_SLEEP] = write_us[QUALIFY_POLL] = write_us[QUALIFY_YIELD] = 200;
	expect(report_core, "polling=ok", "200 us while core 4 polls");
	write_us[QUALIFY_POLL] = 4000;
	expect(report_core, "polling=ok", "core 4 starves the disk: a write takes 4000 us");
	write_us[QUALIFY_YIELD] = 4000;
	expect(report_core, "polling=warning", "irqaffinity");
	q.status = q.latency = slow;
	q.flush_us = 200;
	expect(qualify_polling, "polling=warning", "writes take 4000 us");
	q.flush_us = 3000;
	expect(qualify_polling, "polling=ok", "writes take 4000 us");
	json_decref(slow);
}

static void the_inventory_names_the_hardware(void **state)
{
	(void)state;
	put("proc/cpuinfo", "processor\t: 0\nCPU implementer\t: 0x41\nCPU part\t: 0xd0c");
	put("proc/meminfo", "MemTotal:       2097152 kB");
	put(DISK "device/model", "Some SSD   ");
	put(DISK "size", "1875385008");
	qualify_inventory(&q);
	qualify_inventory_disk(&q, "sys/devices/host/sda");
	char *all = json_dumps(q.inventory, JSON_COMPACT);

	assert_non_null(
		strstr(all, "part 0xd0c\",\"cpus\":8,\"numa_nodes\":2,\"memory_mib\":2048"));
	assert_non_null(strstr(all, "0000:03:00.0 [8086:10fb]"));
	assert_non_null(strstr(all, "sda: Some SSD, 960 GB"));
	free(all);
	json_decref(q.inventory);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_inventory_names_the_hardware, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(bypass_ports, set_up, tear_down),
		cmocka_unit_test_setup_teardown(kernel_ports, set_up, tear_down),
		cmocka_unit_test_setup_teardown(af_xdp_accepts_many_queues, set_up, tear_down),
		cmocka_unit_test_setup_teardown(polling_that_starves_the_disk_is_reported, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(cores, set_up, tear_down),
		cmocka_unit_test_setup_teardown(disks_below_a_mapped_partition, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_floor_follows_the_engine, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_stopped_node_pings_its_peers, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
