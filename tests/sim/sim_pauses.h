/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios in which one fault must not stop the cluster: stalled disks, a paused machine and
 * partial partitions. They use production timers and the load of sim_failover.h. Each run is also
 * checked like any other seed.
 */
#ifndef CAIRN_TESTS_SIM_SIM_PAUSES_H
#define CAIRN_TESTS_SIM_SIM_PAUSES_H

#include <stdbool.h>
#include <stdint.h>

struct sim;

/*
 * Runs `seeds` seeds of each scenario whose printed name contains `filter`, or of all if it is
 * NULL. The scenarios that count exclusions by the hour run only if the filter selects them.
 * Returns whether at least one scenario ran, and all kept their limits.
 */
bool sim_pauses_run(struct sim *s, uint64_t from, uint32_t seeds, const char *filter);

#endif
