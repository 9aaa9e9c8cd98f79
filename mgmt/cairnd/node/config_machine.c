/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/config_machine.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "dataplane/port/hugepage.h"
#include "dataplane/port/netdev_device.h"
#include "mgmt/cairnd/node/resources.h"
#include "mgmt/common/config_keys.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/pages.h"
#include "mgmt/common/streams.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/os/file.h"
#include "storage/superblock.h"

#define PAGES_SYSCTL "/proc/sys/vm/nr_hugepages"

static bool is_missing(const char *device)
{
	struct netdev_error error;

	return netdev_device_find(device, &error) == -ENODEV;
}

/* Without its main port, the dataplane would wait. One member of a bond is enough. */
static int check_port(const struct config_check *k)
{
	const char *device = k->c->net_device, *name = strchr(device, ':') + 1;
	struct netdev_device parsed;
	struct netdev_error error;

	if (k->c->net_bond_device[0] != 0 && is_missing(device) &&
	    !is_missing(k->c->net_bond_device))
		return 0;
	if (netdev_main_find(device, k->c->net_address.ip, &error) == 0) {
		if (strncmp(device, "af_", 3) != 0 ||
		    netdev_device_parse(device, &parsed, &error) < 0 ||
		    netdev_interface_check(&parsed, &error) == 0)
			return 0;
		config_check_fail(k, "net.device", PROBLEM_NIC_UNUSABLE, "\"device\" = \"%s\": %s",
				  device, error.text);
		if (error.code == -ENOTSUP)
			return problem_cure(k->p, "choose one of the devices in the message");
		return problem_cure(k->p,
				    "run the check and start the node as the user that cairnd "
				    "normally runs as");
	}
	config_check_fail(k, "net.device", PROBLEM_NIC_UNUSABLE, "\"device\" = \"%s\": %s", device,
			  error.text);
	if (config_is_udp(k->c))
		return problem_cure(k->p, "set [net] address to one of this host's addresses");
	if (strncmp(device, "pci:", 4) == 0)
		return problem_cure(k->p,
				    "use pci:DDDD:BB:DD.F with the address from 'lspci -D', and "
				    "see what 'cairnctl nic list' needs for vfio-pci");
	if (strncmp(device, "af_", 3) == 0 && strlen(name) >= IFNAMSIZ)
		return problem_cure(k->p, "use an interface name of at most %u bytes",
				    IFNAMSIZ - 1u);
	return -EINVAL;
}

/* Reports the first bond member or cable port that is missing or, without `missing`, unusable. */
static int find_bad_port(const struct config_check *k, bool missing)
{
	static const char *const keys[] = { "net.device", "net.bond_device" };
	const struct config *c = k->c;
	const char *const members[] = { c->net_device, c->net_bond_device };
	struct netdev_error error;

	for (size_t i = 0; i < ARRAY_LEN(members) && c->net_bond_device[0] != 0; i++)
		if (netdev_device_find(members[i], &error) < 0 &&
		    (error.code == -ENODEV) == missing)
			return config_check_fail(k, keys[i], PROBLEM_NIC_UNUSABLE,
						 "bond member \"%s\": %s", members[i], error.text);
	for (const struct config_peer *peer = c->peer; peer < c->peer + c->peer_count; peer++)
		if (peer->device[0] != 0 && netdev_device_find(peer->device, &error) < 0 &&
		    (error.code == -ENODEV) == missing)
			return problem_set(k->p, PROBLEM_NIC_UNUSABLE,
					   "%s:%u:%u: [[peer]] device \"%s\": %s", k->file,
					   peer->pos.line, peer->pos.column, peer->device,
					   error.text);
	return 0;
}

static int check_extra_ports(const struct config_check *k)
{
	return find_bad_port(k, false);
}

/* An NVIDIA NIC keeps its kernel interface, which receives nothing while DPDK uses the NIC. */
static bool takes_address(const struct config *c, const char *text, const char *interface,
			  uint32_t ip)
{
	char path[200], port[16];
	struct netdev_device device;
	struct netdev_error error;

	if (netdev_device_parse(text, &device, &error) < 0)
		return false;
	if (device.kind == NETDEV_AF_XDP_IF)
		return ip == c->net_address.ip && strcmp(device.name, interface) == 0;
	if (!netdev_nic_uses_verbs(&device))
		return false;
	snprintf(path, sizeof(path), "/sys/bus/pci/devices/%s/net/%s/dev_port", device.name,
		 interface);
	file_read_line(path, port, sizeof(port));
	return port[0] && strtoul(port, NULL, 10) + 1 == device.id;
}

static int check_host_addresses(const struct config_check *k)
{
	const char *devices[CONFIG_DEVICES_MAX];
	uint32_t count = config_devices(k->c, devices);
	struct ifaddrs *all;
	char text[16];
	int rc = 0;

	if (getifaddrs(&all) < 0)
		return 0;
	for (const struct ifaddrs *a = all; a && rc == 0; a = a->ifa_next) {
		const struct sockaddr_in *in = (const void *)a->ifa_addr;

		for (uint32_t i = 0; in && in->sin_family == AF_INET && i < count; i++)
			if (takes_address(k->c, devices[i], a->ifa_name,
					  ntohl(in->sin_addr.s_addr)))
				rc = config_check_fail(
					k, "net.device", PROBLEM_NIC_UNUSABLE,
					"%s would cut off the host's address %s on %s", devices[i],
					config_ip_text(ntohl(in->sin_addr.s_addr), text),
					a->ifa_name);
	}
	freeifaddrs(all);
	return rc == 0 ? 0
		       : problem_cure(k->p,
				      "use af_xdp: with an unused [net] address, or remove the "
				      "address from the interface");
}

bool config_machine_cuts_off_host(const struct config *c, const char *name, struct problem *p)
{
	return check_host_addresses(&(struct config_check) { c, name, p }) < 0;
}

bool config_machine_lacks_port(const struct config *c, const char *name, struct problem *p)
{
	if (find_bad_port(&(struct config_check) { c, name, p }, true) == 0)
		return false;
	problem_cure(
		p, "restore the port or correct its name; until then, the node starts without it");
	return true;
}

static int check_cores(const struct config_check *k)
{
	const struct config_cores *cores = &k->c->cpu_cores;
	cpu_set_t usable;

	if (cores->count == 0 || !machine_cores(&usable))
		return 0;
	for (uint32_t i = 0; i < cores->count; i++) {
		if (CPU_ISSET(cores->core[i], &usable))
			continue;
		config_check_fail(k, "cpu.cores", PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"cores\" lists core %u, which this machine does not have or "
				  "this process may not use",
				  cores->core[i]);
		return problem_cure(k->p,
				    "run 'lscpu' to list the cores, which are numbered from 0");
	}
	return 0;
}

static int check_memory(const struct config_check *k)
{
	const struct config *c = k->c;
	uint64_t wanted = footprint_of_local(c).total;
	uint64_t there = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

	if (wanted <= there || c->node_witness)
		return 0;
	return config_check_fail(k, "memory.value_bytes", PROBLEM_NO_MEMORY,
				 "\"value_bytes\" and \"keys_max\" need at least %llu MiB, but "
				 "this machine has %llu MiB",
				 (unsigned long long)(wanted >> 20),
				 (unsigned long long)(there >> 20));
}

static uint64_t reserved_pages(void)
{
	char line[32];

	file_read_line(PAGES_SYSCTL, line, sizeof(line));
	return strtoull(line, NULL, 10);
}

static bool has_run(const struct config *c)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct superblock sb;

	config_stream_path(c, 0, path);
	return streams_superblock(path, &sb) && sb.incarnation != 0;
}

/* Huge pages do not count towards a control group's limit. */
static int compare_with_limit(const struct config_check *k, uint64_t wanted)
{
	const struct config *c = k->c;
	uint64_t limit = machine_memory_limit("");

	if (c->memory_hugepages == CONFIG_HUGEPAGES_AUTO)
		wanted -= min_u64(wanted, reserved_pages() * hugepage_default_bytes(""));
	if (wanted <= limit)
		return 0;
	config_check_fail(k, "memory.value_bytes", PROBLEM_NO_MEMORY,
			  "the node needs at least %llu MiB, but the memory limit of its control "
			  "group is %llu MiB",
			  (unsigned long long)(wanted >> 20), (unsigned long long)(limit >> 20));
	return problem_cure(k->p,
			    "raise the limit of the container or service, or lower [memory] "
			    "keys_max and value_bytes");
}

/* As in node_memory_divide, a node that has run needs only its stores and tables to start. */
static int check_memory_limit(const struct config_check *k)
{
	struct footprint f = footprint_of_local(k->c);

	return compare_with_limit(k, has_run(k->c) ? f.stores + f.tables : f.total);
}

bool config_machine_lacks_memory(const struct config *c, const char *name, struct problem *p)
{
	uint64_t total = footprint_of_local(c).total;

	return compare_with_limit(&(struct config_check) { c, name, p }, total) < 0 ||
	       resources_exceed_limit(c, total, p);
}

bool config_machine_lacks_cpu(const struct config *c, struct problem *p)
{
	uint64_t quota = machine_cpu_quota(""), wanted = c->cpu_workers * MACHINE_ONE_CPU;

	/* Spinning workers use their whole share, and leave nothing for the other threads. */
	if (quota > wanted || (quota == wanted && c->cpu_idle != CONFIG_IDLE_SPIN))
		return false;
	problem_set(p, PROBLEM_SHORT_OF_CPU,
		    "[cpu] workers = %u, but the control group's limit is %.2f CPUs; the kernel "
		    "will pause the node whenever it reaches that limit",
		    (unsigned)c->cpu_workers, (double)quota / MACHINE_ONE_CPU);
	problem_cure(p, "remove the CPU limit, raise it to %u, or use fewer workers",
		     (unsigned)c->cpu_workers + 1);
	return true;
}

/* A log that is there grows if there is room, and else does without. */
static int check_room(const struct config_check *k)
{
	const struct config *c = k->c;
	bool must_spill = c->storage_spill && !config_is_default(c, &c->storage_spill);
	uint64_t logs = c->storage_wal_bytes * c->cpu_workers;
	uint64_t wanted = must_spill ? footprint_disk_bytes(c) : logs, there;
	char path[CONFIG_PATH_BYTES + 32];
	struct statvfs disk;

	config_stream_path(c, 0, path);
	if (access(path, F_OK) == 0 || statvfs(c->node_data, &disk) < 0)
		return 0;
	there = (uint64_t)disk.f_bavail * disk.f_frsize;
	if (wanted <= there)
		return 0;
	return config_check_fail(k, "storage.wal_bytes", PROBLEM_DISK_FULL,
				 "the logs%s need %llu MiB, but %s has only %llu MiB free",
				 must_spill ? " and spill files" : "",
				 (unsigned long long)(wanted >> 20), c->node_data,
				 (unsigned long long)(there >> 20));
}

static int check_data(const struct config_check *k)
{
	const char *data = k->c->node_data;

	if (data[0] != '/') {
		config_check_fail(k, "node.data", PROBLEM_DATA_UNUSABLE,
				  "\"data\" = \"%s\" is a relative path", data);
		return problem_cure(k->p, "use an absolute path");
	}
	if (access(data, F_OK) < 0 || access(data, R_OK | W_OK | X_OK) == 0)
		return 0;
	return config_check_fail(k, "node.data", PROBLEM_DATA_UNUSABLE, "\"data\" = \"%s\": %s",
				 data, strerror(errno));
}

/* folder_of: cuts the last part of a path off: "/run/cairn" of "/run/cairn/node0". */
static void folder_of(char *path)
{
	char *slash = strrchr(path, '/');

	if (!slash)
		snprintf(path, 2, ".");
	else
		slash[slash == path] = 0;
}

/* cairnd makes the runtime folder, and those above it. */
static int check_runtime(const struct config_check *k)
{
	char path[CONFIG_PATH_BYTES];
	struct stat st;

	snprintf(path, sizeof(path), "%s", k->c->node_runtime);
	while (stat(path, &st) < 0 && errno == ENOENT && strcmp(path, ".") != 0 && path[1])
		folder_of(path);
	if (access(path, W_OK | X_OK) == 0 && stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return 0;
	return config_check_fail(
		k, "node.runtime", PROBLEM_RUNTIME_UNUSABLE,
		"\"runtime\" = \"%s\": %s is not a directory that this user can write to",
		k->c->node_runtime, path);
}

/* Nobody makes the folder of a socket that is elsewhere. */
static int check_socket(const struct config_check *k)
{
	const struct config *c = k->c;
	char path[sizeof(c->control_socket)];

	snprintf(path, sizeof(path), "%s", c->control_socket);
	folder_of(path);
	if (strcmp(path, c->node_runtime) == 0 || access(path, W_OK | X_OK) == 0)
		return 0;
	config_check_fail(k, "control.socket", PROBLEM_RUNTIME_UNUSABLE,
			  "\"socket\" = \"%s\": %s: %s", c->control_socket, path, strerror(errno));
	return problem_cure(k->p,
			    "create the directory %s and make it writable by this user, or remove "
			    "[control] socket",
			    path);
}

/* A folder that is not formatted yet is none of another node; damage is what verify finds. */
static int check_owner(const struct config_check *k)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct superblock sb;
	int rc = 0;

	for (uint16_t i = 0; rc == 0 && i < k->c->cpu_workers; i++) {
		config_stream_path(k->c, i, path);
		if (!streams_superblock(path, &sb))
			continue;
		rc = config_owns_log(k->c, &sb, i, path, k->p);
		if (rc == 0)
			rc = streams_can_change(path, &sb, k->c->cpu_workers, k->p);
	}
	return rc;
}

static int check_keys(const struct config_check *k)
{
	static struct keyring keys;

	return k->c->cluster_keys[0] ? key_file_load(k->c->cluster_keys, &keys, k->p) : 0;
}

int config_machine(const struct config *c, const char *name, struct problem *p)
{
	static const config_rule rules[] = {
		check_keys,   check_data,	  check_owner,	     check_runtime,
		check_socket, check_port,	  check_extra_ports, check_cores,
		check_memory, check_memory_limit, check_room,	     check_host_addresses,
	};
	return config_check_all(&(struct config_check) { c, name, p }, rules, ARRAY_LEN(rules));
}

bool config_machine_is_home(const struct config *c)
{
	return access(c->node_data, F_OK) == 0;
}

uint32_t config_machine_shards(uint32_t cpus)
{
	uint32_t shards = CONFIG_SHARDS_DEFAULT;

	/* Half of the CPUs remain for clients, the gateway and the kernel. */
	while (shards < WORKERS_MAX && shards < cpus / 2)
		shards *= 2;
	return shards;
}

uint32_t config_machine_shard_advice(const struct config *c, uint32_t cpus)
{
	uint32_t shards = config_machine_shards((uint32_t)max_u64(cpus, 2 * c->cpu_workers));
	char path[CONFIG_PATH_BYTES + 32];

	config_stream_path(c, 0, path);
	if (c->cluster_shards != 0 || c->node_witness || access(path, F_OK) == 0)
		return 0;
	return shards > CONFIG_SHARDS_DEFAULT ? shards : 0;
}

bool config_machine_lacks_pages(const struct config *c, struct problem *p)
{
	uint64_t wanted = pages_needed(c, hugepage_default_bytes(""));
	unsigned long long there = reserved_pages();

	if (there >= wanted)
		return false;
	problem_set(p, PROBLEM_NO_HUGEPAGES,
		    "%llu huge pages are reserved but this node needs %llu; without them, it uses "
		    "slower "
		    "normal pages, and the cluster status will be WARNINGS",
		    there, (unsigned long long)wanted);
	config_machine_cure_pages(c, p);
	return true;
}

void config_machine_cure_pages(const struct config *c, struct problem *p)
{
	if (access(PAGES_SYSCTL, F_OK) < 0) {
		problem_cure(p,
			     "this kernel has no huge pages; set [memory] hugepages = \"never\"");
		return;
	}
	problem_cure(
		p,
		"cairn.service reserves them whenever the node starts, if enough memory is free. "
		"Without that service, run 'sysctl vm.nr_hugepages=%llu' and restart the node. To "
		"accept slower memory instead, set [memory] hugepages = \"never\"",
		(unsigned long long)pages_needed(c, hugepage_default_bytes("")));
}
