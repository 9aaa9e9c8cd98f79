/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when the dataplane restarts to reinitialise a stalled port. The first restart is
 * immediate. While restarts do not help, the delay doubles from PORT_RESTART_FIRST_S up to
 * PORT_RESTART_MAX_S. A file in the runtime directory passes the delay to the next process.
 */
#ifndef CAIRN_MGMT_DATAPLANE_PORT_RESTART_H
#define CAIRN_MGMT_DATAPLANE_PORT_RESTART_H

#include "mgmt/common/config.h"

#define PORT_RESTART_FIRST_S  2u
#define PORT_RESTART_MAX_S    300u
#define PORT_RESTART_STABLE_S 60u /* without a stall, until the delay is zero again */

/* The main thread owns it. */
struct port_restart {
	char path[CONFIG_PATH_BYTES + 32];
	uint32_t delay_s;
	bool stalled;
	uint64_t since_ns; /* when `stalled` last changed; 0 before the first check */
};

void port_restart_init(struct port_restart *r, const char *runtime_directory);

/* Call periodically. Returns true if the process must restart now. */
bool port_restart_due(struct port_restart *r, bool stalled, uint64_t now_ns);

#endif
