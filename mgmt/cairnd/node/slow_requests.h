/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Turns the applications' slow requests into events. No request is traced in advance, so the cause
 * is inferred from what the nodes measured while the slowest request was waiting.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_SLOW_REQUESTS_H
#define CAIRN_MGMT_CAIRND_NODE_SLOW_REQUESTS_H

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/monitoring/applications.h"
#include "mgmt/cairnd/node/view.h"

#define SLOW_REQUESTS_SECONDS 32u

enum delay { DELAY_SILENCE, DELAY_CPU, DELAY_DISK, DELAY_LINK, DELAY_KINDS };

/* Zero-initialise before use. */
struct slow_requests {
	struct delays {
		uint64_t second;		     /* of CLOCK_MONOTONIC */
		uint64_t ns[DELAY_KINDS][NODES_MAX]; /* the longest in that second */
	} delays[SLOW_REQUESTS_SECONDS];
	uint64_t due_ns, reported_ns;
};

/* Call in every event loop iteration. */
void slow_requests_poll(struct slow_requests *s, const struct api_view *view,
			struct applications *all, uint64_t unix_ns, struct events *events);

#endif
