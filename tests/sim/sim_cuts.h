/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "cuts" runs rival recorders on production cut watches. They take cuts of the keys of
 * txn_load.h, pause all writes, set marks and store only the keys that they have read.
 *
 * X-CUT: a delta, applied to a stored cut that it covers, enters the history as one read of all
 * keys (T-SERIAL), except those with a TTL. Every other stored cut that it covers gives the same
 * result. X-ORDER: no key has a lower version in a cut with a higher number.
 */
#ifndef CAIRN_TESTS_SIM_SIM_CUTS_H
#define CAIRN_TESTS_SIM_SIM_CUTS_H

#include "dataplane/client/core/watch/watch_cut.h"
#include "tests/sim/sim_feed.h"

#define SIM_CUTS_RECORDERS 2u
#define SIM_CUTS_STORED	   32u

struct cut_image {
	uint64_t number; /* 0: unused */
	uint16_t value[SIM_FEED_KEYS];
	struct op_ts version[SIM_FEED_KEYS];
};

struct cut_recorder {
	struct watch *watch;
	bool is_busy, is_full; /* is_full: it has read, or will read, all keys */
	uint32_t gaps;
	uint64_t from;
	uint64_t start_ns; /* of the current attempt, or of the next one */
	bool has_read[SIM_FEED_KEYS];
	struct cut_image delta;
};

struct sim_cuts {
	struct watch_client *client; /* on the core of client 0; NULL without the switch */
	bool owns_client;
	struct txn_load *load;
	struct rng rng;
	uint64_t think_ns, count, newest;
	uint32_t clusters; /* of the core, when the stored cuts were taken */
	struct cut_recorder recorder[SIM_CUTS_RECORDERS];
	struct cut_image stored[SIM_CUTS_STORED];
};

/* A core has one watch client. `shared` is that of the switch "watch", or NULL. */
void sim_cuts_start(struct sim *s, struct sim_cuts *c, struct txn_load *load,
		    struct watch_client *shared);
void sim_cuts_stop(struct sim_cuts *c);

/* Returns the time of its next turn. */
uint64_t sim_cuts_turn(struct sim *s, struct sim_cuts *c);

/* Returns whether all attempts have ended, as they must after the faults. */
bool sim_cuts_are_idle(const struct sim_cuts *c);

#endif
