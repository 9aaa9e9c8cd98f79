/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/log_fields.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "mgmt/os/quote.h"

#define FORMAT_BYTES	1024u
#define TEXT_BYTES	16384u
#define VALUE_BYTES_MAX 1024u /* so that the later fields fit too */

/* The text that printf makes of the whole format. */
struct expansion {
	const char *format;
	va_list args;
	char text[TEXT_BYTES];
};

/* Returns the offset in the text that corresponds to a position in the format. */
static size_t offset_of(struct expansion *e, const char *position)
{
	char start[FORMAT_BYTES];
	va_list args;

	snprintf(start, sizeof(start), "%.*s", (int)(position - e->format), e->format);
	va_copy(args, e->args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
	int bytes = vsnprintf(NULL, 0, start, args);
#pragma GCC diagnostic pop
	va_end(args);
	return strnlen(e->text, bytes < 0 ? 0 : (size_t)bytes);
}

static void expand(struct expansion *e, const char *start, const char *end, char *out, size_t bytes)
{
	size_t first = offset_of(e, start);

	snprintf(out, bytes, "%.*s", (int)(offset_of(e, end) - first), e->text + first);
}

static bool needs_quotes(const char *value)
{
	for (; *value; value++)
		if ((unsigned char)*value <= ' ' || strchr("\"'=\\\x7f", *value))
			return true;
	return false;
}

static void append(char *out, size_t bytes, const char *name, const char *value, bool is_quoted)
{
	size_t used = strlen(out), start = used + strlen(" =") + strlen(name);

	if (start + QUOTE_BYTES(0) > bytes || (!is_quoted && !value[0]))
		return;
	size_t capacity = bytes - start < VALUE_BYTES_MAX ? bytes - start : VALUE_BYTES_MAX;

	snprintf(out + used, bytes - used, " %s=", name);
	if (is_quoted || needs_quotes(value) || strlen(value) >= capacity)
		quote_string(value, out + start, capacity);
	else
		snprintf(out + start, capacity, "%s", value);
}

void log_fields_append(char *out, size_t bytes, const char *format, va_list args)
{
	struct expansion e = { .format = format };
	char name[64], value[VALUE_BYTES_MAX + 1];

	va_copy(e.args, args);
	vsnprintf(e.text, sizeof(e.text), format, args);
	for (const char *field = format, *sign; (sign = strchr(field, '='));) {
		bool is_quoted = sign[1] == '"';
		const char *start = sign + 1 + is_quoted;
		const char *end = strchrnul(start, is_quoted ? '"' : ' ');

		expand(&e, field, sign, name, sizeof(name));
		expand(&e, start, end, value, sizeof(value));
		append(out, bytes, name, value, is_quoted);
		field = end + strspn(end, "\" ");
	}
	va_end(e.args);
}
