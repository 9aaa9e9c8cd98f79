/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_node.h: reads endpoints, membership and store usage from the local node's runtime
 * directory. Nothing here writes to the node or waits for it.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_LOCAL_NODE_H
#define CAIRN_MGMT_REDIS_SERVER_LOCAL_NODE_H

#include "dataplane/client/handle/endpoint.h"
#include "dataplane/local/local.h"
#include "dataplane/telemetry/control.h"
#include "mgmt/common/config.h"
#include "mgmt/redis/store/backend.h"

/* Endpoints for direct_places() to replace. The "gw:" prefix disables libcairn's node discovery. */
#define LOCAL_NODE_PLACEHOLDERS                                                       \
	"gw:127.0.0.1:1,gw:127.0.0.1:2,gw:127.0.0.1:3,gw:127.0.0.1:4,gw:127.0.0.1:5," \
	"gw:127.0.0.1:6,gw:127.0.0.1:7"

struct local_node {
	const struct config *config;
	struct endpoint given[NODES_MAX]; /* from [redis] endpoints */
	int pid; /* the dataplane's process ID, or 0 if it is not running */
	const struct control_region *control; /* the dataplane's control region, or NULL */
	struct control_status status;	  /* as last read; updated_ns is 0 before the first read */
	struct local_region local;	  /* as last read */
	struct stats_region *scratch;	  /* read buffer; lasts until the process exits */
	const struct stats_region *stats; /* mapped together with `control`, or NULL */
	bool requires_credentials;	  /* of clients, by the last key file that was seen */
};

/* Returns 0, or -EINVAL with *p set. */
int local_node_init(struct local_node *n, const struct config *config, struct problem *p);

/*
 * Return the current endpoint of each data node; ip is 0 if there is none. The kernel cannot use a
 * port that DPDK polls, so traffic goes through the local dataplane while it runs. Otherwise the
 * nodes' own addresses are used, which requires a kernel route to them.
 */
void local_node_endpoints(struct local_node *n, struct endpoint ret_endpoint[NODES_MAX]);

struct backend_facts local_node_facts(struct local_node *n, uint64_t since_ns, uint64_t now_ns);

#endif
