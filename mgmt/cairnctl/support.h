/* SPDX-License-Identifier: Apache-2.0 */
/*
 * support.h: `cairnctl support`: what somebody needs who is to help, in one text file that can be
 * read before it is sent. No keys, no values, no names of operators.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_SUPPORT_H
#define CAIRN_MGMT_CAIRNCTL_SUPPORT_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int support_write(const struct ctl_call *call);

#endif
