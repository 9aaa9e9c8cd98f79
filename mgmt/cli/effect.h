/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MGMT_CLI_EFFECT_H
#define CAIRN_MGMT_CLI_EFFECT_H

#include "mgmt/cli/args.h"

/* Returns the command's effect, or CTL_LOOKS for a `cairnctl redis` call that only reads. */
enum ctl_effect effect_of(const struct ctl_call *call);

#endif
