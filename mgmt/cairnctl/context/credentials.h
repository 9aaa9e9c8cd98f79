/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the commands that issue credentials on a node, and saves their files on this machine. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_CREDENTIALS_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_CREDENTIALS_H

#include "mgmt/cli/args.h"

/* Returns true if the command creates credential files. */
bool credentials_are_issued(const struct ctl_call *call);

/* Also replaces the context's own credential if the command rotates it. Returns an exit code. */
int credentials_run(struct ctl_call *call, const json_t *context, const char *host);

/* Returns the client's name, from the pool, or NULL if the text is not a credential. */
const char *credentials_name(const char *text);

#endif
