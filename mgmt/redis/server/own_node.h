/* SPDX-License-Identifier: Apache-2.0 */
/*
 * own_node.h: what the node of this machine tells in its runtime folder: the ways to the nodes, who
 * is a member, how much is stored. Nothing here waits for it, or writes to it.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_OWN_NODE_H
#define CAIRN_MGMT_REDIS_SERVER_OWN_NODE_H

#include "dataplane/client/endpoint.h"
#include "dataplane/local.h"
#include "dataplane/watch/control.h"
#include "mgmt/common/config.h"
#include "mgmt/redis/store/backend.h"

struct own_node {
	const struct config *config;
	struct endpoint given[NODES_MAX];     /* by [redis] endpoints */
	int pid;			      /* of the dataplane; 0: none runs */
	const struct control_region *control; /* of that one; NULL */
	struct control_status status;	      /* the last that was read; updated_ns 0: none */
	struct local_region local;	      /* likewise */
	uint64_t store_bytes, store_ns;
};

/* own_node_init: 0, or -EINVAL and *p. */
int own_node_init(struct own_node *n, const struct config *config, struct problem *p);

/*
 * own_node_look: where each node with data is reached now; ip 0: nowhere. The kernel has no way to
 * a port that is polled, so all ways lead through the dataplane of this machine while that runs.
 * Without it they are the kernel's own, if it has any.
 */
void own_node_look(struct own_node *n, struct endpoint ret_place[NODES_MAX]);

struct backend_facts own_node_facts(struct own_node *n, uint64_t since_ns, uint64_t now_ns);

#endif
