/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The change feed remembers which watched keys have changed recently (docs/design/backups.md).
 *
 * A topic is a key or prefix that clients watch in one shard. All topics of a worker share one ring
 * of changes, in which the changes of each topic are linked. A cursor is the number of the last
 * change that a client has received. The feed keeps no state for a client between its requests, and
 * its memory is fixed: when the ring wraps, a slow client's cursor becomes invalid.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_FEED_H
#define CAIRN_DATAPLANE_SHARDS_FEED_H

#include <sys/queue.h>

#include "replication/core/step.h"
#include "replication/core/wire/changes.h"
#include "storage/store.h"

#define FEED_SHARE_BITS 11u
#define FEED_HOLDS_MAX	32u /* a topic with more references is never displaced */

/* Hashes of a client's IP address, and of that address and its port. */
struct feed_owner {
	uint16_t host, client;
};

struct watcher;
TAILQ_HEAD(watcher_list, watcher);

struct topic {
	uint64_t id;	  /* keyed hash of the shard, the kind and the name */
	uint64_t start;	  /* the first cursor since the topic was created or reset; 0 if free */
	uint64_t oldest;  /* the oldest valid cursor */
	uint64_t first;	  /* the change after `oldest`, unless that is `last` */
	uint64_t last;	  /* the newest cursor */
	uint64_t served;  /* the newest cursor that any client has received */
	uint64_t used_ns; /* time of the last request */
	LIST_ENTRY(topic) bucket;
	TAILQ_ENTRY(topic) lru;
	struct watcher_list waiting; /* the next change moves them to feed.ready */
	uint32_t holds;		     /* the caller's references, which prevent expiry */
	struct feed_owner owner;     /* the sender of the last request */
	uint16_t shard, name_bytes;
	uint8_t kind; /* CHANGES_KEY, CHANGES_LOCKS with or without CHANGES_ALL, or 0 for a prefix
		       */
};

struct change {
	struct topic *topic;
	uint64_t next;	  /* the topic's next change, if there is one */
	uint64_t name_at; /* free-running offset into feed.names */
	uint16_t name_bytes;
};

struct feed {
	uint32_t topic_count;
	uint32_t key_topics;
	uint32_t capacity; /* of topics; a power of two that also sizes the other tables */
	uint32_t changes_max;
	const struct store *store;
	struct topic *topics;
	uint32_t topics_end;	       /* the topics from here on are uninitialised */
	struct topic *all[SHARDS_MAX]; /* each shard's topic with CHANGES_ALL, or NULL */
	uint32_t hand;		       /* where the search for a topic to displace continues */
	struct watcher_list ready;
	LIST_HEAD(topic_list, topic) * buckets, free;
	TAILQ_HEAD(, topic) lru;
	struct change *changes;
	uint64_t *recent; /* by hash of topic and key: probably the key's latest change */
	uint8_t *names;
	uint64_t tail, head; /* the ring holds the changes from `tail` to before `head` */
	uint64_t names_head;
	uint64_t reset[SHARDS_MAX]; /* a shard's cursors below this are invalid */
	uint32_t length_count;
	uint16_t lengths[KEY_BYTES_MAX + 1];	   /* the distinct lengths of watched prefixes */
	uint16_t length_topics[KEY_BYTES_MAX + 1]; /* the number of prefixes, by length */
	uint16_t host_topics[1u << FEED_SHARE_BITS], client_topics[1u << FEED_SHARE_BITS];
};

/*
 * `capacity` is a power of two from 64 to 32,768. The store only supplies the hash function, whose
 * key is new in every process.
 */
uint64_t feed_size(uint32_t capacity);
void feed_init(struct feed *f, void *mem, uint32_t capacity, const struct store *store);

/* Finds or creates the topic of a request. Returns NULL if all topics are in use. */
struct topic *feed_topic(struct feed *f, uint16_t shard, const struct wire_message *request,
			 const struct client_addr *from, uint64_t now_ns);

/* Counts as a request for the topic. Returns false instead if its cursors have become invalid. */
bool feed_renew(struct feed *f, struct topic *t, uint64_t now_ns);

/*
 * Returns a topic of a full table that should give way to a new one of this client, or NULL. Its
 * owner's host has more than twice as many topics as the client's host or, on the same host, its
 * owner has more than twice as many as the client.
 */
struct topic *feed_victim(struct feed *f, const struct client_addr *from);

/* Removes a topic that has no references. */
void feed_remove(struct feed *f, struct topic *t);

/* Removes some of the topics that clients have stopped polling. */
void feed_expire(struct feed *f, uint64_t now_ns);

/* Records that an update, which need not be committed yet, has been installed in the entry. */
void feed_note(struct feed *f, uint16_t shard, const struct entry *e);

/* Names a key that a transaction has written without a lock in the topic of locked keys. */
void feed_note_written(struct feed *f, uint16_t shard, const struct entry *e);

/* Invalidates a shard's cursors, because a state transfer skips updates and removes entries. */
static inline void feed_reset(struct feed *f, uint16_t shard)
{
	f->reset[shard] = f->head;
}

/* Returns whether the first change after this valid cursor is a quarter of the ring old. */
bool feed_is_lagging(const struct feed *f, const struct topic *t, uint64_t cursor);

/*
 * Writes the value of a response and advances *cursor, which may be any number. Returns the value's
 * length, which exceeds bytes_max only if the first name does.
 */
uint16_t feed_read(struct feed *f, struct topic *t, uint64_t *cursor, uint8_t *value,
		   uint32_t bytes_max);

#endif
