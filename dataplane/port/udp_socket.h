/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One UDP port of the host, served by ordinary kernel sockets. No call blocks or needs privileges.
 *
 * The kernel charges a datagram to its socket until it leaves the host. Datagrams for a dead
 * neighbour wait for ARP, up to 208 KiB per neighbour, so two dead peers would fill a socket's send
 * buffer and silence the heartbeats to the live ones. The port therefore sends through several
 * sockets, called lanes, and moves to the next one when a lane is full. Only lane 0 receives.
 */
#ifndef CAIRN_DATAPLANE_PORT_UDP_SOCKET_H
#define CAIRN_DATAPLANE_PORT_UDP_SOCKET_H

#include <netinet/in.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "replication/core/base.h"

#define UDP_SOCKET_LANES	 5u	   /* each holds the backlog of two dead neighbours */
#define UDP_SOCKET_RECEIVE_BYTES (4 << 20) /* requested; net.core.rmem_max may grant less */

/* After udp_socket_open, any thread may send. */
struct udp_socket {
	int fd[UDP_SOCKET_LANES];
	atomic_uint lane; /* the one to try first */
};

static inline struct sockaddr_in udp_socket_address(uint32_t ip, uint16_t port)
{
	return (struct sockaddr_in) { .sin_family = AF_INET,
				      .sin_port = htons(port),
				      .sin_addr.s_addr = htonl(ip) };
}

/* Binds the port exclusively. Returns 0 or a negative errno, such as -EADDRINUSE. */
int udp_socket_open(struct udp_socket *s, uint32_t ip, uint16_t port);
void udp_socket_close(struct udp_socket *s);

/*
 * Sends up to 64 datagrams like gso_send, normally with one system call. Returns a bit for each one
 * that the kernel refused, for example because it has no route or all lanes are full.
 */
uint64_t udp_socket_send(struct udp_socket *s, struct mmsghdr *messages, uint32_t count);

/* Returns how many incoming datagrams the kernel has dropped. The count wraps around. */
uint32_t udp_socket_drops(const struct udp_socket *s);

#endif
