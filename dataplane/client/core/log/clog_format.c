/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/log/clog_format.h"

#define PREFIX_BYTES (sizeof(CLOG_PREFIX) - 1)
#define FIELDS_MAX   4u

_Static_assert(PREFIX_BYTES + CLOG_NAME_BYTES + 1 + (size_t)17 * FIELDS_MAX <= CLOG_KEY_BYTES,
	       "the longest key");

static const char digits[] = "0123456789abcdef";

bool clog_name_is_valid(const char *name)
{
	size_t bytes = strspn(name,
			      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
			      "0123456789._-:");

	return bytes != 0 && bytes <= CAIRN_LOG_NAME_BYTES_MAX && name[bytes] == '\0';
}

uint32_t clog_prefix_write(const char *name, uint8_t *out)
{
	uint32_t bytes = PREFIX_BYTES;

	memcpy(out, CLOG_PREFIX, PREFIX_BYTES);
	while (*name)
		out[bytes++] = (uint8_t)*name++;
	out[bytes] = '/';
	return bytes + 1;
}

static uint32_t field_write(uint64_t number, uint8_t *out, uint32_t at)
{
	out[at++] = '/';
	for (int shift = (63 - __builtin_clzll(number | 1)) & ~3; shift >= 0; shift -= 4)
		out[at++] = (uint8_t)digits[number >> shift & 15];
	return at;
}

uint32_t clog_key_write(const char *name, struct clog_key key, uint8_t *out)
{
	static const uint8_t head[] = { 'h', 'e', 'a', 'd' };
	uint32_t at = clog_prefix_write(name, out);

	if (key.kind == CLOG_KEY_HEAD) {
		memcpy(out + at, head, sizeof(head));
		return at + (uint32_t)sizeof(head);
	}
	out[at++] = key.kind == CLOG_KEY_ENTRY ? 'e' : key.kind == CLOG_KEY_CHUNK ? 's' : 'p';
	if (key.kind == CLOG_KEY_CHUNK)
		at = field_write(key.position, out, at);
	if (key.kind != CLOG_KEY_PIN)
		at = field_write(key.token, out, at);
	if (key.kind == CLOG_KEY_CHUNK)
		at = field_write(key.serial, out, at);
	return field_write(key.number, out, at);
}

/* Guesses the meaning of a key's last part. The caller verifies it by writing the key again. */
static struct clog_key guess(const uint8_t *text, size_t bytes)
{
	uint64_t field[FIELDS_MAX + 1] = { 0 };
	uint32_t count = 0;

	for (size_t i = 0; i < bytes; i++) {
		const char *digit = memchr(digits, text[i], 16);

		if (text[i] == '/' && count < FIELDS_MAX)
			count++;
		else if (digit)
			field[count] = field[count] << 4 | (uint64_t)(digit - digits);
	}
	if (count == 1)
		return (struct clog_key) { CLOG_KEY_PIN, .number = field[1] };
	if (count == 2)
		return (struct clog_key) { CLOG_KEY_ENTRY, .token = field[1], .number = field[2] };
	if (count == 4)
		return (struct clog_key) { CLOG_KEY_CHUNK, field[1], field[2], field[3], field[4] };
	return (struct clog_key) { .kind = CLOG_KEY_HEAD };
}

bool clog_key_parse(struct cairn_bytes key, char *ret_name, struct clog_key *ret)
{
	const uint8_t *text = key.data, *slash;
	uint8_t expected[CLOG_KEY_BYTES];
	size_t name_bytes;

	if (key.bytes <= PREFIX_BYTES || memcmp(text, CLOG_PREFIX, PREFIX_BYTES) != 0)
		return false;
	slash = memchr(text + PREFIX_BYTES, '/',
		       min_u64(key.bytes - PREFIX_BYTES, CLOG_NAME_BYTES));
	if (!slash)
		return false;
	name_bytes = (size_t)(slash - text) - PREFIX_BYTES;
	memcpy(ret_name, text + PREFIX_BYTES, name_bytes);
	ret_name[name_bytes] = '\0';
	if (!clog_name_is_valid(ret_name) || strlen(ret_name) != name_bytes)
		return false;
	*ret = guess(slash + 1, key.bytes - PREFIX_BYTES - name_bytes - 1);
	if (clog_key_write(ret_name, *ret, expected) != key.bytes ||
	    memcmp(expected, text, key.bytes) != 0)
		*ret = (struct clog_key) { .kind = CLOG_KEY_OTHER };
	return true;
}

static bool is_ordered(struct clog_place a, struct clog_place b)
{
	return a.entry <= b.entry && a.position <= b.position;
}

static bool snapshot_is_valid(const struct clog_head *h)
{
	const struct clog_snapshot *s = &h->snapshot;

	if (s->token == 0 && (s->bytes != 0 || s->position != 0))
		return false;
	return is_ordered(h->trimmed, s->place) && is_ordered(s->place, h->committed) &&
	       s->place.position <= s->position && s->position <= h->committed.position &&
	       s->chunk_bytes <= CLOG_CHUNK_BYTES_MAX && (s->bytes == 0 || s->chunk_bytes != 0);
}

bool clog_head_parse(const void *value, size_t bytes, struct clog_head *ret)
{
	struct clog_head h;

	if (bytes != sizeof(h))
		return false;
	memcpy(&h, value, sizeof(h));
	if (h.magic != CLOG_MAGIC || h.phase < CLOG_CLOSED || h.phase > CLOG_RESTORING ||
	    h.history == 0 || h.note_bytes > sizeof(h.note) || h.writer[CLOG_NAME_BYTES - 1] != 0 ||
	    h.application[CLOG_NAME_BYTES - 1] != 0 || h.last.first > h.committed.entry ||
	    (h.previous.id != 0 && h.previous.first >= h.last.first) || !snapshot_is_valid(&h))
		return false;
	*ret = h;
	return true;
}
