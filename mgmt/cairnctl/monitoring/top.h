/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl top` is a live terminal view of the nodes and the busiest clients and keys. */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_TOP_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_TOP_H

#include "mgmt/cli/args.h"

/* Command handler. */
int top_show(const struct ctl_call *call);

#endif
