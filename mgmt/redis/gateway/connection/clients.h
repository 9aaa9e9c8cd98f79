/* SPDX-License-Identifier: Apache-2.0 */
/* clients.h: the CLIENT command, which names, lists and closes this gateway's connections. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CLIENTS_H
#define CAIRN_MGMT_REDIS_GATEWAY_CLIENTS_H

#include "mgmt/redis/gateway/connection/connection.h"

request_function clients_id, clients_setname, clients_getname, clients_setinfo, clients_info,
	clients_reply, clients_list, clients_kill, clients_tracking;

/* Set a label of the request's connection. Returns false with an error reply if it is invalid. */
bool clients_label(struct request *r, enum connection_label label, struct text text);

#endif
