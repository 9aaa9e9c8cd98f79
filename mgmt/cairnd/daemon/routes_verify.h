/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that start and report a comparison of the replicas. Both return the HTTP status. */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_ROUTES_VERIFY_H
#define CAIRN_MGMT_CAIRND_DAEMON_ROUTES_VERIFY_H

#include "mgmt/cairnd/daemon/daemon.h"

unsigned routes_verify_post(struct daemon *d, const struct http_request *request,
			    struct http_body *body);
unsigned routes_verify_get(struct daemon *d, const struct http_request *request,
			   struct http_body *body);

#endif
