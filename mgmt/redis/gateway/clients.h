/* SPDX-License-Identifier: Apache-2.0 */
/* clients.h: CLIENT: names, lists and ends the connections of this gateway. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CLIENTS_H
#define CAIRN_MGMT_REDIS_GATEWAY_CLIENTS_H

#include "mgmt/redis/gateway/connection.h"

request_function clients_id, clients_setname, clients_getname, clients_setinfo, clients_info,
	clients_reply, clients_list, clients_kill, clients_tracking;

/* clients_label: of r's connection. false: it has replied with an error. */
bool clients_label(struct request *r, enum connection_label label, struct text text);

#endif
