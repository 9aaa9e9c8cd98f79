/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/sweep_plan.h"

#include <math.h>

#define BISECTIONS	  2u
#define FAILED_PERCENT	  1u
#define COMPLETED_PERCENT 95u

void sweep_plan_advance(struct sweep_plan *p, bool saturated)
{
	bool confirmed = saturated && p->saturated > 0;
	bool rising = p->bisections == 0 && !confirmed && p->rate < p->rate_max;

	if (!saturated)
		p->sustained = p->rate;
	if (!saturated && p->bisections == 0)
		p->saturated = 0;
	if (saturated && (p->saturated == 0 || p->rate < p->saturated))
		p->saturated = p->rate;

	if (rising) {
		p->rate = fmin(ceil(p->rate * p->factor), p->rate_max);
		return;
	}
	p->rate = round(sqrt(p->sustained * p->saturated));
	if (p->bisections++ == BISECTIONS || p->rate <= p->sustained || p->rate >= p->saturated)
		p->rate = 0;
}

const char *sweep_plan_saturation(const struct sweep_step *step, double max_p99_ms)
{
	if (100 * step->failed > FAILED_PERCENT * step->due)
		return "errors";
	if (100 * step->completed < COMPLETED_PERCENT * step->due)
		return "backlog";
	return max_p99_ms > 0 && step->p99_ms > max_p99_ms ? "latency" : NULL;
}
