/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_priv.h"

#include <stdio.h>

#include "dataplane/telemetry/buckets.h"
#include "replication/core/time_units.h"

/* Return {"<upper bound in us>": count} for the non-empty buckets. */
static json_t *counts(const struct latency_region *r, uint32_t stage)
{
	struct latency sum = { 0 };
	json_t *object = json_object();
	char us[24];

	must(object != NULL);
	for (uint32_t w = 0; w < r->worker_count; w++)
		latency_merge(&sum, &r->worker[w].stage[stage]);
	for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
		if (sum.bucket[i] == 0)
			continue;
		snprintf(us, sizeof(us), "%llu",
			 (unsigned long long)buckets_last(i, LATENCY_SUB_BITS));
		api_set(object, us, api_number(sum.bucket[i]));
	}
	return object;
}

static json_t *stages(const struct latency_region *r)
{
	json_t *object = json_object();

	must(object != NULL);
	for (uint32_t i = 0; i < LATENCY_STAGES; i++)
		api_set(object, latency_stage_name((enum latency_stage)i), counts(r, i));
	return object;
}

static json_t *loop_json(const struct stats_region *r)
{
	struct loop_maxima all = { 0 };
	json_t *steps = json_object();

	must(steps != NULL);
	for (uint16_t w = 0; w < totals_workers(r); w++)
		loop_merge(&all, &r->extra[w].stats.loop);
	for (uint32_t i = 0; i < LOOP_STEPS; i++)
		api_set(steps, loop_step_name(i), api_number(all.step_ns[i] / NSEC_PER_USEC));
	return json_pack("{s:o, s:s, s:o}", "longest_us",
			 api_number(all.iteration_ns / NSEC_PER_USEC), "cause",
			 loop_step_name(all.cause), "steps_us", steps);
}

json_t *api_latency(const struct api_view *view, const struct latency_region *latency,
		    const struct core_wait *wait)
{
	json_t *object = api_answer(CTL_SCHEMA_LATENCY);

	api_set(object, CTL_FIELD_NODE, json_integer((json_int_t)view->config->node_id));
	api_set(object, "stages", latency ? stages(latency) : json_null());
	if (view->region)
		api_set(object, "loop", loop_json(view->region));
	api_set(object, "core",
		!wait ? json_null()
		      : json_pack("{s:o, s:o, s:o}", "waited_us", api_number(wait->waited_us),
				  "times", api_number(wait->times), "rounds",
				  api_number(view->region ? totals_busy_rounds(view->region) : 0)));
	return object;
}
