/* SPDX-License-Identifier: Apache-2.0 */
/* The status, warnings and metrics of a node's network ports. */
#ifndef CAIRN_MGMT_CAIRND_API_API_PORTS_H
#define CAIRN_MGMT_CAIRND_API_API_PORTS_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/monitoring/exposition.h"

/* Returns a new array, which is empty if the dataplane is stopped. */
json_t *api_ports(const struct api_view *view);

/* Appends a warning for each failed port. */
void api_ports_warn(const struct api_view *view, json_t *list);
void api_ports_notices(const struct api_view *view, json_t *list);

void api_ports_metrics(const struct api_view *view, struct exposition *e);

#endif
