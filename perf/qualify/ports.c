/* SPDX-License-Identifier: Apache-2.0 */
/* Drivers, links and queues of the main port and of any direct cables. */
#include <stdlib.h>

#include "dataplane/port/udp_socket.h"
#include "mgmt/cairnctl/nic/nic.h"
#include "perf/qualify/cpus.h"
#include "perf/qualify/sysfs.h"

#define MTU_MIN	   1460
#define LAYERS_MAX 4u /* of bridges, bonds and VLANs */

struct port {
	struct qualify *q;
	const char *device;
	struct nic nics[NIC_PORTS_MAX];
	uint32_t nic_count;
};

static const struct nic *find_nic(const struct port *p, const char *name)
{
	for (const struct nic *n = p->nics; n < p->nics + p->nic_count; n++)
		if (strcasecmp(n->address, name) == 0 || strcmp(n->interface, name) == 0)
			return n;
	return NULL;
}

static void check_queues(const struct port *p, const struct nic *nic)
{
	unsigned workers = (unsigned)p->q->config->cpu_workers;

	qualify_add(p->q, "queues", "receive queues of %s: %u; workers: %u", nic->interface,
		    nic->queues, workers);
	if (nic->queues < workers)
		qualify_flag(p->q, QUALIFY_WARNING, "ethtool -L %s combined %u", nic->interface,
			     workers);
}

static void check_link(struct qualify *q, const char *name, enum qualify_result if_down)
{
	long mtu = strtol(sysfs_read("%s/sys/class/net/%s/mtu", q->root, name).text, NULL, 10);
	long speed = strtol(sysfs_read("%s/sys/class/net/%s/speed", q->root, name).text, NULL, 10);
	bool up = strcmp(sysfs_read("%s/sys/class/net/%s/carrier", q->root, name).text, "1") == 0;

	qualify_add(q, "link", "%s is %s, with MTU %ld", name, up ? "up" : "down", mtu);
	if (!up)
		qualify_flag(q, if_down, "check the cable, and run: ip link set %s up", name);
	else if (mtu < MTU_MIN)
		qualify_flag(q, QUALIFY_WARNING, "ip link set %s mtu 1500", name);
	else if (speed > 0 && speed < 1000)
		qualify_flag(
			q, QUALIFY_WARNING,
			"the link runs at only %ld Mbit/s; check the cable and the switch port",
			speed);
}

/* Check a kernel interface and those below it, such as the members of a bond. */
static void check_interface(const struct port *p, const char *name, unsigned depth)
{
	glob_t lower = sysfs_glob("%s/sys/class/net/%s/lower_*", p->q->root, name);
	const struct nic *nic = find_nic(p, name);

	check_link(p->q, name, depth == 0 ? QUALIFY_FAILED : QUALIFY_WARNING);
	if (nic) {
		check_queues(p, nic);
		cpus_check_numa(p->q, name, nic->numa);
	}
	for (size_t i = 0; i < lower.gl_pathc && depth < LAYERS_MAX; i++)
		check_interface(p, basename(lower.gl_pathv[i]) + strlen("lower_"), depth + 1);
	globfree(&lower);
}

static void check_kernel_port(const struct port *p, const char *name)
{
	const struct nic *nic = find_nic(p, name);

	qualify_add(p->q, "nic", "%s passes through the kernel (%s)", p->device,
		    nic ? nic->kernel : "virtual interface");
	if (string_starts_with(p->device, "af_packet"))
		qualify_flag(p->q, QUALIFY_WARNING, "for lower latency, %s; see cairnctl nic list",
			     nic && nic->dpdk && !nic->carries[0]
				     ? "let DPDK drive this NIC"
				     : "use af_xdp, or a dedicated NIC that DPDK supports");
	check_interface(p, name, 0);
}

/* Only the running node knows the link and the queues of a NIC that DPDK drives. */
static void check_dpdk_port(const struct port *p)
{
	const json_t *ports = json_object_get(p->q->status, "ports");
	int workers = (int)p->q->config->cpu_workers, queues;
	const char *device, *link;

	for (size_t i = 0; i < json_array_size(ports); i++) {
		if (json_unpack(json_array_get(ports, i), "{s:s, s:s, s:i}", "device", &device,
				"link", &link, "queues", &queues) < 0 ||
		    strcmp(device, p->device) != 0)
			continue;
		qualify_add(p->q, "link", "%s is %s", device, link);
		if (strcmp(link, "up") != 0 && strcmp(link, "standby") != 0)
			qualify_flag(p->q, QUALIFY_FAILED,
				     "check the cable; see cairnctl nic status");
		qualify_add(p->q, "queues", "queues of %s: %d; workers: %d", device, queues,
			    workers);
		if (queues < workers)
			qualify_flag(p->q, QUALIFY_WARNING,
				     "lower [cpu] workers, or use a NIC with more queues");
		return;
	}
	qualify_add(p->q, "queues", "the link and queues of %s are unknown", p->device);
	qualify_flag(p->q, QUALIFY_SKIPPED, "repeat with the node running");
}

static void check_bypass_port(const struct port *p, const struct nic *nic)
{
	struct qualify *q = p->q;
	bool ready = true;

	for (const struct nic_lack *l = nic->lack; l < nic->lack + nic->lack_count; l++) {
		/* A running node has already taken its huge pages. */
		if (q->status && strcmp(l->what, "huge pages") == 0)
			continue;
		qualify_add(q, "nic", "%s needs %s", p->device, l->what);
		qualify_flag(q, QUALIFY_FAILED, "%s", l->cure);
		ready = false;
	}
	if (ready)
		qualify_add(q, "nic", "%s bypasses the kernel (%s on %s)", p->device, nic->dpdk,
			    nic->kernel);
	check_dpdk_port(p);
	cpus_check_numa(q, p->device, nic->numa);
}

static void check_sockets(struct qualify *q)
{
	long granted = strtol(sysfs_read("%s/proc/sys/net/core/rmem_max", q->root).text, NULL, 10);

	qualify_add(q, "nic", "udp: passes through the kernel's network stack");
	qualify_flag(q, QUALIFY_WARNING,
		     "for lower latency, use a NIC that DPDK supports; see cairnctl nic list");
	if (granted <= 0)
		return;
	qualify_add(q, "buffers", "net.core.rmem_max is %ld", granted);
	if (granted < UDP_SOCKET_RECEIVE_BYTES)
		qualify_flag(q, QUALIFY_WARNING, "sysctl net.core.rmem_max=%d",
			     UDP_SOCKET_RECEIVE_BYTES);
}

static void check_port(struct port *p, const char *device)
{
	const char *name = strchr(device, ':') + 1;
	const struct nic *nic = find_nic(p, name);

	p->device = device;
	if (string_starts_with(p->device, "memif")) {
		qualify_add(p->q, "nic", "%s uses shared memory instead of a NIC", device);
	} else if (string_starts_with(p->device, "udp")) {
		check_sockets(p->q);
	} else if (string_starts_with(p->device, "af_") &&
		   sysfs_read("%s/sys/class/net/%s/mtu", p->q->root, name).text[0]) {
		check_kernel_port(p, name);
	} else if (nic && !string_starts_with(p->device, "af_")) {
		check_bypass_port(p, nic);
	} else {
		qualify_add(p->q, "nic", "%s does not exist", device);
		qualify_flag(p->q, QUALIFY_FAILED, "choose a device from cairnctl nic list");
	}
}

void qualify_ports(struct qualify *q)
{
	const struct config *c = q->config;
	static struct port p;

	p.q = q;
	p.nic_count = nic_scan(q->root, p.nics);
	check_port(&p, c->net_device);
	if (c->net_bond_device[0])
		check_port(&p, c->net_bond_device);
	for (uint32_t i = 0; i < c->peer_count; i++)
		if (c->peer[i].device[0])
			check_port(&p, c->peer[i].device);
}
