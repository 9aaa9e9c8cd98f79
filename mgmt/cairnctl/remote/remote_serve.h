/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote_serve.h: `cairnctl remote`, the far side of `cairnctl --host`: takes one command line from
 * standard input and runs it, with the user's input, output and files at the other end. As the
 * forced command of an SSH key it is all that this key opens.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_REMOTE_SERVE_H
#define CAIRN_MGMT_CAIRNCTL_REMOTE_SERVE_H

#include "mgmt/cli/args.h"

/* Calls `prepare` before the received command, which runs only if that returns CTL_EXIT_OK. */
int remote_serve(const struct ctl_call *call, int (*prepare)(const struct ctl_call *inner));

#endif
