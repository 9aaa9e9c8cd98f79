/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sentinel_peers.h: the other gateways, as Sentinel clients reach them. cairnd lists them only if
 * they have cluster ports (gateway_table.h), for which clients must reach the announced hosts
 * anyway.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SENTINEL_PEERS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SENTINEL_PEERS_H

#include "mgmt/redis/gateway/admin/slot_map.h"

struct sentinel_peer {
	char id[SLOT_MAP_ID_BYTES];
	char host[GATEWAY_HOST_BYTES];
	uint16_t port;
};

struct sentinel_peers {
	struct sentinel_peer peer[NODES_MAX];
	uint32_t count;
};

/* List the working gateways that have a listener of the connection's kind, plain or TLS. */
void sentinel_peers_read(const struct connection *c, struct sentinel_peers *ret_peers);

#endif
