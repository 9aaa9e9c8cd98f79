/* SPDX-License-Identifier: Apache-2.0 */
/* slots.h: the CLUSTER command, which describes the slot map (slot_map.h). */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H

#include "mgmt/redis/gateway/request.h"

/* Return true if the client is on a cluster port. */
bool slots_is_cluster(const struct connection *c);

/* Likewise, but writes an error reply if it returns false. */
bool slots_require_cluster(struct request *r);

request_function slots_serve;

#endif
