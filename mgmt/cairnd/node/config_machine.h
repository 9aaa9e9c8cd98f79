/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_machine.h: does this machine have what a configuration asks for? `cairnd --check` asks;
 * a start finds out by itself, since much of it may come later (an interface) or differ (memory).
 */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_MACHINE_H
#define CAIRN_MGMT_CAIRND_CONFIG_MACHINE_H

#include "mgmt/common/config.h"

/*
 * config_machine: c is valid. 0, or a negative errno and *p, which names the first thing that is
 * missing here: the port, a core, memory, room for the logs, folders this user may write, or logs
 * that were formatted for this configuration.
 */
int config_machine(const struct config *c, const char *name, struct problem *p);

/* Returns true and sets *p if a device would take an address from the host. Reads no disk. */
bool config_machine_cuts_off_host(const struct config *c, const char *name, struct problem *p);

/* Returns true and sets *p if a bond member or cable port is missing. This is only a warning. */
bool config_machine_lacks_port(const struct config *c, const char *name, struct problem *p);

/* Returns true and sets *p if a full node would exceed a limit. This is only a warning. */
bool config_machine_lacks_memory(const struct config *c, const char *name, struct problem *p);

/* Returns true and sets *p if a CPU quota is too low for the workers. This is only a warning. */
bool config_machine_lacks_cpu(const struct config *c, struct problem *p);

/* config_machine_is_home: the data folder is here, so this is the machine that c is meant for. */
bool config_machine_is_home(const struct config *c);

/* Returns the shard count for a new cluster of machines with `cpus` CPUs. */
uint32_t config_machine_shards(uint32_t cpus);

/*
 * Returns the shard count to recommend for this configuration. Returns 0 if the default is enough,
 * or if the count is already configured or formatted.
 */
uint32_t config_machine_shard_advice(const struct config *c, uint32_t cpus);

/* config_machine_lacks_pages: fewer are reserved here: *p says what it costs, and the commands. */
bool config_machine_lacks_pages(const struct config *c, struct problem *p);

/* config_machine_cure_pages: of a problem for want of them. */
void config_machine_cure_pages(const struct config *c, struct problem *p);

#endif
