/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/kv_json.h"

#include <stdlib.h>
#include <string.h>

/* Track strings and nesting. Returns true if c closes the outermost brace. */
static bool step(struct kv_json *j, char c)
{
	if (j->string) {
		if (!j->escaped && c == '"')
			j->string = false;
		j->escaped = !j->escaped && c == '\\';
		return false;
	}
	j->string = c == '"';
	if (c == '{' || c == '[')
		j->depth++;
	j->nested |= c == '[' || j->depth > 2;
	return (c == '}' || c == ']') && --j->depth == 0;
}

static bool keep(struct kv_json *j, char c)
{
	char *larger;

	j->cut |= j->bytes == KV_JSON_BYTES;
	if (j->past_list || j->cut)
		return true;
	if (j->bytes == j->size) {
		larger = realloc(j->text, j->size ? 2 * j->size : 1024);
		if (!larger)
			return false;
		j->text = larger;
		j->size = j->size ? 2 * j->size : 1024;
	}
	j->text[j->bytes++] = c;
	return true;
}

/* Return true if the "[" just appended opens the member named by j->list. */
static bool begins_list(const struct kv_json *j)
{
	size_t bytes = j->list ? strlen(j->list) : 0, n = j->bytes - 1;

	while (n > 0 && strchr(" \t\r\n", j->text[n - 1]))
		n--;
	if (!j->list || n == 0 || j->text[--n] != ':')
		return false;
	while (n > 0 && strchr(" \t\r\n", j->text[n - 1]))
		n--;
	return n >= bytes + 2 && j->text[n - 1] == '"' && j->text[n - bytes - 2] == '"' &&
	       memcmp(j->text + n - bytes - 1, j->list, bytes) == 0;
}

/* Process a byte inside an object. */
static enum kv_json_found inside(struct kv_json *j, char c)
{
	if ((c == '\n' && j->string) || !keep(j, c))
		return KV_JSON_LOST;
	if (step(j, c)) {
		bool past_list = j->past_list;

		j->past_list = false;
		return past_list ? KV_JSON_MORE : KV_JSON_OBJECT;
	}
	if (c == '[' && j->depth == 2 && !j->string && !j->past_list && !j->cut && begins_list(j)) {
		j->depth = 0;
		j->inside = true;
	}
	return KV_JSON_MORE;
}

/* Process a byte between objects. */
static enum kv_json_found between(struct kv_json *j, char c)
{
	if (c == '\n' || j->skips) {
		j->skips = c != '\n';
		return KV_JSON_MORE;
	}
	if (c == '{') {
		j->bytes = 0;
		j->cut = j->nested = false;
		j->line = j->lines + 1;
		return inside(j, c);
	}
	if (c == ']' && j->inside) {
		j->inside = false;
		j->past_list = true;
		j->depth = 1;
		return KV_JSON_MORE;
	}
	if (c == '[' || (c == ']' && j->lists > 0)) {
		j->lists += c == '[' ? 1 : UINT32_MAX;
		return KV_JSON_MORE;
	}
	if (strchr(" \t\r,", c) && c)
		return KV_JSON_MORE;
	j->line = j->lines + 1;
	j->skips = true;
	return KV_JSON_OTHER;
}

void kv_json_piece(struct kv_json *j, const char *piece, size_t bytes)
{
	j->piece = piece;
	j->piece_bytes = bytes;
	j->at = 0;
}

enum kv_json_found kv_json_next(struct kv_json *j)
{
	while (j->at < j->piece_bytes) {
		char c = j->piece[j->at++];
		enum kv_json_found found = j->depth ? inside(j, c) : between(j, c);

		j->lines += c == '\n';
		if (found != KV_JSON_MORE)
			return found;
	}
	return KV_JSON_MORE;
}

bool kv_json_open(const struct kv_json *j)
{
	return j->depth > 0 || j->inside || j->lists > 0;
}

void kv_json_free(struct kv_json *j)
{
	free(j->text);
	*j = (struct kv_json) { .list = j->list };
}

bool kv_json_is_one_object(struct cairn_bytes text)
{
	struct kv_json j = { 0 };
	const char *p = text.data;
	size_t i = 0;

	if (text.bytes == 0 || p[0] != '{')
		return false;
	while (i < text.bytes && !step(&j, p[i]))
		i++;
	for (i++; i < text.bytes && strchr(" \t\r", p[i]) && p[i];)
		i++;
	return i == text.bytes;
}
