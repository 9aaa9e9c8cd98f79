/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_workers.h: a change of the worker count in mid-run. All nodes stop, and each migrates its
 * logs with the production code when it starts again. A lap of the logs follows (sim_lap.h).
 */
#ifndef CAIRN_TESTS_SIM_SIM_WORKERS_H
#define CAIRN_TESTS_SIM_SIM_WORKERS_H

#include "tests/sim/script.h"

struct sim;

/* Apply a worker_change event. It does nothing while a disk is damaged. */
void sim_workers_change(struct sim *s, const struct script_event *e);

/*
 * For a starting node: recover its workers from s->old_workers logs, and move them to new disks.
 * Returns 0 or a negative errno.
 */
int sim_workers_migrate(struct sim *s, uint8_t node);

/* Return the factor by which a node's stores exceed those of the plan, and the size of its logs. */
uint32_t sim_scale(const struct sim *s, uint32_t node);
uint64_t sim_log_bytes(const struct sim *s, uint32_t node);

#endif
