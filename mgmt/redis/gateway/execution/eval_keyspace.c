/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/eval_keyspace.h"

#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/gateway/execution/flush.h"
#include "mgmt/redis/gateway/execution/keyspace.h"
#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/time_units.h"

/*
 * SCAN returns keys by ranges of a fixed 32-bit hash, so that a cursor stays valid in later scripts
 * and at other gateways. The tag distinguishes it from the cursor of an ordinary SCAN, and is small
 * enough for the 14 digits that Lua prints.
 */
#define POSITIONS     ((int64_t)1 << 32)
#define CURSOR_TAG    (21317 * POSITIONS)
#define PAGE_KEYS_MIN 256 /* each page costs a pass over the listing */
#define PAGE_KEYS_MAX 768 /* on average, so that one script can modify a page */

#define KEY_FOREACH(key, keys) \
	for (struct text rest = buffer_text(keys), key; buffer_take_field(&rest, &key);)

static size_t count_keys(const struct buffer *keys)
{
	size_t count = 0;

	KEY_FOREACH (key, keys)
		count++;
	return count;
}

static void reply_keys(struct reply *reply, const struct buffer *keys)
{
	reply_array(reply, count_keys(keys));
	KEY_FOREACH (key, keys)
		reply_bulk(reply, key);
}

/* The choice must not depend on the order of the listing, which changes between runs. */
static void reply_random_key(struct reply *reply, const struct buffer *keys, uint64_t random)
{
	struct text best = { 0 };

	KEY_FOREACH (key, keys)
		if (!best.data || text_hash(key, random) < text_hash(best, random))
			best = key;
	if (best.data)
		reply_bulk(reply, best);
	else
		reply_null(reply);
}

static int64_t position_of(struct text key)
{
	return (int64_t)(text_hash(key, CURSOR_TAG) >> 32);
}

/* Return the end of a range that holds about the requested number of keys. */
static int64_t page_end(const struct buffer *keys, int64_t from, int64_t count)
{
	int64_t remaining = 0;

	KEY_FOREACH (key, keys)
		remaining += position_of(key) >= from;
	count = min_i64(max_i64(count, PAGE_KEYS_MIN), PAGE_KEYS_MAX);
	return remaining <= count ? POSITIONS : from + 1 + (POSITIONS - from) * count / remaining;
}

static bool reply_page(struct scope *s, struct request *r, const struct keyspace_scan *options,
		       const struct buffer *keys)
{
	int64_t from = options->cursor % POSITIONS, end = page_end(keys, from, options->count);
	uint8_t buf[TEXT_INTEGER_BYTES];
	struct buffer page = { 0 };
	bool has_items = true;

	KEY_FOREACH (key, keys) {
		if (position_of(key) < from || position_of(key) >= end)
			continue;
		struct item *item = options->type.data
					    ? scope_item(s, (struct key) { key, r->db }, false)
					    : NULL;

		has_items = item || !options->type.data;
		if (!has_items)
			break;
		if (!item || text_is(options->type, keys_type_name(item_type(item))))
			buffer_add_field(&page, key);
	}
	reply_array(&r->reply, 2);
	reply_bulk(&r->reply, text_of_integer(end < POSITIONS ? CURSOR_TAG + end : 0, buf));
	reply_keys(&r->reply, &page);
	buffer_free(&page);
	return has_items;
}

static bool scan(struct scope *s, struct request *r, struct buffer *keys)
{
	struct keyspace_scan options;

	if (!keyspace_parse_scan(r, &options))
		return true;
	if (options.cursor != 0 && options.cursor / POSITIONS != CURSOR_TAG / POSITIONS) {
		reply_error(&r->reply,
			    "ERR invalid cursor %.*s: use 0 or a cursor that SCAN returned inside "
			    "a script",
			    TEXT_SHOWN(r->argv[1]));
		return true;
	}
	return scope_keys(s, r->db, options.pattern, keys) && reply_page(s, r, &options, keys);
}

static bool flush_database(struct scope *s, uint8_t db, struct buffer *keys)
{
	keys->bytes = 0;
	if (!scope_keys(s, db, text_of("*"), keys))
		return false;
	KEY_FOREACH (key, keys) {
		if (!user_may_use(s->user, key, true))
			continue;
		struct item *item = scope_item(s, (struct key) { key, db }, true);

		if (!item)
			return false;
		item_delete(item);
	}
	return true;
}

static bool flush(struct scope *s, struct request *r, struct buffer *keys)
{
	bool is_complete = true;

	if (!flush_parse(r))
		return true;
	for (uint8_t db = 0; db < CALL_DATABASES; db++)
		if (flush_databases(r) >> db & 1)
			is_complete &= flush_database(s, db, keys);
	if (is_complete && !scope_request(s)->has_flushed) {
		scope_request(s)->has_flushed = true;
		flush_report(r, s->user);
	}
	reply_ok(&r->reply);
	return is_complete;
}

static bool run(struct scope *s, struct request *r, uint64_t random, struct buffer *keys)
{
	request_function *serve = r->command->serve;
	struct text pattern = serve == keyspace_keys ? r->argv[1] : text_of("*");

	if (serve == keyspace_scan)
		return scan(s, r, keys);
	if (serve == flush_serve)
		return flush(s, r, keys);
	if (!call_is_pattern(&r->reply, pattern))
		return true;
	if (!scope_keys(s, r->db, pattern, keys))
		return false;
	if (serve == keyspace_keys)
		reply_keys(&r->reply, keys);
	else if (serve == keyspace_size)
		reply_integer(&r->reply, (int64_t)count_keys(keys));
	else
		reply_random_key(&r->reply, keys, random);
	return true;
}

/* The run may have given keys an expiry time in the past. Returns false if the run must end. */
static bool delete_expired(struct scope *s, int64_t now_ms)
{
	for (const struct task_key *k = s->task->keys; k; k = k->next) {
		if (!k->item || !item_seems_expired(k->item, now_ms))
			continue;
		struct item *item = scope_item(s, k->key, true);

		if (!item)
			return false;
		item_delete(item);
	}
	return true;
}

bool eval_keyspace_run(struct scope *s, struct request *r, uint64_t random)
{
	struct buffer keys = { 0 };
	bool continues = delete_expired(s, r->gateway->alarms.unix_us / USEC_PER_MSEC) &&
			 run(s, r, random, &keys);

	buffer_free(&keys);
	return continues;
}
