/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The default timers assume that the node always gets a CPU within a few milliseconds. A
 * hypervisor, a CPU quota or, for unpinned workers, the scheduler can withhold it for longer, so
 * such a node chooses longer timeouts and leases. Its heartbeat interval does not change, because
 * its peers may use the short timeouts. It only offers them a longer one for idle times
 * (replication/membership/cadence.h).
 */
#ifndef CAIRN_MGMT_COMMON_CONFIG_TIMERS_H
#define CAIRN_MGMT_COMMON_CONFIG_TIMERS_H

#include "mgmt/common/config.h"

#define CONFIG_SHARED_LEASE_US	  300000u
#define CONFIG_SHARED_ELECTION_US 150000u

/* Sets timers_source, and the timers that the file does not set. `root` is as in machine.h. */
void config_timers_choose(struct config *c, const char *root);

/* Returns the heartbeat interval for idle times, or 0 if the timers in effect allow none. */
uint64_t config_timers_idle_us(const struct config *c);

/*
 * Returns how long a log write may be pending before its disk counts as stalled. Returns 0 if the
 * file sets slow_ms, which then applies to stalled disks too.
 */
uint64_t config_timers_stall_us(const struct config *c);

/* Returns "dedicated", "shared" or "configured". */
const char *config_timers_name(const struct config *c);

#endif
