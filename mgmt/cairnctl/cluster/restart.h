/* SPDX-License-Identifier: Apache-2.0 */
/* Rolling restarts of the dataplanes, for `cairnctl cluster restart` and `cairnctl config`. */
#ifndef CAIRN_MGMT_CAIRNCTL_CLUSTER_RESTART_H
#define CAIRN_MGMT_CAIRNCTL_CLUSTER_RESTART_H

#include "mgmt/cairnctl/cluster/restart_lock.h"
#include "mgmt/status/status_set.h"

#define RESTART_TEXT_BYTES 160u

struct restart {
	json_t *sockets;
	const struct status_set *answers; /* latest status from each socket */
	const struct node_status *plan;	  /* the first status that knew the cluster, or NULL */
	struct restart_lock lock;
	uint64_t wait_ms;
	bool force;
	bool waits_for_lock; /* see restart_lock_await */
	uint32_t nodes;	     /* bitmap of the nodes to restart; initially all */
	/* Runs before each node's health check unless it is NULL. Returns an exit code. */
	int (*prepare)(struct restart *r, uint64_t node);
	/*
	 * Runs after each refresh while a restart waits for the nodes' health, unless it is NULL.
	 * It may restart nodes out of turn, and removes those from `nodes`. Returns an exit code.
	 */
	int (*repair)(struct restart *r);
	/* Replaces the plain restart request unless it is NULL. Returns an exit code. */
	int (*act)(struct restart *r, uint64_t node);
};

/*
 * Reads --wait and --force, and queries the daemons. This and the other functions that return an
 * int print their error and return an exit code. Call restart_close even after an error.
 */
int restart_open(const struct ctl_call *call, struct restart *r);

/* Releases the lock and all memory. If a signal was caught (kv_signal.h), raises it. */
void restart_close(struct restart *r);

void restart_refresh(struct restart *r);

/* Returns the latest status from the node's own daemon, or NULL if it did not respond. */
const struct node_status *restart_own_status(const struct restart *r, uint64_t node);

/* Returns whether every node is in service. If not, `text` gives the reason. */
bool restart_all_healthy(const struct restart *r, char text[RESTART_TEXT_BYTES]);

/* Returns whether the healthy nodes alone keep the quorum and can accept writes. */
bool restart_healthy_suffice(const struct restart *r);

/* Validates the configuration file of every node that is not drained, and locks those nodes. */
int restart_take_lock(struct restart *r);

/*
 * Checks that the cluster was healthy at the last refresh and can spare a node, or has --force
 * confirmed.
 */
int restart_check(const struct ctl_call *call, struct restart *r);

/* Restarts r->nodes one at a time, skipping drained nodes. The caller must hold the lock. */
int restart_all(struct restart *r);

/* Command handler. */
int restart_cluster(const struct ctl_call *call);

#endif
