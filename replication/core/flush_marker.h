/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The key with which a Redis gateway announces a flush (docs/design/ranges.md). It counts
 * only while it has a TTL, so it ends with its gateway. Its value is:
 *
 *   0  u64 owner   8  u8 enum flush_stage   9  up to FLUSH_RULES_MAX rules
 *
 * A rule is a u64 that covers the keys with one prefix in some databases. From the top, it has a
 * 16-bit bitmap of the databases, the prefix's length in 16 bits, and the prefix's CRC32C.
 *
 * A count (WIRE_TALLY) of the marker's key returns a replica's report as the only listed key:
 *
 *   0  u64 owner   8  u64 period   16  u32 epoch   20  u32 writer   24  u8 nodes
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
#define FLUSH_REPORT_BYTES     25u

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

struct flush_report {
	uint64_t owner;	 /* of the marker whose edits this replica has stopped, or 0 */
	uint64_t period; /* changes whenever an edit may have passed */
	uint32_t epoch;	 /* of the view, or the Raft term */
	uint32_t writer; /* in the versions that this replica creates */
	uint8_t nodes;	 /* bitmap of the nodes that order the shard's updates in that epoch */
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

struct wire_message;

/* `rules` has FLUSH_RULES_MAX elements, or ends with 0. The second is true for a covered edit. */
bool flush_rules_cover(const uint64_t *rules, const uint8_t *key, uint32_t key_bytes);
bool flush_rules_refuse(const uint64_t *rules, const struct wire_message *m);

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

static inline void flush_report_encode(const struct flush_report *r,
				       uint8_t out[FLUSH_REPORT_BYTES])
{
	store_u64(out, r->owner);
	store_u64(out + 8, r->period);
	store_u32(out + 16, r->epoch);
	store_u32(out + 20, r->writer);
	out[24] = r->nodes;
}

static inline struct flush_report flush_report_decode(const uint8_t in[FLUSH_REPORT_BYTES])
{
	return (struct flush_report) { load_u64(in), load_u64(in + 8), load_u32(in + 16),
				       load_u32(in + 20), in[24] };
}

#endif
