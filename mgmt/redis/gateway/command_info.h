/* SPDX-License-Identifier: Apache-2.0 */
/* command_info.h: the table of commands, for clients (COMMAND, HELP) and for the manual. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_COMMAND_INFO_H
#define CAIRN_MGMT_REDIS_GATEWAY_COMMAND_INFO_H

#include "mgmt/redis/gateway/request.h"

request_function command_info_all, command_info_count, command_info_list, command_info_some,
	command_info_docs, command_info_keys, command_info_help;

/* command_info_manual: commands, known scripts and refusals, as tables in Markdown. */
void command_info_manual(struct buffer *out);

#endif
