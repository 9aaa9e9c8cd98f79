/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nic_list.h: `cairnctl nic list`: the network ports of this machine, who uses each, and what is
 * missing for a node to poll it. Works without a running node.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_NIC_LIST_H
#define CAIRN_MGMT_CAIRNCTL_NIC_LIST_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int nic_list_list(const struct ctl_call *call);

#endif
