/* SPDX-License-Identifier: Apache-2.0 */
/*
 * events.h: `cairnctl events`: what happened, as each node saw it, in the order of its time.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_EVENTS_H
#define CAIRN_MGMT_CAIRNCTL_EVENTS_H

#include "mgmt/cli/args.h"

/* Handler of the command table. */
int events_show(const struct ctl_call *call);

#endif
