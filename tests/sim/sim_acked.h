/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_acked.h: every version that a client was told is committed, by key. The keys of the random
 * load come first and keep their numbers. Ballast key i has the number plan.keys + i.
 */
#ifndef CAIRN_TESTS_SIM_SIM_ACKED_H
#define CAIRN_TESTS_SIM_SIM_ACKED_H

#include "tests/sim/plan.h"
#include "tests/sim/sim_ballast.h"

#define SIM_ACKED_KEYS (SIM_KEYS_MAX + SIM_BALLAST_MAX)

struct sim_acked_key {
	const uint8_t *text;
	uint32_t bytes;
	uint16_t shard;
	struct op_ts newest;   /* version 0: nothing was acknowledged */
	struct op_ts deleted;  /* the newest acknowledged delete */
	uint32_t open_deletes; /* deletes that are in flight or ended with an unknown outcome */
};

struct sim_acked;

/* Allocate the table, which serves any number of seeds. Aborts when out of memory. */
struct sim_acked *sim_acked_create(void);
void sim_acked_destroy(struct sim_acked *acked);

/* Start a seed. The keys of the load must have been drawn. */
void sim_acked_reset(struct sim *s);

/* Record that a client submitted a delete, or that any of its operations on the key completed. */
void sim_acked_delete_sent(struct sim *s, uint32_t key);
void sim_acked_completed(struct sim *s, uint32_t key, bool is_delete,
			 const struct client_completion *done);

uint32_t sim_acked_keys(const struct sim *s);
const struct sim_acked_key *sim_acked_key(const struct sim *s, uint32_t key);

/* Return the newest acknowledged version that is not above ts, or version 0. */
struct op_ts sim_acked_up_to(const struct sim *s, uint32_t key, struct op_ts ts);

/* The same, among the versions that were acknowledged while the node was in the write set. */
struct op_ts sim_acked_with_node(const struct sim *s, uint32_t key, struct op_ts ts, uint8_t node);

/*
 * Return the newest acknowledged version that a missing entry accounts for, on a node that has
 * garbage-collected tombstones up to floor: a delete, or a value that an open delete may have
 * removed.
 */
struct op_ts sim_acked_deleted_up_to(const struct sim *s, uint32_t key, uint64_t floor);

#endif
