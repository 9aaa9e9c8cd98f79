/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/nic/nic.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/iommu_group.h"
#include "dataplane/port/nic_ids.h"
#include "mgmt/cairnctl/nic/nic_use.h"
#include "mgmt/os/file.h"
#include "replication/core/base.h"

#define CLASS_NETWORK 0x02u  /* of PCI: the upper byte */
#define HUGE_KIB      65536u /* for the frame buffers of one worker */
#define UPPERS_MAX    4u     /* bridge over bond over VLAN over port */
#define ICE_FIRMWARE  "intel/ice/ddp/ice.pkg"
#define HYPERV_NIC    "f8615163-df3e-46c5-913f-f2d2f965ed0e" /* class of such devices */

/* ---- files ---- */

struct path {
	char text[PATH_MAX];
};

static struct path path_of(const char *format, ...) __attribute__((format(printf, 1, 2)));

static struct path path_of(const char *format, ...)
{
	struct path path;
	va_list args;

	va_start(args, format);
	vsnprintf(path.text, sizeof(path.text), format, args);
	va_end(args);
	return path;
}

static bool exists(struct path path)
{
	return access(path.text, F_OK) == 0;
}

/* The first line without its end; false, and "": there is none, or the kernel refuses it. */
static bool read_line(struct path path, char *text, size_t bytes)
{
	return file_read_line(path.text, text, bytes);
}

static int64_t read_number(struct path path, int64_t other)
{
	char text[32];

	return read_line(path, text, sizeof(text)) ? strtoll(text, NULL, 0) : other;
}

/* The last part of what a symbolic link leads to; "": no such link. */
static void read_link(struct path path, char *text, size_t bytes)
{
	char target[PATH_MAX];
	ssize_t n = readlink(path.text, target, sizeof(target) - 1);

	target[n > 0 ? n : 0] = 0;
	const char *slash = strrchr(target, '/'), *name = slash ? slash + 1 : target;
	size_t length = strnlen(name, bytes - 1);

	memcpy(text, name, length);
	text[length] = 0;
}

/* Names in a folder, sorted; returns how many, to be given to names_free. */
static int names_of(struct path path, struct dirent ***ret_names)
{
	int n = scandir(path.text, ret_names, NULL, versionsort);

	return n < 0 ? 0 : n;
}

static void names_free(struct dirent **names, int count)
{
	for (int i = 0; i < count; i++)
		free(names[i]);
	if (count > 0)
		free(names);
}

/* ---- what the kernel does with a port ---- */

static void carry(struct nic *nic, const char *what)
{
	if (!nic->carries[0] || strcmp(what, "default route") == 0)
		snprintf(nic->carries, sizeof(nic->carries), "%s", what);
}

static void carries_ipv4(struct nic *nic, const char *root, const char *interface)
{
	FILE *f = fopen(path_of("%s/proc/net/route", root).text, "re");
	char line[256], name[32], text[64];
	unsigned to, mask;

	while (f && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%31s %x %*x %*x %*d %*d %*d %x", name, &to, &mask) != 3 ||
		    strcmp(name, interface) != 0)
			continue;
		snprintf(text, sizeof(text), "%u.%u.%u.%u/%d", to & 255, to >> 8 & 255,
			 to >> 16 & 255, to >> 24, __builtin_popcount(mask));
		carry(nic, mask == 0 ? "default route" : text);
	}
	if (f)
		fclose(f);
}

static void carries_ipv6(struct nic *nic, const char *root, const char *interface)
{
	FILE *f = fopen(path_of("%s/proc/net/if_inet6", root).text, "re");
	char line[256], name[32];
	unsigned scope;

	/* A link-local address is no sign of use: every interface has one. */
	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "%*s %*x %*x %x %*x %31s", &scope, name) == 2 && scope == 0 &&
		    strcmp(name, interface) == 0)
			carry(nic, "IPv6 address");
	if (f)
		fclose(f);
	f = fopen(path_of("%s/proc/net/ipv6_route", root).text, "re");
	while (f && fgets(line, sizeof(line), f)) {
		unsigned bits;

		if (sscanf(line, "%*s %x %*s %*x %*s %*x %*x %*x %*x %31s", &bits, name) == 2 &&
		    bits == 0 && strcmp(name, interface) == 0)
			carry(nic, "default route");
	}
	if (f)
		fclose(f);
}

/* Bonds, bridges and VLANs above a port carry what is theirs through it. */
static void carries(struct nic *nic, const char *root, const char *interface, unsigned depth)
{
	struct dirent **names;

	carries_ipv4(nic, root, interface);
	carries_ipv6(nic, root, interface);
	if (depth == 0)
		return;
	int n = names_of(path_of("%s/sys/class/net/%s", root, interface), &names);

	for (int i = 0; i < n; i++) {
		if (strncmp(names[i]->d_name, "upper_", 6) != 0)
			continue;
		const char *upper = names[i]->d_name + 6;

		carries(nic, root, upper, depth - 1);
		/* Hyper-V stacks its own device on a virtual function, which is no use of it. */
		if (!exists(path_of("%s/sys/class/net/%s/device", root, upper)))
			carry(nic, "bond, bridge or VLAN");
	}
	names_free(names, n);
}

static void interface_read(struct nic *nic, const char *root)
{
	const char *name = nic->interface;
	struct dirent **names;

	read_line(path_of("%s/sys/class/net/%s/address", root, name), nic->mac, sizeof(nic->mac));
	nic->link = read_number(path_of("%s/sys/class/net/%s/carrier", root, name), 0) == 1;
	int64_t speed = read_number(path_of("%s/sys/class/net/%s/speed", root, name), 0);

	nic->speed_mbits = speed > 0 && speed < UINT32_MAX ? speed : 0;
	int n = names_of(path_of("%s/sys/class/net/%s/queues", root, name), &names);

	for (int i = 0; i < n; i++)
		nic->queues += strncmp(names[i]->d_name, "rx-", 3) == 0;
	names_free(names, n);
	carries(nic, root, name, UPPERS_MAX);
	if (read_number(path_of("%s/sys/class/net/%s/device/sriov_numvfs", root, name), 0) > 0)
		carry(nic, "SR-IOV functions");
	const char *use = root[0] || nic->carries[0] ? NULL : nic_use_find(name);

	if (use)
		carry(nic, use);
}

/* ---- what is missing ---- */

static void lack(struct nic *nic, const char *what, const char *cure, ...)
	__attribute__((format(printf, 3, 4)));

static void lack(struct nic *nic, const char *what, const char *cure, ...)
{
	if (nic->lack_count == NIC_LACKS_MAX)
		return;
	struct nic_lack *l = &nic->lack[nic->lack_count++];
	va_list args;

	snprintf(l->what, sizeof(l->what), "%s", what);
	va_start(args, cure);
	vsnprintf(l->cure, sizeof(l->cure), cure, args);
	va_end(args);
}

/* The port goes back to the kernel's driver when the new one does not take it. */
static void lack_driver(struct nic *nic, const char *module)
{
	char what[40];

	snprintf(what, sizeof(what), "driver %s", module);
	lack(nic, what,
	     "(modprobe %s && cd /sys/bus/pci/devices/%s && echo %s > driver_override && "
	     "%sfor i in 1 2; do echo %s > /sys/bus/pci/drivers_probe; "
	     "[ -e driver ] || echo > driver_override; done)",
	     module, nic->address, module,
	     nic->kernel[0] ? "basename $PWD > driver/unbind && " : "", nic->address);
}

/* Such a card stays with its kernel driver, which lets DPDK at its queues. */
static void check_shared(struct nic *nic, const char *root, const char *kernel)
{
	if (strcmp(nic->kernel, kernel) != 0)
		lack_driver(nic, kernel);
	else if (!exists(path_of("%s/sys/bus/pci/devices/%s/infiniband_verbs", root, nic->address)))
		lack(nic, "module ib_uverbs", "modprobe -a ib_uverbs %.4s_ib", kernel);
}

static void check_huge_pages(struct nic *nic, const char *root)
{
	uint64_t page_kib = hugepage_default_bytes(root) >> 10;
	unsigned pages = (unsigned)(round_up(HUGE_KIB, page_kib) / page_kib);

	if (read_number(path_of("%s/sys/kernel/mm/hugepages/hugepages-%llukB/free_hugepages", root,
				(unsigned long long)page_kib),
			0) < pages)
		lack(nic, NIC_LACK_PAGES, "sysctl vm.nr_hugepages=%u", 2 * pages);
}

/* Kernel lockdown, which Secure Boot enables, forbids mapping a NIC's registers through UIO. */
static bool is_locked_down(const char *root)
{
	char modes[64];

	read_line(path_of("%s/sys/kernel/security/lockdown", root), modes, sizeof(modes));
	return modes[0] && !strstr(modes, "[none]");
}

static void check_own(struct nic *nic, const char *root, const struct nic_id *id)
{
	char group[32], other[IOMMU_GROUP_TEXT_BYTES];
	const char *pci = nic->address;
	bool iommu = exists(path_of("%s/sys/bus/pci/devices/%s/iommu_group", root, pci));
	bool vfio = strcmp(nic->kernel, "vfio-pci") == 0;
	bool generic = strcmp(nic->kernel, "uio_pci_generic") == 0;
	bool locked = is_locked_down(root);
	bool bound = vfio || (!locked && strstr(nic->kernel, "uio") && (id->uio || !generic));

	read_line(path_of("%s/sys/bus/pci/devices/%s/iommu_group/name", root, pci), group,
		  sizeof(group));
	if (strncmp(group, "vfio-noiommu", 12) == 0)
		iommu = false;
	if (!iommu && !bound && (!id->uio || locked)) {
		lack(nic, "IOMMU",
		     "enable it in the firmware (VT-d, AMD-Vi, SMMU) or hypervisor; on Intel, also "
		     "boot Linux with intel_iommu=on%s",
		     id->uio ? "; kernel lockdown (Secure Boot) rules out UIO" : "");
		return;
	}
	if (!bound)
		lack_driver(nic, iommu ? "vfio-pci" : "uio_pci_generic");
	if (!iommu)
		check_huge_pages(nic, root);
	else if ((vfio || !bound) && iommu_group_is_shared(root, pci, other))
		lack(nic, NIC_LACK_GROUP,
		     "%s is in the same group; if the host does not need that device, bind it to "
		     "vfio-pci too, or else enable ACS in the firmware or use another slot",
		     other);
}

/* Without this file, an E810 has one queue at best. DPDK cannot read a compressed copy. */
static void check_ice_firmware(struct nic *nic, const char *root)
{
	if (exists(path_of("%s/lib/firmware/" ICE_FIRMWARE, root)) ||
	    exists(path_of("%s/lib/firmware/updates/" ICE_FIRMWARE, root)))
		return;
	bool xz = exists(path_of("%s/lib/firmware/" ICE_FIRMWARE ".xz", root));

	if (xz || exists(path_of("%s/lib/firmware/" ICE_FIRMWARE ".zst", root)))
		lack(nic, NIC_LACK_FIRMWARE,
		     "%s < /lib/firmware/" ICE_FIRMWARE ".%s > /lib/firmware/" ICE_FIRMWARE,
		     xz ? "xzcat" : "zstdcat", xz ? "xz" : "zst");
	else
		lack(nic, NIC_LACK_FIRMWARE,
		     "install /lib/firmware/" ICE_FIRMWARE
		     ", from firmware-misc-nonfree on Debian 12, firmware-intel-misc on Debian 13, "
		     "or linux-firmware");
}

/* Both ports of a ConnectX-3 have the same PCI address. */
static void append_port(struct nic *nic, const char *root)
{
	int64_t index =
		read_number(path_of("%s/sys/class/net/%s/dev_port", root, nic->interface), 0);
	size_t used = strlen(nic->address);

	if (index > 0)
		snprintf(nic->address + used, sizeof(nic->address) - used, "@%d", (int)index + 1);
}

static void check_pci(struct nic *nic, const char *root)
{
	const char *pci = nic->address;
	int64_t vendor = read_number(path_of("%s/sys/bus/pci/devices/%s/vendor", root, pci), 0);
	int64_t device = read_number(path_of("%s/sys/bus/pci/devices/%s/device", root, pci), 0);

	const struct nic_id *id = nic_ids_find((uint16_t)vendor, (uint16_t)device);

	nic->dpdk = id->driver;
	if (!id->driver)
		lack(nic, "a DPDK driver", "this build has no driver for PCI id %04x:%04x",
		     (unsigned)vendor, (unsigned)device);
	else if (strcmp(id->driver, "mana") == 0)
		lack(nic, "its Hyper-V device",
		     "use the vmbus: device that has the same MAC address");
	else if (id->kernel)
		check_shared(nic, root, id->kernel);
	else
		check_own(nic, root, id);
	if (id->driver && strcmp(id->driver, "mlx4") == 0)
		append_port(nic, root);
	if (nic->lack_count == 0)
		snprintf(nic->device, sizeof(nic->device), "pci:%s", pci);
	if (id->driver && strcmp(id->driver, "ice") == 0)
		check_ice_firmware(nic, root);
}

static void check_hyperv(struct nic *nic, const char *root)
{
	nic->dpdk = "netvsc";
	if (strcmp(nic->kernel, "uio_hv_generic") != 0)
		lack(nic, "driver uio_hv_generic",
		     "(modprobe uio_hv_generic && cd /sys/bus/vmbus/drivers && { echo " HYPERV_NIC
		     " > uio_hv_generic/new_id; echo %s > hv_netvsc/unbind; "
		     "echo %s > uio_hv_generic/bind || echo %s > hv_netvsc/bind; })",
		     nic->address, nic->address, nic->address);
	check_huge_pages(nic, root);
	if (nic->lack_count == 0)
		snprintf(nic->device, sizeof(nic->device), "vmbus:%s", nic->address);
}

/* ---- all of them ---- */

static bool is_bindable(const struct nic *nic)
{
	for (const struct nic_lack *l = nic->lack; l < nic->lack + nic->lack_count; l++)
		if (strncmp(l->what, "driver ", 7) != 0 && strncmp(l->what, "module ", 7) != 0 &&
		    strcmp(l->what, NIC_LACK_PAGES) != 0)
			return false;
	return true;
}

/* bus: "pci", "vmbus" or any other. */
static void port_finish(struct nic *nic, const char *root, const char *bus)
{
	bool pci = strcmp(bus, "pci") == 0, hyperv = strcmp(bus, "vmbus") == 0;

	nic->link = -1;
	nic->numa = -1;
	if (nic->interface[0])
		interface_read(nic, root);
	if (pci || hyperv) {
		read_link(path_of("%s/sys/bus/%s/devices/%s/driver", root, bus, nic->address),
			  nic->kernel, sizeof(nic->kernel));
		nic->numa = (int)read_number(
			path_of("%s/sys/bus/%s/devices/%s/numa_node", root, bus, nic->address), -1);
	}
	if (pci)
		check_pci(nic, root);
	else if (hyperv)
		check_hyperv(nic, root);
	else
		lack(nic, "a DPDK driver",
		     "no driver is available for ports that are not on a PCI bus");
	nic->is_bindable = is_bindable(nic);
	/* The usual fixes would disconnect the host. */
	if (nic->dpdk && nic->carries[0]) {
		nic->device[0] = 0;
		nic->lack_count = 0;
		lack(nic, "a port of its own",
		     "the host is using this port (%s), so leave it to the kernel", nic->carries);
	}
	if (nic->device[0] == 0 && nic->interface[0])
		snprintf(nic->device, sizeof(nic->device), "af_packet:%s", nic->interface);
}

/* The device itself, or the one it is part of, as virtio's are: whatever is on the PCI bus. */
static void bus_find(struct nic *nic, const char *root, char bus[16])
{
	char real[PATH_MAX];
	struct path device = path_of("%s/sys/class/net/%s/device", root, nic->interface);

	read_link(path_of("%s/subsystem", device.text), bus, 16);
	read_link(path_of("%s/driver", device.text), nic->kernel, sizeof(nic->kernel));
	if (!realpath(device.text, real))
		return;
	const char *name = strrchr(real, '/') + 1;

	if (strcmp(bus, "vmbus") == 0)
		snprintf(nic->address, sizeof(nic->address), "%.47s", name);
	for (char *slash = strrchr(real, '/'); slash; slash = strrchr(real, '/')) {
		if (exists(path_of("%s/sys/bus/pci/devices/%s", root, slash + 1))) {
			snprintf(nic->address, sizeof(nic->address), "%.47s", slash + 1);
			snprintf(bus, 16, "pci");
			return;
		}
		*slash = 0;
		if (strcmp(bus, "virtio") != 0)
			return;
	}
}

static bool is_known(const struct nic *nics, uint32_t count, const char *address)
{
	for (uint32_t i = 0; i < count; i++)
		if (strcmp(nics[i].address, address) == 0)
			return true;
	return false;
}

static bool is_nic(const char *root, const char *bus, const char *address)
{
	char text[64];

	if (strcmp(bus, "pci") == 0)
		return read_number(path_of("%s/sys/bus/pci/devices/%s/class", root, address), 0) >>
			       16 ==
		       CLASS_NETWORK;
	read_line(path_of("%s/sys/bus/%s/devices/%s/class_id", root, bus, address), text,
		  sizeof(text));
	return strstr(text, HYPERV_NIC) != NULL;
}

/* NICs of a bus that have no interface. */
static uint32_t scan_bus(const char *root, const char *bus, struct nic *nics, uint32_t count)
{
	struct dirent **names;
	int n = names_of(path_of("%s/sys/bus/%s/devices", root, bus), &names);

	for (int i = 0; i < n && count < NIC_PORTS_MAX; i++) {
		const char *address = names[i]->d_name;

		if (address[0] == '.' || is_known(nics, count, address) ||
		    !is_nic(root, bus, address))
			continue;
		struct nic *nic = &nics[count++];

		memset(nic, 0, sizeof(*nic));
		snprintf(nic->address, sizeof(nic->address), "%.47s", address);
		port_finish(nic, root, bus);
	}
	names_free(names, n);
	return count;
}

uint32_t nic_scan(const char *root, struct nic ret_nics[NIC_PORTS_MAX])
{
	struct dirent **names;
	uint32_t count = 0;
	int n = names_of(path_of("%s/sys/class/net", root), &names);

	for (int i = 0; i < n && count < NIC_PORTS_MAX; i++) {
		struct nic *nic = &ret_nics[count];
		char bus[16];

		if (names[i]->d_name[0] == '.' ||
		    !exists(path_of("%s/sys/class/net/%s/device", root, names[i]->d_name)))
			continue;
		memset(nic, 0, sizeof(*nic));
		snprintf(nic->interface, sizeof(nic->interface), "%.31s", names[i]->d_name);
		bus_find(nic, root, bus);
		port_finish(nic, root, bus);
		count++;
	}
	names_free(names, n);
	count = scan_bus(root, "pci", ret_nics, count);
	return scan_bus(root, "vmbus", ret_nics, count);
}
