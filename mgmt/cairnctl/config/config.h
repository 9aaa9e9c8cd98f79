/* SPDX-License-Identifier: Apache-2.0 */
/* Command handlers of `cairnctl config`. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_H
#define CAIRN_MGMT_CAIRNCTL_CONFIG_CONFIG_H

#include "mgmt/cli/args.h"

int config_command_get(const struct ctl_call *call);
int config_command_set(const struct ctl_call *call);
int config_command_unset(const struct ctl_call *call);
int config_command_apply(const struct ctl_call *call);

#endif
