/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_memif.h: how the two ends of a memif link wake each other. Each ring has a flag in shared
 * memory, by which its receiver asks to be woken, and an eventfd for it. DPDK's driver obeys the
 * flag, but lets nobody set it. So we listen to the handshake (memif protocol 2.0), in which the
 * client hands memory and eventfds to the server, and set the flag ourselves.
 *
 * The driver as sender may read the flag before others see its frame, and miss a receiver that has
 * just asked and seen no frame: both would wait. So we look at the flag again after each burst. The
 * other bits of its word, which mean nothing to drivers, count how often a receiver of ours has
 * asked: if the word is what it was before the burst, the driver has seen the same.
 *
 * DPDK's interrupt thread hears, connects and loses links. One polling thread uses a link, within
 * its bursts (netdev_priv.h): whoever loses a link waits until these are over. Internal to
 * netdev_dpdk.c, netdev_queue.c and netdev_wake.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_MEMIF_H
#define CAIRN_DATAPLANE_PORT_NETDEV_MEMIF_H

#include <stdatomic.h>
#include <sys/socket.h>

#include "replication/core/base.h"

/* One direction, as the handshake tells of it. */
struct memif_ring {
	uint64_t offset; /* in the region */
	int event;	 /* -1: not heard of */
};

struct memif_link {
	const char *name; /* of the abstract socket */
	uint32_t id;
	bool server;
	struct memif_link *next;

	/* Written before `up`, and when all bursts are over. */
	atomic_bool up;
	_Atomic uint16_t *receive_flags, *send_flags;
	int receive_event, send_event;

	/* Of the handshake. */
	int socket; /* -1: none yet */
	uint8_t *region;
	uint64_t region_bytes;
	struct memif_ring ring[2]; /* to the client, to the server */
	const void *device;	   /* the driver's */
};

/* netdev_memif_add: from now on handshakes of this link are heard. name stays the caller's. */
void netdev_memif_add(struct memif_link *link, const char *name, uint32_t id, bool server);

/* netdev_memif_hear: a message that was sent or received; others than memif's are ignored. */
void netdev_memif_hear(int socket, const struct msghdr *message);

/*
 * netdev_memif_connect: the driver has set up its rings for the handshake that this thread heard
 * last. netdev_memif_lose: it is about to take them away; returns the link, or NULL: of no link.
 * netdev_memif_drop: then, when all bursts are over.
 */
void netdev_memif_connect(const void *device);
struct memif_link *netdev_memif_lose(const void *device);
void netdev_memif_drop(struct memif_link *link);

/*
 * netdev_memif_arm: a frame makes the returned descriptor readable from now on; -1: there is no
 * link. A full fence and another look at the ring must follow. netdev_memif_disarm: no more.
 * netdev_memif_before: before each burst; netdev_memif_sent: after one that has sent something,
 * with the word from before.
 */
int netdev_memif_arm(struct memif_link *link);
void netdev_memif_disarm(struct memif_link *link);
uint16_t netdev_memif_before(const struct memif_link *link);
void netdev_memif_sent(struct memif_link *link, uint16_t before);

#endif
