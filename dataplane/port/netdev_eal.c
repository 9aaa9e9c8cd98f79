/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_eal.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/netdev_ethtool.h"
#include "dataplane/port/nic_ids.h"

#define EAL_MEGABYTES	    40u /* everything else DPDK allocates */
#define HUGE_PAGE_BYTES_MIN (2u << 20)

static void add(struct netdev_eal *eal, const char *text)
{
	must(eal->argc < (int)NETDEV_EAL_ARGS - 1);
	eal->argv[eal->argc++] = (char *)(uintptr_t)text;
	eal->argv[eal->argc] = NULL;
}

static uint16_t pci_number(const char *address, const char *file)
{
	char path[200], text[16] = "";

	snprintf(path, sizeof(path), "/sys/bus/pci/devices/%s/%s", address, file);
	FILE *f = fopen(path, "re");

	if (f) {
		(void)!fgets(text, sizeof(text), f);
		fclose(f);
	}
	return (uint16_t)strtoul(text, NULL, 16);
}

static const struct nic_id *nic_id_of(const char *address)
{
	return nic_ids_find(pci_number(address, "vendor"), pci_number(address, "device"));
}

const char *netdev_eal_driver(const struct netdev_device *device)
{
	static const char *const names[NETDEV_UDP + 1] = { [NETDEV_AF_PACKET_IF] = "af_packet",
							   [NETDEV_AF_XDP_IF] = "af_xdp",
							   [NETDEV_VMBUS_NIC] = "netvsc" };

	return device->kind == NETDEV_PCI_NIC ? nic_id_of(device->name)->driver
					      : names[device->kind];
}

static void add_nic(struct netdev_eal *eal, const char *address, const char *arguments)
{
	long cpus = sysconf(_SC_NPROCESSORS_ONLN);

	char *text = eal->text[eal->text_count++];
	const char *driver = nic_id_of(address)->driver;

	snprintf(text, sizeof(eal->text[0]), "%.63s%s%s", address, netdev_plan_arguments(driver),
		 arguments);
	netdev_plan_add_arguments(text, eal->driver_args, driver);
	eal->driver_megabytes += netdev_plan_megabytes(driver, cpus > 0 ? (uint32_t)cpus : 1);
	add(eal, "-a");
	add(eal, text);
	eal->nic_count++;
}

/* All MANA ports share one PCI function, so a MAC address selects the port to open. */
static void add_function(struct netdev_eal *eal, const char *address, const char *interface_path)
{
	char path[200], argument[32] = "", mac[18];

	snprintf(path, sizeof(path), "%.180s/address", interface_path);
	FILE *f = strcmp(nic_id_of(address)->driver, "mana") == 0 ? fopen(path, "re") : NULL;

	if (f && fgets(mac, sizeof(mac), f))
		snprintf(argument, sizeof(argument), ",mac=%s", mac);
	if (f)
		fclose(f);
	add_nic(eal, address, argument);
}

/*
 * Hyper-V gives a fast port two devices: one of its own bus, and a PCI function for most frames.
 * DPDK finds out which ones belong together. A function that still is the kernel's has the
 * kernel's interface of the other device above it.
 */
static void add_functions(struct netdev_eal *eal)
{
	glob_t found, above;

	if (glob("/sys/bus/pci/devices/*/net/*", 0, NULL, &found) != 0)
		return;
	for (size_t i = 0; i < found.gl_pathc && eal->text_count < NETDEV_PORTS_MAX / 2; i++) {
		char path[200], address[16] = "";

		snprintf(path, sizeof(path), "%.180s/upper_*", found.gl_pathv[i]);
		if (sscanf(found.gl_pathv[i], "/sys/bus/pci/devices/%15[^/]", address) != 1 ||
		    !nic_id_of(address)->kernel)
			continue;
		if (glob(path, 0, NULL, &above) != 0)
			add_function(eal, address, found.gl_pathv[i]);
		else
			globfree(&above);
	}
	globfree(&found);
}

static void add_hyperv(struct netdev_eal *eal, const char *uuid)
{
	char *text = eal->text[eal->text_count++];

	snprintf(text, NETDEV_DEVICE_BYTES, "vmbus:%.36s", uuid);
	netdev_plan_add_arguments(text, eal->driver_args, "netvsc");
	add(eal, "-a");
	add(eal, text);
	add_functions(eal);
}

/* physical: a NIC that wants huge pages; NULL: none. */
static int add_devices(struct netdev_eal *eal, const struct netdev_dpdk_options *options,
		       const char **ret_physical, struct netdev_error *error)
{
	uint16_t workers = options->queue_count ? options->queue_count : 1;

	eal->workers = workers;
	for (uint32_t i = 0; i < options->device_count; i++) {
		struct netdev_device device;
		uint16_t queues = workers;
		int r = netdev_device_parse(options->devices[i], &device, error);

		if (r < 0)
			return r;
		eal->xdp |= device.kind == NETDEV_AF_XDP_IF;
		if (device.kind == NETDEV_AF_XDP_IF)
			queues = netdev_ethtool_queues(device.name);
		if (queues > QUEUE_PAIRS_MAX) /* opening the port confines them */
			queues = workers;
		eal->buffers += netdev_plan_buffers(device.kind, workers, queues, 0);
		if (device.kind != NETDEV_PCI_NIC && device.kind != NETDEV_VMBUS_NIC)
			continue;
		r = netdev_nic_check(&device, error);
		if (r < 0)
			return r;
		if (device.kind == NETDEV_VMBUS_NIC)
			add_hyperv(eal, device.name);
		else
			add_nic(eal, device.name, "");
		eal->hyperv |= device.kind == NETDEV_VMBUS_NIC;
		eal->vfio |= netdev_nic_interrupts(&device);
		if (netdev_nic_needs_huge(&device))
			*ret_physical = strchr(options->devices[i], ':') + 1;
	}
	if (eal->nic_count == 0)
		add(eal, "--no-pci");
	/* Hyper-V's bus requests no mode, although its driver gives the host physical addresses. */
	if (eal->hyperv || eal->nic_count == 0)
		add(eal, eal->hyperv ? "--iova-mode=pa" : "--iova-mode=va");
	return 0;
}

/* choose_memory: have, need: MiB. */
static int choose_memory(struct netdev_eal *eal, enum netdev_memory memory, const char *physical,
			 uint64_t need, struct netdev_error *error)
{
	/* EAL starts once only, so look before. */
	uint64_t have =
		memory == NETDEV_MEMORY_NORMAL ? 0 : hugepage_free_bytes(2 * need << 20) >> 20;
	enum netdev_pages pages = netdev_plan_pages(memory, physical != NULL, need, have);
	unsigned long long lacking =
		((need - min_u64(need, have)) << 20) / hugepage_default_bytes("") + 1;
	const char *alternative =
		eal->hyperv ? "use an af_packet: device" : "use vfio-pci with an IOMMU";

	eal->huge = pages == NETDEV_PAGES_HUGE;
	if (pages != NETDEV_PAGES_LACKING)
		return 0;
	if (physical && memory == NETDEV_MEMORY_NORMAL)
		return netdev_fail(error, -ENOTSUP,
				   "NIC %s has no IOMMU and so needs huge pages, which are "
				   "disabled: enable them, or %s",
				   physical, alternative);
	if (physical)
		return netdev_fail(error, -ENOTSUP,
				   "NIC %s has no IOMMU and so needs %llu MiB of huge pages, %llu "
				   "are free: raise vm.nr_hugepages by %llu, or %s",
				   physical, (unsigned long long)need, (unsigned long long)have,
				   lacking, alternative);
	return netdev_fail(error, -ENOMEM,
			   "%llu MiB of huge pages are free, %llu MiB are needed: "
			   "raise vm.nr_hugepages by %llu, or allow normal pages",
			   (unsigned long long)have, (unsigned long long)need, lacking);
}

static uint64_t megabytes_needed(const struct netdev_eal *eal, bool jumbo, uint64_t page_bytes)
{
	if (eal->xdp)
		page_bytes = NETDEV_XDP_BUFFER_BYTES;
	return EAL_MEGABYTES + eal->driver_megabytes +
	       (netdev_plan_pool_bytes(eal->buffers, jumbo, page_bytes) >> 20);
}

static void add_memory(struct netdev_eal *eal, bool jumbo)
{
	uint64_t page_bytes = (uint64_t)getpagesize();
	uint64_t megabytes = megabytes_needed(eal, jumbo, page_bytes);

	if (eal->huge) {
		add(eal, "--in-memory");
		return;
	}
	eal->vfio_pages = eal->vfio ? (megabytes << 20) / page_bytes : 0;
	snprintf(eal->megabytes, sizeof(eal->megabytes), "%llu", (unsigned long long)megabytes);
	add(eal, "--no-huge");
	add(eal, "--no-shconf");
	add(eal, "-m");
	add(eal, eal->megabytes);
}

int netdev_eal_fill(struct netdev_eal *eal, const struct netdev_dpdk_options *options,
		    struct netdev_error *error)
{
	bool jumbo = options->mtu > NETDEV_MTU_MAX;
	const char *physical = NULL;
	cpu_set_t cpus;

	memset(eal, 0, sizeof(*eal));
	eal->driver_args = options->driver_args;
	add(eal, "cairn");
	int r = add_devices(eal, options, &physical, error);

	if (r < 0)
		return r;
	if (eal->xdp && jumbo)
		return netdev_fail(error, -EINVAL,
				   "af_xdp: does not support an MTU of %u: use at most %u",
				   options->mtu, NETDEV_MTU_MAX);
	if (options->buffers != 0)
		eal->buffers = options->buffers;
	else if (options->device_count != 1 || strcmp(options->devices[0], "udp:") != 0)
		eal->buffers = max_u32(eal->buffers, NETDEV_BUFFERS_DEFAULT);
	r = choose_memory(eal, options->memory, physical,
			  megabytes_needed(eal, jumbo, HUGE_PAGE_BYTES_MIN), error);
	if (r < 0)
		return r;
	add_memory(eal, jumbo);
	/* Beyond CPU_SETSIZE CPUs neither this nor DPDK can name them: it takes what it finds. */
	CPU_ZERO(&cpus);
	if (sched_getaffinity(0, sizeof(cpus), &cpus) == 0 &&
	    netdev_plan_cores(&cpus, eal->cores)) {
		add(eal, "--lcores");
		add(eal, eal->cores);
	}
	add(eal, "--no-telemetry");
	add(eal, options->verbose ? "--log-level=*:debug" : "--log-level=warning");
	return 0;
}
