/* SPDX-License-Identifier: Apache-2.0 */
/*
 * api.h: the answers of the daemon as JSON (fields: ctl_proto.h). Pure: everything they are made of
 * is in struct api_view, so tests make them from invented nodes.
 */
#ifndef CAIRN_MGMT_CAIRND_API_H
#define CAIRN_MGMT_CAIRND_API_H

#include <jansson.h>
#include <stdio.h>

#include "dataplane/telemetry/latency.h"
#include "mgmt/cairnd/monitoring/core_wait.h"
#include "mgmt/cairnd/node/view.h"

struct events;

/*
 * api_too_small: true and *p: a worker has failed without an error of its disk: what the members
 * hold does not fit. The process ends soon after, so the daemon keeps it for the next life.
 */
bool api_too_small(const struct api_view *view, struct problem *p);

/* api_other_engine: true and *p: this node is formatted for another engine than the cluster's. */
bool api_other_engine(const struct api_view *view, struct problem *p);

/* api_foreign: the dataplane of that process is of another release than this cairnd. */
void api_foreign(int pid, struct problem *p);

/* api_reason: why it does not serve yet, or not any more: one line; "" where the state says all. */
void api_reason(const struct api_view *view, char text[PROBLEM_TEXT_BYTES]);

/* Each returns a new object, never NULL (out of memory aborts). */
json_t *api_status(const struct api_view *view);
json_t *api_health(const struct api_view *view);
json_t *api_counters(const struct api_view *view);
json_t *api_config(const struct api_view *view);
json_t *api_action(const struct api_view *view, const char *action);
json_t *api_error(const struct problem *p);
json_t *api_command(uint32_t number, bool done, uint64_t index);

/* api_latency: both NULL if nothing is known of them. */
json_t *api_latency(const struct api_view *view, const struct latency_region *latency,
		    const struct core_wait *wait);

/* api_overview: samples after that number. discreet: for strangers (display_redacted). */
json_t *api_overview(const struct api_view *view, const struct events *events, uint64_t after,
		     bool redacted);

/*
 * api_metrics: as OpenMetrics has them, or in the older text of Prometheus. latency: NULL: not
 * known.
 */
void api_metrics(const struct api_view *view, const struct latency_region *latency, bool open,
		 FILE *out);

/* api_problem: {"id", "text", "cure"}. */
json_t *api_problem(const struct problem *p);

#endif
