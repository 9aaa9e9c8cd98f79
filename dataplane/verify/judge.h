/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides from samples whether the replicas of a key are equal. A round is one sample from each
 * replica, all taken in the same view and after the previous round has ended.
 * docs/design/verification.md explains why updates in flight cannot cause VERDICT_DIFFERENT.
 */
#ifndef CAIRN_DATAPLANE_VERIFY_JUDGE_H
#define CAIRN_DATAPLANE_VERIFY_JUDGE_H

#include "dataplane/shards/sample.h"

#define JUDGE_ROUNDS 3u /* in which unequal samples must stay the same */

enum judge_verdict {
	VERDICT_OPEN, /* another round is needed */
	VERDICT_EQUAL,
	VERDICT_DIFFERENT,
};

struct judge_round {
	uint8_t nodes; /* bitmap */
	bool has_log;  /* Raft engine */
	bool counts;   /* see judge_end_round */
	uint64_t barrier;
	uint64_t index[NODES_MAX]; /* applied when the samples were taken; 0 without a log */
	struct follow_result follow[NODES_MAX];
};

/* Zero it for a new key, and after a view change. */
struct judge_key {
	struct key_sample sample[NODES_MAX]; /* of the current round */
	struct key_sample stable[NODES_MAX];
	uint32_t stable_rounds;
};

/*
 * Call once all samples of a round have arrived. The round counts only if every replica has applied
 * all that any replica had applied in the previous round that counted.
 */
void judge_end_round(struct judge_round *round);

enum judge_verdict judge_samples(const struct judge_round *round, struct judge_key *key);

/* Judges the followed key by its picks. Unless the verdict is open, they replace key->sample. */
enum judge_verdict judge_picks(const struct judge_round *round, struct judge_key *key);

/* Returns whether the picks are open although every replica has passed all of their versions. */
bool judge_picks_are_stuck(const struct judge_round *round);

/*
 * Returns the nodes that are damaged or disagree with a majority of the intact ones. Without such a
 * majority, it returns all nodes.
 */
uint8_t judge_suspects(uint8_t nodes, const struct key_sample sample[NODES_MAX]);

#endif
