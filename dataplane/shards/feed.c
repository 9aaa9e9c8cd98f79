/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/watchers.h"

#include "replication/core/hidden.h"
#include "replication/core/txn/lock.h"

#define NAME_BYTES_PER_CHANGE 32u
#define SMALL_CAPACITY	      512u
#define EXPIRE_NS	      30000000000ull
#define EVICT_NS	      2000000000ull /* a topic idle for this long gives way to a new one */
#define EXPIRE_BATCH	      64u
#define VICTIM_SAMPLES	      64u
#define VICTIM_STRIDE	      37u /* odd, so that the search reaches every topic */

/* A backup follows all writes, so the ring must outlast a delay in the scheduling of its process.
 */
static uint32_t changes_max(uint32_t capacity)
{
	return capacity * (capacity <= SMALL_CAPACITY ? 2 : 8);
}

uint64_t feed_size(uint32_t capacity)
{
	return capacity * (sizeof(struct topic) + sizeof(struct topic_list) + sizeof(uint64_t)) +
	       changes_max(capacity) * (sizeof(struct change) + NAME_BYTES_PER_CHANGE) +
	       KEY_BYTES_MAX;
}

void feed_init(struct feed *f, void *mem, uint32_t capacity, const struct store *store)
{
	struct topic *topics = mem;

	*f = (struct feed) { .capacity = capacity,
			     .changes_max = changes_max(capacity),
			     .store = store,
			     .topics = topics };
	/* A cluster that is created again reuses incarnations, but must not accept old cursors. */
	f->tail = f->head = (store_hash(store, (const uint8_t *)"", 0) >> 34 << 32) + 1;
	f->buckets = (void *)(topics + capacity);
	f->recent = (void *)(f->buckets + capacity);
	f->changes = (void *)(f->recent + capacity);
	f->names = (void *)(f->changes + f->changes_max);
	TAILQ_INIT(&f->ready);
	TAILQ_INIT(&f->lru);
	for (uint32_t i = 0; i < capacity; i++) {
		LIST_INIT(&f->buckets[i]);
		f->recent[i] = 0;
	}
}

/* ---- the ring -------------------------------------------------------------------------------- */

static struct change *change_at(const struct feed *f, uint64_t number)
{
	return &f->changes[number & (f->changes_max - 1)];
}

/* A name does not wrap around, but continues in the slack after the ring. */
static uint8_t *name_of(const struct feed *f, const struct change *c)
{
	return f->names + (c->name_at & (f->changes_max * NAME_BYTES_PER_CHANGE - 1));
}

static bool has_space(const struct feed *f, uint32_t name_bytes)
{
	if (f->head == f->tail)
		return true;

	const uint64_t used_name_bytes = f->names_head - change_at(f, f->tail)->name_at;

	must_dbg(f->head - f->tail <= f->changes_max);
	return f->head - f->tail < f->changes_max &&
	       used_name_bytes + name_bytes <= (uint64_t)f->changes_max * NAME_BYTES_PER_CHANGE;
}

static void append(struct feed *f, struct topic *t, uint16_t name_bytes)
{
	for (; !has_space(f, name_bytes); f->tail++) {
		const struct change *dropped = change_at(f, f->tail);

		if (dropped->topic->oldest < f->tail) {
			dropped->topic->oldest = f->tail;
			dropped->topic->first = dropped->next;
		}
	}
	if (t->last == t->oldest)
		t->first = f->head;
	else
		change_at(f, t->last)->next = f->head;
	t->last = f->head++;
	*change_at(f, t->last) = (struct change) { t, 0, f->names_head, name_bytes };
	f->names_head += name_bytes;
	TAILQ_CONCAT(&f->ready, &t->waiting, link);
}

/* Invalidates all cursors of the topic. */
static void restart(struct feed *f, struct topic *t)
{
	append(f, t, 0);
	t->oldest = t->last;
}

static uint64_t next_change(const struct feed *f, const struct topic *t, uint64_t cursor)
{
	return cursor == t->oldest ? t->first : change_at(f, cursor)->next;
}

bool feed_is_lagging(const struct feed *f, const struct topic *t, uint64_t cursor)
{
	if (cursor == t->last)
		return false;
	cursor = next_change(f, t, cursor);
	return f->head - cursor > f->changes_max / 4 ||
	       f->names_head - change_at(f, cursor)->name_at >
		       f->changes_max * NAME_BYTES_PER_CHANGE / 4;
}

/* A client supplies its cursor, which may be outdated or belong to another topic. */
static bool is_valid_cursor(const struct feed *f, const struct topic *t, uint64_t cursor)
{
	if (cursor < t->oldest || cursor > t->last)
		return false;
	return cursor == t->oldest || change_at(f, cursor)->topic == t;
}

uint16_t feed_read(struct feed *f, struct topic *t, uint64_t *cursor, uint8_t *value,
		   uint32_t bytes_max)
{
	uint16_t bytes = 1;

	if (t->start < f->reset[t->shard]) {
		restart(f, t);
		t->start = t->last;
	}
	value[0] = 0;
	if (!is_valid_cursor(f, t, *cursor)) {
		value[0] = CHANGES_GAP;
		*cursor = t->last;
	}
	while (*cursor != t->last) {
		uint64_t next = next_change(f, t, *cursor);
		const struct change *c = change_at(f, next);

		/* A valid cursor leads only to later changes of its topic, so none is missed. */
		must_dbg(next > *cursor);
		must_dbg(c->topic == t);
		if (bytes != 1 && bytes + 2u + c->name_bytes > bytes_max) {
			value[0] = CHANGES_MORE;
			break;
		}
		store_u16(value + bytes, c->name_bytes);
		memcpy(value + bytes + 2, name_of(f, c), c->name_bytes);
		bytes = (uint16_t)(bytes + 2 + c->name_bytes);
		*cursor = next;
	}
	t->served = max_u64(t->served, *cursor);
	return bytes;
}

/* ---- topics ---------------------------------------------------------------------------------- */

static uint64_t topic_id(uint64_t name_hash, uint16_t shard, uint8_t kind)
{
	return name_hash + (uint64_t)kind * SHARDS_MAX + shard;
}

static struct topic *find(const struct feed *f, uint64_t id)
{
	struct topic *t = LIST_FIRST(&f->buckets[id & (f->capacity - 1)]);

	while (t && t->id != id)
		t = LIST_NEXT(t, bucket);
	return t;
}

static struct feed_owner owner_of(const struct client_addr *from)
{
	const uint64_t odd = 0x9e3779b97f4a7c15ull;

	return (struct feed_owner) {
		(uint16_t)(from->ip * odd >> (64 - FEED_SHARE_BITS)),
		(uint16_t)(((uint64_t)from->ip << 16 | from->port) * odd >> (64 - FEED_SHARE_BITS)),
	};
}

/* Takes the topic out of the LRU list and out of its owner's share. */
static void unlist(struct feed *f, struct topic *t)
{
	TAILQ_REMOVE(&f->lru, t, lru);
	f->host_topics[t->owner.host]--;
	f->client_topics[t->owner.client]--;
}

void feed_remove(struct feed *f, struct topic *t)
{
	must(t->holds == 0);
	f->topic_count--;
	if (t->kind & CHANGES_ALL)
		f->all[t->shard] = NULL;
	if (t->kind == CHANGES_KEY)
		f->key_topics--;
	if (t->kind == 0 && --f->length_topics[t->name_bytes] == 0) {
		uint32_t i = 0;

		while (f->lengths[i] != t->name_bytes)
			i++;
		f->lengths[i] = f->lengths[--f->length_count];
	}
	unlist(f, t);
	LIST_REMOVE(t, bucket);
	LIST_INSERT_HEAD(&f->free, t, bucket);
	t->start = 0;
}

static bool remove_if_idle(struct feed *f, uint64_t now_ns, uint64_t idle_ns)
{
	struct topic *t = TAILQ_FIRST(&f->lru);

	if (!t || t->holds != 0 || now_ns < t->used_ns + idle_ns)
		return false;
	feed_remove(f, t);
	return true;
}

static bool has_larger_share(const struct feed *f, struct feed_owner a, struct feed_owner b)
{
	if (a.host != b.host)
		return f->host_topics[a.host] > 2 * f->host_topics[b.host] + 1;
	return f->client_topics[a.client] > 2 * f->client_topics[b.client] + 1;
}

/* A backup's topic is never evicted, and neither is one with many requests to answer first. */
static bool is_evictable(const struct topic *t)
{
	return !(t->kind & CHANGES_LOCKS) && t->holds <= FEED_HOLDS_MAX;
}

struct topic *feed_victim(struct feed *f, const struct client_addr *from)
{
	struct feed_owner owner = owner_of(from);

	for (uint32_t i = 0; i < VICTIM_SAMPLES; i++) {
		struct topic *t = &f->topics[(f->hand += VICTIM_STRIDE) & (f->capacity - 1)];
		const bool is_used = t < f->topics + f->topics_end && t->start != 0;

		if (is_used && is_evictable(t) && has_larger_share(f, t->owner, owner))
			return t;
	}
	return NULL;
}

void feed_expire(struct feed *f, uint64_t now_ns)
{
	for (uint32_t i = 0; i < EXPIRE_BATCH; i++)
		if (!remove_if_idle(f, now_ns, EXPIRE_NS))
			return;
}

bool feed_renew(struct feed *f, struct topic *t, uint64_t now_ns)
{
	if (t->start < f->reset[t->shard])
		return false;
	t->used_ns = now_ns;
	TAILQ_REMOVE(&f->lru, t, lru);
	TAILQ_INSERT_TAIL(&f->lru, t, lru);
	return true;
}

static struct topic *create(struct feed *f, const struct topic *fields)
{
	struct topic *t = LIST_FIRST(&f->free);

	if (t)
		LIST_REMOVE(t, bucket);
	else
		t = &f->topics[f->topics_end++];
	*t = *fields;
	t->start = t->oldest = t->last = f->head;
	TAILQ_INIT(&t->waiting);
	restart(f, t);
	LIST_INSERT_HEAD(&f->buckets[t->id & (f->capacity - 1)], t, bucket);
	f->topic_count++;
	if (t->kind & CHANGES_ALL)
		f->all[t->shard] = t;
	if (t->kind == CHANGES_KEY)
		f->key_topics++;
	if (t->kind == 0 && f->length_topics[t->name_bytes]++ == 0)
		f->lengths[f->length_count++] = t->name_bytes;
	return t;
}

struct topic *feed_topic(struct feed *f, uint16_t shard, const struct wire_message *request,
			 const struct client_addr *from, uint64_t now_ns)
{
	uint8_t kind = request->flags & (CHANGES_KEY | CHANGES_LOCKS | CHANGES_ALL);
	uint64_t id = topic_id(store_hash(f->store, request->key, request->key_bytes), shard, kind);
	struct topic *t = find(f, id);

	/* Watches leave a few topics free, so that they cannot prevent a backup. */
	if (t)
		unlist(f, t);
	else if (f->topic_count < f->capacity - (kind & CHANGES_LOCKS ? 0 : f->capacity / 16) ||
		 remove_if_idle(f, now_ns, EVICT_NS))
		t = create(f, &(struct topic) { .id = id,
						.shard = shard,
						.name_bytes = request->key_bytes,
						.kind = kind });
	else
		return NULL;
	t->used_ns = now_ns;
	t->owner = owner_of(from);
	f->host_topics[t->owner.host]++;
	f->client_topics[t->owner.client]++;
	TAILQ_INSERT_TAIL(&f->lru, t, lru);
	return t;
}

/* ---- updates --------------------------------------------------------------------------------- */

/* Returns whether the change names the key and all clients have yet to receive it. */
static bool is_unread(const struct feed *f, const struct topic *t, uint64_t number,
		      const struct entry *e)
{
	const struct change *c = change_at(f, number);
	const bool is_pending = number >= f->tail && number > max_u64(t->served, t->oldest);

	if (!is_pending || c->topic != t)
		return false;
	return c->name_bytes == e->key_bytes && memcmp(name_of(f, c), e->blob, e->key_bytes) == 0;
}

static void note_name(struct feed *f, struct topic *t, const struct entry *e)
{
	uint64_t *recent = t ? &f->recent[(e->hash ^ t->id) & (f->capacity - 1)] : NULL;

	if (!t || is_unread(f, t, *recent, e))
		return;
	append(f, t, e->key_bytes);
	*recent = t->last;
	memcpy(name_of(f, change_at(f, t->last)), e->blob, e->key_bytes);
}

static void note_prefix(struct feed *f, uint16_t shard, uint8_t kind, const struct entry *e,
			uint32_t length)
{
	note_name(f, find(f, topic_id(store_hash(f->store, e->blob, length), shard, kind)), e);
}

/*
 * A write lock counts as a change, because its transaction commits before the value is installed
 * (W-LOCKS). A client's read waits for the lock, and drops a version that it already has.
 */
void feed_note(struct feed *f, uint16_t shard, const struct entry *e)
{
	uint32_t hidden = hidden_prefix_bytes(e->blob, e->key_bytes);
	struct topic *t;

	if (lock_is_record(e->blob, e->key_bytes))
		return;
	if (!(e->flags & ENTRY_EXPIRED)) /* a backup has the key's expiry date */
		note_name(f, f->all[shard], e);
	if ((value_lock_bits(e->flags, entry_value(e)) & META_WRITABLE) || entry_is_pending(e))
		note_prefix(f, shard, CHANGES_LOCKS, e, 0);
	t = f->key_topics != 0 ? find(f, topic_id(e->hash, shard, CHANGES_KEY)) : NULL;
	if (t)
		restart(f, t);
	for (uint32_t i = 0; i < f->length_count; i++)
		if (f->lengths[i] <= e->key_bytes && f->lengths[i] >= hidden)
			note_prefix(f, shard, 0, e, f->lengths[i]);
}

void feed_note_written(struct feed *f, uint16_t shard, const struct entry *e)
{
	note_prefix(f, shard, CHANGES_LOCKS, e, 0);
}
