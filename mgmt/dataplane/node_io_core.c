/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the node's I/O core. A node that cannot have one still runs. */
#include <errno.h>

#include "mgmt/common/log.h"
#include "mgmt/common/machine.h"
#include "mgmt/dataplane/node_priv.h"
#include "storage/blockdev_file.h"

static void warn(const struct node *node, const char *reason)
{
	log_event(LOG_LEVEL_WARNING, "io_core_unused", "core=%u reason=\"%s\"",
		  node->config->cpu_io_core.core[0], reason);
}

/* Returns NULL, or the reason for which the core cannot be used. */
static const char *start(struct node *node, unsigned core)
{
	const struct config *c = node->config;
	int rc;

	if (node->idle != IDLE_SPIN || c->cpu_cores.count == 0)
		return "the workers do not spin on their own cores; set [cpu] cores and idle";
	for (uint32_t i = 0; i < c->cpu_cores.count; i++)
		if (c->cpu_cores.core[i] == core)
			return "a worker uses this core; choose another [cpu] io_core";
	if (machine_cpu_quota("") < (c->cpu_workers + 2) * MACHINE_ONE_CPU)
		return "the CPU quota is too low; allow two more CPUs than there are workers";
	rc = io_core_open(core, &node->io_core);
	if (rc == -EOPNOTSUPP)
		return "an I/O core needs Linux 6.12 and the default scheduling policy";
	if (rc == -EINVAL)
		return "the core is not available to this process; choose another [cpu] io_core";
	return rc < 0 ? "the kernel refused the thread; permit io_uring with SQPOLL" : NULL;
}

void node_io_core_start(struct node *node)
{
	const struct config_cores *cores = &node->config->cpu_io_core;
	const char *obstacle = cores->count != 0 ? start(node, cores->core[0]) : NULL;

	if (obstacle)
		warn(node, obstacle);
}

void node_io_core_report(const struct node *node)
{
	if (!node->io_core)
		return;
	for (uint16_t i = 0; i < node->worker_count; i++) {
		if (blockdev_file_uses_io_core(node->worker[i].disk))
			continue;
		warn(node, "a log does not support direct I/O; move it to ext4 or XFS");
		return;
	}
	log_event(LOG_LEVEL_INFO, "io_core_started", "core=%u", node->config->cpu_io_core.core[0]);
}
