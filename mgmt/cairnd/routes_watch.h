/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for the monitoring routes (ctl_proto.h). Each returns the HTTP status. */
#ifndef CAIRN_MGMT_CAIRND_ROUTES_WATCH_H
#define CAIRN_MGMT_CAIRND_ROUTES_WATCH_H

#include "mgmt/cairnd/daemon.h"

/* Current metrics, and a variant for the public port that is cached for up to 0.5 s. */
unsigned routes_watch_metrics(struct daemon *d, const struct http_request *request,
			      struct http_body *body);
unsigned routes_watch_recent(struct daemon *d, const struct http_request *request,
			     struct http_body *body);

unsigned routes_watch_page(struct daemon *d, const struct http_request *request,
			   struct http_body *body);
unsigned routes_watch_top(struct daemon *d, const struct http_request *request,
			  struct http_body *body);
unsigned routes_watch_trace(struct daemon *d, const struct http_request *request,
			    struct http_body *body);

/* The overview, and a redacted variant for the public port. */
unsigned routes_watch_overview(struct daemon *d, const struct http_request *request,
			       struct http_body *body);
unsigned routes_watch_discreet(struct daemon *d, const struct http_request *request,
			       struct http_body *body);

#endif
