/* SPDX-License-Identifier: Apache-2.0 */
/*
 * large.h: large values on their way between clients and nodes (docs/internals/large-values.md). A
 * message that refers to a body that is not here waits, and goes on by itself when that has come,
 * or is lost.
 */
#ifndef CAIRN_DATAPLANE_LARGE_LARGE_H
#define CAIRN_DATAPLANE_LARGE_LARGE_H

#include "dataplane/large/transfer.h"
#include "dataplane/shards/shards.h"

#define RAFT_HELD_MAX 256u /* a power of two; what finds no place is lost, and comes again */

_Static_assert(BODY_COPIES == TRANSFERS_MAX + 1, "a start knows of all that were under way");

/* raft_held: a Raft message that waits. */
struct raft_held {
	uint64_t came_ns;
	struct wire_header header;
	struct frame_addr source;
	bool waits;	/* false: it went on */
	bool fetches;	/* what it refers to was asked for: if nobody has it, the message is lost */
	uint64_t index; /* of the entry that it brings; 0: it brings none, and has no order */
	uint32_t term;	/* likewise */
	uint32_t bytes;
	uint8_t message[RAFT_HEAD_BYTES + RAFT_ENTRY_BYTES_MAX];
};

/* large_messages: seldom used, and need not be cleared. */
struct large_messages {
	struct queue_message queued[QUEUE_MAX];
	struct raft_held held[RAFT_HELD_MAX];
};

struct large {
	struct base *base;
	struct tx *tx;
	struct log *log;
	struct shards *shards;
	struct bodies *bodies;
	struct raft_held *held;
	uint32_t held_head, held_tail;	 /* free running */
	uint32_t held_count[SHARDS_MAX]; /* of those with entries */
	struct body_gone gone[64];	 /* the last ones */
	uint32_t gone_next;
	uint32_t turn;			 /* the last one given to a transfer */
	uint64_t number;		 /* of the last body that was named here */
	uint64_t forget_ns;		 /* when to look again which bodies may go */
	uint64_t wait_ns;		 /* for pieces, before they count as lost */
	uint32_t open;			 /* transfers that are not NONE */
	uint32_t clients;		 /* of them, from clients */
	uint64_t client_log_bytes;	 /* of those, in the log */
	uint32_t end;			 /* all from there on are NONE */
	uint64_t call_ns;		 /* when to look again who in the queue may begin */
	uint32_t wants_head, wants_tail; /* free running */
	bool came;			 /* some piece, in this round */
	struct piece_want wants[PIECE_WANTS_MAX];
	struct transfer transfers[TRANSFERS_MAX];
	struct transfer_queue queue;
};

void large_init(struct large *l, struct shards *shards, struct large_messages *messages);

/*
 * large_awaits: a message with metadata, large_holds: a Raft message, waits here or is lost; false:
 * its replica can have it now. large_receive: a message about a body (wire_moves_body).
 */
bool large_awaits(struct large *l, const struct frame_info *info, const struct wire_header *h,
		  const struct wire_message *m);
bool large_holds(struct large *l, const struct frame_info *info, const struct wire_header *h,
		 const struct raft_message *m);
void large_receive(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct wire_message *m);

/* large_turn: its part of a round. large_serve: sends some pieces; returns how many. */
void large_turn(struct large *l);
uint32_t large_serve(struct large *l);
uint64_t large_deadline_ns(const struct large *l);

#endif
