/* SPDX-License-Identifier: Apache-2.0 */
/* Finds or creates the DPDK device of a port. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include <rte_bus_vdev.h>
#include <rte_ethdev.h>
#include <rte_version.h>

#include "dataplane/port/netdev_eal.h"
#include "dataplane/port/netdev_log.h"
#include "dataplane/port/netdev_plan.h"
#include "dataplane/port/netdev_priv.h"
#include "dataplane/port/netdev_setup.h"

#define STANDARD_BUFFER_BYTES 2048u

/* With an odd number of cache lines, the frames of a burst fall into different cache sets. */
#define MEMIF_BUFFER_BYTES 1600u
_Static_assert(MEMIF_BUFFER_BYTES >= NETDEV_FRAME_MAX + 4, "a frame and its VLAN tag fit");

static uint32_t buffer_bytes(void)
{
	return netdev_process.jumbo_mtu != 0 ? NETDEV_JUMBO_BUFFER_BYTES : STANDARD_BUFFER_BYTES;
}

static void device_name(const struct port *port, uint16_t pair, char name[RTE_DEV_NAME_MAX_LEN])
{
	static const char *const drivers[] = { "net_memif", "net_memif", "net_af_packet",
					       "net_af_xdp" };

	snprintf(name, RTE_DEV_NAME_MAX_LEN, "%s%u.%u", drivers[port->device.kind], port->number,
		 pair);
}

static void device_arguments(const struct port *port, uint16_t pair, char *args, size_t size)
{
	static const uint8_t none[6];
	const struct netdev_dpdk_port *wanted = &port->wanted;
	const struct netdev_device *device = &port->device;
	const uint8_t *m = wanted->mac;
	size_t used = 0;
	uint32_t log2 = 10;

	switch (device->kind) {
	case NETDEV_MEMIF:
	case NETDEV_MEMIF_SERVER:
		if (wanted->descriptors)
			log2 = 31u - (uint32_t)__builtin_clz(wanted->descriptors);
		used = (size_t)snprintf(
			args, size, "role=%s,id=%u,socket=%s,socket-abstract=yes,rsize=%u,bsize=%u",
			device->kind == NETDEV_MEMIF ? "client" : "server", device->id,
			device->name, log2,
			netdev_process.jumbo_mtu != 0 ? buffer_bytes() : MEMIF_BUFFER_BYTES);
		if (memcmp(m, none, sizeof(none)) != 0)
			snprintf(args + used, size - used, ",mac=%02x:%02x:%02x:%02x:%02x:%02x",
				 m[0], m[1], m[2], m[3], m[4], m[5]);
		break;
	case NETDEV_AF_PACKET_IF:
		snprintf(args, size, "iface=%s,qpairs=%u", device->name, wanted->queue_count);
		break;
	case NETDEV_AF_XDP_IF:
		snprintf(args, size, "iface=%s,start_queue=%u,queue_count=1", device->name, pair);
		break;
	case NETDEV_PCI_NIC:
	case NETDEV_VMBUS_NIC:
	case NETDEV_UDP:
		args[0] = 0;
		break;
	}
}

/* Packet rings are locked in memory. If RLIMIT_MEMLOCK forbids large ones, small ones are used. */
static int packet_probe(struct port *port, const char *name, const char *args)
{
	bool jumbo = netdev_process.jumbo_mtu != 0;
	const uint32_t frames[] = { port->queue_count < 4 ? 4096 : 2048, 512 };
	/* The driver assumes that frames fill a block exactly, and a block consists of pages. */
	uint32_t block_bytes = (uint32_t)getpagesize() * (buffer_bytes() / 1024);
	char sized[NETDEV_ARGS_BYTES + 64];
	int r = -1;

	for (size_t i = 0; r != 0 && i < ARRAY_LEN(frames); i++) {
		uint32_t count = jumbo ? frames[i] / 4 : frames[i];

		for (uint16_t q = 0; q < port->queue_count; q++)
			port->packet[q] = (struct packet_ring) { .frame_bytes = buffer_bytes(),
								 .frame_count = count };
		snprintf(sized, sizeof(sized), "%s,blocksz=%u,framesz=%u,framecnt=%u", args,
			 block_bytes, buffer_bytes(), count);
		r = rte_vdev_init(name, sized);
	}
	return r;
}

#define REASON_BYTES (NETDEV_LOG_BYTES + NETDEV_ARGS_BYTES + 64)

/* Adds the user's arguments to a driver's message. Most drivers reject an unknown one silently. */
static const char *explain(const char *driver, const char *message, char out[REASON_BYTES])
{
	char args[NETDEV_ARGS_BYTES] = "";

	netdev_plan_add_arguments(args, netdev_process.driver_args, driver);
	if (!args[0])
		return message;
	bool is_silent = strcmp(message, NETDEV_LOG_NO_REASON) == 0;

	snprintf(out, REASON_BYTES, "the driver may reject '%s' in [net] driver_args%s%s", args + 1,
		 is_silent ? "" : ": ", is_silent ? "" : message);
	return out;
}

static int find_nic(const struct netdev_device *nic, uint16_t *ret_device,
		    struct netdev_error *error)
{
	const char *driver = netdev_eal_driver(nic);
	char said[NETDEV_LOG_BYTES], reason[REASON_BYTES];

	if (netdev_setup_find(nic, ret_device))
		return 0;
	if (!driver)
		return netdev_fail(error, -EIO, "this build (%s) has no driver for NIC %s",
				   rte_version(), nic->name);
	return netdev_fail(error, -EIO, "the %s driver cannot initialise NIC %s: %s", driver,
			   nic->name,
			   explain(driver, netdev_log_probe_failure(nic->name, said), reason));
}

int netdev_dpdk_check(const char *device, struct netdev_error *ret_error)
{
	struct netdev_device nic;
	uint16_t unused;
	int r = netdev_device_parse(device, &nic, ret_error);

	if (r < 0 || (nic.kind != NETDEV_PCI_NIC && nic.kind != NETDEV_VMBUS_NIC))
		return r;
	return find_nic(&nic, &unused, ret_error);
}

int netdev_port_probe(struct port *port, uint16_t pair, uint16_t *ret_device,
		      struct netdev_error *error)
{
	const struct netdev_device *device = &port->device;
	char name[RTE_DEV_NAME_MAX_LEN], args[NETDEV_ARGS_BYTES], said[NETDEV_LOG_BYTES];
	char reason[REASON_BYTES];
	int r = 0;

	netdev_log_clear();
	if (port->wanted.bond != NETDEV_BOND_NONE) {
		r = netdev_bond_create(&port->bond, &port->wanted, error);
		*ret_device = port->bond.device;
		return r;
	}
	if (port_is_nic(port))
		return find_nic(device, ret_device, error);
	device_name(port, pair, name);
	device_arguments(port, pair, args, sizeof(args));
	netdev_plan_add_arguments(args, netdev_process.driver_args, netdev_eal_driver(device));
	r = device->kind == NETDEV_AF_PACKET_IF ? packet_probe(port, name, args)
						: rte_vdev_init(name, args);
	if (r < 0 && device->kind == NETDEV_MEMIF_SERVER && strstr(netdev_log_last(said), "in use"))
		return netdev_fail(error, -EBUSY,
				   "the memif socket '%s' is in use: stop the other switch or "
				   "choose another name",
				   device->name);
	if (r < 0 || rte_eth_dev_get_port_by_name(name, ret_device) != 0)
		return netdev_fail(
			error, -EIO, "cannot open %s: %s", port->text,
			explain(netdev_eal_driver(device), netdev_log_last(said), reason));
	return 0;
}

void netdev_port_remove(const struct port *port)
{
	char name[RTE_DEV_NAME_MAX_LEN];

	device_name(port, 0, name);
	(void)rte_vdev_uninit(name);
}
