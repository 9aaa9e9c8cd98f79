/* SPDX-License-Identifier: Apache-2.0 */
/*
 * http_client.h: requests to cairnds over their UNIX sockets; GETs also by hosts.h. Prints nothing.
 */
#ifndef CAIRN_MGMT_CLI_HTTP_CLIENT_H
#define CAIRN_MGMT_CLI_HTTP_CLIENT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define HTTP_CLIENT_ERROR_BYTES 256
#define HTTP_CLIENT_PATH_BYTES	8192 /* of a path and its arguments */

/*
 * http_client_request: GET, or POST when post, of path. 0: the daemon answered with JSON, given to
 * *ret_body (the caller's reference), its HTTP status in *ret_status. Otherwise a negative errno
 * and the reason in error: -ENOENT no such socket, -ECONNREFUSED nobody listens, -EACCES not
 * allowed, -ETIMEDOUT, -ENAMETOOLONG, -EPROTO for an answer that is no JSON object or too long,
 * -EPROTONOSUPPORT for the status of a daemon below the floor, -ELIBACC without libcurl, -EIO else.
 * timeout_ms bounds waiting for a place in the daemon's backlog, and then the request.
 */
int http_client_request(const char *socket_path, const char *path, bool post, uint64_t timeout_ms,
			long *ret_status, json_t **ret_body, char error[HTTP_CLIENT_ERROR_BYTES]);

/* http_client_text: the same for any answer, of a UNIX socket; *ret_text is the caller's to free.
 */
int http_client_text(const char *socket_path, const char *path, bool post, uint64_t timeout_ms,
		     long *ret_status, char **ret_text, char error[HTTP_CLIENT_ERROR_BYTES]);

/* Sends a POST with a body to a UNIX socket. Returns a new reference, or NULL and sets error. */
json_t *http_client_post(const char *socket_path, const char *path, const char *body,
			 uint64_t timeout_ms, char error[HTTP_CLIENT_ERROR_BYTES]);

#define HTTP_CLIENT_AT_ONCE 32 /* more are asked one after the other */

struct http_client_question {
	const char *socket_path, *path;
	uint64_t timeout_ms;
	json_t *body; /* the answer, the caller's reference; NULL: none, and error says why */
	char error[HTTP_CLIENT_ERROR_BYTES];
};

/* http_client_at_once: GETs all, at once: those that hang cost no more than one of them. */
void http_client_at_once(struct http_client_question *questions, size_t count);

#endif
