/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Merges the spans of one request into a timeline and identifies its longest wait. Spans are
 * aligned by assuming equal network delay in both directions. The result therefore does not depend
 * on clock offsets, and no frame arrives before it was sent.
 */
#ifndef CAIRN_MGMT_TELEMETRY_TIMELINE_H
#define CAIRN_MGMT_TELEMETRY_TIMELINE_H

#include "mgmt/telemetry/slow.h"
#include "mgmt/telemetry/span.h"

enum timeline_cause {
	TIMELINE_QUEUE,	    /* waiting for earlier requests, free space, a leader or a lease */
	TIMELINE_DISK,	    /* on `node` */
	TIMELINE_LINK,	    /* between `node` and `other`, including frame loss */
	TIMELINE_PROCESSOR, /* on `node` */
	TIMELINE_PEER,	    /* `node`, which recorded no span */
	TIMELINE_SILENT,    /* `node`, which never responded */
};

struct timeline_step {
	int64_t us; /* since the request arrived */
	uint8_t node;
	uint8_t what, peer; /* as in struct span_step */
};

struct timeline {
	enum timeline_cause cause;
	uint8_t node, other;
	int64_t us; /* duration of the longest wait */
	uint32_t step_count;
	struct timeline_step step[NODES_MAX * SPAN_STEPS_MAX];
};

/*
 * `at` holds each node's span or NULL. `origin` is the node that received the request and must have
 * a span. `slow` holds each node's slow-node finding from about the same time.
 */
void timeline_make(const struct span *const at[NODES_MAX], uint8_t origin,
		   const enum slow_cause slow[NODES_MAX], struct timeline *ret_line);

/* timeline_cause_name: "queue", "disk", "link", "processor", "peer", "silent". */
const char *timeline_cause_name(enum timeline_cause cause);

#endif
