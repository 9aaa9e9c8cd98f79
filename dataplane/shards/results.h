/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The details of recent transactions' results (replication/core/txn/program.h). Every node keeps
 * them, so that a new sequencer can answer a retry in full. The oldest are overwritten.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_RESULTS_H
#define CAIRN_DATAPLANE_SHARDS_RESULTS_H

#include "replication/core/step.h"
#include "replication/core/txn/sequence.h"

struct shards;

struct stored_result {
	struct request_id request_id;
	uint64_t summary;
	uint64_t position; /* of its details in the ring */
	uint16_t bytes;
};

/* Owned by worker 0. */
struct results {
	struct stored_result *list;
	uint8_t *ring;
	uint32_t capacity;
	uint64_t count, position; /* free running */
};

/* The memory need not be zeroed. */
uint64_t results_size(uint32_t capacity);
void results_init(struct results *r, void *mem, uint32_t capacity);

void results_add(struct results *r, const struct sequence_result *result);

/* If the reply's 8-byte value is a summary with known details, sends both and returns true. */
bool results_reply(struct shards *s, uint16_t shard, const struct action *a);

#endif
