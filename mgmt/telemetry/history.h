/* SPDX-License-Identifier: Apache-2.0 */
/* A ring of per-second samples of all nodes, from which the charts are drawn. */
#ifndef CAIRN_MGMT_TELEMETRY_HISTORY_H
#define CAIRN_MGMT_TELEMETRY_HISTORY_H

#include "mgmt/telemetry/summary.h"

#define HISTORY_SAMPLES 300u

/* Zero-initialise before use. */
struct history {
	uint64_t count; /* total samples added, and the number of the newest */
	struct history_sample {
		uint64_t unix_ms;
		struct summary node[NODES_MAX];
	} ring[HISTORY_SAMPLES];
};

void history_add(struct history *h, uint64_t unix_ms, const struct summary node[NODES_MAX]);

/*
 * Return the samples numbered above `after`, oldest first, as a new array of {"number", "unix_ms",
 * "nodes": [null, or {"reads_s", "writes_s", "read_p99_us", "write_p50_us", "write_p99_us",
 * "disk_us"}]}. If `after` is beyond the newest sample, return all of them.
 */
json_t *history_json(const struct history *h, uint64_t after);

#endif
