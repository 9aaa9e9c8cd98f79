/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl redis` sends one command to a gateway's privileged operator socket. */
#ifndef CAIRN_MGMT_CAIRNCTL_REDIS_H
#define CAIRN_MGMT_CAIRNCTL_REDIS_H

#include "mgmt/cli/args.h"

int redis_run(const struct ctl_call *call);

#endif
