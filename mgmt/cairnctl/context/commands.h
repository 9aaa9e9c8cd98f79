/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of `cairnctl context`. Each returns an exit code. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_COMMANDS_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_COMMANDS_H

#include "mgmt/cli/args.h"

int context_command_list(const struct ctl_call *call);
int context_command_use(const struct ctl_call *call);
int context_command_set(const struct ctl_call *call);
int context_command_export(const struct ctl_call *call);
int context_command_import(const struct ctl_call *call);
int context_command_delete(const struct ctl_call *call);

#endif
