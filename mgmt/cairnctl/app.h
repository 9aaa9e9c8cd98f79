/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl app create` gives an application a Redis user that reaches only its own database. */
#ifndef CAIRN_MGMT_CAIRNCTL_APP_H
#define CAIRN_MGMT_CAIRNCTL_APP_H

#include "mgmt/cli/args.h"

int app_create(const struct ctl_call *call);

#endif
