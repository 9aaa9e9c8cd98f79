/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/direct.h"

#include "mgmt/redis/data/bits.h"
#include "mgmt/redis/data/hashes.h"
#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/gateway.h"

#define PREFETCH_KEYS_MAX 16u

/*
 * These take little time on a small value. Others rely on their queue's limit on work. A direct
 * read does not return the remaining TTL.
 */
static bool is_cheap(call_function *run)
{
	static call_function *const cheap[] = {
		strings_get, strings_mget,  strings_strlen, strings_getrange, hashes_get,
		hashes_mget, hashes_exists, hashes_strlen,  hashes_length,    hashes_all,
		keys_exists, keys_type,	    bits_get,	    bits_count,
	};

	for (size_t i = 0; i < ARRAY_LEN(cheap); i++)
		if (run == cheap[i])
			return true;
	return false;
}

/* A command that has an unfinished predecessor could overtake that connection's write or read. */
static bool is_eligible(const struct request *r)
{
	return r->connection->first == r && command_is(r->command, COMMAND_READ) &&
	       is_cheap(r->command->run) &&
	       (r->one_key ||
		(r->command->run == strings_mget && r->key_count <= BACKEND_DIRECT_KEYS_MAX));
}

/* Replace the first `count` texts with the stored values of the request's keys. */
static bool read_values(struct request *r, struct text *texts, uint32_t count)
{
	uint8_t name[LAYOUT_NAME_BYTES], *names = NULL;

	for (uint32_t i = 0; i < count; i++) {
		texts[i] = layout_name(request_key(r, i), name);
		if (texts[i].data != name || i + 1 == count)
			continue;
		if (!names)
			names = buffer_alloc(NULL, (size_t)count * LAYOUT_NAME_BYTES);
		texts[i].data = memcpy(names + (size_t)i * LAYOUT_NAME_BYTES, name, texts[i].bytes);
	}
	enum backend_direct result = backend_read_direct(r->gateway->queues.backend, texts, count);

	if (names)
		buffer_release(NULL, names, 0);
	r->gateway->count.direct[result]++;
	return result == BACKEND_DIRECT_OK;
}

static bool read_one(struct request *r)
{
	struct text value;
	struct item item;

	if (!read_values(r, &value, 1))
		return false;
	item_init(&item);
	item.known = ITEM_VALUE;
	item.exists = item.existed = value.data != NULL;
	item.key = request_key(r, 0).text;
	r->keys_found = item.exists;
	if (item.exists)
		layout_decode(&item, value);
	if (r->command->run == strings_get && item.exists && item.type == ITEM_STRING)
		connection_reply_bulk(r, item.value);
	else
		request_run(r, &item);
	item_free(&item);
	return true;
}

static bool read_many(struct request *r)
{
	struct text values[BACKEND_DIRECT_KEYS_MAX];
	struct item item;

	if (!read_values(r, values, r->key_count))
		return false;
	reply_array(&r->reply, r->key_count);
	r->keys_found = 0;
	for (uint32_t i = 0; i < r->key_count; i++) {
		r->keys_found += values[i].data != NULL;
		if (values[i].data)
			layout_decode(&item, values[i]);
		if (values[i].data && item.type == ITEM_STRING)
			reply_bulk(&r->reply, item.value);
		else
			reply_null(&r->reply);
	}
	return true;
}

bool direct_read(struct request *r)
{
	if (!is_eligible(r) || !(r->one_key ? read_one(r) : read_many(r)))
		return false;
	request_finish(r, OUTCOME_OK);
	return true;
}

uint32_t direct_prefetch(const struct request *r)
{
	const struct connection *c = r->connection;
	struct text input = text_from(buffer_text(&c->in), c->in_at);
	uint8_t buffers[PREFETCH_KEYS_MAX][LAYOUT_NAME_BYTES];
	struct text names[PREFETCH_KEYS_MAX];
	struct key key = { .db = r->db };
	uint32_t count = 1;

	if (c->first || !c->user || r->key_count != 1 || r->command->run != strings_get ||
	    r->argv[1].bytes >= LAYOUT_NAME_BYTES)
		return 0;
	for (; count < PREFETCH_KEYS_MAX && query_take_get(&input, &key.text) &&
	       key.text.bytes < LAYOUT_NAME_BYTES;
	     count++)
		names[count] = layout_name(key, buffers[count]);
	if (count == 1)
		return 0;
	names[0] = layout_name(request_key(r, 0), buffers[0]);
	backend_prefetch(r->gateway->queues.backend, names, count);
	return count - 1;
}
