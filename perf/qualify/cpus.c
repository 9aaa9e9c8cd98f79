/* SPDX-License-Identifier: Apache-2.0 */
/* Pinning, isolation and NUMA placement of the workers. */
#include "perf/qualify/cpus.h"

#include "perf/qualify/sysfs.h"

#define CPUS "%s/sys/devices/system/cpu/"

static bool lists(const char *list, unsigned cpu)
{
	cpu_set_t set;

	sysfs_cpus(list, &set);
	return CPU_ISSET(cpu, &set);
}

void cpus_check_numa(struct qualify *q, const char *device, int node)
{
	const struct config_cores *cores = &q->config->cpu_cores;
	struct sysfs_line local =
		sysfs_read("%s/sys/devices/system/node/node%d/cpulist", q->root, node);
	bool placed = cores->count > 0;

	if (!strpbrk(sysfs_read("%s/sys/devices/system/node/online", q->root).text, ",-")) {
		qualify_add(q, "numa", "%s is on the machine's only NUMA node", device);
		return;
	}
	if (!local.text[0]) {
		qualify_add(q, "numa", "the firmware reports no NUMA node for %s", device);
		qualify_flag(q, QUALIFY_SKIPPED, "look up the slot's CPU in the machine's manual");
		return;
	}
	for (uint32_t i = 0; i < cores->count; i++)
		placed &= lists(local.text, cores->core[i]);
	qualify_add(q, "numa", "%s is on NUMA node %d, %s pinned there", device, node,
		    placed ? "and all workers are" : "but not all workers are");
	if (!placed)
		qualify_flag(q, QUALIFY_WARNING,
			     "choose [cpu] cores from %s, or move the device to another slot",
			     local.text);
}

static void check_isolation(struct qualify *q, unsigned cpu)
{
	bool isolated = lists(sysfs_read(CPUS "isolated", q->root).text, cpu);
	bool tickless = lists(sysfs_read(CPUS "nohz_full", q->root).text, cpu);

	qualify_add(q, "isolation", "core %u is %s and %s", cpu,
		    isolated ? "isolated" : "not isolated",
		    tickless ? "tickless" : "receives timer ticks");
	if (!isolated || !tickless)
		qualify_flag(q, QUALIFY_WARNING,
			     "add core %u to the kernel arguments isolcpus, nohz_full and "
			     "rcu_nocbs, leave it out of irqaffinity, and reboot",
			     cpu);
}

/* An SMT sibling is harmless if it is isolated and runs no worker. */
static void check_siblings(struct qualify *q, unsigned cpu)
{
	const struct config_cores *cores = &q->config->cpu_cores;
	cpu_set_t siblings, idle;

	sysfs_cpus(sysfs_read(CPUS "cpu%u/topology/thread_siblings_list", q->root, cpu).text,
		   &siblings);
	sysfs_cpus(sysfs_read(CPUS "isolated", q->root).text, &idle);
	for (uint32_t i = 0; i < cores->count; i++)
		CPU_CLR(cores->core[i], &idle);
	for (unsigned other = 0; other < CPU_SETSIZE; other++) {
		if (other == cpu || !CPU_ISSET(other, &siblings) || CPU_ISSET(other, &idle))
			continue;
		qualify_add(q, "smt", "cores %u and %u share a physical core", cpu, other);
		qualify_flag(q, QUALIFY_WARNING,
			     "isolate core %u and leave it unused, or boot with nosmt", other);
	}
}

static void check_governor(struct qualify *q, unsigned cpu)
{
	struct sysfs_line governor =
		sysfs_read(CPUS "cpu%u/cpufreq/scaling_governor", q->root, cpu);

	if (!governor.text[0] || strcmp(governor.text, "performance") == 0)
		return;
	qualify_add(q, "governor", "core %u uses the frequency governor %s", cpu, governor.text);
	qualify_flag(q, QUALIFY_WARNING, "boot with cpufreq.default_governor=performance");
}

void qualify_cpus(struct qualify *q)
{
	const struct config_cores *cores = &q->config->cpu_cores;
	struct sysfs_line online = sysfs_read(CPUS "online", q->root);

	if (cores->count == 0) {
		qualify_add(q, "isolation", "the workers are not pinned to cores");
		qualify_flag(
			q, QUALIFY_WARNING,
			"list one core per worker in [cpu] cores, and leave core 0 to the system");
		check_governor(q, 0);
	}
	for (uint32_t i = 0; i < cores->count; i++) {
		unsigned cpu = cores->core[i];

		if (!lists(online.text, cpu)) {
			qualify_add(q, "isolation", "core %u is offline or does not exist", cpu);
			qualify_flag(q, QUALIFY_FAILED, "choose [cpu] cores from %s", online.text);
			continue;
		}
		check_isolation(q, cpu);
		check_siblings(q, cpu);
		check_governor(q, cpu);
	}
}
