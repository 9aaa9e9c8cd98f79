/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exposition.h: writes metrics of the table (mgmt/watch/metrics.h) as Prometheus reads them. The
 * values of a sample's labels are given in the order of the table's names; NULL where it has none.
 */
#ifndef CAIRN_MGMT_CAIRND_EXPOSITION_H
#define CAIRN_MGMT_CAIRND_EXPOSITION_H

#include "dataplane/watch/latency.h"
#include "mgmt/watch/metrics.h"

struct exposition {
	FILE *out;
	bool open;		     /* OpenMetrics; else the older text format */
	const struct metric *metric; /* that samples are of */
};

/* exposition_begin: the samples that follow are of this metric. */
void exposition_begin(struct exposition *e, const char *name);

/* exposition_sample: of a metric in seconds the value is in us; of a ratio in millionths. */
void exposition_sample(struct exposition *e, const char *const *labels, uint64_t value);
void exposition_histogram(struct exposition *e, const char *const *labels, const struct latency *l);

void exposition_end(struct exposition *e);

#endif
