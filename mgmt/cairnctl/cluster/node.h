/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node.h: `cairnctl node start|stop|restart`: the dataplane of a node whose cairnd is reached
 * from here (--socket, the lab, this host). The cluster is asked nothing: others take over what the
 * node did, and `node drain` is the way without a gap.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_NODE_H
#define CAIRN_MGMT_CAIRNCTL_NODE_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int node_start(const struct ctl_call *call);
int node_stop(const struct ctl_call *call);
int node_restart(const struct ctl_call *call);

/* Take, renew or release a node's restart lock (restart_lock.h). */
int node_lock(const struct ctl_call *call);

#endif
