/* SPDX-License-Identifier: Apache-2.0 */
/* Decides where a command runs: here, on its --host, or on the nodes of a context. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_ROUTE_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_ROUTE_H

#include "mgmt/cli/args.h"

/* Runs the command, to which it may add options. Returns its exit code. */
int route_run(struct ctl_call *call);

/* The handler of `cairnctl remote`. */
int route_serve(const struct ctl_call *call);

#endif
