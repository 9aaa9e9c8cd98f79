/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings.h: the [redis] configuration, and the CONFIG command that exposes it under Redis's
 * names. CONFIG SET stores maxmemory in the cluster (acl.h). Its other changes affect only this
 * gateway, and last until it restarts.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SETTINGS_H
#define CAIRN_MGMT_REDIS_GATEWAY_SETTINGS_H

#include "mgmt/common/announce.h"
#include "mgmt/redis/gateway/request.h"

#define SETTINGS_TEXT_BYTES  64u
#define SETTINGS_NAMES_BYTES 256u

struct settings {
	uint64_t timeout_ms, script_ms;
	uint64_t connections_max, commands_max;
	uint64_t query_bytes, output_bytes, memory_bytes;
	uint8_t cluster_masters;
	uint64_t port;
	char bind[SETTINGS_TEXT_BYTES];
	struct announce announce, tls_announce; /* for plain and for TLS connections */
	char service_names[SETTINGS_NAMES_BYTES];

	uint64_t maxmemory; /* commands that add data are refused above this; 0 means no limit */
	int64_t slow_us;    /* the threshold of SLOWLOG; negative to record nothing */
	uint64_t slow_entries, refused_entries; /* the lengths of SLOWLOG and ACL LOG */
	/* These have no effect, but tools set them and expect to read them back. */
	char save[SETTINGS_TEXT_BYTES];
	uint64_t backlog_bytes;
};

request_function settings_get, settings_set, settings_rewrite;

#endif
