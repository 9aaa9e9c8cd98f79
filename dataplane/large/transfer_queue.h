/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer_queue.h: clients' updates whose large values are not fetched yet, as many others are on
 * their way (docs/internals/large-values.md). Clients stand in lines, each line has its turn, and
 * each client is served in order: one with much to write, or on a slow path, does not hold up the
 * others.
 */
#ifndef CAIRN_DATAPLANE_LARGE_TRANSFER_QUEUE_H
#define CAIRN_DATAPLANE_LARGE_TRANSFER_QUEUE_H

#include "dataplane/port/frame.h"
#include "replication/core/wire.h"

#define QUEUE_MAX   1024u /* updates; who finds no place asks again */
#define QUEUE_LINES 64u	  /* a word has a bit for each; clients may share one */

/* queue_message: the update as it came. */
struct queue_message {
	uint64_t until_ns; /* its client waits no longer */
	struct wire_header header;
	struct frame_addr source;
	uint16_t bytes;
	uint8_t message[WIRE_MESSAGE_BYTES + UPDATE_BYTES_MAX];
};

/* queue_place: what a copy is known by, and the next one in its line, from 1 on; 0: none. */
struct queue_place {
	uint64_t session, request;
	uint16_t shard, next;
};

struct transfer_queue {
	struct queue_message *messages; /* QUEUE_MAX, by place */
	uint64_t busy;			/* bitmap: lines where somebody stands */
	uint32_t turn;			/* the line that comes next */
	uint32_t count;
	uint16_t made, free; /* places: so many were ever used; the first of those free again */
	struct {
		uint16_t first, last;
	} line[QUEUE_LINES];
	struct queue_place place[QUEUE_MAX + 1];
};

/* transfer_queue_init: *q is all zeros; messages stay the caller's, and need not be cleared. */
void transfer_queue_init(struct transfer_queue *q, struct queue_message *messages);

/*
 * transfer_queue_add: a client's update, at the end of its line; a copy of one that is there only
 * says that it is still waited for. false: there is no place.
 */
bool transfer_queue_add(struct transfer_queue *q, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m, uint64_t now_ns);

/*
 * transfer_queue_next: whose turn it is, of these lines (bitmap): the first of its line, which
 * stays there; *ret_line says which. NULL: nobody stands there. Who is waited for no longer goes.
 */
struct queue_message *transfer_queue_next(struct transfer_queue *q, uint64_t lines, uint64_t now_ns,
					  uint32_t *ret_line);

/* transfer_queue_take: the first of that line leaves; the next turn is another line's. */
void transfer_queue_take(struct transfer_queue *q, uint32_t line);

/* transfer_queue_drop: all updates of that session leave: its client is silent. */
void transfer_queue_drop(struct transfer_queue *q, uint64_t session);

#endif
