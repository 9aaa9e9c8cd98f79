/* SPDX-License-Identifier: Apache-2.0 */
/* The hosted databases' part of the status, the warnings and the metrics, and their own routes. */
#ifndef CAIRN_MGMT_CAIRND_API_API_HOSTED_H
#define CAIRN_MGMT_CAIRND_API_API_HOSTED_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/monitoring/exposition.h"

/* Add the databases and the reserved space to a status answer that already has its "store". */
void api_hosted_status(const struct api_view *view, json_t *status);

/* Return the answer to GET CTL_PATH_HOSTED. */
json_t *api_hosted(const struct api_view *view);

/* Return the answer to GET CTL_PATH_HOSTED_HEALTH, or NULL if there is no such database. */
json_t *api_hosted_health(const struct api_view *view, const char *name);

void api_hosted_warnings(const struct api_view *view, json_t *list);
void api_hosted_metrics(const struct api_view *view, struct exposition *e);

/* Return 0, or -EINVAL and *p if the settings `next` would not hold the reserved space. */
int api_hosted_check_config(const struct api_view *view, const struct config *next,
			    struct problem *p);

/* Returns 0, or -EINVAL and *p if `next` gives another listener the port of a database. */
int api_hosted_check_ports(const struct api_view *view, const struct config *next,
			   struct problem *p);

#endif
