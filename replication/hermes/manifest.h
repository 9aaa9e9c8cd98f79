/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A manifest lists the client requests of a combined update (combine.h), so that every replica can
 * resolve their retries. It is sent in a MANIFEST message before each INV of the update, and logged
 * as one note per request before the update's record.
 *
 * The INV and the record carry the request ID {0, tag}, where the tag is a hash of the manifest and
 * the timestamp. Releases without combining read this as an update by an unknown client and execute
 * no retries for the key. A node that no longer has the manifest sends {0, 0}, to the same effect.
 *
 * Only the sequence record can have a "wide" manifest, of more than COMBINE_MAX requests. The
 * worker sends it as several messages (push_manifest), and each of its notes holds several
 * requests.
 */
#ifndef CAIRN_REPLICATION_HERMES_MANIFEST_H
#define CAIRN_REPLICATION_HERMES_MANIFEST_H

#include "replication/core/replica_common.h"
#include "replication/core/txn/sequence.h"

/* Has the layout of an item of a MANIFEST message. */
struct manifest_item {
	struct request_id request_id;
	int64_t number; /* the numeric result, if the request has one */
};

_Static_assert(sizeof(struct manifest_item) == WIRE_MANIFEST_ITEM_BYTES, "wire layout");

struct manifest {
	uint64_t tag;	 /* 0 if the slot is unused */
	struct op_ts ts; /* of the update, and of its last request */
	uint64_t key;	 /* entry->hash, once attached */
	uint64_t serial; /* order of attachment; 0 once the outcomes are settled */
	uint32_t count;
	uint32_t received; /* items of a wide manifest, including duplicates */
	struct manifest_item *item;
};

/* Owned by the shard. Both tables overwrite their oldest manifests when full. */
struct manifests {
	struct manifest *staged;   /* ring: received or built, awaiting the INV */
	struct manifest *attached; /* of keys' current updates; entry->outcome is the index + 1 */
	/* NULL without wide manifests. The attached one, and then one staged for each sender. */
	struct manifest *wide;
	uint32_t staged_count, attached_count;
	uint32_t items_max; /* of one manifest */
	uint64_t staged_next, attached_next;
	uint64_t recovered_count;	 /* notes read from the log, of which the latest are kept */
	struct manifest_item *recovered; /* ring of items_max */
};

/* Returns the bytes of memory that manifest_init needs. */
uint64_t manifest_size(const struct replica_config *c);
void manifest_init(struct manifests *t, void *mem, const struct replica_config *c);

/*
 * Returns the timestamp of request `index` of the `count` that share an update with `ts`. It must
 * stay above the update's base, so the first requests of a wide manifest share one.
 */
static inline struct op_ts manifest_item_ts(struct op_ts ts, uint32_t count, uint32_t index)
{
	uint32_t behind = min_u32(count - 1 - index, COMBINE_MAX - 1);

	return (struct op_ts) { ts.version - behind, ts.writer };
}

/* Stages a copy of 1 to items_max items. The result is valid until the step ends. */
const struct manifest *manifest_stage(struct replica *r, struct op_ts ts, const void *items,
				      uint32_t count);
void manifest_on_message(struct replica *r, const struct event *ev, struct actions *a);

/* These bits of a tag hold the number of requests. Old logs have other IDs with 0 here. */
#define MANIFEST_COUNT_MASK 0xffull

/* Returns whether an INV or a recovered record refers to a manifest. */
static inline bool manifest_is_named(const struct wire_message *m)
{
	return (m->base & BASE_COMBINED) && m->request_id.client == 0 &&
	       (m->request_id.request & MANIFEST_COUNT_MASK) != 0;
}

/* Returns the staged manifest that the message refers to, or NULL. */
const struct manifest *manifest_staged(const struct replica *r, const struct wire_message *m);

/* Returns whether the message refers to a manifest that has not arrived. */
static inline bool manifest_is_missing(const struct replica *r, const struct wire_message *m)
{
	return manifest_is_named(m) && !manifest_staged(r, m);
}

/* Keeps the manifest of a key's new update. Returns the value for entry->outcome. */
uint32_t manifest_attach(struct replica *r, const struct manifest *f, uint64_t key);

/* Returns the manifest of the key's combined update, or NULL if this node does not have it. */
struct manifest *manifest_of(const struct replica *r, const struct entry *e);

/* Adds the notes of the requests. The update's record must follow in the same step. */
void manifest_log(struct replica *r, const struct manifest *f, struct actions *a);

/* Log recovery: collects such a note, and stages the notes that belong to an update's record. */
void manifest_recover_note(struct replica *r, const struct wire_message *note);
void manifest_recover_update(struct replica *r, const struct wire_message *update);

#endif
