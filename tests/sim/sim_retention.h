/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The X-RETAINED invariant: every key and checkpoint is accounted to a segment that compaction has
 * yet to process. Otherwise the log would release the only copy, and a later restart would lose it.
 */
#ifndef CAIRN_TESTS_SIM_SIM_RETENTION_H
#define CAIRN_TESTS_SIM_SIM_RETENTION_H

#include "tests/sim/sim.h"

/* Call after each poll iteration of a worker. */
void sim_retention_check(struct sim *s, uint8_t node, uint16_t worker);

#endif
