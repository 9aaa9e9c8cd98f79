/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_space.h: the part of X-SPACE that concerns tombstones. A node that is short of space makes
 * the cluster refuse writes. If its live data takes less than half of its space, the shortage must
 * end within a few passes of the sweep, even while another node is down or catching up. If the
 * receiver of a Raft snapshot crashes, those passes start when its transfer has timed out.
 *
 * During a long state transfer, the probe creates and deletes more keys than a small key table
 * holds, one after another. Each leaves a tombstone, as an item of a queue does.
 */
#ifndef CAIRN_TESTS_SIM_SIM_SPACE_H
#define CAIRN_TESTS_SIM_SIM_SPACE_H

#include "replication/core/base.h"

struct sim;

/* Call after each poll iteration of a worker. */
void sim_space_poll(struct sim *s, uint8_t node, uint16_t worker);

/* Test whether live data takes at least half of the space of some running node. */
bool sim_space_is_used(struct sim *s);

/*
 * Only the sweep finds a lock or an expired key that no request meets, and the switch "edits" may
 * slow the sweep down. If it has and such an entry remains, return the time that one pass through
 * the largest store can take. Otherwise return 0.
 */
uint64_t sim_space_slow_pass_ns(struct sim *s);

#endif
