/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for the monitoring routes (ctl_proto.h). Each returns the HTTP status. */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_ROUTES_TELEMETRY_H
#define CAIRN_MGMT_CAIRND_DAEMON_ROUTES_TELEMETRY_H

#include "mgmt/cairnd/daemon/daemon.h"

/* Current metrics, and a variant for the public port that is cached for up to 0.5 s. */
unsigned routes_telemetry_metrics(struct daemon *d, const struct http_request *request,
				  struct http_body *body);
unsigned routes_telemetry_cached(struct daemon *d, const struct http_request *request,
				 struct http_body *body);

unsigned routes_telemetry_page(struct daemon *d, const struct http_request *request,
			       struct http_body *body);
unsigned routes_telemetry_top(struct daemon *d, const struct http_request *request,
			      struct http_body *body);
unsigned routes_telemetry_trace(struct daemon *d, const struct http_request *request,
				struct http_body *body);

/* The overview, and a redacted variant for the public port. */
unsigned routes_telemetry_overview(struct daemon *d, const struct http_request *request,
				   struct http_body *body);
unsigned routes_telemetry_redacted(struct daemon *d, const struct http_request *request,
				   struct http_body *body);

#endif
