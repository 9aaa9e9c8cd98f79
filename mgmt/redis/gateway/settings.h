/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings.h: what [redis] of the configuration says, and CONFIG, which shows it under Redis'
 * names. What CONFIG SET changes holds for this gateway, until it starts again.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SETTINGS_H
#define CAIRN_MGMT_REDIS_GATEWAY_SETTINGS_H

#include "mgmt/redis/gateway/request.h"

#define SETTINGS_TEXT_BYTES 64u

struct settings {
	uint64_t timeout_ms;
	uint64_t connections_max, commands_max;
	uint64_t query_bytes, output_bytes, memory_bytes;
	bool strict;  /* pipeline = "strict" */
	bool one_key; /* exec = "one-key" */
	uint64_t port;
	char bind[SETTINGS_TEXT_BYTES];

	uint64_t maxmemory; /* above it commands that add data are refused; 0: no limit */
	/* Tools set these, and want to find them again. Cairn has no use for them. */
	char save[SETTINGS_TEXT_BYTES];
	uint64_t backlog_bytes;
};

request_function settings_get, settings_set, settings_rewrite;

#endif
