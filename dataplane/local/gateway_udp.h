/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gateway_udp.h: leads to kernel UDP on the loopback interface, so that a plain UDP client reaches
 * nodes whose links the kernel does not have: those behind a lab's switch (mgmt/lab/switch.h), or
 * those beyond the data port of this machine's node (local.h). One socket per node:
 *
 *   datagram to 127.0.0.1:PORT of a node  ->  frame from the gateway's address to the node; source
 *                                             port: the sender's; target port: port_base + the
 *                                             shard in the payload's wire header
 *   frame from a node to the gateway      ->  datagram from that node's socket to 127.0.0.1, port:
 *                                             the frame's target port
 *
 * Only to who has asked lately: no frame opens a way to other programs of this machine. It answers
 * ARP and ping for its own address, and learns from a node's ARP where that is now. It checks
 * neither sessions nor checksums; the node does. One thread; never blocks.
 */
#ifndef CAIRN_DATAPLANE_GATEWAY_UDP_H
#define CAIRN_DATAPLANE_GATEWAY_UDP_H

#include "dataplane/port/frame.h"
#include "dataplane/port/netdev.h"
#include "dataplane/port/netdev_dpdk.h"

#define GATEWAY_UDP_HOT_NS \
	500000u /* a socket this long after a datagram is looked at every round */
#define GATEWAY_UDP_COLD_NS 20000u /* the others together this often */

struct gateway_udp;

struct gateway_udp_config {
	uint32_t node_count;		   /* 1..NODES_MAX */
	struct frame_addr node[NODES_MAX]; /* port: of shard 0; ip 0: not known yet */
	struct frame_addr self;		   /* the gateway's address; port unused */
	/*
	 * Where its address is also a node's: that one's port of shard 0, so that no client has a
	 * port of a shard. 0: the address is its own.
	 */
	uint16_t shards_from;
	uint16_t listen_port[NODES_MAX]; /* on 127.0.0.1; 0: any free one */
	uint32_t excluded;		 /* bitmap of nodes that get no socket; their port is 0 */
};

struct gateway_udp_counters {
	uint64_t rx_datagrams, tx_datagrams;
	uint64_t rx_refused; /* too short or long, no such shard, not from 127.0.0.1, no way */
	uint64_t rx_port;    /* refused: a client has the port of a shard (shards_from) */
	uint64_t tx_refused; /* no UDP of a node, nobody has asked, the kernel did not take it */
	uint64_t no_buffer;
};

/*
 * gateway_udp_open: opens the sockets. The gateway is freed with gateway_udp_close. 0, or with
 * *ret_error filled: -EADDRINUSE a port is taken, -EACCES no right to a port below 1024, -ENOMEM,
 * or another errno of the socket calls.
 */
int gateway_udp_open(const struct gateway_udp_config *config, struct gateway_udp **ret_gateway,
		     struct netdev_error *ret_error);

/* gateway_udp_port: the UDP port on 127.0.0.1 that leads to a node. */
uint16_t gateway_udp_port(const struct gateway_udp *gateway, uint32_t node);

/*
 * gateway_udp_fd: readable while a datagram waits, to sleep until then. gateway_udp_hurry: one
 * does: the next gateway_udp_receive looks at all sockets.
 */
int gateway_udp_fd(const struct gateway_udp *gateway);
void gateway_udp_hurry(struct gateway_udp *gateway);

/* gateway_udp_place, gateway_udp_move: where a node is from now on (ip 0: not known); itself. */
void gateway_udp_place(struct gateway_udp *gateway, uint32_t node, const struct frame_addr *place);
void gateway_udp_move(struct gateway_udp *gateway, const struct frame_addr *self);

/*
 * gateway_udp_receive: frames to send, made in buffers of `pool`; the caller owns them. At
 * most max (<= NETDEV_BURST). Returns how many.
 */
uint32_t gateway_udp_receive(struct gateway_udp *gateway, struct netdev *pool, uint64_t now_ns,
			     struct netdev_buf *bufs, uint32_t max);

/*
 * gateway_udp_send: takes all count (<= NETDEV_BURST) buffers; what it cannot deliver is counted.
 */
void gateway_udp_send(struct gateway_udp *gateway, struct netdev *pool, struct netdev_buf *bufs,
		      uint32_t count);

const struct gateway_udp_counters *gateway_udp_counters(const struct gateway_udp *gateway);

/* gateway_udp_close: closes the sockets and gives buffers back to pool. */
void gateway_udp_close(struct gateway_udp *gateway, struct netdev *pool);

#endif
