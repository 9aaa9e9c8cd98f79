/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl latency` shows the duration of each write stage on each node and identifies the
 * bottleneck. It queries the same daemons as `status`.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_LATENCY_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_LATENCY_H

#include "mgmt/cli/args.h"

int latency_show(const struct ctl_call *call);

#endif
