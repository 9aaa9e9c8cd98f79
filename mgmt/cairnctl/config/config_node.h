/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a configuration request (POST /v1/config) to one cairnd, directly or over SSH. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_NODE_H
#define CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_NODE_H

#include "mgmt/cli/args.h"
#include "mgmt/cli/http_client.h"

/*
 * Returns the response, which may hold an error, as a new reference. Returns NULL and sets `error`
 * if there was none. `socket` is an entry of a socket list (ask.h).
 */
json_t *config_node_post(const struct ctl_call *call, const char *socket, const json_t *request,
			 char error[HTTP_CLIENT_ERROR_BYTES]);

/* Handles `cairnctl node configure`, the remote end of config_node_post. */
int config_node_serve(const struct ctl_call *call);

#endif
