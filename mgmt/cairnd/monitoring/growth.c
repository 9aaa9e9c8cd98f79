/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/growth.h"

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define STEP	   10u /* permille; smaller changes are noise */
#define LEFT_S_MAX (5 * 365 * SEC_PER_DAY)

void growth_sample(struct growth *g, uint32_t permille, uint64_t now_ns)
{
	g->now = permille;
	if (g->since_ns == 0 || permille + STEP <= g->from) {
		*g = (struct growth) { .since_ns = now_ns, .from = permille, .now = permille };
		return;
	}
	if (permille < g->from + STEP)
		return;
	g->step_ns = (now_ns - g->since_ns) / (permille - g->from) * STEP;
	g->since_ns = now_ns;
	g->from = permille;
}

uint64_t growth_left_s(const struct growth *g, uint64_t now_ns)
{
	uint64_t step_ns = max_u64(g->step_ns, now_ns - g->since_ns); /* growth may have slowed */
	uint64_t left_s =
		(1000 - min_u64(g->now, 1000)) * (step_ns / NSEC_PER_MSEC) / (STEP * MSEC_PER_SEC);

	return g->step_ns == 0 || g->now >= 1000 || left_s > LEFT_S_MAX ? 0 : max_u64(left_s, 1);
}
