/* SPDX-License-Identifier: Apache-2.0 */
/* server_commands.h: the names that ACL rules may use although the gateway does not serve them. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ACL_SERVER_COMMANDS_H
#define CAIRN_MGMT_REDIS_GATEWAY_ACL_SERVER_COMMANDS_H

#include "mgmt/redis/resp/text.h"

/* Return true for such a command, subcommand or @category of Valkey 9.1 or Redis 8.8. */
bool server_commands_has(struct text name);

#endif
