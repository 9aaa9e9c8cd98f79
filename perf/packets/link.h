/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Carries packet_load's datagrams to and from one node, in bursts. A failure ends the program.
 */
#ifndef CAIRN_PERF_PACKETS_LINK_H
#define CAIRN_PERF_PACKETS_LINK_H

#include "replication/core/base.h"

#define LINK_BURST 32u

struct link;

/*
 * Opens a link to the node at `address`, which has the form IP:PORT. `device` is "udp" for a kernel
 * socket, or a DPDK device (netdev_dpdk.h) that leads directly to the node's port.
 */
struct link *link_open(const char *device, const char *address);

/* Returns space for a payload of up to FRAME_PAYLOAD_MAX bytes, which link_queue then takes. */
uint8_t *link_buffer(struct link *l);
void link_queue(struct link *l, uint32_t bytes);

/* Sends the queued datagrams. Any of them may be lost. */
void link_flush(struct link *l);

struct link_datagram {
	uint8_t *payload;
	uint32_t bytes;
};

/* Returns the number of datagrams, without blocking. They stay valid until the next call. */
uint32_t link_receive(struct link *l, struct link_datagram ret_datagrams[LINK_BURST]);

#endif
