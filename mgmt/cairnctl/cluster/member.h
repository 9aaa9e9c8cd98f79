/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member.h: `cairnctl node ...`: who takes part. Any node answers; commands go to the leader
 * by themselves. What takes time is waited for (--wait, --no-wait).
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MEMBER_H
#define CAIRN_MGMT_CAIRNCTL_MEMBER_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int member_list(const struct ctl_call *call);
int member_add(const struct ctl_call *call);
int member_promote(const struct ctl_call *call);
int member_drain(const struct ctl_call *call);
int member_undrain(const struct ctl_call *call);
int member_remove(const struct ctl_call *call);
int member_address(const struct ctl_call *call);

#endif
