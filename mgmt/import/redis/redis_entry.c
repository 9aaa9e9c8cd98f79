/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_entry.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "mgmt/os/clock.h"
#include "mgmt/redis/data/hashes.h"
#include "replication/core/time_units.h"

int64_t redis_entry_now_ms(void)
{
	return (int64_t)(clock_read_ns(CLOCK_BOOTTIME) / NSEC_PER_MSEC);
}

void redis_entry_mark(struct redis_entry *e, enum redis_status status, const char *format, ...)
{
	va_list arguments;

	e->status = status;
	va_start(arguments, format);
	vsnprintf(e->detail, sizeof(e->detail), format, arguments);
	va_end(arguments);
}

struct text redis_entry_name(const struct redis_entry *e, uint8_t buf[LAYOUT_NAME_BYTES])
{
	return layout_name((struct key) { buffer_text(&e->key), (uint8_t)e->db }, buf);
}

struct text redis_entry_encode(const struct redis_entry *e, struct buffer *buf)
{
	struct item item = { .key = buffer_text(&e->key),
			     .type = e->type,
			     .value = buffer_text(&e->value) };
	uint8_t name[LAYOUT_NAME_BYTES];

	return layout_encode(&item, redis_entry_name(e, name), e->expires_ms != 0, buf);
}

void redis_entry_check_size(struct redis_entry *e)
{
	struct buffer buf = { 0 };
	size_t stored = redis_entry_encode(e, &buf).bytes;

	buffer_free(&buf);
	if (stored > ITEM_BYTES_MAX)
		redis_entry_mark(e, REDIS_TOO_LARGE,
				 "the value needs %zu bytes with its header (at most %u)", stored,
				 ITEM_BYTES_MAX);
}

static int compare_texts(const void *left, const void *right)
{
	const struct text *a = left, *b = right;

	if (a->bytes != b->bytes)
		return a->bytes < b->bytes ? -1 : 1;
	return memcmp(a->data, b->data, a->bytes);
}

/* Split a hash into its encoded name-value pairs, and return their number. */
static size_t sort_pairs(struct text hash, struct text pairs[HASHES_FIELDS_MAX])
{
	const uint8_t *start = hash.data;
	struct text name, value;
	size_t count = 0;

	while (count < HASHES_FIELDS_MAX && buffer_take_field(&hash, &name) &&
	       buffer_take_field(&hash, &value)) {
		pairs[count++] = (struct text) { start, (size_t)(hash.data - start) };
		start = hash.data;
	}
	qsort(pairs, count, sizeof(*pairs), compare_texts);
	return count;
}

static bool same_hash(struct text a, struct text b)
{
	static struct text left[HASHES_FIELDS_MAX], right[HASHES_FIELDS_MAX];
	size_t count = sort_pairs(a, left);
	bool same = a.bytes == b.bytes && sort_pairs(b, right) == count;

	for (size_t i = 0; same && i < count; i++)
		same = text_equal(left[i], right[i]);
	return same;
}

const char *redis_entry_difference(const struct redis_entry *e, const struct redis_stored *s,
				   int64_t tolerance_ms)
{
	struct text value = buffer_text(&e->value);
	struct item item = { 0 };

	if (!s->exists)
		return "missing from the cluster";
	layout_decode(&item, s->value);
	if (item.type != e->type)
		return "the type differs";
	if (!text_equal(value, item.value) &&
	    !(e->type == ITEM_HASH && same_hash(value, item.value)))
		return "the value differs";
	if (e->expires_ms == 0 && s->ttl_ms == 0)
		return NULL;
	if (e->expires_ms == 0 || s->ttl_ms == 0 ||
	    e->requested_ms + s->ttl_ms > e->expires_ms + tolerance_ms ||
	    s->now_ms + s->ttl_ms < e->expires_ms - tolerance_ms)
		return "the TTL differs";
	return NULL;
}
