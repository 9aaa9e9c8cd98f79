/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the dataplane's replica verification (dataplane/telemetry/verify_region.h). */
#ifndef CAIRN_MGMT_CAIRND_NODE_VERIFICATION_H
#define CAIRN_MGMT_CAIRND_NODE_VERIFICATION_H

#include "dataplane/telemetry/verify_region.h"
#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/node/view.h"

/* Zero-initialise before use. */
struct verification {
	struct verify_region *region; /* NULL until the running dataplane's region is mapped */
	size_t region_bytes;
	struct verify_status worker[WORKERS_MAX];
	struct verify_status total;
	uint8_t reported; /* the suspects that events have named and not yet cleared */
};

/* Returns the status of all workers together, or NULL if the dataplane publishes none. */
const struct verify_status *verification_look(struct verification *v, const struct config *config,
					      int pid);

/* Returns the bitmap of the nodes whose data differs. */
uint8_t verification_suspects(const struct api_view *view);

/* Returns whether this node's data differs while a live member has intact data to serve. */
bool verification_is_outvoted(const struct api_view *view);

/* Returns true and REPLICAS_DIFFER while there are suspects. */
bool verification_warning(const struct api_view *view, struct problem *p);

/* Adds an event whenever a node becomes a suspect or is cleared. */
void verification_add_events(struct verification *v, const struct api_view *view,
			     struct events *events);

#endif
