/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decodes text in which C-style escapes for tab, newline, carriage return, backslash and \xHH each
 * represent one byte (see kv/kv_text.h).
 */
#ifndef CAIRN_MGMT_COMMON_ESCAPE_H
#define CAIRN_MGMT_COMMON_ESCAPE_H
#include <stdbool.h>
#include <string.h>

#define ESCAPE_MARK "\tescaped\t"

static inline int escape_hex(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c |= 0x20;
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Unescape in place. Returns false on an invalid escape, leaving the text partly modified. */
static inline bool escape_undo(char *text, size_t *bytes)
{
	static const char names[] = "tnr\\", values[] = "\t\n\r\\";
	size_t n = 0;

	for (size_t i = 0; i < *bytes; i++) {
		const char *name;

		if (text[i] != '\\') {
			text[n++] = text[i];
			continue;
		}
		if (++i == *bytes)
			return false;
		name = text[i] ? strchr(names, text[i]) : NULL;
		if (name) {
			text[n++] = values[name - names];
			continue;
		}
		if (text[i] != 'x' || *bytes - i < 3 || escape_hex(text[i + 1]) < 0 ||
		    escape_hex(text[i + 2]) < 0)
			return false;
		text[n++] = (char)(escape_hex(text[i + 1]) << 4 | escape_hex(text[i + 2]));
		i += 2;
	}
	*bytes = n;
	return true;
}

/*
 * Decode a key argument, which is either literal or an escaped line from `kv list`. `buffer` must
 * be as large as `text`. Returns NULL if an escaped line is malformed.
 */
static inline const char *escape_argument(const char *text, char *buffer, size_t *ret_bytes)
{
	*ret_bytes = strlen(text);
	if (strncmp(text, ESCAPE_MARK, strlen(ESCAPE_MARK)) != 0)
		return text;
	*ret_bytes -= strlen(ESCAPE_MARK);
	memcpy(buffer, text + strlen(ESCAPE_MARK), *ret_bytes);
	return !memchr(buffer, '\t', *ret_bytes) && escape_undo(buffer, ret_bytes) ? buffer : NULL;
}

#endif
