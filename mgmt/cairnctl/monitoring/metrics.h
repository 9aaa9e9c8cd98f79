/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl metrics` and `cairnctl api` print a daemon's raw response, or output generated from the
 * metrics table.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_METRICS_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_METRICS_H

#include "mgmt/cli/args.h"

/* Command handlers. */
int metrics_show(const struct ctl_call *call);
int metrics_api(const struct ctl_call *call);

/* Returns whether a call of `cairnctl metrics` only prints what the metrics table defines. */
bool metrics_is_offline(const struct ctl_call *call);

#endif
