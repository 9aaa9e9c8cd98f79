/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics.h: the one table of what GET /metrics tells. The answer (mgmt/cairnd/api_metrics.c), the
 * list in the manual, the alert rules and the dashboard are all made from it.
 *
 * A metric that means what one of etcd's does has that one's name, with cairn_ for etcd_; where
 * that would name a part that only etcd has, the table tells the other name. Labels have values
 * from the source, or are the names of nodes: nothing that a client sends becomes one.
 */
#ifndef CAIRN_MGMT_WATCH_METRICS_H
#define CAIRN_MGMT_WATCH_METRICS_H

#include <jansson.h>
#include <stdio.h>

enum metric_type { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM };

struct metric {
	const char *group; /* a heading; NULL: that of the one before */
	const char *name;  /* NULL ends the table */
	enum metric_type type;
	const char *unit;   /* "seconds", "bytes", "ratio", or "" */
	const char *labels; /* with ", " between them */
	const char *panel;  /* its title on the dashboard; NULL: it has none */
	const char *help;
	const char *etcd; /* its name there; NULL: it has none */
};

extern const struct metric metrics[];

/* metrics_find: by its name; NULL. metrics_type_name: "gauge", "counter", "histogram". */
const struct metric *metrics_find(const char *name);
const char *metrics_type_name(enum metric_type type);

struct alert {
	const char *name; /* NULL ends the table */
	const char *metric;
	const char *rule; /* PromQL, with @ for the metric */
	const char *lasting, *severity;
	const char *summary; /* may name labels, as Prometheus does */
	const char *cure;
};

extern const struct alert alerts[];

/* alerts_print: a file of rules for Prometheus. */
void alerts_print(FILE *out);

/* dashboard_json: for Grafana; a new object. */
json_t *dashboard_json(void);

#endif
