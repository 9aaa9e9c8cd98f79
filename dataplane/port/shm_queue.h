/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One worker's side of the shared-memory transport. It turns the datagrams in the clients' rings
 * into Ethernet frames and back, so the worker treats these clients like any others. Each
 * connection has its own source address in 127.128.0.0/9.
 *
 * The server thread (dataplane/local/shm_server.h) owns the table, and the workers only read it.
 */
#ifndef CAIRN_DATAPLANE_PORT_SHM_QUEUE_H
#define CAIRN_DATAPLANE_PORT_SHM_QUEUE_H

#include "dataplane/port/netdev.h"
#include "dataplane/shm/ring.h"

#define SHM_CLIENTS_MAX 64u /* sets of clients are 64-bit bitmaps */
#define SHM_NETWORK	0x7f800000u
#define SHM_NETMASK	0xff800000u

struct shm_client {
	struct shm_pair *pairs; /* by worker */
	int socket;
	uint32_t ip; /* ip % SHM_CLIENTS_MAX is the client's index */
	uint16_t port;
};

/*
 * To add or remove clients, the server stores `open` and then increments `version`. A removed
 * client's entry must stay valid until every queue has reached that version.
 */
struct shm_table {
	_Atomic uint64_t version, open;
	uint32_t ip; /* of the node */
	uint16_t port_base;
	struct shm_client client[SHM_CLIENTS_MAX];
};

struct shm_queue {
	/* Set by the server before the worker starts. */
	_Alignas(THREAD_LINE_BYTES) const struct shm_table *table;
	uint16_t worker;
	int events; /* epoll descriptor that becomes readable to wake the worker */
	int udp;    /* for waking clients */

	/* Written only by the worker. */
	_Atomic uint64_t version;
	uint64_t known;	 /* table->open at that version */
	uint64_t active; /* the known clients whose rings are not corrupt */
	uint32_t turn;	 /* the client to poll first */
	struct shm_cursor requests[SHM_CLIENTS_MAX], replies[SHM_CLIENTS_MAX];
};

/*
 * Copies up to `max` requests into buffers of `dev`, one from each client in turn, and returns
 * their number. Disconnects a client whose ring holds anything but client datagrams.
 */
uint32_t shm_queue_receive(struct shm_queue *q, struct netdev *dev, struct netdev_buf *bufs,
			   uint32_t max);

/*
 * Delivers and frees the frames for shared-memory clients, dropping those for a full or closed
 * ring. Moves the other frames to the front of `bufs` and returns their number.
 */
uint32_t shm_queue_send(struct shm_queue *q, struct netdev *dev, struct netdev_buf *bufs,
			uint32_t count);

/*
 * For sleeper.c. shm_queue_arm requests or cancels wakeups through q->events, and shm_queue_drain
 * consumes them. shm_queue_settled returns whether all request rings are empty.
 */
void shm_queue_arm(struct shm_queue *q, bool on);
void shm_queue_drain(struct shm_queue *q);
bool shm_queue_settled(struct shm_queue *q);

/* Makes netdev_receive and netdev_send of a DPDK netdev serve this queue too. */
void netdev_dpdk_add_shm(struct netdev *dev, struct shm_queue *q);

#endif
