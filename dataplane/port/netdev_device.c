/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_device.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/port/iommu_group.h"
#include "dataplane/port/netdev_ethtool.h"

#define DESCRIPTORS_MAX 1024 /* ports are opened early: theirs are among the first */

int netdev_fail(struct netdev_error *error, int code, const char *format, ...)
{
	va_list args;

	error->code = code;
	va_start(args, format);
	vsnprintf(error->text, sizeof(error->text), format, args);
	va_end(args);
	return code;
}

static bool name_is_plain(const char *name)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
		"0123456789._-@:/";

	return name[0] && strspn(name, allowed) == strlen(name);
}

static bool parse_memif(char *rest, struct netdev_device *device)
{
	char *colon = strrchr(rest, ':');
	char *end;

	if (!colon || colon == rest)
		return false;
	unsigned long id = strtoul(colon + 1, &end, 10);

	if (end == colon + 1 || *end || id > UINT16_MAX)
		return false;
	*colon = 0;
	device->id = (uint32_t)id;
	return true;
}

/* Removes the optional suffix @PORT, which selects a port other than the first. */
static bool parse_pci_port(struct netdev_device *device)
{
	char *at = strchr(device->name, '@');

	device->id = 1;
	if (!at)
		return true;
	if (at[1] < '2' || at[1] > '9' || at[2] != 0)
		return false;
	device->id = (uint32_t)(at[1] - '0');
	*at = 0;
	return true;
}

int netdev_device_parse(const char *text, struct netdev_device *ret_device,
			struct netdev_error *error)
{
	static const struct {
		const char *prefix;
		enum netdev_kind kind;
	} kinds[] = {
		{ "memif:", NETDEV_MEMIF },
		{ "memif-server:", NETDEV_MEMIF_SERVER },
		{ "af_packet:", NETDEV_AF_PACKET_IF },
		{ "af_xdp:", NETDEV_AF_XDP_IF },
		{ "pci:", NETDEV_PCI_NIC },
		{ "vmbus:", NETDEV_VMBUS_NIC },
	};
	struct netdev_device device = { 0 };

	if (strcmp(text, "udp:") == 0) {
		*ret_device = (struct netdev_device) { .kind = NETDEV_UDP };
		return 0;
	}
	for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
		size_t n = strlen(kinds[i].prefix);

		if (strncmp(text, kinds[i].prefix, n) != 0 ||
		    strlen(text + n) >= NETDEV_DEVICE_BYTES)
			continue;
		device.kind = kinds[i].kind;
		snprintf(device.name, sizeof(device.name), "%s", text + n);
		if ((device.kind == NETDEV_MEMIF || device.kind == NETDEV_MEMIF_SERVER) &&
		    !parse_memif(device.name, &device))
			break;
		if (device.kind == NETDEV_PCI_NIC && !parse_pci_port(&device))
			break;
		if (!name_is_plain(device.name))
			break;
		*ret_device = device;
		return 0;
	}
	return netdev_fail(
		error, -EINVAL,
		"invalid device '%s': use udp:, memif:SOCKET:ID, memif-server:SOCKET:ID, "
		"af_packet:IFNAME, af_xdp:IFNAME, pci:DDDD:BB:DD.F[@2] or vmbus:UUID",
		text);
}

/* driver_of: the kernel's driver of a NIC, or "none". */
static const char *driver_of(const struct netdev_device *nic, char target[200])
{
	char path[200];

	snprintf(path, sizeof(path), "/sys/bus/%s/devices/%s/driver",
		 nic->kind == NETDEV_VMBUS_NIC ? "vmbus" : "pci", nic->name);
	ssize_t n = readlink(path, target, 199);

	if (n <= 0)
		return "none";
	target[n] = 0;
	return strrchr(target, '/') ? strrchr(target, '/') + 1 : target;
}

bool netdev_nic_needs_huge(const struct netdev_device *nic)
{
	char path[200], target[200], group[32] = "";

	if (nic->kind == NETDEV_VMBUS_NIC)
		return true; /* the host receives physical addresses */
	if (strstr(driver_of(nic, target), "uio"))
		return true;
	snprintf(path, sizeof(path), "/sys/bus/pci/devices/%s/iommu_group/name", nic->name);
	FILE *f = fopen(path, "re");
	bool known = f && fgets(group, sizeof(group), f);

	if (f)
		fclose(f);
	return known && strncmp(group, "vfio-noiommu", 12) == 0;
}

bool netdev_nic_interrupts(const struct netdev_device *nic)
{
	char target[200];

	return nic->kind == NETDEV_PCI_NIC && strcmp(driver_of(nic, target), "vfio-pci") == 0;
}

static int vmbus_check(const struct netdev_device *nic, struct netdev_error *error)
{
	char path[200], target[200];
	struct stat st;

	snprintf(path, sizeof(path), "/sys/bus/vmbus/devices/%s", nic->name);
	if (stat(path, &st) != 0)
		return netdev_fail(error, -ENODEV, "no Hyper-V device %s: see 'cairnctl nic list'",
				   nic->name);
	const char *driver = driver_of(nic, target);

	if (strcmp(driver, "uio_hv_generic") != 0)
		return netdev_fail(error, -ENODEV,
				   "NIC %s has the driver %s: bind it to uio_hv_generic, as "
				   "'cairnctl nic list' shows",
				   nic->name, driver);
	return 0;
}

int netdev_nic_check(const struct netdev_device *nic, struct netdev_error *error)
{
	char path[200], target[200];
	struct stat st;

	if (nic->kind == NETDEV_VMBUS_NIC)
		return vmbus_check(nic, error);

	snprintf(path, sizeof(path), "/sys/bus/pci/devices/%s", nic->name);
	if (stat(path, &st) != 0)
		return netdev_fail(error, -ENODEV,
				   "no PCI device %s: see 'lspci -D' for the addresses", nic->name);
	const char *driver = driver_of(nic, target);

	if (strcmp(driver, "mana") == 0)
		return netdev_fail(error, -ENODEV,
				   "NIC %s is an Azure MANA function: use the vmbus: device of "
				   "its interface, as 'cairnctl nic list' shows",
				   nic->name);
	if (strcmp(driver, "vfio-pci") != 0 && strstr(driver, "uio") == NULL &&
	    strncmp(driver, "mlx", 3) != 0)
		return netdev_fail(error, -ENODEV,
				   "NIC %s has the driver %s: bind it to vfio-pci with 'cairnctl "
				   "nic bind pci:%s'",
				   nic->name, driver, nic->name);
	if (strcmp(driver, "vfio-pci") == 0 && iommu_group_is_shared("", nic->name, path))
		return netdev_fail(
			error, -ENODEV,
			"NIC %s shares its IOMMU group with %.64s: see 'cairnctl nic list'",
			nic->name, path);
	return 0;
}

bool netdev_nic_uses_verbs(const struct netdev_device *nic)
{
	char target[200];

	return nic->kind == NETDEV_PCI_NIC && strncmp(driver_of(nic, target), "mlx", 3) == 0;
}

static int interface_find(const struct netdev_device *device, struct netdev_error *error)
{
	if (if_nametoindex(device->name) != 0)
		return 0;
	return netdev_fail(error, -ENODEV, "no network interface '%s': see 'ip link'",
			   device->name);
}

int netdev_device_find(const char *text, struct netdev_error *ret_error)
{
	struct netdev_device device;
	int r = netdev_device_parse(text, &device, ret_error);

	if (r < 0 || device.kind == NETDEV_MEMIF || device.kind == NETDEV_MEMIF_SERVER ||
	    device.kind == NETDEV_UDP)
		return r;
	return device.kind == NETDEV_PCI_NIC || device.kind == NETDEV_VMBUS_NIC
		       ? netdev_nic_check(&device, ret_error)
		       : interface_find(&device, ret_error);
}

/* Some addresses belong to no interface, such as most of 127.0.0.0/8 or those of a local route. */
static void read_interface_of(int at, in_addr_t address, struct netdev_link *link)
{
	struct ifaddrs *list;

	if (getifaddrs(&list) < 0)
		return;
	for (const struct ifaddrs *a = list; a; a = a->ifa_next) {
		const struct sockaddr_in *own = (const void *)a->ifa_addr;

		if (own && own->sin_family == AF_INET && own->sin_addr.s_addr == address &&
		    netdev_interface_read(at, a->ifa_name, link) > 0 && link->up)
			break;
	}
	freeifaddrs(list);
}

int netdev_address_find(uint32_t ip, struct netdev_link *ret_link, struct netdev_error *error)
{
	const struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(ip) };
	int at = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool absent = at >= 0 && bind(at, (const struct sockaddr *)&address, sizeof(address)) < 0 &&
		      errno == EADDRNOTAVAIL;
	char text[INET_ADDRSTRLEN];

	if (!absent && ret_link)
		*ret_link = (struct netdev_link) { .mtu = NETDEV_JUMBO_MTU_MAX, .up = true };
	if (!absent && ret_link && ip >> 24 != IN_LOOPBACKNET)
		read_interface_of(at, address.sin_addr.s_addr, ret_link);
	if (at >= 0)
		close(at);
	if (!absent)
		return 0;
	return netdev_fail(error, -ENODEV,
			   "[net] address %s is not an address of this host: see 'ip address'",
			   inet_ntop(AF_INET, &address.sin_addr, text, sizeof(text)));
}

int netdev_main_find(const char *text, uint32_t ip, struct netdev_error *ret_error)
{
	return strcmp(text, "udp:") == 0 ? netdev_address_find(ip, NULL, ret_error)
					 : netdev_device_find(text, ret_error);
}

const char *netdev_device_path(const char *text, enum port_xdp xdp)
{
	static const char *const paths[] = {
		[NETDEV_MEMIF] = "shared-memory", [NETDEV_MEMIF_SERVER] = "shared-memory",
		[NETDEV_AF_PACKET_IF] = "kernel", [NETDEV_AF_XDP_IF] = "partial-bypass",
		[NETDEV_PCI_NIC] = "bypass",	  [NETDEV_VMBUS_NIC] = "bypass",
		[NETDEV_UDP] = "kernel",
	};
	struct netdev_device device;
	struct netdev_error error;

	if (netdev_device_parse(text, &device, &error) < 0)
		return "unknown";
	return device.kind == NETDEV_AF_XDP_IF && xdp < PORT_XDP_NATIVE ? "kernel"
									: paths[device.kind];
}

int netdev_interface_check(const struct netdev_device *device, struct netdev_error *error)
{
	int r = interface_find(device, error);

	if (r == 0 && device->kind == NETDEV_AF_XDP_IF)
		r = netdev_ethtool_check_xdp(device->name, error);
	if (r < 0)
		return r;
	int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

	if (fd < 0 && errno == EPERM)
		return netdev_fail(error, -EPERM,
				   "no permission to open '%s': run as root or with CAP_NET_RAW",
				   device->name);
	if (fd >= 0)
		close(fd);
	return 0;
}

int netdev_forwarding_check(const char *text, uint32_t ip, struct netdev_error *error)
{
	const struct sockaddr_in node = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(ip) };
	char path[200], address[INET_ADDRSTRLEN];
	struct netdev_device device;

	if (netdev_device_parse(text, &device, error) < 0 || device.kind != NETDEV_AF_PACKET_IF)
		return 0;
	snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/forwarding", device.name);
	FILE *f = fopen(path, "re");
	int at = f && fgetc(f) == '1' ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
	/* This sends nothing, and fails unless the kernel has a usable route. */
	bool routed = at >= 0 && connect(at, (const struct sockaddr *)&node, sizeof(node)) == 0;

	if (f)
		fclose(f);
	if (at >= 0)
		close(at);
	if (!routed)
		return 0;
	return netdev_fail(
		error, -ELOOP,
		"IP forwarding is enabled on %s, so the kernel also routes the packets for this "
		"node, unless a firewall drops them: run 'ip route add blackhole %s'",
		device.name, inet_ntop(AF_INET, &node.sin_addr, address, sizeof(address)));
}

int netdev_interface_read(int at, const char *name, struct netdev_link *ret_link)
{
	struct netdev_link link = { 0 };
	struct ifreq request = { 0 };

	if (strlen(name) >= sizeof(request.ifr_name))
		return -ENODEV;
	memcpy(request.ifr_name, name, strlen(name));
	if (ioctl(at, SIOCGIFFLAGS, &request) < 0)
		return -ENODEV;
	link.up = (request.ifr_flags & IFF_UP) && (request.ifr_flags & IFF_RUNNING);
	if (ioctl(at, SIOCGIFHWADDR, &request) < 0)
		return -ENODEV;
	memcpy(link.mac, request.ifr_hwaddr.sa_data, sizeof(link.mac));
	if (ioctl(at, SIOCGIFMTU, &request) < 0)
		return -ENODEV;
	link.mtu = (uint16_t)min_u64((uint64_t)request.ifr_mtu, NETDEV_JUMBO_MTU_MAX);
	if (ioctl(at, SIOCGIFINDEX, &request) < 0)
		return -ENODEV;
	*ret_link = link;
	return request.ifr_ifindex;
}

void netdev_interface_raise(int at, const char *name)
{
	struct ifreq request = { 0 };

	snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
	if (ioctl(at, SIOCGIFFLAGS, &request) < 0 || (request.ifr_flags & IFF_UP))
		return;
	request.ifr_flags |= IFF_UP;
	(void)ioctl(at, SIOCSIFFLAGS, &request);
}

int netdev_socket_after(int fd, int family, unsigned interface)
{
	while (++fd < DESCRIPTORS_MAX) {
		struct sockaddr_ll at = { 0 };
		socklen_t bytes = sizeof(int), at_bytes = sizeof(at);
		int found;

		if (getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &found, &bytes) != 0 || found != family)
			continue;
		if (interface == 0)
			return fd;
		if (getsockname(fd, (struct sockaddr *)&at, &at_bytes) == 0 &&
		    at.sll_ifindex == (int)interface)
			return fd;
	}
	return -1;
}
