/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reports the dataplane's replica verification (dataplane/telemetry/verify_region.h), and requests
 * runs of it.
 */
#ifndef CAIRN_MGMT_CAIRND_CLUSTER_VERIFICATION_H
#define CAIRN_MGMT_CAIRND_CLUSTER_VERIFICATION_H

#include "dataplane/telemetry/verify_region.h"
#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/http/http.h"

struct daemon;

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

/* Adds REPLICAS_DIFFER to a list of warnings while there are suspects. */
void verification_warn(const struct api_view *view, json_t *list);

/* Adds an event whenever a node becomes a suspect or is cleared. */
void verification_add_events(struct daemon *d, const struct api_view *view);

/* The routes of CTL_PATH_VERIFY. Both return the HTTP status. */
unsigned verification_post(struct daemon *d, const struct http_request *request,
			   struct http_body *body);
unsigned verification_get(struct daemon *d, const struct http_request *request,
			  struct http_body *body);

#endif
