/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slot_map.h: the Redis Cluster that a connection's client sees, computed from cairnd's table of
 * gateways (gateway_table.h). Every gateway serves every share, so no safety rule depends on it.
 *
 * Each share (share.h) has one gateway as its master and the others as replicas.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOT_MAP_H
#define CAIRN_MGMT_REDIS_GATEWAY_ADMIN_SLOT_MAP_H

#include "mgmt/common/gateway_table.h"
#include "mgmt/redis/gateway/share.h"

#define SLOT_MAP_DOWN	  "CLUSTERDOWN this gateway does not reach its cluster"
#define SLOT_MAP_ID_BYTES 41u

struct connection;

struct slot_map {
	struct gateway_table table;
	bool is_tls;
	uint8_t share_count, own_share;
	uint8_t nodes;			 /* bitmap of the gateways that clients should use */
	uint8_t master[SHARE_COUNT_MAX]; /* node IDs, all in `nodes` */
};

/* One port of one gateway, which clients take for a Redis server. */
struct slot_server {
	char id[SLOT_MAP_ID_BYTES];
	const char *host; /* points into the map */
	uint16_t port;
	uint8_t share, node;
};

/* `c` must be on a cluster port. Returns false if cairnd has not yet described that port. */
bool slot_map_read(const struct connection *c, struct slot_map *ret_map);

struct slot_server slot_map_server(const struct slot_map *m, uint32_t share, uint32_t node);
struct slot_server slot_map_master_of(const struct slot_map *m, uint16_t slot);

/* Fill `out` with a share's master and then its replicas. Returns their number. */
uint32_t slot_map_servers(const struct slot_map *m, uint32_t share,
			  struct slot_server out[NODES_MAX]);

/*
 * Choose a master for each share from a non-empty bitmap of nodes. Share S prefers a node whose ID
 * is S modulo `count`, so that a failure moves no other share. The remaining shares go to the nodes
 * that have the fewest.
 */
void slot_map_assign(uint8_t nodes, uint32_t count, uint8_t ret_master[SHARE_COUNT_MAX]);

#endif
