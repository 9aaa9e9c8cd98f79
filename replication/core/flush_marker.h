/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The key with which a Redis gateway announces a large flush (docs/internals/ranges.md). It counts
 * only while it has a TTL, so it ends with its gateway. Its value is:
 *
 *   0  u64 owner   8  u8 enum flush_stage   9  up to FLUSH_RULES_MAX rules
 *
 * A rule is a u64 that covers the keys with one prefix in some databases. From the top, it has a
 * 16-bit bitmap of the databases, the prefix's length in 16 bits, and the prefix's CRC32C.
 */
#ifndef CAIRN_REPLICATION_CORE_FLUSH_MARKER_H
#define CAIRN_REPLICATION_CORE_FLUSH_MARKER_H

#include "replication/core/base.h"
#include "replication/core/crc.h"
#include "replication/core/database.h"

#define FLUSH_MARKER_KEY       DATABASE_PREFIX "flush"
#define FLUSH_RULES_MAX	       16u
#define FLUSH_PREFIX_BYTES_MAX 256u
#define FLUSH_HEAD_BYTES       9u
#define FLUSH_BYTES_MAX	       (FLUSH_HEAD_BYTES + 8 * FLUSH_RULES_MAX)

enum flush_stage {
	FLUSH_ANNOUNCED, /* gateways delay the edits of covered keys */
	FLUSH_ENFORCED,	 /* nodes also refuse them */
};

struct flush_marker {
	uint64_t owner;
	uint8_t stage;
	uint32_t rule_count;
	uint64_t rules[FLUSH_RULES_MAX];
};

static inline uint64_t flush_rule(uint16_t databases, const uint8_t *prefix, size_t bytes)
{
	bytes = min_u64(bytes, FLUSH_PREFIX_BYTES_MAX);
	return (uint64_t)databases << 48 | (uint64_t)bytes << 32 | crc32c(prefix, bytes);
}

static inline uint16_t flush_rule_databases(uint64_t rule)
{
	return (uint16_t)(rule >> 48);
}

/* `key` lacks the prefix of its database, which may be DATABASE_NONE. */
static inline bool flush_rule_covers(uint64_t rule, uint32_t database, const uint8_t *key,
				     size_t key_bytes)
{
	uint16_t bytes = (uint16_t)(rule >> 32);

	return (flush_rule_databases(rule) >> database & 1) && key_bytes >= bytes &&
	       crc32c(key, bytes) == (uint32_t)rule;
}

/* Returns the size of the value. */
static inline uint32_t flush_marker_encode(const struct flush_marker *m,
					   uint8_t out[FLUSH_BYTES_MAX])
{
	store_u64(out, m->owner);
	out[8] = m->stage;
	for (size_t i = 0; i < m->rule_count; i++)
		store_u64(out + FLUSH_HEAD_BYTES + 8 * i, m->rules[i]);
	return FLUSH_HEAD_BYTES + 8 * m->rule_count;
}

/* Returns zeros for a malformed value. */
static inline struct flush_marker flush_marker_decode(const uint8_t *value, size_t bytes)
{
	struct flush_marker m = { 0 };

	if (bytes < FLUSH_HEAD_BYTES || bytes > FLUSH_BYTES_MAX || (bytes - FLUSH_HEAD_BYTES) % 8)
		return m;
	m.owner = load_u64(value);
	m.stage = value[8];
	for (size_t at = FLUSH_HEAD_BYTES; at < bytes; at += 8)
		m.rules[m.rule_count++] = load_u64(value + at);
	return m;
}

#endif
