/* SPDX-License-Identifier: Apache-2.0 */
/*
 * links.h: where the peers are, and what the paths to them carry. Worker 0 finds that out, and
 * keeps the board; each worker takes it from there into its routes (tx.h).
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
	uint32_t version;	      /* of the board, as taken over */
	uint64_t measured_ns;	      /* no path that an update needs was in doubt then */
	struct links_board own_board; /* of a node with one worker */

	/* Of worker 0. */
	struct neighbour neighbour[LINKS_COUNT];
	struct path path[NODES_MAX];
	uint64_t heard[WORKERS_MAX][LINKS_COUNT]; /* as read last */
	uint64_t announce_ns;			  /* when to say where we are; 0: said */
	uint64_t noted_ns[NODES_MAX];		  /* when a refused message was noted last */
	uint32_t refused[NODES_MAX];		  /* the last one */
	uint16_t told[NODES_MAX];		  /* what path was noted last; 0: a whole one */
	uint8_t announced;
	bool up;
};

/* links_init: board: of all workers; NULL: there is only this one. */
void links_init(struct links *l, struct tx *tx, struct links_board *board);

/* links_set_peers: where the nodes are now; 0: not known. */
void links_set_peers(struct links *l, const uint32_t *ip);

/* links_look: takes over what is new on the board; one load when nothing is. */
void links_look(struct links *l);

/* links_keep: housekeeping; worker 0 asks. links_put: it writes a word of the board. */
void links_keep(struct links *l);
void links_put(struct links *l, _Atomic uint64_t *word, uint64_t value);

/* links_receive: a frame of WIRE_PATH. */
void links_receive(struct links *l, const struct frame_info *info, const struct wire_header *h);

/* links_mtu: worker 0: the largest IP packet that gets to that node; 0: any does. */
uint16_t links_mtu(const struct links *l, uint8_t node);

/* links_link_of: whom frames for that node are given to: the node, or LINKS_GATEWAY. */
static inline uint32_t links_link_of(const struct links *l, uint8_t node)
{
	return routes_is_direct(l->tx, l->base->config.ip[node]) ? node : LINKS_GATEWAY;
}

/* arp_claim: ARP says where somebody is. arp_answer: and asks for us: buf becomes the answer. */
void arp_claim(struct links *l, const struct frame_addr *source);
void arp_answer(struct links *l, const struct frame_addr *source, struct netdev_buf *buf);

/*
 * arp_frame: a peer's frame shows where it is. arp_asked: worker 0: likewise, and the answer goes
 * where the frame came from already. arp_keep: its part of links_keep.
 */
void arp_frame(struct links *l, uint8_t from, const struct frame_addr *source);
void arp_asked(struct links *l, uint8_t from, const struct frame_addr *source);
void arp_keep(struct links *l, const struct netdev_link *link);

#endif
