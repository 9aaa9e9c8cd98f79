/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http.h: HTTP on a UNIX socket or a TCP port, driven by the caller's own poll loop: no threads.
 * Requests carry arguments (?name=value&..). Only CTL_PATH_KEY_FILE on a UNIX socket takes a body.
 */
#ifndef CAIRN_MGMT_CAIRND_HTTP_H
#define CAIRN_MGMT_CAIRND_HTTP_H

#include <jansson.h>

#include "mgmt/common/config.h"

struct http;

struct http_request {
	const char *method, *path;
	void *connection; /* of http.c */
	const char *body;
	size_t body_bytes;
};

/* http_argument: value of ?name=, decoded. http_header. NULL: not given. Valid during the request.
 */
const char *http_argument(const struct http_request *request, const char *name);
const char *http_header(const struct http_request *request, const char *name);

/* Returns whether the client is a local process of root or of this process's own user. */
bool http_is_privileged(const struct http_request *request);

/* http_body: a new JSON object; or text from malloc, of some type. http.c releases either. */
struct http_body {
	json_t *json;
	bool compact; /* it is long, and for programs */
	const char *type;
	char *text;
	size_t bytes;
};

/* http_handler: answers one request; *body is zeros. Returns the HTTP status. */
typedef unsigned http_handler(void *context, const struct http_request *request,
			      struct http_body *body);

/*
 * http_start: listens on path with the given permissions. A socket file nobody answers on is
 * removed first; anything else there is left alone. 0 and *ret_http, or -EINVAL and *p:
 * SOCKET_TAKEN or RUNTIME_UNUSABLE.
 */
int http_start(const char *path, unsigned mode, http_handler *handler, void *context,
	       struct http **ret_http, struct problem *p);

/* http_start_tcp: likewise at an address. 0, or a negative errno. */
int http_start_tcp(const struct config_endpoint *at, http_handler *handler, void *context,
		   struct http **ret_http);

/*
 * http_fd: readable when http_run has something to do. http_timeout_ms: call it after this time at
 * the latest in any case, 0..500 ms. NULL is allowed, here and below.
 */
int http_fd(const struct http *http);
int http_timeout_ms(const struct http *http);
void http_run(struct http *http);

/* http_stop: closes, removes the socket file. */
void http_stop(struct http *http);

#endif
