/* SPDX-License-Identifier: Apache-2.0 */
/* The machine's hardware, without serial numbers, addresses or its name. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "perf/qualify/qualify.h"
#include "perf/qualify/sysfs.h"

/* Returns the value of the first line "NAME: VALUE" of a file in /proc, or "". */
static struct sysfs_line proc_field(const struct qualify *q, const char *file, const char *name)
{
	struct sysfs_line line, value = { "" };
	size_t bytes = strlen(name);

	snprintf(line.text, sizeof(line.text), "%s/proc/%s", q->root, file);
	FILE *f = fopen(line.text, "re");

	if (!f)
		return value;
	while (!value.text[0] && fgets(line.text, sizeof(line.text), f))
		if (strncmp(line.text, name, bytes) == 0)
			(void)sscanf(line.text + bytes, " : %255[^\n]", value.text);
	fclose(f);
	return value;
}

/* An arm64 kernel reports only the numbers of the vendor and the core. */
static json_t *cpu_model(const struct qualify *q)
{
	struct sysfs_line model = proc_field(q, "cpuinfo", "model name");
	struct sysfs_line part = proc_field(q, "cpuinfo", "CPU part");

	if (model.text[0] || !part.text[0])
		return json_string(model.text);
	return json_sprintf("Arm implementer %s, part %s",
			    proc_field(q, "cpuinfo", "CPU implementer").text, part.text);
}

static json_t *system_model(const struct qualify *q)
{
	struct sysfs_line model = sysfs_read("%s/sys/class/dmi/id/product_name", q->root);

	if (model.text[0])
		return json_sprintf("%s %s",
				    sysfs_read("%s/sys/class/dmi/id/sys_vendor", q->root).text,
				    model.text);
	model = sysfs_read("%s/sys/firmware/devicetree/base/model", q->root);
	return model.text[0] ? json_string(model.text) : NULL;
}

static int count_online(const struct qualify *q, const char *kind)
{
	cpu_set_t set;

	sysfs_cpus(sysfs_read("%s/sys/devices/system/%s/online", q->root, kind).text, &set);
	return CPU_COUNT(&set) > 0 ? CPU_COUNT(&set) : 1;
}

static json_t *describe_nic(const struct qualify *q, const struct nic *n)
{
	struct sysfs_line vendor =
		sysfs_read("%s/sys/bus/pci/devices/%s/vendor", q->root, n->address);
	struct sysfs_line device =
		sysfs_read("%s/sys/bus/pci/devices/%s/device", q->root, n->address);
	char speed[40] = "";

	if (n->speed_mbits > 0)
		snprintf(speed, sizeof(speed), ", %lld Mbit/s", (long long)n->speed_mbits);
	if (!vendor.text[0])
		return json_sprintf("%s%s", n->kernel, speed);
	return json_sprintf("%s [%04lx:%04lx] %s%s", n->address, strtoul(vendor.text, NULL, 16),
			    strtoul(device.text, NULL, 16), n->kernel, speed);
}

static int64_t interface_speed(const struct qualify *q, const char *name)
{
	return strtol(sysfs_read("%s/sys/class/net/%s/speed", q->root, name).text, NULL, 10);
}

/* With udp:, the node's address determines the interface. */
static int64_t socket_speed(const struct qualify *q)
{
	const char *address =
		json_string_value(json_object_get(json_object_get(q->status, "node"), "address"));
	struct ifaddrs *all;
	struct sockaddr_in own;
	int64_t speed = 0;

	if (!address || getifaddrs(&all) < 0)
		return 0;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET)
			continue;
		memcpy(&own, i->ifa_addr, sizeof(own));
		if (own.sin_addr.s_addr == inet_addr(address))
			speed = interface_speed(q, i->ifa_name);
	}
	freeifaddrs(all);
	return speed;
}

static void add_nics(struct qualify *q)
{
	const char *name = strchr(q->config->net_device, ':') + 1;
	int64_t speed = name[0] ? interface_speed(q, name) : socket_speed(q);
	static struct nic nics[NIC_PORTS_MAX];
	uint32_t count = nic_scan(q->root, nics);
	json_t *list = json_array();

	for (const struct nic *n = nics; n < nics + count; n++) {
		json_array_append_new(list, describe_nic(q, n));
		if (name[0] && strcasecmp(n->address, name) == 0)
			speed = n->speed_mbits;
	}
	json_object_set_new(q->inventory, "nics", list);
	if (speed > 0)
		json_object_set_new(q->inventory, "link_mbit_s", json_integer(speed));
}

void qualify_inventory(struct qualify *q)
{
	struct utsname host;

	must(uname(&host) == 0);
	q->inventory = json_pack(
		"{s:o?, s:o?, s:i, s:i, s:I, s:o?, s:[]}", "system", system_model(q), "cpu",
		cpu_model(q), "cpus", count_online(q, "cpu"), "numa_nodes", count_online(q, "node"),
		"memory_mib", strtoll(proc_field(q, "meminfo", "MemTotal").text, NULL, 10) / 1024,
		"kernel", json_sprintf("%s %s", host.release, host.machine), "disks");
	add_nics(q);
}

void qualify_inventory_disk(struct qualify *q, const char *disk)
{
	struct sysfs_line model = sysfs_read("%s/device/model", disk);
	int bytes = (int)strlen(model.text);

	while (bytes > 0 && model.text[bytes - 1] == ' ')
		bytes--;
	json_array_append_new(
		json_object_get(q->inventory, "disks"),
		json_sprintf("%s: %.*s%s%.0f GB", basename(disk), bytes, model.text,
			     bytes ? ", " : "",
			     strtod(sysfs_read("%s/size", disk).text, NULL) * 512e-9));
}
