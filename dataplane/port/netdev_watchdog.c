/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the watchdog of one device queue (watchdog.h) and sends its probes. */
#include <linux/if_ether.h>

#include "dataplane/port/netdev_priv.h"

#define TICK_NS		10000000u
#define PROBE_ETHERTYPE 0x88b6u /* IEEE 802 local experimental */

_Static_assert(WATCHDOG_BURST_PROBES <= NETDEV_BURST, "the probes of one tick fit one burst");

/* A probe is addressed to its own sender, so the first switch discards it. */
static void send_probes(struct netdev *dev, uint32_t wanted)
{
	struct netdev_link link = netdev_link(dev);
	struct netdev_counters ignored = { 0 };
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = 0;

	for (; count < wanted && netdev_alloc(dev, &bufs[count]); count++) {
		struct ethhdr header = { .h_proto = __builtin_bswap16(PROBE_ETHERTYPE) };

		memcpy(header.h_dest, link.mac, ETH_ALEN);
		memcpy(header.h_source, link.mac, ETH_ALEN);
		memset(bufs[count].data, 0, FRAME_BYTES_MIN);
		memcpy(bufs[count].data, &header, sizeof(header));
		bufs[count].bytes = FRAME_BYTES_MIN;
	}
	/* A port that has lost all its buffers cannot send either. */
	dev->tx_dropped += wanted - count;
	if (count > 0)
		(void)netdev_queue_send(dev, bufs, count, &ignored);
}

void netdev_watchdog_run(struct netdev *dev, uint64_t now_ns)
{
	const struct port *port = dev->port;
	struct watchdog_sample sample = { 0 };
	uint32_t probes;

	/* The other types have no ring that hardware serves, and the kernel watches its own. */
	if (!port_is_nic(port) && port->device.kind != NETDEV_AF_XDP_IF)
		return;
	if (!dev->has_queue || now_ns < dev->watchdog.tick_ns + TICK_NS)
		return;
	for (uint16_t q = 0; q < port->device_queues; q++)
		sample.received += port->queue[q].rx_frames;
	sample.accepted = dev->tx_frames;
	sample.rejected = dev->tx_dropped;
	sample.link_up = dev->link_up;
	probes = watchdog_tick(&dev->watchdog, &sample, now_ns);
	atomic_store_explicit(&dev->stalled, watchdog_stalled(&dev->watchdog),
			      memory_order_relaxed);
	/* A reset affects every queue, so one queue runs the tests for the whole port. */
	if (dev->index == 0 || dev->watchdog.rejecting_ns > 0)
		send_probes(dev, probes);
}
