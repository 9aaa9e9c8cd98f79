/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks the product's own replica verification, in seeds whose plan enables it.
 *
 *   V-QUIET   No node raises an alarm unless a difference was planted.
 *   V-FOUND   One complete pass lists a planted difference, and nothing else, and names the node.
 *   V-SHARED  Every node learns of the alarm, and background passes clear it after the repair.
 */
#ifndef CAIRN_TESTS_SIM_SIM_COMPARE_H
#define CAIRN_TESTS_SIM_SIM_COMPARE_H

#include "dataplane/worker.h"

struct sim;

/* Call before a worker starts. */
void sim_compare_worker(uint8_t node, struct worker_config *config);

/* Returns whether a store may hold the planted key, which no log has. */
bool sim_compare_is_planted(void);

/* Checks V-QUIET. Call after each poll of a worker. */
void sim_compare_look(struct sim *s, uint8_t node, uint16_t worker);

/* Plants a difference and removes it again. Call when the cluster is whole and has no load. */
void sim_compare_plant(struct sim *s);

#endif
