/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl nic status`: the ports of running nodes. */
#ifndef CAIRN_MGMT_CAIRNCTL_NIC_NIC_STATUS_H
#define CAIRN_MGMT_CAIRNCTL_NIC_NIC_STATUS_H

#include "mgmt/cli/args.h"

int nic_status(const struct ctl_call *call);

#endif
