/* SPDX-License-Identifier: Apache-2.0 */
/* The command that replaces an appliance's recovery key. */
#ifndef CAIRN_MGMT_CAIRNCTL_RECOVERY_KEY_H
#define CAIRN_MGMT_CAIRNCTL_RECOVERY_KEY_H

#include "mgmt/cli/args.h"

/* Prints the new key as system_recovery_key() does. */
int recovery_key_rotate(const struct ctl_call *call);

#endif
