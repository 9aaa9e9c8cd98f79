/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when the dataplane restarts to reinitialise a stalled port. The first restart is
 * immediate. While restarts do not help, the delay doubles from PORT_RESTART_FIRST_S up to
 * PORT_RESTART_MAX_S. A file in the runtime directory passes the delay to the next process.
 *
 * A NIC that was reset may also report no link, which looks like an unplugged cable. Such a NIC
 * gets one restart after PORT_RESTART_DOWN_S. The next process has never seen the link up, and
 * waits.
 */
#ifndef CAIRN_MGMT_DATAPLANE_PORT_RESTART_H
#define CAIRN_MGMT_DATAPLANE_PORT_RESTART_H

#include "dataplane/port/port_stats.h"
#include "mgmt/common/config.h"

#define PORT_RESTART_FIRST_S  2u
#define PORT_RESTART_MAX_S    300u
#define PORT_RESTART_STABLE_S 60u /* in good condition, until the delay is zero again */
#define PORT_RESTART_DOWN_S   30u

enum port_condition {
	PORT_CONDITION_GOOD,
	PORT_CONDITION_STALLED,
	PORT_CONDITION_NIC_DOWN,    /* a NIC that DPDK drives has no link, and no cable works */
	PORT_CONDITION_CABLES_ONLY, /* the same, but a cable works or has not yet timed out */
};

/* The main thread owns it. */
struct port_restart {
	char path[CONFIG_PATH_BYTES + 32];
	uint32_t delay_s;
	enum port_condition condition;
	uint64_t since_ns; /* when `condition` last changed; 0 before the first check */
	bool had_link;
};

/* `device` is the name of the main port in the configuration. */
enum port_condition port_restart_condition(const char *device,
					   const struct port_stats stats[PORT_STATS_MAX]);

void port_restart_init(struct port_restart *r, const char *runtime_directory);

/* Call periodically. Returns true if the process must restart now. */
bool port_restart_due(struct port_restart *r, enum port_condition condition, uint64_t now_ns);

#endif
