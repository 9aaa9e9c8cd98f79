/* SPDX-License-Identifier: Apache-2.0 */
/* command_info.h: describes the command table for COMMAND, HELP and the manual. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_COMMAND_INFO_H
#define CAIRN_MGMT_REDIS_GATEWAY_COMMAND_INFO_H

#include "mgmt/redis/gateway/request.h"

request_function command_info_all, command_info_count, command_info_list, command_info_some,
	command_info_docs, command_info_keys, command_info_help;

/* List the supported commands and scripts, and the unsupported commands, in Markdown. */
void command_info_manual(struct buffer *out);

#endif
