/* SPDX-License-Identifier: Apache-2.0 */
/* Joins two NICs into one device with DPDK's bonding driver. Internal to the netdev sources. */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_BOND_H
#define CAIRN_DATAPLANE_PORT_NETDEV_BOND_H

#include <stdatomic.h>

#include "dataplane/port/netdev_dpdk.h"

#define BOND_MEMBERS_MAX 2u

/* The main thread owns it. Workers read `lacp` and `failovers`. */
struct bond {
	uint16_t device; /* DPDK's port ID */
	uint16_t count;	 /* members; 0 if the port is not a bond */
	uint16_t member[BOND_MEMBERS_MAX];
	bool lacp;
	_Atomic uint8_t failovers; /* counts changes in the set of members that carry traffic */
	struct port_stats stats[BOND_MEMBERS_MAX];
	uint64_t refreshed_ns, waited_ns;
	atomic_bool awaits_alarm; /* while it is set, DPDK's interrupt thread owns the next two */
	uint64_t dropped[BOND_MEMBERS_MAX]; /* the latest counts of the members' drivers */
	struct port_stats counted[BOND_MEMBERS_MAX];
};

/* Creates the device, which is then configured like a NIC. Returns 0, or -EIO with *error set. */
int netdev_bond_create(struct bond *bond, const struct netdev_dpdk_port *wanted,
		       struct netdev_error *error);

/* Call after the device has started. Returns 0 or a negative errno. */
int netdev_bond_started(const struct bond *bond);

/*
 * Updates `stats` and `failovers`. Returns whether any member carries traffic. *ret_dropped is the
 * number of received frames that were dropped since the last call, excluding the standby's.
 * The counters lag by one call.
 */
bool netdev_bond_refresh(struct bond *bond, uint64_t *ret_dropped);

/*
 * DPDK's interrupt thread performs a failover, and waits forever if a member's driver sends a
 * command to a NIC that was reset. Returns whether that thread has stopped running.
 */
bool netdev_bond_is_stuck(const struct bond *bond);

/* Call before the device is closed. */
void netdev_bond_stop(struct bond *bond);

#endif
