/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/layout.h"

#include <openssl/sha.h>

#include "mgmt/redis/data/call.h"

#define LONG_MARK  ".redis#"
#define LONG_AT	   (LAYOUT_NAME_BYTES - 2u * SHA256_DIGEST_LENGTH - (sizeof(LONG_MARK) - 1))
#define VALUE_MARK "\xff\xfeRedis"
#define HEAD_BYTES 16u

bool layout_is_long(struct text name)
{
	return name.bytes == LAYOUT_NAME_BYTES &&
	       text_begins(text_from(name, LONG_AT), text_of(LONG_MARK));
}

static struct text mark_of(uint8_t db, uint8_t buf[LAYOUT_NAME_BYTES])
{
	size_t bytes = sizeof(LAYOUT_OWN) - 1;

	memcpy(buf, LAYOUT_OWN, bytes);
	bytes += text_of_integer(db, buf + bytes).bytes;
	buf[bytes] = '/';
	return (struct text) { buf, bytes + 1 };
}

/* Build the prefixed name in buf, truncated to fit. The result has the untruncated length. */
static struct text joined(struct key key, bool marked, uint8_t *buf)
{
	size_t at = marked ? mark_of(key.db, buf).bytes : 0;

	memcpy(buf + at, key.text.data, min_u64(key.text.bytes, LAYOUT_NAME_BYTES - at));
	return (struct text) { buf, at + key.text.bytes };
}

static bool is_marked(struct key key)
{
	return key.db != 0 || key.text.bytes == 0 || text_begins(key.text, text_of(LAYOUT_OWN));
}

struct text layout_name(struct key key, uint8_t buf[LAYOUT_NAME_BYTES])
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	bool marked = is_marked(key);

	if (!marked && key.text.bytes < LAYOUT_NAME_BYTES)
		return key.text;
	struct text name = joined(key, marked, buf);

	if (name.bytes <= LAYOUT_NAME_BYTES && !layout_is_long(name))
		return name;
	memcpy(buf + LONG_AT, LONG_MARK, sizeof(LONG_MARK) - 1);
	text_of_hex(SHA256(key.text.data, key.text.bytes, digest), sizeof(digest),
		    buf + LAYOUT_NAME_BYTES - 2 * sizeof(digest));
	return (struct text) { buf, LAYOUT_NAME_BYTES };
}

bool layout_key(struct text name, struct key *ret_key)
{
	struct key key = { name, 0 };
	int64_t db;

	if (text_begins(name, text_of(LAYOUT_OWN))) {
		key.text = text_from(name, sizeof(LAYOUT_OWN) - 1);
		bool has_number = memchr(key.text.data, '/', key.text.bytes) &&
				  text_integer(text_split(&key.text, '/'), &db);

		if (!has_number || db < 0 || db >= CALL_DATABASES)
			return false;
		key.db = (uint8_t)db;
		if (!is_marked(key))
			return false;
	}
	*ret_key = key;
	return true;
}

struct text layout_prefix(struct key beginning, uint8_t buf[LAYOUT_NAME_BYTES])
{
	/*
	 * In database 0, such a prefix matches keys both with and without the ".redis/0/" prefix.
	 */
	bool mixed = beginning.db == 0 && text_begins(text_of(LAYOUT_OWN), beginning.text);
	struct text prefix = joined(beginning, is_marked(beginning), buf);

	prefix.bytes = mixed ? 0 : min_u64(prefix.bytes, LONG_AT);
	return prefix;
}

struct text layout_encode(const struct item *i, struct text name, bool timed, struct buffer *buf)
{
	struct text key = layout_is_long(name) ? i->key : text_of("");
	/*
	 * With a TTL, a long name and a nearly large value exceed an EDIT. Pad the value to make it
	 * large.
	 */
	size_t most = timed ? CAIRN_EDIT_BYTES_MAX - name.bytes : CAIRN_VALUE_BYTES_MAX;
	bool needs_padding = i->value.bytes > most && i->value.bytes <= CAIRN_VALUE_BYTES_MAX;
	/* A string that starts with the mark needs a header, or it would be decoded as one. */
	bool is_plain_string =
		i->type == ITEM_STRING && !text_begins(i->value, text_of(VALUE_MARK));

	if (is_plain_string && key.bytes == 0 && !needs_padding)
		return i->value;
	uint8_t *head = buffer_reserve(buf, HEAD_BYTES + key.bytes + i->value.bytes);

	memcpy(head, VALUE_MARK, 7);
	head[7] = (uint8_t)i->type;
	store_u32(head + 8, (uint32_t)key.bytes);
	store_u32(head + 12, (uint32_t)i->value.bytes);
	buf->bytes = HEAD_BYTES;
	buffer_add(buf, key);
	buffer_add(buf, i->value);
	while (buf->bytes > most && buf->bytes <= CAIRN_VALUE_BYTES_MAX)
		buffer_add(buf, (struct text) { (const uint8_t *)"", 1 });
	return buffer_text(buf);
}

void layout_decode(struct item *i, struct text stored)
{
	i->type = ITEM_STRING;
	i->value = stored;
	i->head_bytes = 0;
	if (stored.bytes < HEAD_BYTES || !text_begins(stored, text_of(VALUE_MARK)))
		return;
	size_t key_bytes = load_u32(stored.data + 8), value_bytes = load_u32(stored.data + 12);
	uint8_t type = stored.data[7];

	if ((type != ITEM_STRING && type != ITEM_HASH) ||
	    HEAD_BYTES + key_bytes + value_bytes > stored.bytes)
		return;
	i->type = (enum item_type)type;
	i->value = (struct text) { stored.data + HEAD_BYTES + key_bytes, value_bytes };
	i->head_bytes = (uint32_t)(HEAD_BYTES + key_bytes);
	if (key_bytes > 0)
		i->key = (struct text) { stored.data + HEAD_BYTES, key_bytes };
}
