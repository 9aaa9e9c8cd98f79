/* SPDX-License-Identifier: Apache-2.0 */
/* Socket handling that DPDK's af_packet driver lacks. */
#ifndef CAIRN_DATAPLANE_PORT_PACKET_SOCKET_H
#define CAIRN_DATAPLANE_PORT_PACKET_SOCKET_H

#include <stdatomic.h>

#include "replication/core/base.h"

/*
 * Admits only ARP, cable keepalives and IPv4 packets for `ip` (host byte order), so that the host's
 * own traffic on a shared interface cannot fill the ring. Returns 0 or a negative errno.
 */
int packet_socket_filter(int fd, uint32_t ip);

/* Returns the number of frames that the kernel has dropped since the last call. */
uint32_t packet_socket_drops(int fd);

/* A second mapping of a socket's receive and transmit rings, each of frame_count slots. */
struct packet_ring {
	uint8_t *_Atomic map; /* NULL if not mapped */
	uint32_t frame_bytes, frame_count;
	uint32_t cursor;
	int fd;
};

/* Set frame_bytes and frame_count first. If mapping fails, packet_socket_discard does nothing. */
void packet_socket_map(struct packet_ring *ring, int fd);
void packet_socket_unmap(struct packet_ring *ring);

/*
 * Call when a send fails with ENOBUFS. The kernel retries a rejected frame on every later send, so
 * a frame that is always rejected, such as one above the MTU of a veth peer, would block the ring
 * forever. This discards rejected frames, sends the rest and returns the number discarded.
 */
uint32_t packet_socket_discard(struct packet_ring *ring);

#endif
