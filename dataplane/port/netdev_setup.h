/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_setup.h: gives a device that DPDK has found the queues, descriptors and hash that it can
 * have, and hears when a NIC is lost. Internal to netdev_dpdk.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_SETUP_H
#define CAIRN_DATAPLANE_PORT_NETDEV_SETUP_H

#include "dataplane/port/netdev_device.h"

struct rte_mempool;

struct netdev_setup {
	enum netdev_kind kind;
	uint16_t workers;
	uint16_t mtu;			 /* of a NIC; 0 selects the standard size */
	const char *member_driver;	 /* of a bond's NICs, or NULL */
	uint16_t descriptors;		 /* of each queue; 0: the usual number */
	bool vlan;			 /* frames have a tag that the device must let in */
	bool wakes;			 /* a NIC is to interrupt who sleeps, if it can */
	uint16_t first;			 /* the worker that polls its first queue */
	struct rte_mempool *const *pool; /* by worker */
};

/* Finds DPDK's port for a pci: or vmbus: device. Returns false if no driver has opened it. */
bool netdev_setup_find(const struct netdev_device *nic, uint16_t *ret_device);

/* Prepares a NIC to join a bond. Returns 0 or a negative errno. */
int netdev_setup_member(uint16_t device);

/*
 * netdev_setup_device: how many queue pairs it has now, at most one for each worker; or a negative
 * errno. A NIC may be running already.
 */
int netdev_setup_device(uint16_t device, const struct netdev_setup *wanted);

/* netdev_setup_vlan: lets frames with this tag in. The device runs. 0 or a negative errno. */
int netdev_setup_vlan(uint16_t device, uint16_t vlan);

/*
 * netdev_setup_buffers: frame buffers that the NICs found so far want beyond what was planned for
 * them: some have longer rings than we ask for, and cannot be talked out of it.
 */
uint32_t netdev_setup_buffers(uint16_t workers);

/*
 * netdev_setup_look: asks the driver: true: the link is up. *ret_lost: frames that it had no room
 * for; untouched if it does not tell. It may take its time (netdev_priv.h, netdev_port_refresh).
 */
bool netdev_setup_look(uint16_t device, uint64_t *ret_lost);

/* netdev_setup_watch: from now on netdev_setup_lost tells of this NIC, too. */
void netdev_setup_watch(uint16_t device, const char *text);

/* Runs the drivers' timers, such as ENA's watchdog. Call it in the thread that started the NICs. */
void netdev_setup_run_timers(void);

/* Returns false if the driver of a started device has no receive function. */
bool netdev_setup_can_poll(uint16_t device);

/* netdev_setup_lost: a NIC is gone, or wants to be opened anew, which takes a new process. */
bool netdev_setup_lost(void);

#endif
