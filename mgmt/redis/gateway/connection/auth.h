/* SPDX-License-Identifier: Apache-2.0 */
/* auth.h: AUTH and HELLO, the commands that authenticate a connection. acl.h holds the users. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_AUTH_H
#define CAIRN_MGMT_REDIS_GATEWAY_AUTH_H

#include "mgmt/redis/gateway/request.h"

request_function auth_login, auth_hello;

/* Return true for AUTH, and for HELLO with the AUTH option. */
bool auth_is_login(const struct request *r);

#endif
