/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_scan.h"

#include <stdio.h>
#include <stdlib.h>

#include "mgmt/redis/data/hashes.h"
#include "replication/core/time_units.h"

#define PAGE_KEYS	  1000u
#define BATCH_BYTES	  (4u << 20)
#define PROBED_BYTES_MAX  (HASHES_BYTES_MAX / 4 * 5)
#define VALUE_REPLY_BYTES (4u << 20)   /* exceeds the reply for any storable value */
#define PROBE_BYTES	  (256u << 10) /* larger hashes are first measured with HSCAN */
#define CURSOR_BYTES	  64u
#define TTL_LATENCY_MS	  500
#define TTL_ATTEMPTS	  3

/* One pipelined command for each pending entry. */
struct step {
	const char *name;
	bool hashes_only;
	void (*send)(struct redis_link *l, const struct redis_entry *e);
	/* Returns false if the reply is unexpected. */
	bool (*take)(struct redis_scan *s, struct redis_entry *e, const redisReply *r);
};

static void send_with_key(struct redis_link *l, const char *command, const struct redis_entry *e)
{
	redis_link_send_words(l, 2,
			      (const char *[]) { command, (const char *)buffer_text(&e->key).data },
			      (const size_t[]) { strlen(command), e->key.bytes });
}

static void send_type(struct redis_link *l, const struct redis_entry *e)
{
	send_with_key(l, "TYPE", e);
}

static bool take_type(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	(void)s;
	if (r->type != REDIS_REPLY_STATUS)
		return false;
	if (strcmp(r->str, "string") == 0)
		e->type = ITEM_STRING;
	else if (strcmp(r->str, "hash") == 0)
		e->type = ITEM_HASH;
	else if (strcmp(r->str, "none") == 0)
		e->status = REDIS_GONE;
	else
		redis_entry_mark(e, REDIS_UNSUPPORTED, "type %s is not supported", r->str);
	return true;
}

static void send_length(struct redis_link *l, const struct redis_entry *e)
{
	send_with_key(l, e->type == ITEM_HASH ? "HLEN" : "STRLEN", e);
}

static bool take_length(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	(void)s;
	if (r->type != REDIS_REPLY_INTEGER || r->integer < 0)
		return false;
	if (e->type == ITEM_HASH && r->integer > HASHES_FIELDS_MAX)
		redis_entry_mark(e, REDIS_TOO_LARGE, "the hash has %lld fields (at most %u)",
				 r->integer, HASHES_FIELDS_MAX);
	else if (r->integer > ITEM_BYTES_MAX)
		redis_entry_mark(e, REDIS_TOO_LARGE, "the value has %lld bytes (at most %u)",
				 r->integer, ITEM_BYTES_MAX);
	else
		e->estimate = e->type == ITEM_HASH ? PROBE_BYTES : (size_t)r->integer;
	return true;
}

static void send_memory(struct redis_link *l, const struct redis_entry *e)
{
	redis_link_send(l, "MEMORY USAGE %b SAMPLES 0", e->key.data, e->key.bytes);
}

static bool take_memory(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	if (r->type == REDIS_REPLY_INTEGER)
		e->estimate = min_u64((uint64_t)r->integer, BATCH_BYTES);
	s->no_memory_usage |= r->type == REDIS_REPLY_ERROR;
	return true;
}

static void send_value(struct redis_link *l, const struct redis_entry *e)
{
	send_with_key(l, e->type == ITEM_HASH ? "HGETALL" : "GET", e);
}

static bool is_string_array(const redisReply *r)
{
	for (size_t i = 0; i < r->elements; i++)
		if (r->element[i]->type != REDIS_REPLY_STRING)
			return false;
	return r->type == REDIS_REPLY_ARRAY;
}

static bool take_value(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	(void)s;
	if (r->type == REDIS_REPLY_NIL || (r->type == REDIS_REPLY_ARRAY && r->elements == 0)) {
		e->status = REDIS_GONE;
	} else if (e->type == ITEM_STRING && r->type == REDIS_REPLY_STRING) {
		buffer_add(&e->value, redis_link_text(r));
	} else if (e->type == ITEM_HASH && is_string_array(r) && r->elements % 2 == 0) {
		for (size_t i = 0; i < r->elements; i++)
			buffer_add_field(&e->value, redis_link_text(r->element[i]));
	} else {
		return false;
	}
	redis_entry_check_size(e);
	if (e->status != REDIS_PENDING)
		buffer_free(&e->value);
	return true;
}

static void send_field_ttls(struct redis_link *l, const struct redis_entry *e)
{
	enum { FIRST_FIELD = 4 };
	static char number[16];
	static const char *words[FIRST_FIELD + HASHES_FIELDS_MAX];
	static size_t bytes[FIRST_FIELD + HASHES_FIELDS_MAX];
	struct text rest = buffer_text(&e->value), name, value;
	int count = FIRST_FIELD;

	for (; buffer_take_field(&rest, &name) && buffer_take_field(&rest, &value); count++) {
		words[count] = (const char *)name.data;
		bytes[count] = name.bytes;
	}
	snprintf(number, sizeof(number), "%d", count - FIRST_FIELD);
	const struct text head[] = { text_of("HPTTL"), buffer_text(&e->key), text_of("FIELDS"),
				     text_of(number) };

	for (size_t i = 0; i < FIRST_FIELD; i++) {
		words[i] = (const char *)head[i].data;
		bytes[i] = head[i].bytes;
	}
	redis_link_send_words(l, count, words, bytes);
}

static bool take_field_ttls(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	if (redis_link_is_error(r, "ERR unknown command")) {
		s->no_field_ttls = true;
		return true;
	}
	for (size_t i = 0; i < r->elements; i++)
		if (r->element[i]->integer >= 0)
			redis_entry_mark(e, REDIS_FIELD_TTL,
					 "TTLs on hash fields are not supported");
	return r->type == REDIS_REPLY_ARRAY;
}

static void send_ttl(struct redis_link *l, const struct redis_entry *e)
{
	send_with_key(l, "PTTL", e);
}

static bool take_ttl(struct redis_scan *s, struct redis_entry *e, const redisReply *r)
{
	(void)s;
	if (r->type != REDIS_REPLY_INTEGER)
		return false;
	if (r->integer == -1)
		e->expires_ms = 0;
	else if (r->integer <= 0)
		e->status = REDIS_GONE;
	else
		e->expires_ms =
			redis_entry_now_ms() + min_i64(r->integer, CAIRN_TIME_MAX / NSEC_PER_MSEC);
	return true;
}

static const struct step type_step = { "TYPE", false, send_type, take_type };
static const struct step length_step = { "STRLEN or HLEN", false, send_length, take_length };
static const struct step memory_step = { "MEMORY USAGE", true, send_memory, take_memory };
static const struct step value_step = { "GET or HGETALL", false, send_value, take_value };
static const struct step field_ttl_step = { "HPTTL", true, send_field_ttls, take_field_ttls };
static const struct step ttl_step = { "PTTL", false, send_ttl, take_ttl };

/* ---- pipelining ---- */

static bool applies(const struct step *step, const struct redis_entry *e)
{
	return e->status == REDIS_PENDING && (!step->hashes_only || e->type == ITEM_HASH);
}

static void send_all(struct redis_link *l, const struct step *step, const struct redis_entry *e,
		     const struct redis_entry *end)
{
	for (; e < end; e++)
		if (applies(step, e))
			step->send(l, e);
}

/* Abandon an oversized reply by reconnecting, which also discards all later replies. */
static const redisReply *read_about(struct redis_link *l, struct redis_entry *e)
{
	const redisReply *r = redis_link_read_up_to(l, VALUE_REPLY_BYTES);

	if (!r && redis_link_open(l))
		redis_entry_mark(e, REDIS_TOO_LARGE, "the value has more than %u bytes",
				 VALUE_REPLY_BYTES);
	return r;
}

static void take_error(struct redis_link *l, const char *command, struct redis_entry *e,
		       const redisReply *r)
{
	if (redis_link_is_error(r, "WRONGTYPE"))
		e->status = REDIS_GONE;
	else if (redis_link_is_error(r, "NOPERM"))
		redis_entry_mark(e, REDIS_DENIED, "the user may not run %s on this key", command);
	else
		redis_link_reject(l, command, r);
}

static void run_step(struct redis_scan *s, const struct step *step, struct redis_entry *e,
		     const struct redis_entry *end)
{
	send_all(s->link, step, e, end);
	for (; e < end && redis_link_ok(s->link); e++) {
		if (!applies(step, e))
			continue;
		const redisReply *r = read_about(s->link, e);

		if (!r)
			send_all(s->link, step, e + 1, end);
		else if (!step->take(s, e, r))
			take_error(s->link, step->name, e, r);
	}
}

/* Return the elements of a SCAN or HSCAN reply and advance the cursor, or return NULL. */
static const redisReply *take_page(const redisReply *r, char cursor[CURSOR_BYTES])
{
	if (!r || r->type != REDIS_REPLY_ARRAY || r->elements != 2 ||
	    r->element[0]->type != REDIS_REPLY_STRING || r->element[0]->len >= CURSOR_BYTES ||
	    !is_string_array(r->element[1]))
		return NULL;
	memcpy(cursor, r->element[0]->str, r->element[0]->len + 1);
	return r->element[1];
}

/*
 * Reject a huge hash without making the server build a reply that contains all of it. HSCAN may
 * repeat fields, so hashes near the limit are left to the exact check.
 */
static void probe_hash(struct redis_link *l, struct redis_entry *e)
{
	char cursor[CURSOR_BYTES] = "0";
	size_t bytes = 0;

	do {
		redis_link_send(l, "HSCAN %b %s COUNT %u", e->key.data, e->key.bytes, cursor,
				bytes ? 100u : 1u);
		const redisReply *r = read_about(l, e), *page = take_page(r, cursor);

		if (!page) {
			take_error(l, "HSCAN", e, r);
			return;
		}
		for (size_t i = 0; i < page->elements; i++)
			bytes += page->element[i]->len;
	} while (bytes <= PROBED_BYTES_MAX && strcmp(cursor, "0") != 0);
	if (bytes > PROBED_BYTES_MAX)
		redis_entry_mark(e, REDIS_TOO_LARGE, "the hash has more than %u bytes",
				 HASHES_BYTES_MAX);
}

static bool read_batch(struct redis_scan *s, struct redis_entry *first, struct redis_entry *end)
{
	for (struct redis_entry *e = first; e < end; e++)
		if (applies(&memory_step, e) && e->estimate > PROBE_BYTES)
			probe_hash(s->link, e);
	run_step(s, &value_step, first, end);
	if (!s->no_field_ttls)
		run_step(s, &field_ttl_step, first, end);
	for (struct redis_entry *e = first; e < end; e++)
		if (s->no_field_ttls && s->has_field_ttls && applies(&field_ttl_step, e))
			redis_entry_mark(e, REDIS_FIELD_TTL,
					 "some hashes have field TTLs; enable HPTTL on the source "
					 "to find out which");
	/* A delayed reply would extend the TTL by its delay. */
	for (int i = 0; i < TTL_ATTEMPTS; i++) {
		int64_t start_ms = redis_entry_now_ms();

		run_step(s, &ttl_step, first, end);
		if (redis_entry_now_ms() - start_ms <= TTL_LATENCY_MS)
			break;
	}
	return redis_link_ok(s->link) && s->consume(s->user, first, (size_t)(end - first));
}

static void init_entry(struct redis_entry *e, uint32_t db, struct text key)
{
	*e = (struct redis_entry) { .db = db };
	buffer_add(&e->key, key);
	if (db >= CALL_DATABASES)
		redis_entry_mark(e, REDIS_DATABASE, "Cairn has databases 0 to %u; see --into-db",
				 CALL_DATABASES - 1);
	else if (key.bytes > LAYOUT_KEY_BYTES_MAX)
		redis_entry_mark(e, REDIS_TOO_LARGE, "the key has %zu bytes (at most %u)",
				 key.bytes, LAYOUT_KEY_BYTES_MAX);
}

static bool read_page(struct redis_scan *s, const redisReply *keys)
{
	struct redis_entry *entries = calloc(keys->elements + 1, sizeof(*entries));
	bool ok = true;

	must(entries != NULL);
	struct redis_entry *end = entries + keys->elements;

	for (size_t i = 0; i < keys->elements; i++)
		init_entry(&entries[i], s->target_db, redis_link_text(keys->element[i]));
	run_step(s, &type_step, entries, end);
	run_step(s, &length_step, entries, end);
	if (!s->no_memory_usage)
		run_step(s, &memory_step, entries, end);
	for (struct redis_entry *e = entries, *next = entries; e < end;) {
		for (size_t bytes = 0; next < end && bytes < BATCH_BYTES; next++)
			bytes += next->estimate;
		ok = ok && read_batch(s, e, next);
		for (; e < next; e++) {
			buffer_free(&e->key);
			buffer_free(&e->value);
		}
	}
	free(entries);
	return ok;
}

bool redis_scan_run(struct redis_scan *s)
{
	char cursor[CURSOR_BYTES] = "0";

	do {
		redis_link_send(s->link, "SCAN %s COUNT %u", cursor, PAGE_KEYS);
		const redisReply *r = redis_link_read(s->link), *keys = take_page(r, cursor);

		if (!keys)
			return redis_link_reject(s->link, "SCAN", r);
		if (!read_page(s, keys))
			return false;
	} while (strcmp(cursor, "0") != 0);
	return true;
}
