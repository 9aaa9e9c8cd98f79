/* SPDX-License-Identifier: Apache-2.0 */
/*
 * system.h: system commands: the operating system of an appliance, of which the machine has
 * two. Its own service does the work (mgmt/image/files/usr/lib/cairn/request): cairnctl need not be
 * root.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_SYSTEM_H
#define CAIRN_MGMT_CAIRNCTL_SYSTEM_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int system_status(const struct ctl_call *call);
int system_recovery_key(const struct ctl_call *call);
int system_rotate_recovery_key(const struct ctl_call *call);
int system_update(const struct ctl_call *call);
int system_back(const struct ctl_call *call);
int system_restart(const struct ctl_call *call);

#endif
