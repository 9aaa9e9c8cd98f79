/* SPDX-License-Identifier: Apache-2.0 */
/* A client's connection to one node's rings (dataplane/shm/handshake.h). No call blocks. */
#ifndef CAIRN_DATAPLANE_CLIENT_SHM_LINK_H
#define CAIRN_DATAPLANE_CLIENT_SHM_LINK_H

#include "dataplane/shm/ring.h"
#include "replication/core/types.h"

/* All zeros while closed. */
struct shm_link {
	uint16_t port; /* of the endpoint that it replaces */
	int socket;
	uint64_t socket_device, socket_inode;
	/* Set by shm_link_accept. */
	struct shm_pair *pairs;
	uint32_t worker_count;
	int bell[WORKERS_MAX];
	struct shm_cursor requests[WORKERS_MAX], replies[WORKERS_MAX];
	uint32_t unpublished; /* bitmap of workers */
};

/* Requests rings from the node at gw:127.0.0.1:port. Returns false if no node listens. */
bool shm_link_open(struct shm_link *link, uint16_t port, uint16_t client_port);

/* Maps the rings. Returns 0, -EAGAIN before the node has responded, or -ECONNREFUSED. */
int shm_link_accept(struct shm_link *link);

/* Returns false if the node has exited or closed the connection. Makes a system call. */
bool shm_link_alive(const struct shm_link *link);

/* Queues a datagram for shm_link_flush. Returns false if the ring is full. */
bool shm_link_put(struct shm_link *link, uint16_t shard, const uint8_t *payload, uint32_t bytes);

/* Publishes the queued datagrams. Returns the number of workers that it had to wake. */
uint32_t shm_link_flush(struct shm_link *link);

/* With `inherited`, the link came through fork() and stays open for the parent. */
void shm_link_close(struct shm_link *link, bool inherited);

#endif
