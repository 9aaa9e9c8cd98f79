/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_node.h: what the node of this machine tells in its runtime folder: the ways to the nodes,
 * who is a member, how much is stored. Nothing here waits for it, or writes to it.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_LOCAL_NODE_H
#define CAIRN_MGMT_REDIS_SERVER_LOCAL_NODE_H

#include "dataplane/client/endpoint.h"
#include "dataplane/local.h"
#include "dataplane/watch/control.h"
#include "mgmt/common/config.h"
#include "mgmt/redis/store/backend.h"

struct local_node {
	const struct config *config;
	struct endpoint given[NODES_MAX];     /* by [redis] endpoints */
	int pid;			      /* of the dataplane; 0: none runs */
	const struct control_region *control; /* of that one; NULL */
	struct control_status status;	      /* the last that was read; updated_ns 0: none */
	struct local_region local;	      /* likewise */
	uint64_t store_bytes, store_ns;
};

/* local_node_init: 0, or -EINVAL and *p. */
int local_node_init(struct local_node *n, const struct config *config, struct problem *p);

/*
 * local_node_look: where each node with data is reached now; ip 0: nowhere. The kernel has no way
 * to a port that is polled, so all ways lead through the dataplane of this machine while that runs.
 * Without it they are the kernel's own, if it has any.
 */
void local_node_look(struct local_node *n, struct endpoint ret_place[NODES_MAX]);

struct backend_facts local_node_facts(struct local_node *n, uint64_t since_ns, uint64_t now_ns);

#endif
