/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/script.h"

#include <ctype.h>
#include <openssl/sha.h>

struct script_sha script_sha_of(struct text source)
{
	uint8_t digest[SHA_DIGEST_LENGTH];
	struct script_sha sha = { 0 };

	text_of_hex(SHA1(source.data, source.bytes, digest), sizeof(digest), (uint8_t *)sha.hex);
	return sha;
}

struct script_sha script_sha_parse(struct text hex)
{
	struct script_sha sha = { 0 };

	for (size_t i = 0; i < hex.bytes && hex.bytes == SCRIPT_SHA_BYTES; i++)
		sha.hex[i] = (char)text_lower(hex.data[i]);
	return sha;
}

struct script *script_new(const struct script_sha *sha)
{
	struct script *s = buffer_alloc(NULL, sizeof(*s));

	*s = (struct script) { .references = 1, .sha = *sha };
	return s;
}

struct script *script_retain(struct script *s)
{
	atomic_fetch_add(&s->references, 1);
	return s;
}

void script_release(struct script *s)
{
	if (!s || atomic_fetch_sub(&s->references, 1) > 1)
		return;
	buffer_free(&s->code);
	buffer_release(NULL, s, 0);
}

static struct text take_word(struct text *rest)
{
	struct text word = { rest->data, 0 };

	while (word.bytes < rest->bytes && !isspace(word.data[word.bytes]))
		word.bytes++;
	*rest = text_from(*rest, word.bytes);
	while (rest->bytes > 0 && isspace(rest->data[0]))
		*rest = text_from(*rest, 1);
	return word;
}

static bool add_flag(struct script *s, struct text name, struct reply *reply)
{
	if (text_is(name, "no-writes"))
		s->flags |= SCRIPT_NO_WRITES;
	else if (text_is(name, "allow-oom"))
		s->flags |= SCRIPT_ALLOW_OOM;
	else if (!text_is(name, "allow-stale") && !text_is(name, "no-cluster") &&
		 !text_is(name, "allow-cross-slot-keys"))
		return reply_error(reply, "ERR Unexpected flag in script shebang: %.*s",
				   TEXT_SHOWN(name));
	return true;
}

bool script_take_shebang(struct script *s, struct text *source, struct reply *reply)
{
	if (!text_begins(*source, text_of("#!")))
		return true;
	struct text rest = *source, line = text_split(&rest, '\n');

	if (line.bytes == source->bytes)
		return reply_error(reply, "ERR Invalid script shebang");
	*source = text_from(*source, line.bytes); /* the line break keeps line numbers correct */
	s->flags |= SCRIPT_SHEBANG;
	struct text word = take_word(&line);

	if (!text_is(word, "#!lua"))
		return reply_error(reply, "ERR Unexpected engine in script shebang: %.*s",
				   TEXT_SHOWN(word));
	while (line.bytes > 0) {
		word = take_word(&line);
		if (!text_begins(word, text_of("flags=")))
			return reply_error(reply, "ERR Unknown lua shebang option: %.*s",
					   TEXT_SHOWN(word));
		for (text_split(&word, '='); word.bytes > 0;)
			if (!add_flag(s, text_split(&word, ','), reply))
				return false;
	}
	return true;
}
