/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/qualify/interrupts.h"

#include "perf/qualify/sysfs.h"

static bool has_handler(const struct qualify *q, const char *irq, const char *pattern)
{
	glob_t found = sysfs_glob("%s/proc/irq/%s/%s", q->root, irq, pattern);
	bool has = found.gl_pathc != 0;

	globfree(&found);
	return has;
}

/* Returns the first of the cores that a list of the interrupt contains, or -1. */
static int first_in(const struct qualify *q, const char *irq, const char *list,
		    const struct config_cores *cores)
{
	cpu_set_t set;

	sysfs_cpus(sysfs_read("%s/proc/irq/%s/%s", q->root, irq, list).text, &set);
	for (uint32_t i = 0; i < cores->count; i++)
		if (CPU_ISSET(cores->core[i], &set))
			return cores->core[i];
	return -1;
}

/* With several queues, a write completes on the queue of the core that submitted it. */
static bool completes_writes(const struct qualify *q, const char *irq, bool has_queues)
{
	const struct config *c = q->config;

	if (has_handler(q, irq, "nvme*q0") && !has_handler(q, irq, "nvme*q1"))
		return false;
	if (has_handler(q, irq, "virtio*-config") ||
	    !has_handler(q, irq, "effective_affinity_list"))
		return false;
	return !has_queues || first_in(q, irq, "smp_affinity_list",
				       c->cpu_io_core.count ? &c->cpu_io_core : &c->cpu_cores) >= 0;
}

static void warn(struct qualify *q, const char *disk, const char *irq, int core, bool has_queues)
{
	qualify_add(q, "interrupts", "%s interrupts the worker on core %d (IRQ %s)", disk, core,
		    irq);
	if (has_queues && q->config->cpu_io_core.count == 0)
		qualify_flag(q, QUALIFY_WARNING, "if a core is spare, name it in [cpu] io_core");
	else
		qualify_flag(
			q, QUALIFY_WARNING,
			"add core %d to the kernel argument isolcpus=managed_irq, leave it out "
			"of irqaffinity, and reboot",
			core);
}

void interrupts_check(struct qualify *q, const char *disk, const char *controller)
{
	if (q->config->cpu_cores.count == 0)
		return;
	bool has_queues = sysfs_read("%s/mq/1/nr_tags", disk).text[0], is_known = false;
	glob_t irqs = sysfs_glob("%s/msi_irqs/*", controller);
	int core = -1;

	for (size_t i = 0; i < irqs.gl_pathc && core < 0; i++) {
		const char *irq = basename(irqs.gl_pathv[i]);

		if (!completes_writes(q, irq, has_queues))
			continue;
		is_known = true;
		core = first_in(q, irq, "effective_affinity_list", &q->config->cpu_cores);
		if (core >= 0)
			warn(q, basename(disk), irq, core, has_queues);
	}
	globfree(&irqs);
	if (!is_known) {
		qualify_add(q, "interrupts", "the interrupts of %s are unknown", basename(disk));
		qualify_flag(q, QUALIFY_SKIPPED, "compare /proc/interrupts with [cpu] cores");
	} else if (core < 0) {
		qualify_add(q, "interrupts", "log writes to %s interrupt no worker",
			    basename(disk));
	}
}
