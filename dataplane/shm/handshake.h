/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a client obtains rings from a node (docs/design/shared-memory.md). The client connects to
 * an abstract SOCK_SEQPACKET socket and sends a shm_hello. The node responds with a shm_offer, or
 * closes the connection. The rings are valid until either side closes the connection.
 */
#ifndef CAIRN_DATAPLANE_SHM_HANDSHAKE_H
#define CAIRN_DATAPLANE_SHM_HANDSHAKE_H

#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/core/types.h"

#define SHM_VERSION	1u
#define SHM_SOCKET_TYPE (SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC)

struct shm_hello {
	uint16_t version;
	uint16_t port; /* the client's UDP port, for shm_wake_client */
};

/* Carries a sealed memfd with one shm_pair per worker, and then one eventfd per worker. */
struct shm_offer {
	uint16_t version;
	uint16_t worker_count; /* shard s belongs to worker s % worker_count */
};

union shm_descriptors {
	struct cmsghdr header;
	char bytes[CMSG_SPACE((1 + WORKERS_MAX) * sizeof(int))];
};

/* Builds the abstract address "PREFIX-shm-NUMBER" and returns its length. */
static inline socklen_t shm_address(const char *prefix, uint32_t number, struct sockaddr_un *ret)
{
	*ret = (struct sockaddr_un) { .sun_family = AF_UNIX };
	int length = snprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1, "%.80s-shm-%u", prefix,
			      number);

	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
}

/* With this prefix, the number is the UDP port on 127.0.0.1 that is relayed to the same node. */
#define SHM_NODE_PREFIX "cairn"

/* Returns a non-blocking listening socket, or -1 with errno set. */
static inline int shm_listen(const char *prefix, uint32_t number)
{
	struct sockaddr_un address;
	socklen_t length = shm_address(prefix, number, &address);
	int fd = socket(AF_UNIX, SHM_SOCKET_TYPE, 0);

	if (fd < 0 || (bind(fd, (struct sockaddr *)&address, length) == 0 && listen(fd, 128) == 0))
		return fd;
	close(fd);
	return -1;
}

/*
 * Returns a non-blocking connection, or -1. Any user can bind an abstract name, so the listener
 * must belong to root or to the caller's user.
 */
static inline int shm_connect(const char *prefix, uint32_t number)
{
	struct sockaddr_un address;
	struct ucred peer;
	socklen_t length = shm_address(prefix, number, &address), peer_bytes = sizeof(peer);
	int fd = socket(AF_UNIX, SHM_SOCKET_TYPE, 0);

	if (fd < 0)
		return -1;
	if (connect(fd, (struct sockaddr *)&address, length) == 0 &&
	    getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_bytes) == 0 &&
	    (peer.uid == 0 || peer.uid == geteuid()))
		return fd;
	close(fd);
	return -1;
}

/* Sends an empty datagram, which lets a client wait for both transports on its UDP socket. */
static inline void shm_wake_client(int udp, uint16_t port)
{
	const struct sockaddr_in to = { .sin_family = AF_INET,
					.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
					.sin_port = htons(port) };

	(void)sendto(udp, "", 0, MSG_DONTWAIT, (const struct sockaddr *)&to, sizeof(to));
}

#endif
