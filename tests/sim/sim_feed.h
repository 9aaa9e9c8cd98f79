/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "watch" runs production watches, with consumers that are sometimes slow, on the keys
 * of txn_load.h. Without the switch "txn", only single-key operations write those keys. During
 * the faults, a crowd of other clients fills the watch tables of one node at a time.
 *
 * W-ORDER: the versions of a key increase, and only a delivered key is deleted.
 * W-SYNCED: at a SYNCED event, each key of the copy enters the history as a read (T-SERIAL).
 * W-SNAPSHOT: without single-key writes, a quiet lock watch enters it as one read of all keys.
 * W-CONVERGE: after the faults end, every copy becomes equal to the store without a sync.
 */
#ifndef CAIRN_TESTS_SIM_SIM_FEED_H
#define CAIRN_TESTS_SIM_SIM_FEED_H

#include "dataplane/client/core/watch/watch.h"
#include "tests/sim/txn_load.h"

#define SIM_FEED_SLOTS	 24u
#define SIM_FEED_WATCHES 3u
#define SIM_FEED_KEYS	 (TXN_LOAD_GROUPS * CHECK_TXN_KEYS)

struct sim;

struct feed_copy {
	struct watch *watch;
	uint8_t kind;
	uint32_t key; /* CHANGES_KEY: its index */
	uint32_t gaps;
	bool syncing;
	uint64_t sync_ns;  /* start of the sync in progress, or of the next one */
	uint64_t awake_ns; /* the consumer takes no event before this time */
	uint16_t value[SIM_FEED_KEYS];
	struct op_ts version[SIM_FEED_KEYS];
};

struct sim_feed {
	struct watch_client *client; /* on the core of client 0; NULL without watches */
	struct txn_load *load;
	struct rng rng;
	uint64_t think_ns, events, snapshots;
	uint64_t crowd_ns; /* when the crowd moves to another node */
	uint8_t crowded;   /* that node */
	struct feed_copy copy[SIM_FEED_WATCHES];
};

void sim_feed_start(struct sim *s, struct sim_feed *f, struct txn_load *load);
void sim_feed_stop(struct sim_feed *f);

/* Returns the time of its next turn. */
uint64_t sim_feed_turn(struct sim *s, struct sim_feed *f);

/* Returns whether all copies agree with a key's committed state. `e` is NULL if it is absent. */
bool sim_feed_agrees(const struct sim_feed *f, uint32_t index, const struct entry *e);

#endif
