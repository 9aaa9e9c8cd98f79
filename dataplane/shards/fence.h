/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Screens a worker's messages for the sequencer (docs/design/transactions.md). While the sequencer
 * evaluates a batch, or a client has a hold, the fence parks the updates of the keys involved. No
 * update commits without this node's acknowledgement, so those keys cannot change anywhere. With
 * the Raft engine, the fence only provides fairness.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_FENCE_H
#define CAIRN_DATAPLANE_SHARDS_FENCE_H

#include "replication/core/step.h"
#include "replication/core/txn/sequence.h"

#define FENCE_BITS	 16384u /* keys that share a bit are fenced together */
#define FENCE_PARKED_MAX 64u	/* further messages are dropped, and later retransmitted */
#define FENCE_RIVALS_MAX 32u

struct shards;
struct keyed_message;

struct parked_message {
	struct wire_header header;
	struct client_addr from;
	uint64_t hash, id;
	uint32_t bytes; /* 0 once it has been delivered */
	uint8_t data[WIRE_MESSAGE_BYTES + WIRE_REQUEST_ID_BYTES + ENTRY_BYTES_MAX];
};

/* A key on which another node's update has lost to a batch. */
struct rival {
	uint64_t hash;
	uint64_t noted_ns;
	uint64_t yield_end_ns; /* the next batch waits for the rerun until then; 0 until it does */
	uint8_t misses;	       /* waits in which the rerun did not arrive; each doubles the next */
	bool has_lost;	       /* since the last wait */
};

struct fence {
	struct sequence_board
		*board; /* NULL if the node has no sequencer, or has yet to start it */
	struct parked_message *parked;
	uint16_t length_mask; /* see fence_may_screen */

	/* Set by dataplane/sequencer. */
	bool guards;	       /* some bits are set */
	bool lacks_parts;      /* of the record */
	bool blocks_views;     /* Q-HANDOVER, as of `record_order` */
	uint64_t record_order; /* the last one that this worker has followed */

	bool record_changed; /* a message for the sequence record has arrived */
	uint64_t collected;  /* the highest version of a tombstone collected since the start */
	uint32_t parked_count, rival_count;
	struct rival rivals[FENCE_RIVALS_MAX];
	uint64_t bits[FENCE_BITS / 64];
};

/* An inactive fence examines only keys that are as long as that of the sequence record. */
static inline bool fence_may_screen(const struct fence *f, const struct wire_message *m)
{
	return ((m->key_bytes ^ SEQUENCE_KEY_BYTES) & f->length_mask) == 0;
}

static inline bool fence_is_active(const struct fence *f)
{
	return f->length_mask == 0;
}

static inline void fence_activate(struct fence *f, bool active)
{
	f->length_mask = active ? 0 : UINT16_MAX;
}

static inline void fence_add(struct fence *f, uint64_t hash)
{
	f->bits[hash % FENCE_BITS / 64] |= 1ull << hash % 64;
	f->guards = true;
}

static inline bool fence_has(const struct fence *f, uint64_t hash)
{
	return f->bits[hash % FENCE_BITS / 64] >> hash % 64 & 1;
}

void fence_clear(struct fence *f);

/* Both return true if the message was parked, refused or dropped, and must not be delivered. */
bool fence_screens_peer(struct shards *s, const struct wire_header *h,
			const struct keyed_message *in);
bool fence_screens_request(struct shards *s, const struct client_addr *from,
			   const struct wire_header *h, const struct keyed_message *in);

/* Likewise for an update that another node has forwarded to this Raft leader. */
bool fence_screens_forward(struct shards *s, const struct wire_header *h,
			   const struct raft_message *m);

/* Delivers the parked messages whose keys are free. */
void fence_release(struct shards *s);

/*
 * Returns true while the batch must wait for the rerun of an update that lost to an earlier batch.
 * Meanwhile the fence lets that update pass.
 */
bool fence_yields(struct shards *s, uint64_t hash);

/* Ends a yield, because the batch has copied the key. */
void fence_close(struct shards *s, uint64_t hash);

/* Return whether the worker may install this view, and collect this tombstone. */
bool fence_admits_view(const struct shards *s, const struct view *view);
bool fence_admits_collection(struct shards *s, const struct entry *e);

/* Tells the other workers that shard 0 has installed a view. */
void fence_on_view(struct shards *s, const struct view *view);

#endif
