/* SPDX-License-Identifier: Apache-2.0 */
/*
 * routes_watch.h: the paths for those who watch (ctl_proto.h). Each returns the HTTP status.
 */
#ifndef CAIRN_MGMT_CAIRND_ROUTES_WATCH_H
#define CAIRN_MGMT_CAIRND_ROUTES_WATCH_H

#include "mgmt/cairnd/daemon.h"

/* The metrics as they are now; and for strangers, who may get what is half a second old. */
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

/* The overview; and the same for strangers. */
unsigned routes_watch_overview(struct daemon *d, const struct http_request *request,
			       struct http_body *body);
unsigned routes_watch_discreet(struct daemon *d, const struct http_request *request,
			       struct http_body *body);

#endif
