/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Changes a cluster's shared configuration from the administrator's machine. Functions that return
 * an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_PUBLISH_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_PUBLISH_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/status/node_status.h"

struct publish {
	struct fleet_host hosts[NODES_MAX];
	size_t count;
	json_t *sockets;		  /* of those hosts */
	const struct node_status *status; /* of the best informed node, or NULL */
};

/*
 * Finds the nodes among --hosts that reach a majority. If the cluster has no shared configuration,
 * because it lacks a key file or is being upgraded, it keeps all hosts instead.
 */
int publish_open(const struct ctl_call *call, struct publish *p);

/* Its two halves. The first only sets the hosts, their count and their sockets. */
int publish_find(const struct ctl_call *call, struct publish *p);
int publish_select(struct publish *p);

/* Performs a step that calls step_publish, and reports which nodes have applied `what`, unless that
 * is NULL. */
int publish_change(struct publish *p, const char *step, json_t *request, const char *what);

/* Records the hosts of these nodes. Nothing depends on this, so a failure is only a warning. */
void publish_hosts(const struct fleet_host *hosts, size_t count);

#endif
