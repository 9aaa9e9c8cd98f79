/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Connects the sockets of DPDK's af_xdp driver to Cairn's filter, and monitors them. Internal to
 * the netdev sources. Only the thread that started DPDK calls these functions.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_XDP_H
#define CAIRN_DATAPLANE_PORT_NETDEV_XDP_H

#include "dataplane/port/xdp_filter.h"
#include "dataplane/port/xdp_starvation.h"

/* The positions of a ring that a worker shares with the kernel. */
struct xdp_ring {
	const _Atomic uint32_t *producer, *consumer;
};

struct xdp_socket {
	int fd;
	struct xdp_ring fill, receive;
	uint64_t overflows; /* of the receive ring, as last read */
	struct xdp_starvation starvation;
};

struct xdp_port {
	struct xdp_socket socket[QUEUE_PAIRS_MAX];
	bool has_filter;   /* false if driver_args supplies the program */
	bool has_attached; /* the interface had no program before this port */
	bool must_copy;
	bool is_faulty; /* the kernel discards the port's buffers; only a new process recovers */
	enum port_xdp mode;
	char refusal[XDP_FILTER_REFUSAL_BYTES]; /* why the mode is generic, or "" */
	uint64_t sampled_ns;
	uint64_t fill_empty; /* the sum of the sockets' rx_fill_ring_empty_descs */
};

struct port;

/* Call these before and after setting up the queues. They return 0, or a negative errno and *error.
 */
int netdev_xdp_prepare(struct port *port, struct netdev_error *error);
int netdev_xdp_start(struct port *port, struct netdev_error *error);

/* Updates `is_faulty` and `fill_empty`. Returns the new drops that DPDK's driver does not count. */
uint64_t netdev_xdp_refresh(struct port *port);

#endif
