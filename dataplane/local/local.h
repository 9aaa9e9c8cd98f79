/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local.h: lets programs of the node's own machine in. Where the dataplane polls the data port the
 * kernel has no way to it, nor from there to the other nodes: so there is a UDP port on 127.0.0.1
 * for each node of the cluster (gateway_udp.h), and their clients speak from the node's own
 * address.
 *
 * A thread of its own, never a worker's. Clients begin: until one does it sleeps and costs nothing.
 */
#ifndef CAIRN_DATAPLANE_LOCAL_H
#define CAIRN_DATAPLANE_LOCAL_H

#include "dataplane/local/gateway_udp.h"
#include "dataplane/service/view_board.h"

#define LOCAL_MAGIC	  0x314c434f4c4e4143ull
#define LOCAL_PLACE_BYTES 80u

/*
 * What others read of it: a file. A later release adds fields at the end; who reads fewer bytes
 * than it knows takes the rest for zeros.
 */
struct local_region {
	uint64_t magic;
	int32_t pid;		       /* of the dataplane */
	uint16_t port[NODES_MAX];      /* on 127.0.0.1, by node */
	char place[LOCAL_PLACE_BYTES]; /* of the ports: mgmt/common/place.h */
	struct gateway_udp_counters counters;
};

struct local_config {
	struct netdev *net; /* netdev_dpdk_local */
	const struct view_board *board;
	struct local_region *region;   /* its ports are taken again if they are free */
	uint32_t ip, netmask, gateway; /* of the node */
	uint16_t port_base;	       /* UDP port of shard 0 */
	uint8_t node;
	bool own_only; /* the kernel reaches the other nodes, so relay only to this one */
};

/* Its thread's, but for local_open and local_close, which come before and after. */
struct local {
	struct local_config config;
	struct gateway_udp *gateway;
	uint32_t order, links; /* versions of what was read from the board */
	uint8_t mac[6];
	bool awake;
	uint64_t asked_ns; /* when a client last spoke */
};

/* local_open: 0, or as gateway_udp_open. */
int local_open(struct local *local, const struct local_config *config,
	       struct netdev_error *ret_error);

/* local_poll: one round. Returns frames moved. */
uint32_t local_poll(struct local *local, uint64_t now_ns);

/* local_deadline_ns: after a round that did nothing: the next one may wait until then. */
uint64_t local_deadline_ns(struct local *local, uint64_t now_ns);

void local_close(struct local *local);

#endif
