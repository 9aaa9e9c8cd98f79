/* SPDX-License-Identifier: Apache-2.0 */
/*
 * trace.h: `cairnctl trace`: has all daemons watch for a while, and shows the slowest requests,
 * each on one time line (mgmt/watch/timeline.h).
 */
#ifndef CAIRN_MGMT_CAIRNCTL_TRACE_H
#define CAIRN_MGMT_CAIRNCTL_TRACE_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int trace_show(const struct ctl_call *call);

#endif
