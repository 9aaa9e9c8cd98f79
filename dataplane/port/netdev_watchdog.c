/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the watchdog of one device queue (watchdog.h), and sends its probes and those of a trial. */
#include <linux/if_ether.h>

#include <rte_mbuf.h>

#include "dataplane/port/netdev_priv.h"

#define TICK_NS		10000000u
#define PROBE_ETHERTYPE 0x88b6u /* IEEE 802 local experimental */
#define TRIAL_BURSTS	4u	/* per tick */

_Static_assert(WATCHDOG_BURST_PROBES <= NETDEV_BURST, "the probes of one tick fit one burst");

/* The other types have no ring that hardware serves, and the kernel watches its own. */
static bool has_ring(const struct netdev *dev)
{
	return dev->has_queue &&
	       (port_is_nic(dev->port) || dev->port->device.kind == NETDEV_AF_XDP_IF);
}

/* A probe is addressed to its own sender, so the first switch discards it. Returns those sent. */
static uint32_t send_as_probes(struct netdev *dev, struct netdev_buf *bufs, uint32_t count,
			       uint32_t bytes)
{
	struct ethhdr header = { .h_proto = __builtin_bswap16(PROBE_ETHERTYPE) };
	struct netdev_link link = netdev_link(dev);
	struct netdev_counters ignored = { 0 };

	memcpy(header.h_dest, link.mac, ETH_ALEN);
	memcpy(header.h_source, link.mac, ETH_ALEN);
	for (uint32_t i = 0; i < count; i++) {
		memset(bufs[i].data, 0, bytes);
		memcpy(bufs[i].data, &header, sizeof(header));
		bufs[i].bytes = bytes;
	}
	return count > 0 ? netdev_queue_send(dev, bufs, count, &ignored) : 0;
}

static void send_probes(struct netdev *dev, uint32_t wanted)
{
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count = 0;

	while (count < wanted && netdev_alloc(dev, &bufs[count]))
		count++;
	/* A port that has lost all its buffers cannot send either. */
	dev->tx_dropped += wanted - count;
	(void)send_as_probes(dev, bufs, count, FRAME_BYTES_MIN);
}

uint32_t netdev_watchdog_trial_size(const struct netdev *dev)
{
	for (uint16_t q = 0; q < dev->index; q++)
		if (dev->port->queue[q].pool == dev->pool)
			return 0;
	return dev->port->wanted.is_on_trial && has_ring(dev) ? dev->pool->size : 0;
}

/*
 * Light traffic reuses the few buffers in a thread's cache. A trial bypasses the cache and fills
 * each frame, so that a buffer which the device cannot reach shows before the change is kept.
 */
static bool send_trial_burst(struct netdev *dev)
{
	uint32_t count = min_u32(dev->untried_buffers, NETDEV_BURST), sent;
	struct rte_mbuf *frames[NETDEV_BURST];
	struct netdev_buf bufs[NETDEV_BURST];

	if (count == 0 || rte_mempool_generic_get(dev->pool, (void **)frames, count, NULL) < 0)
		return false;
	for (uint32_t i = 0; i < count; i++) {
		rte_pktmbuf_reset(frames[i]);
		bufs[i] = (struct netdev_buf) { rte_pktmbuf_mtod(frames[i], uint8_t *), 0,
						frames[i] };
	}
	sent = send_as_probes(dev, bufs, count, netdev_link(dev).mtu + ETH_HLEN);
	dev->untried_buffers -= sent;
	return sent == count;
}

void netdev_watchdog_run(struct netdev *dev, uint64_t now_ns)
{
	const struct port *port = dev->port;
	struct watchdog_sample sample = { 0 };
	uint32_t probes;

	if (!has_ring(dev) || now_ns < dev->watchdog.tick_ns + TICK_NS)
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
	for (uint32_t i = 0; i < TRIAL_BURSTS && dev->link_up; i++)
		if (!send_trial_burst(dev))
			break;
}
