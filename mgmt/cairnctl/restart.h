/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster restart` performs a rolling restart of the dataplanes. */
#ifndef CAIRN_MGMT_CAIRNCTL_RESTART_H
#define CAIRN_MGMT_CAIRNCTL_RESTART_H

#include "mgmt/cli/args.h"

/* Command handler. */
int restart_cluster(const struct ctl_call *call);

#endif
