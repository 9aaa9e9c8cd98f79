/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reconnects a memif client, whose driver connects only when the device starts.
 *
 * DPDK's interrupt thread handles a peer's messages and its exit. Stopping the device frees the
 * same control channel and rings, and the driver does not serialise the two. The restart therefore
 * runs in the interrupt thread too, as an alarm.
 */
#include <rte_alarm.h>
#include <rte_ethdev.h>

#include "dataplane/port/netdev_priv.h"

#define RETRY_NS     50000000u	/* after finding no server */
#define HANDSHAKE_NS 500000000u /* long enough for a busy machine */
#define START_US     1000u

static void start_device(void *context)
{
	struct port *port = context;

	if (netdev_port_start(port) == 0)
		port->opened++;
	port->memif.restarting = false;
}

/* The start is a separate alarm, so that a pending event of the old socket is discarded first. */
static void stop_device(void *context)
{
	struct port *port = context;

	(void)rte_eth_dev_stop(port->pair[0].device);
	if (rte_eal_alarm_set(START_US, start_device, port) != 0)
		port->memif.restarting = false;
}

void netdev_reconnect(struct netdev *dev, uint64_t now_ns)
{
	struct port *port = dev->port;

	if (port->memif.restarting)
		return;
	if (dev->link_restart_ns == 0) /* the first check since the last start */
		dev->link_restart_ns = now_ns + (dev->started ? HANDSHAKE_NS : RETRY_NS);
	if (dev->link_up || now_ns < dev->link_restart_ns)
		return;
	dev->link_restart_ns = 0;
	/* This thread is the only one that polls the device, so no burst is in progress. */
	dev->started = false;
	port->memif.restarting = true;
	if (rte_eal_alarm_set(1, stop_device, port) != 0)
		port->memif.restarting = false;
}
