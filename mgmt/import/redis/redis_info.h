/* SPDX-License-Identifier: Apache-2.0 */
/* redis_info.h: uses INFO to list a source's databases and to check that it has all the data. */
#ifndef CAIRN_MGMT_KV_REDIS_INFO_H
#define CAIRN_MGMT_KV_REDIS_INFO_H

#include "mgmt/import/redis/redis_link.h"

struct redis_database {
	uint32_t number;
	uint64_t keys, keys_with_ttl;
	bool has_field_ttls;
};

struct redis_info {
	bool cluster_node; /* set by the caller: accept one node of a Redis Cluster */
	char *text;	   /* the latest reply, which the caller frees */
};

/*
 * Fetch and check INFO. The first call waits for a server that is loading. Later calls also check
 * that the server has not restarted. Returns false after failing the link.
 */
bool redis_info_refresh(struct redis_info *info, struct redis_link *l);

/* Return the value of a field, or an empty text. */
struct text redis_info_field(const struct redis_info *info, const char *name);

/* Return the value of a numeric field, or 0. */
uint64_t redis_info_number(const struct redis_info *info, const char *name);

/* Return redis_version << 32 | valkey_version, with a byte for each part of a version. */
uint64_t redis_info_release(const struct redis_info *info);

/* Find the first non-empty database whose number is at least `from`. */
bool redis_info_database(const struct redis_info *info, uint32_t from, struct redis_database *ret);

/* Return NULL, or why a copy of this server would be incomplete. */
const char *redis_info_problem(const struct redis_info *info, const char **ret_fix);

#endif
