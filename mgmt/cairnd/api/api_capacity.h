/* SPDX-License-Identifier: Apache-2.0 */
/* Reports how much of the cluster's quota the data uses, and which nodes set that quota. */
#ifndef CAIRN_MGMT_CAIRND_API_API_CAPACITY_H
#define CAIRN_MGMT_CAIRND_API_API_CAPACITY_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/monitoring/exposition.h"

struct resource_terms {
	const char *name;    /* in JSON and in metric labels */
	const char *unit;    /* follows an amount */
	const char *setting; /* that limits it */
};

extern const struct resource_terms api_capacity_terms[RESOURCE_COUNT];

#define API_CAPACITY_TEXT_BYTES 48u

/* Formats an amount, as in "1900 keys" or "12.5 MiB of log". */
const char *api_capacity_text(enum resource r, uint64_t amount, char out[API_CAPACITY_TEXT_BYTES]);

/* Returns whether the node has a current replica, so that its usage is the cluster's. */
bool api_capacity_is_current(const struct api_view *view);

/*
 * Returns the resource for lack of which writes are refused, or RESOURCE_COUNT. If another node
 * that is in service sets the limit, only that node reports it. Requires view->region.
 */
enum resource api_capacity_exhausted(const struct api_view *view);

/* Call periodically, for the forecasts. */
void api_capacity_sample(const struct api_view *view, struct growth growth[RESOURCE_COUNT]);

/* Adds "capacity" to a status or health response, and "too_small" to its members. */
void api_capacity_status(const struct api_view *view, json_t *object);

/* These require view->region. */
void api_capacity_warnings(const struct api_view *view, json_t *list);
void api_capacity_notices(const struct api_view *view, json_t *list);

void api_capacity_metrics(const struct api_view *view, struct exposition *e);

#endif
