/* SPDX-License-Identifier: Apache-2.0 */
/* redis.h: `cairnctl redis`: one command to a gateway, as its operator; users are made so. */
#ifndef CAIRN_MGMT_CAIRNCTL_REDIS_H
#define CAIRN_MGMT_CAIRNCTL_REDIS_H

#include "mgmt/cli/args.h"

int redis_run(const struct ctl_call *call);

#endif
