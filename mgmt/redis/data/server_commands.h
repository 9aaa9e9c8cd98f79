/* SPDX-License-Identifier: Apache-2.0 */
/* server_commands.h: the commands of Redis and Valkey that the gateway does not serve. */
#ifndef CAIRN_MGMT_REDIS_DATA_SERVER_COMMANDS_H
#define CAIRN_MGMT_REDIS_DATA_SERVER_COMMANDS_H

#include "mgmt/redis/resp/text.h"

/* Unsupported Redis commands: their names, separated by spaces, and the reason. */
struct command_refusal {
	const char *names, *reason;
	const char *code; /* see server_commands_error_code */
};

/* Iterate over the refusals, or find a command's reason. Both return NULL if there is none. */
const struct command_refusal *command_refusal_at(size_t index);
const char *command_refusal(struct text name);

/* Return true for such a command, subcommand or @category of Valkey 9.1 or Redis 8.8. */
bool server_commands_has(struct text name);

/* Return why the gateway refuses a command, or NULL if no server is known to have it. */
const char *server_commands_refusal(struct text name);

/*
 * Return the first word of the error for an unknown command. phpredis reports ERR only as a return
 * value, which Laravel ignores, but throws an exception for a code that it does not know. Commands
 * that a real server may lack keep ERR, by which clients detect that.
 */
const char *server_commands_error_code(struct text name);

/* Return true if the clients of a hosted database can run this subcommand. */
bool server_commands_offers(const char *parent, struct text name);

#endif
