/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A part of the sequence record is logged with the request ID {0, tag} (Q-ORPHAN in
 * docs/design/transactions.md). The tag holds the low bits of the record's version, and a hash of
 * the cluster ID. Unsafe recovery changes that ID, so the new cluster ignores all earlier tags.
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_PART_TAG_H
#define CAIRN_REPLICATION_CORE_TXN_PART_TAG_H

#include "replication/core/crc.h"
#include "replication/core/types.h"

#define PART_TAG_HASH_BITS    16u
#define PART_TAG_VERSION_MASK (UINT64_MAX >> PART_TAG_HASH_BITS)

static inline uint64_t part_tag(uint64_t cluster, uint64_t record_version)
{
	uint64_t hash = crc32c_u64(~0u, cluster) | 1u;

	return hash << (64 - PART_TAG_HASH_BITS) | (record_version & PART_TAG_VERSION_MASK);
}

/* Returns the tag of an update with this request ID and base, or 0 if the update is no part. */
static inline uint64_t part_tag_of(uint64_t cluster, struct request_id id, uint32_t base)
{
	return id.client == 0 && base == 0 && id.request == part_tag(cluster, id.request)
		       ? id.request
		       : 0;
}

/* Returns whether the part's record is newer than this version, which is 0 without a record. */
static inline bool part_tag_is_after(uint64_t tag, uint64_t record_version)
{
	return record_version == 0 ||
	       ((record_version - tag) & PART_TAG_VERSION_MASK) > PART_TAG_VERSION_MASK / 2;
}

#endif
