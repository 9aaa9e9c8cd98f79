/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev.h: the seam between the worker and the network. A netdev is one receive/transmit queue
 * pair of one port, owned by one worker. Two sides implement it, chosen at link time:
 * dataplane/port/netdev_queue.c and tests/sim/sim_net.c. No DPDK type appears here.
 *
 * Buffers hold whole Ethernet frames (no FCS). A buffer belongs to whoever last got it: receive and
 * alloc give it to the caller; send and free take it back. A buffer received from one netdev may be
 * sent on any netdev of the same process.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_H
#define CAIRN_DATAPLANE_PORT_NETDEV_H

#include "replication/core/base.h"

#define NETDEV_BURST	 64u
#define NETDEV_FRAME_MAX 1518u /* bytes of the largest frame a buffer must hold */
#define NETDEV_MTU_MAX	 1500u /* bytes of the largest IP packet in such a frame */

#define NETDEV_JUMBO_MTU_MAX 9000u /* only bundles use such frames (bundle.h) */

struct netdev;

struct netdev_buf {
	uint8_t *data;
	uint32_t bytes; /* receive: frame length; send: set by the caller */
	void *handle;	/* the side's own */
};

/* Counters of the side itself, single writer. */
struct netdev_counters {
	uint64_t rx_frames, rx_bytes, tx_frames, tx_bytes;
	uint64_t tx_dropped;   /* the queue was full */
	uint64_t rx_no_buffer; /* out of buffers: frames lost below us */
	uint64_t alloc_failed;
	uint64_t handed_off;	/* frames passed to another worker's queue */
	uint64_t link_restarts; /* times a lost link was started again */
};

/* What a port is at the moment. All of it may change while the program runs. */
struct netdev_link {
	uint8_t mac[6]; /* the port's own address */
	uint16_t mtu;	/* bytes of the largest IP packet it carries, at most NETDEV_MTU_MAX */
	uint16_t
		fragment_mtu; /* if not 0, larger packets travel as IP fragments, which is slower */
	bool up;
	uint8_t failovers; /* changes when a bond moves the address to another link */
	bool offload;	   /* it sends terminated packets and train probes as trains (bundle.h) */
};

/* netdev_link: as last seen by housekeeping. Costs two loads; any thread may ask. */
struct netdev_link netdev_link(const struct netdev *dev);

/*
 * netdev_receive: up to max (<= NETDEV_BURST) frames; never blocks. Returns how many. What came in
 * here for others is passed on in every call, whatever max is.
 */
uint32_t netdev_receive(struct netdev *dev, struct netdev_buf *bufs, uint32_t max);

/* Allocates a buffer that fits NETDEV_FRAME_MAX and the port's configured MTU. false: none left. */
bool netdev_alloc(struct netdev *dev, struct netdev_buf *ret_buf);

/*
 * netdev_send: takes all count (<= NETDEV_BURST) buffers. Returns how many went out; the others
 * were freed and counted in tx_dropped: the protocol resends, as on any wire.
 */
uint32_t netdev_send(struct netdev *dev, struct netdev_buf *bufs, uint32_t count);

/* netdev_free: gives buffers back unsent. */
void netdev_free(struct netdev *dev, struct netdev_buf *bufs, uint32_t count);

/*
 * netdev_maintain: housekeeping every few ms: restarts a link that is lost (memif needs that), and
 * never waits for a driver. Returns true while the link is up.
 */
bool netdev_maintain(struct netdev *dev, uint64_t now_ns);

const struct netdev_counters *netdev_counters(const struct netdev *dev);

#endif
