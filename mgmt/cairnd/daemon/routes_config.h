/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that show and change the node's configuration (docs/reference/http-api.md). */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_ROUTES_CONFIG_H
#define CAIRN_MGMT_CAIRND_DAEMON_ROUTES_CONFIG_H

#include "mgmt/cairnd/daemon/daemon.h"

unsigned routes_config_get(struct daemon *d, const struct http_request *request,
			   struct http_body *body);
unsigned routes_config_post(struct daemon *d, const struct http_request *request,
			    struct http_body *body);

/* Changes settings that need no restart, as a POST would. Returns 0, or -EINVAL and sets *p. */
int routes_config_reload(struct daemon *d, json_t *settings, bool privileged, struct problem *p);

#endif
