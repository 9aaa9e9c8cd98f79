/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Accepts shared-memory clients, creates their rings and frees them after a disconnect. One thread,
 * which is not a worker, makes all calls. It never touches a datagram.
 */
#ifndef CAIRN_DATAPLANE_SHM_SERVER_H
#define CAIRN_DATAPLANE_SHM_SERVER_H

#include "dataplane/port/shm_queue.h"
#include "replication/core/types.h"

struct shm_server {
	struct shm_queue queue[WORKERS_MAX];
	struct shm_table table;
	uint16_t worker_count;
	int events;   /* epoll descriptor; readable when shm_server_poll has work */
	int listener; /* or -1 */
	int bell;     /* eventfd that wakes all workers */
	uint32_t generation;
	uint64_t used;	   /* clients that have a socket */
	uint64_t internal; /* those in this process, which are never disconnected */
	uint64_t closing;  /* those that a worker may still be using after their disconnect */
	uint64_t closed_version[SHM_CLIENTS_MAX];
	int client_bell[SHM_CLIENTS_MAX][WORKERS_MAX];
};

/* `ip` and `port_base` are the node's. Returns 0 or a negative errno. Close it in either case. */
int shm_server_open(struct shm_server *s, uint16_t worker_count, uint32_t ip, uint16_t port_base);

/*
 * Returns rings for a client in this process, one pair per worker, or NULL with errno set. The
 * client wakes the workers through s->bell and polls for replies. Call it before listening.
 */
struct shm_pair *shm_server_attach(struct shm_server *s);

/*
 * Disconnects all other clients, and then accepts those of the endpoint gw:127.0.0.1:port, or none
 * if `port` is 0. Returns 0 or a negative errno.
 */
int shm_server_listen(struct shm_server *s, uint16_t port);

/* Never blocks. Returns how long the caller may wait for s->events, as a timeout for poll(2). */
int shm_server_poll(struct shm_server *s);

/* The workers must have stopped. */
void shm_server_close(struct shm_server *s);

#endif
