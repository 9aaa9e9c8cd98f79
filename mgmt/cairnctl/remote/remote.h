/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote.h: `cairnctl --host [USER@]NAME COMMAND`: runs the command there, by the user's own
 * ssh, and is its input, output, files, signals and exit code here. CAIRN_SSH is another command
 * than ssh, with its options; a shell reads it.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_REMOTE_H
#define CAIRN_MGMT_CAIRNCTL_REMOTE_H

#include "mgmt/cli/args.h"

/*
 * remote_host: where this command is to run: --host, or CAIRN_HOST for what can be run from
 * another machine; NULL: here.
 */
const char *remote_host(const struct ctl_call *call);

int remote_run(const struct ctl_call *call, const char *host);

#endif
