/* SPDX-License-Identifier: Apache-2.0 */
/* Records each period in which this node's clients cannot both read and write, as events. */
#ifndef CAIRN_MGMT_CAIRND_NODE_OUTAGE_H
#define CAIRN_MGMT_CAIRND_NODE_OUTAGE_H

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/node/view.h"

#define OUTAGE_CAUSE_BYTES 128u

enum outage_kind {
	OUTAGE_NONE,
	OUTAGE_NODE, /* only this node is known to be affected */
	OUTAGE_NO_QUORUM,
	OUTAGE_RECOVERING,
	OUTAGE_READ_ONLY,
};

struct outage_observation {
	uint64_t unix_ns;
	enum outage_kind kind;
	int node;
	const char *name;
	char cause[OUTAGE_CAUSE_BYTES];
};

struct outage {
	uint64_t event;	     /* sequence number of the current outage's start, or 0 */
	uint64_t started_ns; /* of the current outage; all times are Unix times */
	uint64_t service_ns; /* the stored time of service, or 0 if the node has never served */
	bool has_observed;
	enum outage_kind recorded, observed;
	uint64_t observed_ns; /* since when `observed` has applied */
};

/* Continues an outage that `events` has left open. `service_ns` is from event_file_open. */
void outage_init(struct outage *o, const struct events *events, uint64_t service_ns);

struct outage_observation outage_observe(const struct api_view *view, uint64_t unix_ns);

void outage_update(struct outage *o, const struct outage_observation *now, struct events *events);

#endif
