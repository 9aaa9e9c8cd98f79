/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl trace` captures requests on all nodes and shows a timeline for each of the slowest
 * (mgmt/telemetry/timeline.h).
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_TRACE_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_TRACE_H

#include "mgmt/cli/args.h"

/* Command handler. */
int trace_show(const struct ctl_call *call);

#endif
