/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The table of exported metrics. GET /metrics (mgmt/cairnd/api/api_metrics.c), the reference page,
 * the alert rules and the dashboard are all generated from it.
 *
 * A metric with an etcd equivalent uses etcd's name with the prefix cairn_, unless that name refers
 * to a component that only etcd has. Label values are constants or node names, never client data.
 */
#ifndef CAIRN_MGMT_TELEMETRY_METRICS_H
#define CAIRN_MGMT_TELEMETRY_METRICS_H

#include <jansson.h>
#include <stdio.h>

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

struct metric {
	const char *group; /* section heading; NULL continues the previous section */
	const char *name;  /* NULL ends the table */
	enum metric_type type;
	const char *unit;   /* "seconds", "bytes", "ratio", or "" */
	const char *labels; /* separated by ", " */
	const char *panel;  /* dashboard panel title, or NULL for no panel */
	const char *help;
	const char *etcd; /* equivalent etcd metric, or NULL */
};

extern const struct metric metrics[];

/* metrics_find returns NULL for an unknown name. Type names are those of Prometheus. */
const struct metric *metrics_find(const char *name);
const char *metrics_type_name(enum metric_type type);

struct alert {
	const char *name; /* NULL ends the table */
	const char *metric;
	const char *rule; /* PromQL, with @ for the metric */
	const char *duration, *severity;
	const char *summary; /* may use Prometheus label templates */
	const char *fix;
};

extern const struct alert alerts[];

/* Write a Prometheus rule file. */
void alerts_print(FILE *out);

/* Return the Grafana dashboard as a new object. */
json_t *dashboard_json(void);

#endif
