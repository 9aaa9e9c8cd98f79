/* SPDX-License-Identifier: Apache-2.0 */
/*
 * budget.h: the estimated CPU time that a gateway's thread has spent on commands. Work that needs
 * no response from the cluster would otherwise never return to the event loop.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_BUDGET_H
#define CAIRN_MGMT_REDIS_STORE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/core/time_units.h"

#define BUDGET_TURN_NS	    (250 * NSEC_PER_USEC)
#define BUDGET_BYTES_PER_NS 4u /* the estimated speed of copying */

struct budget {
	uint64_t spent_ns; /* since the thread started */
	uint64_t end_ns;   /* the value of spent_ns at which the key queues yield */
};

static inline void budget_begin_turn(struct budget *b)
{
	b->end_ns = b->spent_ns + BUDGET_TURN_NS;
}

static inline bool budget_is_spent(const struct budget *b)
{
	return b->spent_ns >= b->end_ns;
}

#endif
