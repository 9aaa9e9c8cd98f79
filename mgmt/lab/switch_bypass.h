/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when a lab's clients may bypass the switch through shared memory. Each node connects to
 * the abstract socket "MEMIF_SOCKET-shm-NODE" and receives a u16 on every change: the relay port
 * that leads to the node, or 0 while injected faults apply to its clients. After a 0, or when the
 * switch exits, the node closes its rings and the clients return to UDP.
 */
#ifndef CAIRN_MGMT_LAB_SWITCH_BYPASS_H
#define CAIRN_MGMT_LAB_SWITCH_BYPASS_H

#include "dataplane/local/gateway_udp.h"
#include "mgmt/lab/switch.h"

struct switch_bypass_node {
	int listener, connection; /* or -1 */
	uint16_t port, reported;
};

/* Lives as long as the process. If it is all zeros, switch_bypass_poll does nothing. */
struct switch_bypass {
	struct switch_bypass_node node[NODES_MAX];
	uint32_t node_count;
	int events; /* epoll descriptor of the listeners */
	uint64_t accept_ns;
};

/* If a socket cannot be opened, that node's clients keep using UDP. */
void switch_bypass_open(struct switch_bypass *b, const char *memif_socket,
			const struct gateway_udp *gateway, uint32_t node_count);

/* Call in every poll iteration. */
void switch_bypass_poll(struct switch_bypass *b, struct switch_plane *sw, uint64_t now_ns);

#endif
