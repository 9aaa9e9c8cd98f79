/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics.h: `cairnctl metrics` and `api`: what one daemon answers, as it is; and what is made from
 * the table of metrics.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_METRICS_H
#define CAIRN_MGMT_CAIRNCTL_METRICS_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int metrics_show(const struct ctl_call *call);
int metrics_api(const struct ctl_call *call);

#endif
