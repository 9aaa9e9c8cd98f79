/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The "udp:" device: a port whose wire is the host's own UDP stack (udp_socket.h). It uses DPDK
 * only for buffers and rings.
 *
 * Workers still see Ethernet frames. The device adds headers to each received datagram and removes
 * them before sending. It answers every ARP request itself, like a router with proxy ARP, because
 * the kernel chooses the next hop. Each shard has its own socket, which the shard's worker reads.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_UDP_H
#define CAIRN_DATAPLANE_PORT_NETDEV_UDP_H

#include "dataplane/port/gso.h"
#include "dataplane/port/netdev_dpdk.h"
#include "dataplane/port/udp_socket.h"

struct port;
struct rte_mbuf;

struct udp_port {
	struct udp_socket socket[SHARDS_MAX];
	struct gso_reader *reader; /* one per worker, which owns it */
	bool offload;		   /* the kernel supports trains */
	/* Only the thread that calls netdev_udp_refresh uses these. */
	uint32_t drops;
	uint64_t refresh_ns;
};

/* Opens the sockets, given zeroed readers. Returns 0, or a negative errno with *error set. */
int netdev_udp_open(struct port *port, struct netdev_error *error);

/* Updates the link state, the MTU and the drop count. Never call it from a polling thread. */
void netdev_udp_refresh(struct port *port);

/* Returns up to `max` frames from the worker's sockets. */
uint16_t netdev_udp_receive(struct netdev *dev, struct rte_mbuf **frames, uint16_t max);

/* Returns whether packets have left the sockets, but netdev_udp_receive has not returned them. */
bool netdev_udp_is_pending(const struct netdev *dev);

/* Returns how many frames it consumed, and moves the others to the end of `frames`. */
uint16_t netdev_udp_send(struct netdev *dev, struct rte_mbuf **frames, uint16_t count);

#endif
