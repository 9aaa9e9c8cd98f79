/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster verify`: has one data node compare all replicas, and prints the result. */
#ifndef CAIRN_MGMT_CAIRNCTL_CLUSTER_CLUSTER_VERIFY_H
#define CAIRN_MGMT_CAIRNCTL_CLUSTER_CLUSTER_VERIFY_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int cluster_verify(const struct ctl_call *call);

#endif
