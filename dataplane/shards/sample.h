/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Samples keys for replica verification (docs/design/verification.md).
 *
 * Replicas are never read at the same instant, so they may never show the same version of a hot
 * key. A shard can therefore follow a key: of all versions that it installs meanwhile, it keeps a
 * sample of the one with the lowest hash. Replicas that see the same versions pick the same one.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_SAMPLE_H
#define CAIRN_DATAPLANE_SHARDS_SAMPLE_H

#include "dataplane/telemetry/verify_region.h"
#include "replication/core/entry.h"

#define FOLLOWS_MAX 16u

struct shards;

/* Who follows which key. A new `id` discards what was collected for the previous one. */
struct follow_request {
	uint64_t key_hash; /* store_hash */
	uint32_t id;
	uint16_t shard;
	uint8_t node;
};

/* Raft engine: the pick is from among all versions of the key in (from_index, applied index]. */
struct follow_result {
	uint64_t from_index;
	struct key_sample pick; /* absent if the key has not been written */
};

struct follows {
	uint32_t count;
	struct follow {
		struct follow_request request;
		struct follow_result result;
		uint64_t copies; /* replica_progress.copies at the start */
		uint64_t used_ns;
	} list[FOLLOWS_MAX];
};

/* `e` is NULL if the key has no entry. Adds the number of bytes hashed to *bytes. */
struct key_sample sample_entry(struct shards *s, uint16_t shard, const struct entry *e,
			       uint64_t *bytes);

/*
 * Starts or continues to follow a key, whose entry is `e` or NULL. The replica must be comparable.
 * If the key cannot be followed now, the pick has SAMPLE_UNKNOWN.
 */
struct follow_result sample_follow(struct shards *s, const struct follow_request *request,
				   const struct entry *e);

/* Call after an update has been installed in the entry. */
void sample_note(struct shards *s, uint16_t shard, const struct entry *e);

/* Stops following the keys that were last requested before this time. */
void sample_expire(struct shards *s, uint64_t before_ns);

#endif
