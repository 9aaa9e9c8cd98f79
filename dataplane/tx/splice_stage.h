/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The splices that a worker has received recently (docs/design/large-values.md#splices). Each waits
 * for the message that refers to its result, and may then be pushed on to the peers. Like the stage
 * of fragments, this is only a cache, because a node without the splice fetches the whole value.
 */
#ifndef CAIRN_DATAPLANE_TX_SPLICE_STAGE_H
#define CAIRN_DATAPLANE_TX_SPLICE_STAGE_H

#include "replication/core/transfer/piece_stage.h"
#include "replication/core/transfer/splice.h"

#define SPLICE_STAGE_SLOTS 128u

struct staged_splice {
	struct stage_key key; /* the sender is 0 once a node has named the result */
	uint16_t bytes;	      /* 0 if the slot is free */
	uint8_t push_to;      /* the nodes that it is yet to be pushed to */
	bool is_used;	      /* a transfer has tried it */
};

struct splice_stage {
	uint8_t (*data)[SPLICE_BYTES_MAX]; /* one for each slot; need not be zeroed */
	uint32_t added;
	struct staged_splice slot[SPLICE_STAGE_SLOTS];
};

/* Copies a PIECE message with SPLICE_PIECE_ID, in place of the oldest splice. */
void splice_stage_add(struct splice_stage *s, const struct stage_key *key,
		      const struct wire_message *m);

/* Returns the newest splice with this key, or NULL. Its content has not been validated. */
struct staged_splice *splice_stage_find(struct splice_stage *s, const struct stage_key *key);

static inline uint8_t *splice_stage_data(const struct splice_stage *s,
					 const struct staged_splice *slot)
{
	return s->data[slot - s->slot];
}

static inline struct stage_key splice_stage_key(uint16_t shard, struct op_ts name)
{
	return (struct stage_key) { 0, name, shard };
}

#endif
