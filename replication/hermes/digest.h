/* SPDX-License-Identifier: Apache-2.0 */
/*
 * digest.h: bucket sums over the keys that have not changed in the current epoch. A returning node
 * compares them with its donor's (compare.h).
 *
 * A background walk adds each such key to its bucket and marks the entry. When a marked entry
 * changes, it is subtracted again. Both nodes receive the same updates within an epoch, so client
 * writes make their sums differ only while in flight. Tombstones are omitted, because each node
 * collects them at its own pace. That leaves entry->period free to hold the mark.
 */
#ifndef CAIRN_REPLICATION_HERMES_DIGEST_H
#define CAIRN_REPLICATION_HERMES_DIGEST_H

#include "replication/core/replica_common.h"

enum digest_phase {
	DIGEST_OFF,
	DIGEST_HASHING,
	DIGEST_READY,
};

struct digest {
	enum digest_phase phase;
	uint32_t mark;	    /* entry->period of the entries in the sums */
	uint32_t cursor;    /* of the walk */
	uint32_t keys;	    /* added by the walk */
	uint32_t buckets;   /* a power of two; 0 without config.reconcile */
	uint64_t epoch_seq; /* log sequence of the first record of this epoch */
	uint64_t *sums;
	uint8_t *flags; /* per bucket, for compare.c; cleared by digest_start */
};

/* digest_key_hash: the same on every node, unlike the store's seeded hash. */
uint64_t digest_key_hash(const struct entry *e);
/* digest_update_hash: omits the value, which the timestamp identifies (H-UNIQUE-TS). */
uint64_t digest_update_hash(const struct entry *e, uint64_t key_hash);
/* digest_fold: the sum of `bucket` if there were only `buckets` instead of `count` sums. */
uint64_t digest_fold(const uint64_t *sums, uint32_t count, uint32_t bucket, uint32_t buckets);
/* digest_buckets_for: a suitable bucket count for this number of keys. */
uint32_t digest_buckets_for(uint32_t keys);

void digest_start(struct digest *d);
void digest_on_walk(struct digest *d, const struct event *ev);
/* digest_remove: call before the entry's timestamp changes. Ignores unmarked entries. */
void digest_remove(struct replica *r, struct entry *e);

static inline bool digest_includes(const struct digest *d, const struct entry *e)
{
	return e->period == d->mark && entry_exists(e);
}

#endif
