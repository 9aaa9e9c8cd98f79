/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Address resolution and path MTU discovery for peers. Worker 0 does both and publishes the results
 * on a shared board, from which each worker updates its routes (tx.h).
 */
#ifndef CAIRN_DATAPLANE_LINKS_LINKS_H
#define CAIRN_DATAPLANE_LINKS_LINKS_H

#include "dataplane/links/board.h"
#include "dataplane/links/neighbour.h"
#include "dataplane/links/path.h"

struct links {
	struct base *base;
	struct tx *tx;
	struct links_board *board;
	uint32_t version;	      /* board version last copied */
	uint64_t measured_ns;	      /* last time that all needed path MTUs were known */
	struct links_board own_board; /* used if the node has only one worker */

	/* Peers that run a release below the floor, and their last HELLOs. */
	uint8_t outdated; /* bitmap */
	uint8_t outdated_release[NODES_MAX];
	uint64_t outdated_ns[NODES_MAX];

	/* Worker 0 only. */
	struct neighbour neighbour[LINKS_COUNT];
	struct path path[NODES_MAX];
	uint64_t heard[WORKERS_MAX][LINKS_COUNT]; /* as last read from the board */
	uint64_t announce_ns;			  /* time of the next gratuitous ARP */
	uint64_t noted_ns[NODES_MAX];		  /* when an oversized message was last reported */
	uint32_t refused[NODES_MAX];		  /* size of the last oversized message */
	uint16_t reported_mtu[NODES_MAX];	  /* last reported path MTU; 0 if unrestricted */
	uint8_t announced, failovers;
	bool up;
	bool is_idle; /* the cluster is idle, so probes are rarer */
};

/* `board` is shared by all workers, or NULL if there is only one. */
void links_init(struct links *l, struct tx *tx, struct links_board *board);

/* Sets the nodes' IP addresses, with 0 for unknown. */
void links_set_peers(struct links *l, const uint32_t *ip);

/* Copies changes from the board. Costs one load if there are none. */
void links_refresh(struct links *l);

/* Periodic work. Worker 0 also sends ARP requests and MTU probes. */
void links_housekeep(struct links *l);

/* Worker 0: writes one word of the board. */
void links_put(struct links *l, _Atomic uint64_t *word, uint64_t value);

/* Handles a WIRE_PATH frame. */
void links_receive(struct links *l, const struct frame_info *info, const struct wire_header *h);

/*
 * Checks the release in a peer's HELLO, and returns whether it is supported. Otherwise this worker
 * refuses the peer: it exchanges no frames with it for as long as such HELLOs arrive.
 */
bool links_on_hello(struct links *l, uint8_t from, const struct wire_message *hello);

static inline bool links_refuses(const struct links *l, uint8_t node)
{
	return l->outdated >> node & 1;
}

/* Worker 0: returns the path MTU to the node, or 0 if it is unrestricted. */
uint16_t links_mtu(const struct links *l, uint8_t node);

/* Returns the next hop for a node: the node itself or LINKS_GATEWAY. */
static inline uint32_t links_link_of(const struct links *l, uint8_t node)
{
	return routes_is_direct(l->tx, l->base->config.ip[node]) ? node : LINKS_GATEWAY;
}

/* Learn the sender's address from an ARP packet. arp_answer also turns `buf` into the reply. */
void arp_claim(struct links *l, const struct frame_addr *source);
void arp_answer(struct links *l, const struct frame_addr *source, struct netdev_buf *buf);

/* Learns a peer's address from one of its frames. */
void arp_frame(struct links *l, uint8_t from, const struct frame_addr *source);

/* Worker 0: like arp_frame, but updates the route immediately so that the response uses it. */
void arp_asked(struct links *l, uint8_t from, const struct frame_addr *source);

/* The ARP part of links_housekeep. */
void arp_housekeep(struct links *l, const struct netdev_link *link);

#endif
