/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Wakeups over a memif link. Each ring has an eventfd and a flag in shared memory with which the
 * receiver requests a wakeup. DPDK's driver honours the flag but has no API to set it. This module
 * therefore observes the handshake (memif protocol 2.0), in which the client passes memory and
 * eventfds to the server, and sets the flag itself.
 *
 * A sending driver may read the flag before its frame is visible, and so miss a receiver that has
 * just set the flag and found the ring empty. To prevent this lost wakeup, the sender rechecks the
 * flag after each burst. The other bits of the flag word, which drivers ignore, count the
 * receiver's requests. If the word did not change during the burst, the driver saw the current
 * value.
 *
 * DPDK's interrupt thread handles handshakes, connects and disconnects. One polling thread uses
 * each link, only within bursts (netdev_priv.h), and a disconnect waits for them to end. Internal
 * to netdev_dpdk.c, netdev_queue.c and netdev_wake.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_MEMIF_H
#define CAIRN_DATAPLANE_PORT_NETDEV_MEMIF_H

#include <stdatomic.h>
#include <sys/socket.h>

#include "replication/core/base.h"

/* One direction of a link, as announced in the handshake. */
struct memif_ring {
	uint64_t offset; /* in the region */
	int event;	 /* -1 until announced */
	uint16_t slots;
};

struct memif_link {
	const char *name; /* of the abstract socket */
	uint32_t id;
	bool server;
	struct memif_link *next;

	/* Written only before `up` is set or after all bursts have ended. */
	atomic_bool up;
	_Atomic uint16_t *receive_flags, *send_flags;
	int receive_event, send_event;

	atomic_bool
		restarting; /* the interrupt thread has yet to finish netdev_reconnect's request */
	bool signalled;	    /* receive_event was readable; private to the polling thread */

	/* Handshake state. */
	int socket; /* -1 before the handshake */
	uint8_t *region;
	uint64_t region_bytes;
	struct memif_ring ring[2]; /* to the client, to the server */
	const void *device;	   /* the driver's device */
};

/* Starts observing this link's handshakes. `name` is not copied. */
void netdev_memif_add(struct memif_link *link, const char *name, uint32_t id, bool server);

/* Inspects a sent or received socket message. Ignores anything that is not memif. */
void netdev_memif_observe(int socket, const struct msghdr *message);

/* Call when the driver has set up its rings for the handshake that this thread last observed. */
void netdev_memif_connect(const void *device);

/*
 * Call before the driver removes its rings. Returns the device's link or NULL. Pass the link to
 * netdev_memif_drop once all bursts have ended.
 */
struct memif_link *netdev_memif_lose(const void *device);
void netdev_memif_drop(struct memif_link *link);

/*
 * netdev_memif_arm returns a descriptor that becomes readable when a frame arrives, or -1 if the
 * link is down. The caller must then issue a full fence and poll the ring again.
 * netdev_memif_disarm cancels the request.
 */
int netdev_memif_arm(struct memif_link *link);
void netdev_memif_disarm(struct memif_link *link);

/*
 * Returns whether a receive burst can be skipped. Even if the ring is empty, the driver reads the
 * eventfd of an armed link, and a client writes a cache line that the sender needs. `line_bytes` is
 * DPDK's cache line size, on which the ring's layout depends.
 */
bool netdev_memif_idle(struct memif_link *link, uint32_t line_bytes);

/* Call before each transmit burst. If the burst sent anything, pass the result to _sent. */
uint16_t netdev_memif_before(const struct memif_link *link);
void netdev_memif_sent(struct memif_link *link, uint16_t before);

#endif
