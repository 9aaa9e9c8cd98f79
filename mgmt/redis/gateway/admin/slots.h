/* SPDX-License-Identifier: Apache-2.0 */
/* slots.h: the CLUSTER command, which describes the slot map (slot_map.h). */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H

#include "mgmt/common/announce.h"
#include "mgmt/redis/gateway/request.h"

/* Return true if the client is on a cluster port. */
bool slots_is_cluster(const struct connection *c);

/* Likewise, but writes an error reply if it returns false. */
bool slots_require_cluster(struct request *r);

/* If the slot map lists the client's port as a replica, return true and set *ret_master. */
bool slots_find_master(const struct connection *c, struct announce *ret_master);

request_function slots_serve;

#endif
