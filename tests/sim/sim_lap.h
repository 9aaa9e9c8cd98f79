/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_lap.h: a lap of the logs. After an offline tool or a migration has written to a log, some
 * bugs show only while compaction is freeing the segments from before. The probe therefore writes
 * until they are all gone. Each time a node frees one, its disk is audited and it may restart.
 *
 * Half of the writes try to create one of a few keys that usually exist already. Their result thus
 * depends on records that are much older than they are.
 */
#ifndef CAIRN_TESTS_SIM_SIM_LAP_H
#define CAIRN_TESTS_SIM_SIM_LAP_H

#include "replication/core/types.h"
#include "tests/sim/rng.h"
#include "tests/sim/sim_net.h"

struct sim;

struct sim_lap {
	struct rng rng;
	void (*then)(struct sim *s, struct rng *rng); /* see sim_lap_lead_up() */
	bool running;
	uint32_t writes_left, failures_left, restarts_left;
	struct sim_lap_log {
		uint32_t first; /* the oldest segment when the log was last examined */
		uint32_t last;	/* the newest segment at the start; 0: this log need not lap */
	} log[NODES_MAX][SIM_QUEUES_MAX];
};

/* Start or extend a lap of the running data nodes' logs. It counts as an open client operation. */
void sim_lap_start(struct sim *s);

/* At the start of a seed: write until compaction has freed a few segments, and then call `then`. */
void sim_lap_lead_up(struct sim *s, void (*then)(struct sim *s, struct rng *rng));

/* End the lap, if there is one, after its current write. */
void sim_lap_stop(struct sim *s);

#endif
