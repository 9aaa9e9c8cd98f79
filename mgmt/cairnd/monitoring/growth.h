/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Estimates when a resource will be exhausted by extrapolating from the time that its use took to
 * grow by the last 1%. The state is not persisted, so there is no estimate just after cairnd
 * starts.
 */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_GROWTH_H
#define CAIRN_MGMT_CAIRND_MONITORING_GROWTH_H

#include <stdint.h>

struct growth {
	uint64_t since_ns; /* start of the current step; 0 before the first sample */
	uint64_t step_ns;  /* duration of the last 1% of growth, or 0 */
	uint32_t from;	   /* usage at since_ns, in permille */
	uint32_t now;
};

/* Call periodically with the share of the limit that is in use. */
void growth_sample(struct growth *g, uint32_t permille, uint64_t now_ns);

/* Seconds until writes are rejected, or 0 if unknown or more than five years. */
uint64_t growth_left_s(const struct growth *g, uint64_t now_ns);

#endif
