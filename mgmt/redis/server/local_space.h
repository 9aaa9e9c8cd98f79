/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_space.h: derives the space of the gateway's clients from the local node's statistics.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_LOCAL_SPACE_H
#define CAIRN_MGMT_REDIS_SERVER_LOCAL_SPACE_H

#include "dataplane/telemetry/stats.h"
#include "mgmt/redis/store/backend.h"

/* Sets store_bytes, store_bytes_limit, keys and space. `gateways` is as in struct backend_space. */
void local_space_measure(const struct stats_region *stats, uint32_t gateways,
			 struct backend_facts *facts);

#endif
