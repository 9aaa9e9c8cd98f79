/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slots.h: the CLUSTER command. With [redis] cluster_mode, the cluster appears as one shard whose
 * master is the primary gateway. The other gateways appear as replicas, but serve every command, so
 * no client is ever redirected.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOTS_H

#include "mgmt/redis/gateway/request.h"

request_function slots_serve;

#endif
