/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The receive path. Validates frames and dispatches them to the links, view service, large-value
 * and shards components.
 *
 * A worker never stops receiving. If it did, it would miss heartbeats, be excluded from the view
 * and block frames that arrive on its queue for other workers. Only updates and state transfers
 * need log space. When there is none, they wait in an in-memory FIFO backlog, and the rest of their
 * frame is handled immediately.
 */
#ifndef CAIRN_DATAPLANE_RX_RX_H
#define CAIRN_DATAPLANE_RX_RX_H

#include "dataplane/large/large.h"
#include "dataplane/rx/burst.h"
#include "dataplane/rx/gather.h"
#include "dataplane/rx/unbundle.h"
#include "dataplane/sequencer/sequencer.h"
#include "dataplane/service/service.h"
#include "dataplane/verify/verify.h"

/* Capacity of the backlog: a power of two, equal to the size of a port's queue. */
#define WAIT_FRAMES 1024u

/* Copies of deferred frames. On overflow a frame is dropped and its sender retransmits. */
struct rx_backlog {
	uint32_t head, tail; /* free running */
	uint32_t retries;    /* failed attempts to handle the first frame */
	struct wait_frame {
		uint32_t bytes;
		bool whole; /* also repeat the messages that need no log space */
		uint8_t data[NETDEV_FRAME_MAX];
	} frame[WAIT_FRAMES]; /* rarely used; need not be zeroed */
};

struct rx {
	struct base *base;
	struct tx *tx;
	struct links *links;
	struct log *log;
	struct shards *shards;
	struct large *large;
	struct sequencer *sequencer; /* may be NULL */
	struct view_service *service;
	struct verify *verify;
	bool burst_timed; /* the clock has been read since this burst arrived */
	struct unbundle unbundle;
	struct burst burst;
	struct gather gather;
	struct rx_backlog wait;
};

void rx_init(struct rx *rx, struct large *large, struct sequencer *sequencer,
	     struct view_service *service, struct verify *verify);

/* Receives and handles one burst. Returns the number of frames. */
uint32_t rx_poll(struct rx *rx);

/* Returns whether bundles remain to be unpacked, or the log has space for deferred frames. */
bool rx_due(const struct rx *rx);

#endif
