/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_restart.h: the full restart that ends a seed.
 *
 * STORE-RESTART: after all nodes have lost power in an idle cluster, every shard serves again and
 * every node holds the same keys, versions, values and TTLs as before. Only a key whose TTL was
 * short enough to expire may be missing.
 *
 *   MARK ---------> SAVE ------------> READ ---------> COMPARE
 *   write one key   save the store,    read those      compare each store
 *   in each shard   crash all nodes    keys            with the saved one
 */
#ifndef CAIRN_TESTS_SIM_SIM_RESTART_H
#define CAIRN_TESTS_SIM_SIM_RESTART_H

#include "replication/core/base.h"

struct sim_restart {
	enum { RESTART_MARK, RESTART_SAVE, RESTART_READ, RESTART_COMPARE } step;
	uint16_t shard;		     /* the next one to write or read */
	uint64_t written;	     /* bitmap of the shards that had space for their key */
	uint32_t count, capacity;    /* of `saved` */
	struct sim_saved_key *saved; /* allocated; serves any number of seeds */
};

struct sim;

void sim_restart_reset(struct sim *s);

/*
 * Call whenever the cluster and the probe are idle in the last phase. Returns true when all steps
 * are complete. `final_checks` runs once, just before the restart, when all nodes are equal.
 */
bool sim_restart_advance(struct sim *s, void (*final_checks)(struct sim *s));

#endif
