/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sandbox.h: the gateway parses untrusted input but starts with the dataplane's privileges. It
 * drops them, so that a compromised gateway can do little more than any other client of the
 * cluster.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_SANDBOX_H
#define CAIRN_MGMT_REDIS_SERVER_SANDBOX_H

#include "mgmt/common/config.h"

/* Move off the workers' CPUs and raise the open-file limit. Returns that limit. */
uint64_t sandbox_resources(const struct config *c);

/*
 * Drop all capabilities, and use Landlock to forbid writing files, executing programs and tracing
 * other processes. Returns false if Landlock is unavailable.
 */
bool sandbox_drop_privileges(void);

#endif
