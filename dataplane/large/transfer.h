/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer.h: a body on its way to a worker, and the message that waits for it
 * (docs/internals/large-values.md). A worker has TRANSFERS_MAX of them.
 *
 *             asked for             whole                     all have it
 *     NONE -------------> COMING ---------> SPREAD ------------------------> READY ----> NONE
 *                           |        (a client's update)                       ^   given to its
 *                           +----------------- whole --------------------------+      replica
 *     Each may end early: nothing comes any more, or it is not what it should be.
 */
#ifndef CAIRN_DATAPLANE_LARGE_TRANSFER_H
#define CAIRN_DATAPLANE_LARGE_TRANSFER_H

#include "dataplane/large/transfer_queue.h"
#include "dataplane/port/frame.h"
#include "replication/core/pieces.h"
#include "replication/core/value_meta.h"
#include "replication/core/wire.h"

#define TRANSFERS_MAX	    128u
#define TRANSFERS_CLIENTS   32u	       /* of them, for what clients send */
#define TRANSFERS_OFFERED   64u	       /* for what nodes offer: two of them send as much */
#define TRANSFER_PEER_BYTES (4u << 20) /* of bodies that come from one node or client */
#define PIECE_WANTS_MAX	    128u
#define PIECES_A_ROUND	    8u
#define NEED_SHARES	    8u /* of the store's memory, for bodies that no key refers to */

/*
 * need: why a body is to come. What others wait for must never wait for room that they hold: so an
 * update that has begun finds room where one that is offered does not, and that one where a
 * client's does not.
 */
enum need { NEED_CLIENT = 1, NEED_OFFERED = 2, NEED_NOW = NEED_SHARES };

enum transfer_state {
	TRANSFER_NONE,
	TRANSFER_COMING, /* pieces are asked for */
	TRANSFER_SPREAD, /* it is whole here, and the other nodes fetch it */
	TRANSFER_READY,	 /* what waits for it may go on */
	TRANSFER_STATE_COUNT
};

struct transfer {
	struct reference reference;
	uint32_t body; /* in the store */
	uint8_t state; /* enum transfer_state */
	uint8_t from;  /* node, or WIRE_NODE_CLIENT */
	uint8_t told;  /* bitmap: nodes that offered it, and wait to hear that it is here */
	uint8_t have;  /* SPREAD: nodes that have it */
	uint16_t shard;
	uint16_t message_bytes;	    /* of the message that waits; 0: none does */
	uint32_t summed;	    /* pieces that are part of the checksum */
	uint32_t crc;		    /* so far */
	uint64_t began_ns, came_ns; /* SPREAD: when it was whole; when something came last */
	uint64_t again_ns;	    /* when to ask or offer again */
	uint64_t turn_ns;	    /* COMING: it waits for others, last seen then; 0: no */
	uint64_t enough_ns; /* SPREAD: as many have it as must, and the others have had time */
	struct wire_header header; /* of that message, and where it came from */
	struct frame_addr source;
	uint64_t request;
	uint32_t turn; /* of this try: answers to an earlier one say nothing */
	uint32_t term; /* it is for an entry of the sender's log, which leads in this term; or 0 */
	uint8_t message[WIRE_MESSAGE_BYTES + WIRE_REQUEST_ID_BYTES + UPDATE_BYTES_MAX];
	struct pieces pieces;
};

/* piece_want: somebody asks for pieces of a body that is here. */
struct piece_want {
	struct op_ts name;
	uint64_t wanted; /* bitmap from `first` on */
	uint32_t first;
	uint32_t turn; /* of who asks */
	uint16_t shard;
	uint8_t to; /* node, or WIRE_NODE_CLIENT, in this session at that address */
	struct frame_addr client;
	uint64_t session;
};

/*
 * body_gone: engine raft: the node that leads in this term has an entry that names the body, and
 * the body no more: it has applied a newer one.
 */
struct body_gone {
	struct op_ts name;
	uint32_t term;
	uint8_t from;
};

#endif
