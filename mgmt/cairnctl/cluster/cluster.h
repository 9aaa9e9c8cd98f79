/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: `cairnctl cluster init|info|copies`.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CLUSTER_H
#define CAIRN_MGMT_CAIRNCTL_CLUSTER_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int cluster_init(const struct ctl_call *call);
int cluster_info(const struct ctl_call *call);
int cluster_resume(const struct ctl_call *call);
int cluster_copies(const struct ctl_call *call);

/* cluster_open: lets programs in where a backup was to be restored first. */
int cluster_open(const struct ctl_call *call);

#endif
