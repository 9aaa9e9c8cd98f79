/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A fair queue of client updates whose large values cannot be fetched yet, because too many
 * transfers are in flight (docs/design/large-values.md). Sessions hash to FIFO lanes that are
 * served round-robin, so a busy or slow client does not delay the others.
 */
#ifndef CAIRN_DATAPLANE_LARGE_TRANSFER_QUEUE_H
#define CAIRN_DATAPLANE_LARGE_TRANSFER_QUEUE_H

#include "dataplane/port/frame.h"
#include "replication/core/wire/wire.h"

#define QUEUE_MAX   1024u /* updates; beyond this they are dropped and clients retry */
#define QUEUE_LANES 64u	  /* one bit each in a word; clients may share a lane */

/* An update as received. */
struct queue_message {
	uint64_t until_ns; /* when the client times out */
	struct wire_header header;
	struct frame_addr source;
	uint16_t bytes;
	uint8_t message[WIRE_MESSAGE_BYTES + UPDATE_BYTES_MAX];
};

/* Identifies an update for deduplication. `next` is the next slot in the lane, from 1, or 0. */
struct queue_slot {
	uint64_t session, request;
	uint16_t shard, next;
};

struct transfer_queue {
	struct queue_message *messages; /* QUEUE_MAX elements, by slot */
	uint64_t busy;			/* bitmap of non-empty lanes */
	uint32_t turn;			/* lane to serve next */
	uint32_t count;
	uint16_t made, free; /* slots ever used; head of the free list */
	struct {
		uint16_t first, last;
	} lane[QUEUE_LANES];
	struct queue_slot slot[QUEUE_MAX + 1];
};

/* *q must be zeroed. The caller owns `messages`, which need not be zeroed. */
void transfer_queue_init(struct transfer_queue *q, struct queue_message *messages);

/* Appends an update to its lane. A duplicate only renews the timeout. Returns false if full. */
bool transfer_queue_add(struct transfer_queue *q, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m, uint64_t now_ns);

/*
 * Returns, without removing it, the first update of the next lane in the bitmap `lanes`, or NULL.
 * Sets *ret_lane and discards updates that have timed out.
 */
struct queue_message *transfer_queue_next(struct transfer_queue *q, uint64_t lanes, uint64_t now_ns,
					  uint32_t *ret_lane);

/* Removes the first update of the lane and advances to the next lane. */
void transfer_queue_take(struct transfer_queue *q, uint32_t lane);

/* Removes all updates of a session whose client has stopped responding. */
void transfer_queue_drop(struct transfer_queue *q, uint64_t session);

#endif
