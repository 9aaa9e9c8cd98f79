/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a context and the cluster's own list of hosts up to date with each other. `status` is what
 * `host` has returned, and must have the current member list.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_SHARED_HOSTS_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_SHARED_HOSTS_H

#include <jansson.h>

#include "mgmt/status/node_status.h"
#include "replication/core/types.h"

/*
 * Adds the hosts that the context lacks, and follows those that the cluster has changed. Otherwise,
 * the user's own names for the hosts remain.
 */
void shared_hosts_learn(json_t *context, const char *host, const struct node_status *status);

/* Supplies the hosts that the cluster lacks. After a failure, it tries once an hour. */
void shared_hosts_offer(json_t *context, const char *host, const struct node_status *status);

/* Stores `names`, which has a host or NULL for each node ID. Prints nothing. */
bool shared_hosts_record(const char *host, const struct node_status *status,
			 const char *const names[NODES_MAX], bool replace);

#endif
