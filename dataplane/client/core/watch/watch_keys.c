/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The keys that a watch has delivered or must read. A key has at most one read in flight, and reads
 * are linearizable, so its events never go backwards (W-ORDER).
 */
#include <stdlib.h>

#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/crc.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

#define BUCKETS_MIN    4u
#define BUCKETS_CACHED 4096u

/* ---- the table ------------------------------------------------------------------------------- */

static uint32_t hash_of(const struct watch *w, struct cairn_bytes name)
{
	uint64_t hash = w->client->seed;

	for (size_t i = 0; i < name.bytes; i++) {
		hash = (hash ^ ((const uint8_t *)name.data)[i]) * 0x9e3779b97f4a7c15ull;
		hash ^= hash >> 32;
	}
	return (uint32_t)hash;
}

static bool grow(struct watch *w)
{
	uint32_t count = max_u32(2 * w->bucket_count, BUCKETS_MIN);
	struct watch_key **buckets = calloc(count, sizeof(struct watch_key *)), *k;

	if (!buckets)
		return false;
	for (uint32_t i = 0; i < w->bucket_count; i++) {
		while ((k = w->buckets[i]) != NULL) {
			w->buckets[i] = k->next;
			k->next = buckets[k->hash & (count - 1)];
			buckets[k->hash & (count - 1)] = k;
		}
	}
	free(w->buckets);
	w->buckets = buckets;
	w->bucket_count = count;
	return true;
}

static struct watch_key *find(const struct watch *w, struct cairn_bytes name, uint32_t hash)
{
	struct watch_key *k = w->buckets ? w->buckets[hash & (w->bucket_count - 1)] : NULL;

	while (k && (k->hash != hash || k->bytes != name.bytes ||
		     memcmp(k->name, name.data, name.bytes) != 0))
		k = k->next;
	return k;
}

static inline __attribute__((always_inline)) void prefetch_key(const struct watch_key *k)
{
	if (!k)
		return;
	__builtin_prefetch(k);
	__builtin_prefetch(k->name);
}

void watch_keys_prefetch(const struct watch *w, const struct cairn_bytes *names, uint32_t count)
{
	const struct watch_key *first[WATCH_BATCH];
	uint32_t hashes[WATCH_BATCH];

	if (w->bucket_count < BUCKETS_CACHED)
		return;
	for (uint32_t i = 0; i < count; i++) {
		hashes[i] = hash_of(w, names[i]);
		__builtin_prefetch(&w->buckets[hashes[i] & (w->bucket_count - 1)]);
	}
	for (uint32_t i = 0; i < count; i++) {
		first[i] = w->buckets[hashes[i] & (w->bucket_count - 1)];
		prefetch_key(first[i]);
	}
	for (uint32_t i = 0; i < count; i++)
		if (first[i] && first[i]->hash != hashes[i])
			prefetch_key(first[i]->next);
}

bool watch_is_stale(const struct watch *w, struct cairn_bytes key)
{
	const struct watch_key *k = find(w, key, hash_of(w, key));

	return k && k->stale;
}

/* Returns NULL if memory is exhausted. */
static struct watch_key *find_or_add(struct watch *w, struct cairn_bytes name)
{
	uint32_t hash = hash_of(w, name);
	struct watch_key **bucket, *k = find(w, name, hash);

	if (k)
		return k;
	if (w->key_count == w->bucket_count && !grow(w))
		return NULL;
	bucket = &w->buckets[hash & (w->bucket_count - 1)];
	k = malloc(sizeof(*k) + name.bytes);
	if (!k)
		return NULL;
	*k = (struct watch_key) { .next = *bucket, .hash = hash, .bytes = (uint16_t)name.bytes };
	memcpy(k->name, name.data, name.bytes);
	*bucket = k;
	w->key_count++;
	return k;
}

static void forget(struct watch *w, struct watch_key *k)
{
	struct watch_key **at = &w->buckets[k->hash & (w->bucket_count - 1)];

	while (*at != k)
		at = &(*at)->next;
	*at = k->next;
	w->key_count--;
	free(k);
}

void watch_keys_free(struct watch *w)
{
	struct queued_event *e;
	struct watch_key *k;

	for (uint32_t i = 0; i < w->bucket_count; i++) {
		while ((k = w->buckets[i]) != NULL) {
			w->buckets[i] = k->next;
			free(k);
		}
	}
	while ((e = STAILQ_FIRST(&w->events)) != NULL) {
		STAILQ_REMOVE_HEAD(&w->events, queue);
		free(e);
	}
	free(w->buckets);
	free(w->taken);
}

/* ---- stale keys ------------------------------------------------------------------------------ */

void watch_keys_mark_stale(struct watch *w, struct watch_key *k)
{
	w->quiet = false;
	if (k->stale)
		return;
	k->stale = true;
	w->stale_count++;
	if (!k->reading)
		STAILQ_INSERT_TAIL(&w->stale, k, queue);
}

void watch_keys_note(struct watch *w, struct lane *l, struct cairn_bytes name,
		     const struct scan_item *listed)
{
	struct watch_key *k = find_or_add(w, name);

	if (!k) {
		w->error = STATUS_BUSY;
		return;
	}
	k->lane = (uint8_t)(l - w->lanes);
	k->scan = l->scan;
	k->generation = w->cut.generation;
	if (!listed || k->reading || !op_ts_same(listed->ts, k->version) ||
	    (watch_has_sums(w) && listed->crc != k->crc))
		watch_keys_mark_stale(w, k);
}

void watch_keys_note_unlisted(struct watch *w, const struct lane *l)
{
	for (uint32_t i = 0; i < w->bucket_count; i++)
		for (struct watch_key *k = w->buckets[i]; k; k = k->next)
			if (k->lane == l - w->lanes && k->scan != l->scan)
				watch_keys_mark_stale(w, k);
}

void watch_keys_forget_before(struct watch *w, uint32_t generation)
{
	struct watch_key *k = STAILQ_FIRST(&w->stale), *next;

	STAILQ_INIT(&w->stale);
	for (; k; k = next) {
		next = STAILQ_NEXT(k, queue);
		if (k->generation >= generation) {
			STAILQ_INSERT_TAIL(&w->stale, k, queue);
		} else {
			w->stale_count--;
			forget(w, k);
		}
	}
}

void watch_keys_count_owed(struct watch *w)
{
	w->owed = w->stale_count + w->reads;
	for (struct watch_key *k = STAILQ_FIRST(&w->stale); k; k = STAILQ_NEXT(k, queue))
		k->owed = 1;
	for (uint32_t i = 0; w->reads != 0 && i < 2 * w->client->slots; i++) {
		const struct watch_request *q = &w->client->requests[i];

		if (q->watch == w && q->key)
			q->key->owed = q->key->stale ? 2 : 1;
	}
}

/* ---- reads ----------------------------------------------------------------------------------- */

static struct queued_event *new_event(struct watch *w, const struct watch_key *k,
				      uint32_t value_bytes)
{
	struct queued_event *e = malloc(sizeof(*e) + k->bytes + value_bytes + 1);

	if (!e)
		w->error = STATUS_BUSY;
	return e;
}

static void deliver(struct watch_request *q, const struct client_completion *done,
		    struct op_ts version)
{
	const struct watch_key *k = q->key;
	struct watch *w = q->watch;
	struct queued_event *e = done->is_body ? q->event : new_event(w, k, done->value_bytes);
	uint64_t ttl_ms = (uint64_t)done->number;

	if (!e)
		return;
	if (!w->client->core->locked_reads.for_backup)
		ttl_ms = lease_visible_ttl(ttl_ms);
	e->event =
		(struct watch_event) { .event = {
					       .kind = done->status == STATUS_OK
							       ? CAIRN_EVENT_PUT
							       : CAIRN_EVENT_DELETE,
					       .key = { e->data, k->bytes },
					       .value = { e->data + k->bytes, done->value_bytes },
					       .version = { version.version,
							    writer_node(version.writer),
							    writer_incarnation(version.writer) },
					       .ttl_ns = ttl_ms * NSEC_PER_MSEC,
				       } };
	memcpy(e->data, k->name, k->bytes);
	if (done->is_body)
		q->event = NULL;
	else
		memcpy(e->data + k->bytes, done->value, done->value_bytes);
	e->data[k->bytes + done->value_bytes] = '\0';
	STAILQ_INSERT_TAIL(&w->events, e, queue);
	w->event_count++;
}

/*
 * Within one cluster, the versions of a key increase and each has one value. A cluster that was
 * created again with the same ID can be recognised only by a breach of that rule (W-HISTORY).
 */
static bool contradicts(const struct watch_key *k, struct op_ts version, uint32_t crc)
{
	int order = op_ts_compare(version, k->version);

	return version.version != 0 && (order < 0 || (order == 0 && crc != k->crc));
}

static uint32_t crc_of(const struct watch_request *q, const struct client_completion *done)
{
	if (!watch_has_sums(q->watch))
		return 0;
	return crc32c(done->is_body ? q->event->data + q->key->bytes : done->value,
		      done->value_bytes);
}

static void on_state(struct watch_request *q, const struct client_completion *done)
{
	struct op_ts version = done->status == STATUS_OK ? done->ts : (struct op_ts) { 0, 0 };
	struct watch_key *k = q->key;
	struct watch *w = q->watch;
	uint32_t crc = crc_of(q, done);

	if (contradicts(k, version, crc)) {
		w->error = STATUS_CONFLICT;
		return;
	}
	if (watch_is_cut(w) ? watch_cut_on_read(w, k, version)
			    : w->config.kind == CHANGES_LOCKS || !op_ts_same(version, k->version))
		deliver(q, done, version);
	if (w->config.kind != CHANGES_LOCKS) {
		k->version = version;
		k->crc = crc;
		watch_expiry_set(w, k, q->sent_ns,
				 version.version != 0 ? lease_visible_ttl((uint64_t)done->number)
						      : 0);
	}
	k->body_bytes = done->is_body ? done->value_bytes : 0;
	w->read_failed_ns = 0;
	w->scan_credit++;
	if (k->owed != 0) {
		k->owed--;
		w->owed--;
	}
}

static void on_failure(struct watch_request *q, const struct client_completion *done)
{
	struct watch_key *k = q->key;
	struct watch *w = q->watch;

	if (done->status == STATUS_TOO_LARGE && done->number > k->body_bytes &&
	    done->number <= BODY_BYTES_MAX) {
		k->body_bytes =
			min_u32(2 * (uint32_t)done->number, BODY_BYTES_MAX); /* it may grow */
	} else if (!watch_check_fatal(w, done)) {
		/* That read has waited already, and only a watch's read accepts an overdue key. */
		k->failed = !client_is_undecided(done->status, done->number);
		q->lane->barrier_ns = 0;
		if (w->read_failed_ns == 0)
			w->read_failed_ns = w->client->now_ns;
		watch_check_stall(w, &w->read_failed_ns);
	}
	if (k->owed == 2) { /* the retry serves for both reads */
		k->owed--;
		w->owed--;
	}
	watch_keys_mark_stale(w, k);
}

static void on_read(struct watch_request *q, const struct client_completion *done)
{
	struct watch_key *k = q->key;
	struct watch *w = q->watch;

	if (done->status == STATUS_OK || done->status == STATUS_NOT_FOUND)
		on_state(q, done);
	else
		on_failure(q, done);
	w->reads--;
	k->reading = false;
	if (k->stale)
		STAILQ_INSERT_TAIL(&w->stale, k, queue);
	else if (k->version.version == 0)
		forget(w, k);
}

/* The read must go to the lane's node, because others may not have the update yet (W-SAME-NODE). */
static void read_key(struct watch *w, struct watch_key *k)
{
	struct watch_request q = { w, on_read, &w->lanes[k->lane], .key = k };
	struct client_op op = { .type = WIRE_GET,
				.key = k->name,
				.key_bytes = k->bytes,
				.expected.writer = k->failed ? WIRE_READ_PLAIN : WIRE_READ_WATCH,
				.only_left = w->config.keys_only,
				.timeout_ns = k->body_bytes != 0 ? 0 : watch_timeout_ns(w),
				.delay_ns = k->failed ? w->client->core->config.retransmit_ns : 0 };

	if (k->body_bytes != 0) {
		q.event = new_event(w, k, k->body_bytes);
		if (!q.event)
			return;
		op.body = q.event->data + k->bytes;
		op.body_bytes = k->body_bytes;
	}
	STAILQ_REMOVE_HEAD(&w->stale, queue);
	k->stale = k->failed = false;
	k->reading = true;
	w->stale_count--;
	w->reads++;
	watch_submit(&q, &op);
}

void watch_keys_read(struct watch *w)
{
	uint32_t events_max = watch_is_cut(w) ? WATCH_CUT_EVENTS_MAX : WATCH_EVENTS_MAX;

	while (!STAILQ_EMPTY(&w->stale) && w->reads + w->event_count < events_max &&
	       watch_may_read(w))
		read_key(w, STAILQ_FIRST(&w->stale));
}
