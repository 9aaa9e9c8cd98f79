/* SPDX-License-Identifier: Apache-2.0 */
/*
 * routes.h: the paths of cairnd's API (ctl_proto.h) and what each does.
 */
#ifndef CAIRN_MGMT_CAIRND_ROUTES_H
#define CAIRN_MGMT_CAIRND_ROUTES_H

#include "mgmt/cairnd/http/http.h"

/*
 * Both are an http_handler; context: struct daemon. routes_handle: of the control socket.
 * routes_handle_stranger: of [metrics] listen, where nobody is known: there is only what changes
 * nothing, costs little, and shows no keys.
 */
unsigned routes_handle(void *context, const struct http_request *request, struct http_body *body);
unsigned routes_handle_stranger(void *context, const struct http_request *request,
				struct http_body *body);

#endif
