/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Jumbo frames between nodes. The sender packs the datagrams of one burst that go to the same peer
 * and shard into a "bundle", and the receiver unpacks it. Higher layers see only standard frames,
 * so no message ever depends on a large MTU.
 *
 * A path carries bundles only while recent probes of that size were acknowledged. Probes are sent
 * only when there is traffic to bundle. Small datagrams, such as heartbeats, are never bundled.
 * Each worker has its own struct jumbo.
 */
#ifndef CAIRN_DATAPLANE_PORT_JUMBO_H
#define CAIRN_DATAPLANE_PORT_JUMBO_H

#include "dataplane/port/frame.h"
#include "dataplane/port/netdev.h"

#define JUMBO_DATAGRAM_MIN 512u	      /* smallest payload in a bundle */
#define JUMBO_SIZES	   5u	      /* probed sizes: space for 2 to 6 full datagrams */
#define JUMBO_PROBE_NS	   40000000u  /* between probes of a busy path */
#define JUMBO_VALID_NS	   100000000u /* how long an acknowledged probe confirms its size */

/* Paths are per shard, because routers and bonds may choose a link by UDP port. */
struct jumbo_path {
	uint32_t ip;
	uint64_t probed_ns;
	uint64_t valid_ns[JUMBO_SIZES]; /* when the confirmation of each size expires */
};

/* Zero it and set the first five fields. The buffers of `dev` must hold a packet of `mtu` bytes. */
struct jumbo {
	struct netdev *dev;
	uint32_t ip; /* of this node */
	uint16_t port_base, mtu;
	uint64_t now_ns; /* the owner updates it every few milliseconds */

	uint32_t control_count; /* probes and acknowledgements; the owner sends them and resets this
				 */
	struct netdev_buf control[NETDEV_BURST];
	uint32_t input_count; /* received frames; when this is 0, the owner may refill `input` */
	struct netdev_buf input[NETDEV_BURST];

	uint32_t next, offset; /* position in `input` */
	struct jumbo_path path[SHARDS_MAX][NODES_MAX];
};

/* Bundles outgoing frames in place, keeping the order on each path. Returns the new count. */
uint32_t jumbo_pack(struct jumbo *j, struct netdev_buf *bufs, uint32_t count);

/* Returns up to `max` standard frames from `input`. Drops malformed and oversized frames. */
uint32_t jumbo_unpack(struct jumbo *j, struct netdev_buf *bufs, uint32_t max);

#endif
