/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history.h: the last minutes of all nodes, a sample a second: what curves are drawn from.
 */
#ifndef CAIRN_MGMT_WATCH_HISTORY_H
#define CAIRN_MGMT_WATCH_HISTORY_H

#include "mgmt/watch/summary.h"

#define HISTORY_SAMPLES 300u

/* Zeros at first. */
struct history {
	uint64_t count; /* ever; the newest one's number */
	struct history_sample {
		uint64_t unix_ms;
		struct summary node[NODES_MAX];
	} ring[HISTORY_SAMPLES];
};

void history_add(struct history *h, uint64_t unix_ms, const struct summary node[NODES_MAX]);

/*
 * history_json: those after that number, oldest first, as a new array of {"number", "unix_ms",
 * "nodes": [null, or {"reads_s", "writes_s", "read_p99_us", "write_p50_us", "write_p99_us",
 * "disk_us"}]}. After a number that there never was come all.
 */
json_t *history_json(const struct history *h, uint64_t after);

#endif
