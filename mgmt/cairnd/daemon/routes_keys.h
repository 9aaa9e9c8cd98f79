/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads and replaces the key file for a cairnctl that may use the control socket, but not the file.
 * Reading is a POST too, so that `cairnctl api`, which a viewer may run, cannot reveal secrets.
 * Because the socket may be forwarded, the argument "token" must prove that the client can read a
 * file of cairnd's group. Otherwise the response names that "token_file".
 */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_ROUTES_KEYS_H
#define CAIRN_MGMT_CAIRND_DAEMON_ROUTES_KEYS_H

#include "mgmt/cairnd/daemon/daemon.h"

/*
 * A body replaces the key file. Without one, the response has "file", the text of a valid key file,
 * and "revision", that of the cluster's revision if the node has stored one.
 */
unsigned routes_keys_post(struct daemon *d, const struct http_request *request,
			  struct http_body *body);

#endif
