/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: the single-threaded event loop of cairn-redis. */
#ifndef CAIRN_MGMT_REDIS_SERVER_SERVER_H
#define CAIRN_MGMT_REDIS_SERVER_SERVER_H

#include "mgmt/common/config.h"

/* Serve until a signal stops the gateway. Returns the exit code. */
int server_run(const struct config *config);

#endif
