/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes arbitrary text in the syntax of another program, which then reads the same text.
 *
 * Each function returns `out`, which needs at least 8 bytes. QUOTE_BYTES(strlen(text)) is always
 * enough. If `out` is too small, the text ends with "...", and the result is still well formed.
 */
#ifndef CAIRN_MGMT_OS_QUOTE_H
#define CAIRN_MGMT_OS_QUOTE_H

#include <stddef.h>

#define QUOTE_BYTES(text_bytes) (6 * (size_t)(text_bytes) + 8)

/* A string in quotation marks, which is valid in TOML, in JSON and as the value of a log field. */
const char *quote_string(const char *text, char *out, size_t bytes);

/* One word of a shell command. Text that has no special meaning to a shell stays as it is. */
const char *quote_word(const char *text, char *out, size_t bytes);

/* A pattern for glob and fnmatch that matches only `text`. */
const char *quote_pattern(const char *text, char *out, size_t bytes);

/* The same for a setting or a path. The result is valid until the end of the enclosing block. */
#define QUOTE_BUFFER_BYTES 4608u
#define QUOTE_STRING(text) quote_string(text, (char[QUOTE_BUFFER_BYTES]) { 0 }, QUOTE_BUFFER_BYTES)
#define QUOTE_WORD(text)   quote_word(text, (char[QUOTE_BUFFER_BYTES]) { 0 }, QUOTE_BUFFER_BYTES)
#define QUOTE_PATTERN(text) \
	quote_pattern(text, (char[QUOTE_BUFFER_BYTES]) { 0 }, QUOTE_BUFFER_BYTES)

#endif
