/* SPDX-License-Identifier: Apache-2.0 */
/* Filtering and drop counts for the sockets of DPDK's af_packet driver, which has neither. */
#ifndef CAIRN_DATAPLANE_PORT_PACKET_SOCKET_H
#define CAIRN_DATAPLANE_PORT_PACKET_SOCKET_H

#include "replication/core/base.h"

/*
 * Admits only ARP, cable keepalives and IPv4 packets for `ip` (host byte order), so that the host's
 * own traffic on a shared interface cannot fill the ring. Returns 0 or a negative errno.
 */
int packet_socket_filter(int fd, uint32_t ip);

/* Returns the number of frames that the kernel has dropped since the last call. */
uint32_t packet_socket_drops(int fd);

#endif
