/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of `cairnctl log`. */
#ifndef CAIRN_MGMT_KV_LOG_LOG_COMMANDS_H
#define CAIRN_MGMT_KV_LOG_LOG_COMMANDS_H

#include "mgmt/cli/args.h"

int log_command_list(const struct ctl_call *call);
int log_command_info(const struct ctl_call *call);
int log_command_append(const struct ctl_call *call);
int log_command_tail(const struct ctl_call *call);
int log_command_trim(const struct ctl_call *call);
int log_command_repair(const struct ctl_call *call);
int log_command_delete(const struct ctl_call *call);

#endif
