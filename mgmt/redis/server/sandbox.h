/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confine.h: the gateway reads what strangers send, and is started with the rights of the
 * dataplane. It gives up what it can, so that who takes it over has no more than any client of the
 * cluster.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_SANDBOX_H
#define CAIRN_MGMT_REDIS_SERVER_SANDBOX_H

#include "mgmt/common/config.h"

/* sandbox_resources: it leaves the workers their cores. Returns how many files it may have open. */
uint64_t sandbox_resources(const struct config *c);

/*
 * sandbox_rights: no capabilities; and, where the kernel has Landlock, it opens no file to write,
 * runs no program, and reaches into no other process. false: the kernel has not.
 */
bool sandbox_rights(void);

#endif
