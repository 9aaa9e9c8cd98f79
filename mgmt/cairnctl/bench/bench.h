/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of `cairnctl bench`. Each returns an exit code. */
#ifndef CAIRN_MGMT_CAIRNCTL_BENCH_H
#define CAIRN_MGMT_CAIRNCTL_BENCH_H

#include "mgmt/cli/args.h"

/*
 * These run cairn-bench, and pass on the command's options. An SSH key that may run only cairnctl
 * must not be able to name a file, a device or another server.
 */
int bench_run(const struct ctl_call *call);
int bench_sweep(const struct ctl_call *call);
int bench_load(const struct ctl_call *call);

int bench_gateway(const struct ctl_call *call);
int bench_report(const struct ctl_call *call);

#endif
