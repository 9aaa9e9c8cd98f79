/* SPDX-License-Identifier: Apache-2.0 */
/* basics.h: commands by which a client sets its connection up, and asks about it. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_BASICS_H
#define CAIRN_MGMT_REDIS_GATEWAY_BASICS_H

#include "mgmt/redis/gateway/request.h"

/* Clients choose their commands by it. Valkey says the same. */
#define BASICS_REDIS_VERSION "7.2.4"

request_function basics_ping, basics_echo, basics_select, basics_quit, basics_reset, basics_wait,
	basics_ok, basics_not_busy;

/* basics_is_offline: it may be judged by rules that are old: it touches no data, nor logs in. */
bool basics_is_offline(const struct request *r);

#endif
