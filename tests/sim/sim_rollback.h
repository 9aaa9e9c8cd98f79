/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Restores a disk during a partition, so that the stale disk meets members that have been excluded
 * since the copy was taken. The fault has three steps:
 *
 * 1. One node's disks are copied.
 * 2. When all peers know of something that the copy lacks, a minority is cut off.
 * 3. When the majority has had time to continue without it, the copy is restored, and its node
 *    changes sides. Together with the minority, it may then be a majority.
 */
#ifndef CAIRN_TESTS_SIM_SIM_ROLLBACK_H
#define CAIRN_TESTS_SIM_SIM_ROLLBACK_H

#include <stdint.h>

struct sim_rollback {
	enum { ROLLBACK_COPY, ROLLBACK_ISOLATE, ROLLBACK_RESTORE } step; /* the next one */
	uint8_t node;
	uint8_t minority; /* bitmap */
};

struct sim;

/* Draw the next step. Returns the time of the one after it, or SIM_NEVER after the last. */
uint64_t sim_rollback_draw(struct sim *s);

#endif
