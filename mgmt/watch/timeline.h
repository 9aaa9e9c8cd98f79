/* SPDX-License-Identifier: Apache-2.0 */
/*
 * timeline.h: the spans of one request at all nodes on one time line, and what it waited for
 * longest. No two clocks are compared: another node's span is put where frames take as long to get
 * there as to come back. So it is right however the clocks are set, and nothing arrives before it
 * has left.
 */
#ifndef CAIRN_MGMT_WATCH_TIMELINE_H
#define CAIRN_MGMT_WATCH_TIMELINE_H

#include "mgmt/watch/slow.h"
#include "mgmt/watch/span.h"

enum timeline_cause {
	TIMELINE_QUEUE,	    /* behind others: of its key, or for room, a leader or a lease */
	TIMELINE_DISK,	    /* of `node` */
	TIMELINE_LINK,	    /* between `node` and `other`; frames that were lost, too */
	TIMELINE_PROCESSOR, /* of `node` */
	TIMELINE_PEER,	    /* `node`, which has no span of it */
	TIMELINE_SILENT,    /* likewise, and it never answered */
};

struct timeline_step {
	int64_t us; /* since the request came */
	uint8_t node;
	uint8_t what, peer; /* as in struct span_step */
};

struct timeline {
	enum timeline_cause cause;
	uint8_t node, other;
	int64_t us; /* that it cost */
	uint32_t step_count;
	struct timeline_step step[NODES_MAX * SPAN_STEPS_MAX];
};

/*
 * timeline_make: at: by node, NULL: none; origin: where the request came, which has one. slow: by
 * node, what is known to be wrong with it at about that time.
 */
void timeline_make(const struct span *const at[NODES_MAX], uint8_t origin,
		   const enum slow_cause slow[NODES_MAX], struct timeline *ret_line);

/* timeline_cause_name: "queue", "disk", "link", "processor", "peer", "silent". */
const char *timeline_cause_name(enum timeline_cause cause);

#endif
