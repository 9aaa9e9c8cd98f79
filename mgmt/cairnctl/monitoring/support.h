/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl support` collects diagnostics in one text file that the operator can review before
 * sending. It contains no keys, values or operator names.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_SUPPORT_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_SUPPORT_H

#include "mgmt/cli/args.h"

/* Command handler. */
int support_write(const struct ctl_call *call);

#endif
