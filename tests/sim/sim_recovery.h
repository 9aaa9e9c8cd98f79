/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_recovery.h: an unsafe recovery in mid-run. All nodes lose power. The production code of
 * `cairnutil recover --unsafe` converts some disks into a new cluster, with or without --salvage.
 * The other nodes get empty disks, and the operator adds them again. A lap of the logs follows
 * (sim_lap.h).
 *
 * The survivors are chosen so that together they hold every committed write. Nothing may therefore
 * be lost, and all invariants stay in force. sim_disaster.h covers recoveries that do lose data.
 */
#ifndef CAIRN_TESTS_SIM_SIM_RECOVERY_H
#define CAIRN_TESTS_SIM_SIM_RECOVERY_H

#include "tests/sim/script.h"

#define SIM_SALVAGE_SESSIONS 128u    /* the size of a production node's session table */
#define SIM_SALVAGE_PPM	     300000u /* of recoveries */

struct sim;

/*
 * Call at the start of a seed. Most seeds are too short for compaction to begin, so some of them
 * write until it has, and have their first recovery then.
 */
void sim_recovery_lead_up(struct sim *s);

/* Apply an unsafe_recovery event. If no set of disks is complete, the nodes just restart. */
void sim_recovery_inject(struct sim *s, const struct script_event *e);

/*
 * Make one stopped node a cluster of its own, whatever that loses. Returns the node, or SIM_NONE if
 * no disk can be recovered or salvaged.
 */
uint32_t sim_recovery_force(struct sim *s);

/* Call in each turn of a client. It moves to the new cluster as soon as a node of that responds. */
void sim_recovery_follow(struct sim *s, uint32_t client);

#endif
