/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store_list.h"

#include "replication/core/txn/lock.h"
#include "storage/store_reader_priv.h"

#define EXAMINED_MAX	 2048u /* entries per page */
#define SAMPLED_KEYS_MIN 16u
#define GROUPS_MAX	 4096u /* per page, including those that are skipped */

enum listed {
	LISTED_NOTHING,
	LISTED_KEY,
	LISTED_UNSURE,	   /* only a read can tell whether the key exists */
	LISTED_UNREADABLE, /* the key itself is moving or damaged */
};

/* The store allocates entries in order. Returns how many it has ever used. */
static uint32_t used_entries(const struct store_reader *r)
{
	const uint32_t *used = (const void *)(r->memory + r->layout.used_at);

	return (uint32_t)min_u64(__atomic_load_n(used, __ATOMIC_ACQUIRE), r->layout.entry_count);
}

static bool is_in_shard(const struct store_reader *r, uint32_t number, uint16_t shard)
{
	return __atomic_load_n(r->memory + r->layout.shards_at + number, __ATOMIC_RELAXED) == shard;
}

/* Returns how many entries around this one have no key of the databases, which may be 0. */
static uint32_t empty_span(const struct store_reader *r, uint32_t number, uint32_t databases)
{
	const struct store_group *groups = (const void *)(r->memory + r->layout.groups_at);
	const struct store_section *sections = (const void *)(r->memory + r->layout.sections_at);
	const uint8_t *in_group = groups[number / STORE_GROUP_ENTRIES].keys;
	const uint16_t *in_section = sections[number / STORE_SECTION_ENTRIES].keys;
	uint32_t span = STORE_SECTION_ENTRIES;

	for (; databases != 0; databases &= databases - 1) {
		if (__atomic_load_n(&in_group[__builtin_ctz(databases)], __ATOMIC_RELAXED) != 0)
			return 0;
		if (__atomic_load_n(&in_section[__builtin_ctz(databases)], __ATOMIC_RELAXED) != 0)
			span = STORE_GROUP_ENTRIES;
	}
	return span;
}

struct store_tally store_list_tally(const struct store_reader *r, uint16_t shard, uint32_t database)
{
	const struct store_tally *all = (const void *)(r->memory + r->layout.tally_at);
	const struct store_tally *tally = &all[shard * (DATABASE_COUNT + 1) + database];

	return (struct store_tally) { __atomic_load_n(&tally->keys, __ATOMIC_RELAXED),
				      __atomic_load_n(&tally->locked, __ATOMIC_RELAXED) };
}

bool store_list_has_escaped(const struct store_reader *r)
{
	const struct store_head *head = (const void *)r->memory;

	return __atomic_load_n(&head->escaped_entries, __ATOMIC_RELAXED) != 0;
}

struct op_ts store_list_start(const struct store_reader *r, uint16_t shard)
{
	const struct store_head *head = (const void *)r->memory;
	uint64_t start = __atomic_load_n(&head->scan_start[shard], __ATOMIC_ACQUIRE);

	return (struct op_ts) { start >> 32 << 32, (uint32_t)start };
}

static bool is_selected(const struct store_selection *s, const uint8_t *key, uint32_t key_bytes)
{
	uint32_t database = s->omits_escaped ? database_of(key, key_bytes)
					     : store_layout_database(key, key_bytes);

	return (s->databases >> database & 1) && !lock_is_record(key, key_bytes);
}

/* Decides by the whole entry, which verifies its checksum. */
static enum listed examine_value(const struct store_reader *r, const struct store_selection *s,
				 const struct entry *e, struct scan_item *item)
{
	uint8_t value[FIELD_BYTES_MAX];
	struct store_copy copy;
	enum store_read result =
		store_reader_copy_entry(r, e, item->key, item->key_bytes, value, &copy);

	if ((result != STORE_READ_OK && result != STORE_READ_LARGE) ||
	    !store_reader_is_unchanged(&copy))
		return LISTED_UNSURE;
	if (!copy.value)
		return LISTED_NOTHING;
	item->ts = copy.version;
	return !copy.is_timed || store_reader_is_live(r, s->shard, &copy.deadline, s->now_ns)
		       ? LISTED_KEY
		       : LISTED_UNSURE;
}

/* Copies the entry's key to `key`, and describes it in *ret. Its hash shows that it is whole. */
static enum listed examine(const struct store_reader *r, const struct store_selection *s,
			   uint32_t number, uint8_t *key, struct scan_item *ret)
{
	const struct entry *e = &r->index.entries[number];
	const struct op_ts ts = load_ts(e);
	const uint64_t shape = load_shape(e), at = blob_offset(r, e);
	struct entry seen = { .version = ts.version,
			      .op = __atomic_load_n(&e->op, __ATOMIC_RELAXED) };

	memcpy((uint8_t *)&seen + SHAPE_AT, &shape, sizeof(shape));
	bool is_whole = seen.key_bytes <= KEY_BYTES_MAX && at <= r->bytes &&
			seen.key_bytes <= r->bytes - at;

	if (is_whole) {
		memcpy(key, r->memory + at, seen.key_bytes);
		is_whole = has_hash(e, store_layout_hash(&r->layout, key, seen.key_bytes));
	}
	__atomic_thread_fence(__ATOMIC_ACQUIRE);
	if (!is_in_shard(r, number, s->shard))
		return LISTED_NOTHING; /* the entry has just been removed */
	if (!is_whole)
		return LISTED_UNREADABLE;
	if (!is_selected(s, key, seen.key_bytes))
		return LISTED_NOTHING;
	ret->key = key;
	ret->key_bytes = seen.key_bytes;
	ret->ts = ts;
	ret->crc = 0;
	bool is_settled = entry_is_settled(&seen) && !(seen.sequence & ENTRY_CHANGING);
	bool is_plain = entry_exists(&seen) && !(seen.flags & ENTRY_META) && seen.value_bytes != 0;
	bool is_unchanged = load_shape(e) == shape && op_ts_same(load_ts(e), ts);

	if (is_settled && is_plain && is_unchanged)
		return LISTED_KEY;
	return examine_value(r, s, e, ret);
}

/* Finds up to `max` entries of the shard before `end`, and prefetches their keys. */
static uint32_t select_entries(const struct store_reader *r, uint16_t shard, uint32_t *place,
			       uint32_t end, uint32_t *numbers, uint32_t max)
{
	uint32_t count = 0;

	for (; *place < end && count < max; ++*place) {
		numbers[count] = *place;
		count += is_in_shard(r, *place, shard);
	}
	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(&r->index.entries[numbers[i]]);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t at = blob_offset(r, &r->index.entries[numbers[i]]);

		__builtin_prefetch(r->memory + min_u64(at, r->bytes));
	}
	return count;
}

/* Adds an entry if it is selected. Returns false if the page must end before it. */
static bool add_entry(const struct store_reader *r, const struct store_selection *s,
		      uint32_t number, struct store_page *page)
{
	struct scan_item *item = &page->item[page->count];

	if (page->key_bytes + KEY_BYTES_MAX > sizeof(page->keys))
		return false;
	enum listed listed = examine(r, s, number, page->keys + page->key_bytes, item);

	if (listed == LISTED_UNSURE && s->omits_unsure)
		return false;
	if (listed == LISTED_KEY || listed == LISTED_UNSURE) {
		item->unsure = listed == LISTED_UNSURE;
		page->key_bytes += item->key_bytes;
		page->count++;
	}
	return listed != LISTED_UNREADABLE;
}

uint32_t store_list(const struct store_reader *r, const struct store_selection *s, uint32_t place,
		    struct store_page *ret)
{
	const uint32_t used = used_entries(r);
	uint32_t numbers[STORE_GROUP_ENTRIES], examined = 0;

	ret->count = ret->key_bytes = 0;
	for (uint32_t groups = 0; place < used; groups++) {
		uint32_t end = (uint32_t)min_u64(round_up(place + 1ull, STORE_GROUP_ENTRIES), used);

		if (ret->count == s->keys_max || examined >= EXAMINED_MAX || groups == GROUPS_MAX)
			return place;
		const uint32_t skipped = empty_span(r, place, s->databases);

		if (skipped != 0) {
			place = (place | (skipped - 1)) + 1;
			continue;
		}
		uint32_t count =
			select_entries(r, s->shard, &place, end, numbers, s->keys_max - ret->count);

		for (uint32_t i = 0; i < count; i++)
			if (!add_entry(r, s, numbers[i], ret))
				return numbers[i];
		examined += max_u32(count, STORE_GROUP_ENTRIES / 16);
	}
	return SCAN_END;
}

static void sample_entry(const struct store_reader *r, const struct entry *e, uint32_t database,
			 struct store_sample *sample)
{
	uint64_t shape = load_shape(e), at = blob_offset(r, e);
	struct entry seen = { .version = load_ts(e).version };

	memcpy((uint8_t *)&seen + SHAPE_AT, &shape, sizeof(shape));
	bool is_in_bounds =
		at <= r->bytes && (uint64_t)seen.key_bytes + seen.value_bytes <= r->bytes - at;

	if (!entry_exists(&seen) || !is_in_bounds ||
	    database_of(r->memory + at, seen.key_bytes) != database)
		return;
	sample->keys++;
	sample->timed += seen.value_bytes >= META_HEAD_BYTES &&
			 value_is_timed(seen.flags, r->memory + at + seen.key_bytes);
}

/* Samples the first groups that contain the database. */
static void sample_groups(const struct store_reader *r, uint32_t database, uint32_t count,
			  struct store_sample *sample)
{
	const uint32_t used = used_entries(r);

	for (uint32_t place = 0; place < used && count > 0; place++) {
		const uint32_t skipped = empty_span(r, place, 1u << database);

		if (skipped != 0) {
			place |= skipped - 1;
			continue;
		}
		sample_entry(r, &r->index.entries[place], database, sample);
		count--;
	}
}

/* A fixed stride could coincide with a pattern in which a client created its keys. */
void store_reader_sample(const struct store_reader *r, uint32_t database, uint32_t count,
			 struct store_sample *sample)
{
	uint64_t used = used_entries(r), parts = min_u64(count, used);
	const uint32_t keys_before = sample->keys;

	for (uint64_t i = 0; i < parts; i++) {
		uint64_t start = used * i / parts, end = used * (i + 1) / parts;
		uint64_t random = store_layout_hash(&r->layout, (const uint8_t *)&i, sizeof(i));

		sample_entry(r, &r->index.entries[start + random % (end - start)], database,
			     sample);
	}
	if (parts < used && sample->keys - keys_before < SAMPLED_KEYS_MIN) /* a small database */
		sample_groups(r, database, count, sample);
}
