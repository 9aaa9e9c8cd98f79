/* SPDX-License-Identifier: Apache-2.0 */
/*
 * leader.h: `cairnctl leader show|transfer`: who leads the view service, and the shards of the
 * raft engine.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_LEADER_H
#define CAIRN_MGMT_CAIRNCTL_LEADER_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int leader_show(const struct ctl_call *call);
int leader_transfer(const struct ctl_call *call);

#endif
