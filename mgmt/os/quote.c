/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/quote.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define ELLIPSIS     "..."
#define ESCAPE_BYTES 8u
#define WORD_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_"

/* Writes the replacement for one byte. */
typedef void escape_function(char c, char out[ESCAPE_BYTES]);

static const char *write_escaped(const char *text, const char *mark, escape_function *escape,
				 char *out, size_t bytes)
{
	size_t limit = bytes - strlen(ELLIPSIS) - strlen(mark) - 1;
	size_t used = (size_t)snprintf(out, bytes, "%s", mark), complete = used;

	for (; *text; text++) {
		bool continues_character = ((unsigned char)*text & 0xc0) == 0x80;
		char escaped[ESCAPE_BYTES];

		if (!continues_character)
			complete = used;
		escape(*text, escaped);
		if (used + strlen(escaped) > limit)
			break;
		used += (size_t)snprintf(out + used, bytes - used, "%s", escaped);
	}
	if (*text)
		snprintf(out + complete, bytes - complete, ELLIPSIS "%s", mark);
	else
		snprintf(out + used, bytes - used, "%s", mark);
	return out;
}

static void escape_for_string(char c, char out[ESCAPE_BYTES])
{
	if ((unsigned char)c < ' ' || c == 0x7f)
		snprintf(out, ESCAPE_BYTES, "\\u%04x", (unsigned char)c);
	else
		snprintf(out, ESCAPE_BYTES, c == '"' || c == '\\' ? "\\%c" : "%c", c);
}

const char *quote_string(const char *text, char *out, size_t bytes)
{
	return write_escaped(text, "\"", escape_for_string, out, bytes);
}

static void escape_for_word(char c, char out[ESCAPE_BYTES])
{
	snprintf(out, ESCAPE_BYTES, c == '\'' ? "%c\\''" : "%c", c);
}

const char *quote_word(const char *text, char *out, size_t bytes)
{
	bool is_plain = text[0] && !text[strspn(text, WORD_LETTERS)];

	return write_escaped(text, is_plain ? "" : "'", escape_for_word, out, bytes);
}

static void escape_for_pattern(char c, char out[ESCAPE_BYTES])
{
	snprintf(out, ESCAPE_BYTES, strchr("*?[]{}\\", c) ? "\\%c" : "%c", c);
}

const char *quote_pattern(const char *text, char *out, size_t bytes)
{
	return write_escaped(text, "", escape_for_pattern, out, bytes);
}
