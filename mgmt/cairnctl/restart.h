/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restart.h: `cairnctl cluster restart`: one dataplane after the other, each when all are well.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_RESTART_H
#define CAIRN_MGMT_CAIRNCTL_RESTART_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int restart_cluster(const struct ctl_call *call);

#endif
