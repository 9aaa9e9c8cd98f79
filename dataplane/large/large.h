/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transfer of large values between clients and nodes (docs/design/large-values.md). A message
 * that refers to a missing payload ("body") is held until the body has arrived, and is then
 * delivered. If the transfer fails, the message is dropped.
 */
#ifndef CAIRN_DATAPLANE_LARGE_LARGE_H
#define CAIRN_DATAPLANE_LARGE_LARGE_H

#include "dataplane/large/transfer.h"
#include "dataplane/shards/shards.h"
#include "replication/core/transfer/piece_stage.h"

#define RAFT_HELD_MAX 256u /* a power of two; excess messages are dropped and later resent */

_Static_assert(BODY_COPIES == TRANSFERS_MAX + 1, "a start knows of all that were under way");

/* A held Raft message. */
struct raft_held {
	uint64_t received_ns;
	struct wire_header header;
	struct frame_addr source;
	bool waits;	/* false once delivered or dropped */
	bool fetches;	/* its body was requested; if that fails, the message is dropped */
	uint64_t index; /* of its entry; 0 for a message without one, which is unordered */
	uint32_t term;	/* of its entry */
	uint32_t bytes;
	uint8_t message[RAFT_HEAD_BYTES + RAFT_ENTRY_BYTES_MAX];
};

/* Buffers that need not be zeroed. */
struct large_messages {
	struct queue_message queued[QUEUE_MAX];
	struct raft_held held[RAFT_HELD_MAX];
	uint8_t staged[STAGE_SLOTS_MAX][PIECE_BYTES];
	uint8_t splices[SPLICE_STAGE_SLOTS][SPLICE_BYTES_MAX];
};

struct want_queue {
	uint32_t head, tail; /* free running */
	struct piece_want at[PIECE_WANTS_MAX];
};

struct large {
	struct base *base;
	struct tx *tx;
	struct log *log;
	struct shards *shards;
	struct bodies *bodies;
	struct raft_held *held;
	uint32_t held_head, held_tail;	 /* free running */
	uint32_t held_count[SHARDS_MAX]; /* held messages that carry entries */
	struct body_gone gone[64];	 /* ring of the most recent reports */
	uint32_t gone_next;
	uint32_t turn;		  /* last attempt number given to a transfer */
	uint64_t number;	  /* counter for body names */
	uint64_t collect_ns;	  /* time of the next garbage collection of bodies */
	uint64_t quiet_ns;	  /* until then, collect only together with new fragments */
	uint64_t wait_ns;	  /* retransmission timeout for fragments */
	uint64_t messages_served; /* tx_messages after the last large_serve */
	uint32_t open;		  /* active transfers */
	uint32_t clients;	  /* active transfers from clients */
	uint32_t end;		  /* transfers from this index on are unused */
	uint64_t dequeue_ns;	  /* when to retry queued updates that lack memory, or 0 */
	bool received;		  /* a fragment arrived in this poll iteration */
	bool is_reading;	  /* the first of spilled_wants waits for the spill file */
	struct want_queue wants, spilled_wants;
	struct transfer transfers[TRANSFERS_MAX];
	struct transfer_queue queue;
	struct piece_stage stage;
	uint8_t inlined[UPDATE_BYTES_MAX]; /* see large_make_inline */
};

void large_init(struct large *l, struct shards *shards, struct large_messages *messages);

/*
 * For a message with metadata: if it is a client's update whose pushed value may be stored inline,
 * replaces the reference with that value and returns true. The value is valid until the next call.
 */
bool large_make_inline(struct large *l, const struct wire_header *h, struct wire_message *m);

/*
 * For a message with metadata and a Raft message respectively: return true if the message was held
 * or dropped, and false if the caller should deliver it now.
 */
bool large_awaits(struct large *l, const struct frame_info *info, const struct wire_header *h,
		  const struct wire_message *m);
bool large_holds(struct large *l, const struct frame_info *info, const struct wire_header *h,
		 const struct raft_message *m);

/* Handles a message of the transfer protocol (wire_moves_body). */
void large_receive(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct wire_message *m);

/* Stores and logs a body that is already in memory. Returns false if space is lacking for now. */
bool large_store(struct large *l, uint16_t shard, const struct reference *r, const uint8_t *data);

/* Copies the value that a client pushed with its request. Returns false if there is none. */
bool large_take_pushed(struct large *l, const struct wire_header *h, uint64_t request,
		       const struct reference *r, uint8_t *out);

/* The version of each new body name exceeds that of the last one by WORKERS_MAX. */
struct op_ts large_last_name(const struct large *l);
void large_use_names(struct large *l, struct op_ts last);

/* Call both once per poll iteration. large_serve sends a few fragments and returns the count. */
void large_poll(struct large *l);
uint32_t large_serve(struct large *l);
uint64_t large_deadline_ns(const struct large *l);

#endif
