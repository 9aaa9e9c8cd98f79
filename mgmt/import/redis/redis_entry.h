/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_entry.h: one key of a Redis source, its stored form and its comparison with the cluster.
 * Expiry times are on this machine's boot clock, so no wall clock affects them.
 */
#ifndef CAIRN_MGMT_KV_REDIS_ENTRY_H
#define CAIRN_MGMT_KV_REDIS_ENTRY_H

#include "mgmt/redis/store/layout.h"

enum redis_status {
	REDIS_PENDING, /* not yet compared with the cluster */
	REDIS_SAME,
	REDIS_DIFFERENT,
	REDIS_GONE,    /* expired, deleted or given another type since SCAN listed it */
	REDIS_IGNORED, /* already handled */
	REDIS_UNKNOWN, /* the write may or may not take effect */
	REDIS_FAILED,
	/* The remaining values are reasons to skip a key. */
	REDIS_UNSUPPORTED,
	REDIS_TOO_LARGE,
	REDIS_FIELD_TTL,
	REDIS_DATABASE,
	REDIS_DENIED,
	REDIS_STATUS_COUNT,
};

struct redis_entry {
	struct buffer key;
	uint32_t db; /* in the cluster */
	enum redis_status status;
	char detail[128]; /* why the key is skipped or different */
	enum item_type type;
	size_t estimate;	      /* bytes to read from the source */
	struct buffer value;	      /* a string, or a hash as in data/hashes.h */
	int64_t expires_ms;	      /* 0 if the key has no TTL */
	int64_t requested_ms;	      /* start of the latest request to the cluster */
	struct cairn_version version; /* in the cluster; zeros if the key is absent */
	bool written;
};

/* A key as read from the cluster between requested_ms and now_ms. */
struct redis_stored {
	bool exists;
	struct text value;
	int64_t ttl_ms, now_ms;
};

int64_t redis_entry_now_ms(void);

void redis_entry_mark(struct redis_entry *e, enum redis_status status, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Return the key's name and value in the cluster. They point into the entry or into buf. */
struct text redis_entry_name(const struct redis_entry *e, uint8_t buf[LAYOUT_NAME_BYTES]);
struct text redis_entry_encode(const struct redis_entry *e, struct buffer *buf);

/* Mark the entry REDIS_TOO_LARGE if the gateway would reject its value. */
void redis_entry_check_size(struct redis_entry *e);

/* Return NULL, or how the stored key differs. The order of a hash's fields does not matter. */
const char *redis_entry_difference(const struct redis_entry *e, const struct redis_stored *s,
				   int64_t tolerance_ms);

#endif
