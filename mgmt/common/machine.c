/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/machine.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "replication/core/base.h"

#define LINE_BYTES  4096u
#define V1_NO_LIMIT (1ull << 62) /* cgroup v1 shows a huge number instead of "max" */

static FILE *open_file(const char *directory, const char *name)
{
	char path[PATH_MAX + 64];

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	return fopen(path, "re");
}

/* Returns the rest of the first line that starts with `label`, or "". */
static const char *read_line(const char *directory, const char *name, const char *label,
			     char line[LINE_BYTES])
{
	FILE *f = open_file(directory, name);
	bool found = false;

	while (f && !found && fgets(line, LINE_BYTES, f))
		found = strncmp(line, label, strlen(label)) == 0;
	if (f)
		fclose(f);
	return found ? line + strlen(label) : "";
}

/* Returns `otherwise` for a missing number, and for "max" and "-1". */
static uint64_t read_number(const char *directory, const char *name, const char *label,
			    uint64_t otherwise)
{
	char line[LINE_BYTES];
	const char *text = read_line(directory, name, label, line);

	text += strspn(text, " \t");
	return *text >= '0' && *text <= '9' ? strtoull(text, NULL, 10) : otherwise;
}

static bool lists(char *names, const char *name)
{
	for (const char *next; (next = strsep(&names, ","));)
		if (strcmp(next, name) == 0)
			return true;
	return false;
}

/* Finds this process's group in the v1 hierarchy of `controller`, or for "" in the v2 hierarchy. */
static void find_group(const char *root, const char *controller, char group[LINE_BYTES])
{
	FILE *f = open_file(root, "proc/self/cgroup");
	char line[LINE_BYTES];

	group[0] = 0;
	while (f && fgets(line, sizeof(line), f)) {
		char *rest = line;

		(void)strsep(&rest, ":");
		char *names = strsep(&rest, ":");

		if (rest && lists(names, controller))
			snprintf(group, LINE_BYTES, "%.*s", (int)strcspn(rest, "\n"), rest);
	}
	if (f)
		fclose(f);
}

/*
 * Returns the least result of `read` for this process's group and its ancestors. A container may
 * see its own group at the top of the hierarchy, in which case the lower directories do not exist.
 */
static uint64_t least(const char *root, const char *controller, uint64_t (*read)(const char *))
{
	char group[LINE_BYTES], directory[PATH_MAX];
	uint64_t result = MACHINE_UNLIMITED;

	find_group(root, controller, group);
	for (;;) {
		char *slash = strrchr(group, '/');

		snprintf(directory, sizeof(directory), "%.1000s/sys/fs/cgroup/%.20s%.3000s", root,
			 controller, group);
		result = min_u64(result, read(directory));
		if (!slash)
			return result;
		*slash = 0;
	}
}

static uint64_t least_of_both(const char *root, const char *controller,
			      uint64_t (*read)(const char *))
{
	return min_u64(least(root, "", read), least(root, controller, read));
}

static uint64_t group_memory_limit(const char *group)
{
	uint64_t limit =
		min_u64(read_number(group, "memory.max", "", MACHINE_UNLIMITED),
			read_number(group, "memory.limit_in_bytes", "", MACHINE_UNLIMITED));

	return limit < V1_NO_LIMIT ? limit : MACHINE_UNLIMITED;
}

/* Reads a statistic that includes the group's descendants. Only v1 has the "total_" form. */
static uint64_t memory_statistic(const char *group, const char *total_label)
{
	return read_number(group, "memory.stat", total_label,
			   read_number(group, "memory.stat", total_label + strlen("total_"), 0));
}

/* The group's usage includes caches, which the kernel evicts when the group needs the memory. */
static uint64_t group_memory_available(const char *group)
{
	uint64_t limit = group_memory_limit(group);

	if (limit == MACHINE_UNLIMITED)
		return limit;
	uint64_t used = read_number(group, "memory.current", "",
				    read_number(group, "memory.usage_in_bytes", "", 0));
	uint64_t cached = memory_statistic(group, "total_inactive_file ") +
			  memory_statistic(group, "total_active_file ") +
			  read_number(group, "memory.stat", "slab_reclaimable ", 0);

	return limit - min_u64(limit, used - min_u64(used, cached));
}

static uint64_t group_cpu_quota(const char *group)
{
	char line[LINE_BYTES];
	const char *period = strchr(read_line(group, "cpu.max", "", line), ' ');
	uint64_t period_us = period ? strtoull(period, NULL, 10)
				    : read_number(group, "cpu.cfs_period_us", "", 0);
	uint64_t quota_us = read_number(group, period ? "cpu.max" : "cpu.cfs_quota_us", "", 0);

	if (quota_us == 0 || period_us == 0)
		return MACHINE_UNLIMITED;
	return max_u64(quota_us * MACHINE_ONE_CPU / period_us, 1);
}

uint64_t machine_memory_limit(const char *root)
{
	return least_of_both(root, "memory", group_memory_limit);
}

uint64_t machine_memory_available(const char *root)
{
	uint64_t kib = read_number(root, "proc/meminfo", "MemAvailable:", 0);

	return min_u64(kib == 0 ? MACHINE_UNLIMITED : kib << 10,
		       least_of_both(root, "memory", group_memory_available));
}

static uint64_t group_memory_high(const char *group)
{
	return read_number(group, "memory.high", "", MACHINE_UNLIMITED);
}

uint64_t machine_memory_high(const char *root)
{
	return least(root, "", group_memory_high);
}

bool machine_is_short_by_limit(const char *root)
{
	return least_of_both(root, "memory", group_memory_available) <
	       read_number(root, "proc/meminfo", "MemAvailable:", MACHINE_UNLIMITED >> 10) << 10;
}

uint64_t machine_huge_bytes(const char *root)
{
	return read_number(root, "proc/meminfo", "Hugetlb:", 0) << 10;
}

uint64_t machine_idle_huge_bytes(const char *root)
{
	uint64_t pages = read_number(root, "proc/meminfo", "HugePages_Free:", 0);

	pages -= min_u64(pages, read_number(root, "proc/meminfo", "HugePages_Rsvd:", 0));
	return pages * read_number(root, "proc/meminfo", "Hugepagesize:", 0) << 10;
}

struct machine_limit machine_mapping_limit(void)
{
	struct rlimit data = { RLIM_INFINITY, 0 }, space = { RLIM_INFINITY, 0 };

	(void)getrlimit(RLIMIT_DATA, &data);
	(void)getrlimit(RLIMIT_AS, &space);
	if (data.rlim_cur < space.rlim_cur)
		return (struct machine_limit) { data.rlim_cur, "LimitDATA (ulimit -d)" };
	return (struct machine_limit) { space.rlim_cur, "LimitAS (ulimit -v)" };
}

uint64_t machine_memory_resident(const char *root, int pid)
{
	char file[32];

	snprintf(file, sizeof(file), "proc/%d/status", pid);
	return (read_number(root, file, "VmRSS:", 0) + read_number(root, file, "HugetlbPages:", 0))
	       << 10;
}

uint64_t machine_cpu_quota(const char *root)
{
	return least_of_both(root, "cpu", group_cpu_quota);
}

/* Isolated cores are missing from the inherited affinity, so ask which cores the kernel grants. */
bool machine_cores(cpu_set_t *ret_cores)
{
	cpu_set_t inherited;

	if (sched_getaffinity(0, sizeof(inherited), &inherited) < 0)
		return false;
	memset(ret_cores, 0xff, sizeof(*ret_cores));
	(void)sched_setaffinity(0, sizeof(*ret_cores), ret_cores);
	bool known = sched_getaffinity(0, sizeof(*ret_cores), ret_cores) == 0;

	(void)sched_setaffinity(0, sizeof(inherited), &inherited);
	return known;
}

uint32_t machine_cpu_count(const char *root)
{
	cpu_set_t cores;
	long count = machine_cores(&cores) ? CPU_COUNT(&cores) : sysconf(_SC_NPROCESSORS_ONLN);

	return (uint32_t)min_u64((uint64_t)count,
				 (machine_cpu_quota(root) - 1) / MACHINE_ONE_CPU + 1);
}

/* Returns whether the firmware's vendor or product name contains one of the NULL-ended names. */
static bool firmware_names(const char *root, const char *const *names)
{
	char vendor_line[LINE_BYTES], product_line[LINE_BYTES];
	const char *vendor = read_line(root, "sys/class/dmi/id/sys_vendor", "", vendor_line);
	const char *product = read_line(root, "sys/class/dmi/id/product_name", "", product_line);

	while (*names && !strstr(vendor, *names) && !strstr(product, *names))
		names++;
	return *names != NULL;
}

/*
 * An x86 CPU reports a hypervisor, unless that is configured to hide. On arm64, only the firmware's
 * description reveals one, and an unfamiliar ACPI vendor proves nothing.
 */
enum machine_kind machine_kind(const char *root)
{
	static const char *const hypervisors[] = { "QEMU",	"KVM",	   "VMware", "Xen",
						   "OpenStack", "Virtual", NULL };
	static const char *const clouds[] = { "Google",	 "Amazon EC2", "Microsoft",
					      "Hetzner", "Alibaba",    NULL };
	static const char *const bare_metal[] = { "metal", NULL };
	char line[LINE_BYTES];
	const char *text = read_line(root, "proc/cpuinfo", "flags", line);

	if (firmware_names(root, hypervisors))
		return MACHINE_VIRTUAL;
	if (*text)
		return strstr(text, " hypervisor") ? MACHINE_VIRTUAL : MACHINE_PHYSICAL;
	text = read_line(root, "proc/device-tree/compatible", "", line);
	if (*text)
		return strstr(text, "virt") || strstr(text, "xen") ? MACHINE_VIRTUAL
								   : MACHINE_PHYSICAL;
	if (firmware_names(root, bare_metal))
		return MACHINE_PHYSICAL;
	return firmware_names(root, clouds) ? MACHINE_VIRTUAL : MACHINE_UNKNOWN;
}
