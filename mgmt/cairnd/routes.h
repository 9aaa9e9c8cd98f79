/* SPDX-License-Identifier: Apache-2.0 */
/*
 * routes.h: the paths of cairnd's API (ctl_proto.h) and what each does.
 */
#ifndef CAIRN_MGMT_CAIRND_ROUTES_H
#define CAIRN_MGMT_CAIRND_ROUTES_H

#include "mgmt/cairnd/http.h"

/* routes_handle: an http_handler; context: struct daemon. */
unsigned routes_handle(void *context, const struct http_request *request, json_t **ret_json);

#endif
