/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: cairn-redis at work: one thread that waits for sockets, and runs the gateway. */
#ifndef CAIRN_MGMT_REDIS_SERVER_SERVER_H
#define CAIRN_MGMT_REDIS_SERVER_SERVER_H

#include "mgmt/common/config.h"

/* server_run: until a signal ends it. Returns the exit code. */
int server_run(const struct config *config);

#endif
