/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rx.h: frames in. They are checked, and handed to links, view service, large values or shards.
 *
 * A worker takes frames always: whoever takes none hears nobody, is left out by the others, and
 * keeps back what came in at its queue for other workers. Only messages that bring records of their
 * own need room in the log: updates, and what is copied. Without room they wait in memory, in
 * order; the rest of their frame is handled at once.
 */
#ifndef CAIRN_DATAPLANE_RX_RX_H
#define CAIRN_DATAPLANE_RX_RX_H

#include "dataplane/large/large.h"
#include "dataplane/rx/burst.h"
#include "dataplane/service/service.h"

/* Frames that may wait: a power of two; as many as a port's queue has places for. */
#define WAIT_FRAMES 1024u

/* rx_wait: copies of them. What finds no place is lost, as on the network: it is sent again. */
struct rx_wait {
	uint32_t head, tail; /* free running */
	uint32_t vain;	     /* times that the first one found no room */
	struct wait_frame {
		uint32_t bytes;
		bool whole; /* nothing of it has been handled */
		uint8_t data[NETDEV_FRAME_MAX];
	} frame[WAIT_FRAMES]; /* seldom used, and need not be cleared */
};

struct rx {
	struct base *base;
	struct tx *tx;
	struct links *links;
	struct log *log;
	struct shards *shards;
	struct large *large;
	struct view_service *service;
	bool burst_timed; /* the clock was read after this burst came in */
	struct burst burst;
	struct rx_wait wait;
};

void rx_init(struct rx *rx, struct large *large, struct view_service *service);

/* rx_turn: takes what the port has; returns how many frames. */
uint32_t rx_turn(struct rx *rx);

/* rx_due: there is room now for some of the frames that wait. */
bool rx_due(const struct rx *rx);

#endif
