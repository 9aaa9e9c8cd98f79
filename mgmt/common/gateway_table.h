/* SPDX-License-Identifier: Apache-2.0 */
/* The runtime file in which cairnd lists the cluster's gateways for Cluster and Sentinel clients.
 */
#ifndef CAIRN_MGMT_COMMON_GATEWAY_TABLE_H
#define CAIRN_MGMT_COMMON_GATEWAY_TABLE_H

#include "mgmt/common/config.h"

#define GATEWAY_TABLE_FILE "gateways"
#define GATEWAY_HOST_BYTES 59u
#define GATEWAY_STALE_NS   2000000000ull /* after which a table or a peer's entry is outdated */

#define GATEWAY_READY	    0x01u /* it can become the primary */
#define GATEWAY_PRIMARY	    0x02u
#define GATEWAY_HAS_ADDRESS 0x04u /* its node has the setting [redis] address */
#define GATEWAY_DEFERS	    0x08u /* it lacks the address that a ready peer has */
#define GATEWAY_COMPLAINS   0x80u /* it hears no holder of the address, or fails to take it */

#define GATEWAY_SERVES (GATEWAY_READY | GATEWAY_DEFERS) /* either flag puts it into a slot map */

/* This structure is also a part of the summaries that the daemons exchange. */
struct gateway_entry {
	uint16_t port, tls_port; /* as announced for [redis] listen and tls_listen; 0: none */
	uint8_t flags;
	/*
	 * Empty unless config_has_redis_cluster(). If the gateway has TLS, the host for other
	 * clients is announce_second_host().
	 */
	char host[GATEWAY_HOST_BYTES];
};

/* The rest of an entry, which is kept apart because the layout of gateway_entry is fixed. */
struct gateway_extra {
	uint16_t cluster_port, cluster_tls_port; /* the first of each range; 0: none */
	uint8_t masters, database;		 /* cluster_masters and cluster_database */
	/* Bitmaps of the peers that the node hears itself, for a node whose link to them is down.
	 */
	uint8_t ready, primaries;
};

/* cairnd and the gateway may run different releases, so add fields only at the end. */
struct gateway_table {
	uint64_t written_ns; /* CLOCK_MONOTONIC */
	uint64_t cluster, own;
	struct gateway_entry node[NODES_MAX];
	struct gateway_extra extra[NODES_MAX];
};

/* Fills the hosts of a zeroed entry. Returns false if only that for TLS fits. */
bool gateway_table_set_hosts(const struct config *c, struct gateway_entry *entry);

/* Replaces the file atomically. After a failure, readers find an outdated table. */
void gateway_table_write(const struct config *c, const struct gateway_table *table);

/* Returns false if there is no valid table. */
bool gateway_table_read(const struct config *c, struct gateway_table *ret_table);

#endif
