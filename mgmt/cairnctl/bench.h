/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl bench run` and `cairnctl bench sweep` run cairn-bench against this machine's cluster.
 * They exist for SSH keys that may run only cairnctl. The command table lists the options that are
 * passed on, and none of them may name a file or another server.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_BENCH_H
#define CAIRN_MGMT_CAIRNCTL_BENCH_H

#include "mgmt/cli/args.h"

int bench_start(const struct ctl_call *call);

#endif
