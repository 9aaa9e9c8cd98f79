/* SPDX-License-Identifier: Apache-2.0 */
/*
 * top.h: `cairnctl top`: the status page in a terminal, with the busiest programs and keys.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_TOP_H
#define CAIRN_MGMT_CAIRNCTL_TOP_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int top_show(const struct ctl_call *call);

#endif
