/* SPDX-License-Identifier: Apache-2.0 */
/* The route that checks whether the data would fit a new node (docs/reference/http-api.md). */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_ROUTES_CAPACITY_H
#define CAIRN_MGMT_CAIRND_DAEMON_ROUTES_CAPACITY_H

#include "mgmt/cairnd/daemon/daemon.h"

unsigned routes_capacity_check(struct daemon *d, const struct http_request *request,
			       struct http_body *body);

#endif
