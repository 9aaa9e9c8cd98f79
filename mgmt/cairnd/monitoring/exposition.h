/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes the metrics of mgmt/telemetry/metrics.h in the Prometheus exposition formats. Pass label
 * values in the order of the table's label names, or NULL for a metric without labels.
 */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_EXPOSITION_H
#define CAIRN_MGMT_CAIRND_MONITORING_EXPOSITION_H

#include "dataplane/telemetry/latency.h"
#include "mgmt/telemetry/metrics.h"

struct exposition {
	FILE *out;
	bool open;		     /* OpenMetrics rather than the Prometheus text format */
	const struct metric *metric; /* the metric being written */
};

/* Start the next metric in the table. */
void exposition_begin(struct exposition *e, const char *name);

/* Pass microseconds for a metric in seconds, and millionths for a ratio. */
void exposition_sample(struct exposition *e, const char *const *labels, uint64_t value);
void exposition_histogram(struct exposition *e, const char *const *labels, const struct latency *l);

void exposition_end(struct exposition *e);

#endif
