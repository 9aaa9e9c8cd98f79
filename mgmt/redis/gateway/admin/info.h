/* SPDX-License-Identifier: Apache-2.0 */
/* info.h: INFO, and the other commands that describe this gateway. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_INFO_H
#define CAIRN_MGMT_REDIS_GATEWAY_INFO_H

#include "mgmt/redis/gateway/request.h"

request_function info_show, info_reset, info_role, info_time, info_version;

void info_reply_time(struct reply *reply, int64_t unix_us);

#endif
