/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the workers' stores in memory that the Redis gateway can map (store_share.h). */
#ifndef CAIRN_MGMT_DATAPLANE_NODE_STORE_H
#define CAIRN_MGMT_DATAPLANE_NODE_STORE_H

#include "dataplane/base/config.h"

struct node;
struct node_worker;

struct node_store {
	int fd;		/* valid if bytes is not 0 */
	uint64_t bytes; /* 0 if the store is in the worker's private memory */
	int32_t thread_id;
	bool is_huge; /* it uses reserved huge pages */
};

/*
 * Stops the reads of the previous dataplane's store, in case the kernel has not released its
 * liveness mutexes. Call it before the control region is replaced.
 */
void node_store_revoke_previous(const struct node *node);

/*
 * If memory is short, waits until no gateway maps the previous dataplane's store. Call it before
 * DPDK starts, which chooses its page size only once.
 */
void node_store_await_release(const struct node *node);

/*
 * Called in the worker's thread. If the node has a gateway, allocates the shared store and sets
 * config->store_memory. After a failure, the store is part of the worker's private memory.
 */
void node_store_create(struct node_worker *w, struct worker_config *config);

/* The main thread's socket. node_store_serve answers the waiting gateways without blocking. */
void node_store_listen(struct node *node);
void node_store_serve(const struct node *node);
void node_store_close(struct node *node);

#endif
