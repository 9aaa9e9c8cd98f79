/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Moves a handle's traffic between UDP and shared memory (docs/design/shared-memory.md). The
 * core sends the same datagrams either way, and its retransmissions cover a full or closed ring.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_RINGS_H
#define CAIRN_DATAPLANE_CLIENT_RINGS_H

#include "dataplane/client/handle/shm_link.h"
#include "dataplane/client/include/cairn.h"

/* Rings cost as much as dozens of requests to set up, so short-lived clients stay on UDP. */
#define RINGS_AFTER_DATAGRAMS 64u

struct rings_server {
	struct shm_link link;
	uint32_t udp_count; /* datagrams since the last attempt to connect */
	uint64_t retry_ns;  /* earliest time for another attempt */
	uint64_t alive_ns;  /* when the link was last known to be open */
};

struct rings {
	bool disabled;
	bool watched;	       /* the application may sleep on cairn_fd at any time */
	bool paused;	       /* output is held until a server's requests have completed */
	bool busy;	       /* the last requests went to workers that were awake */
	uint32_t open, active; /* bitmaps of servers with a link, and of those that use it */
	uint64_t pause_end_ns;
	uint32_t spin_skips, spin_backoff;
	uint64_t sent, wakeups, links_lost; /* for cairn_counter */
	struct rings_server server[CAIRN_SERVERS_MAX];
};

/* Reads CAIRN_TRANSPORT. Returns 0, or -EINVAL with a message in `error`. */
int rings_init(struct rings *r, char *error);

/* Returns how many full datagrams a ring holds, or UINT32_MAX if the handle cannot use rings. */
uint32_t rings_capacity(const struct cairn *c);

/* Closes all links. `inherited` is as for shm_link_close. */
void rings_close(struct rings *r, bool inherited);

/* Call before taking output from the core, and take none while it sets rings.paused. */
void rings_maintain(struct cairn *c);

/* Queues a datagram for rings_flush. Returns false if it must be sent over UDP. */
bool rings_put(struct cairn *c, uint8_t server, uint16_t shard, const uint8_t *payload,
	       uint32_t bytes);
void rings_flush(struct rings *r);

/* Passes all replies to the client core and returns their number. Call after reading the socket. */
uint32_t rings_receive(struct cairn *c);

/* Makes the next reply wake the UDP socket. Returns true if a reply is already waiting. */
bool rings_arm(struct rings *r);

/* Polls briefly, at most for limit_ns, if a prompt reply is likely. Returns true if one arrived. */
bool rings_spin(struct cairn *c, uint64_t limit_ns);

/* From now on, every reply makes the UDP socket readable. */
void rings_watch(const struct cairn *c);

#endif
