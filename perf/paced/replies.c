/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/paced/replies.h"

#include <stdlib.h>

#include "perf/compare/outcome.h"

static bool matches(const char *pattern, const char *line, size_t line_bytes)
{
	for (;;) {
		size_t bytes = strcspn(pattern, "| ");

		if ((bytes == 1 || bytes == line_bytes) && memcmp(pattern, line, bytes) == 0)
			return true;
		if (pattern[bytes] != '|')
			return false;
		pattern += bytes + 1;
	}
}

static void take_line(struct replies *r)
{
	bool has_length = r->line[0] == '$' || r->line[0] == '*';
	long length = has_length ? strtol(r->line + 1, NULL, 10) : 0;
	const char *line = length < 0 ? "nil" : r->line;

	if (line[0] == '-')
		outcome_fail("the server replied %s", line);
	if (r->elements == 0) {
		size_t bytes = strcspn(r->patterns, " ");

		if (!matches(r->patterns, line, strlen(line)))
			outcome_fail("expected the reply %.*s, but received %s", (int)bytes,
				     r->patterns, line);
		r->patterns += bytes + 1;
	} else if (length < 0) {
		outcome_fail("an array contains nil");
	} else {
		r->elements--;
	}
	if (line[0] == '*')
		r->elements += length;
	if (line[0] == '$')
		r->skip_bytes = (size_t)length + 2;
}

int replies_are_complete(const struct replies *r)
{
	return r->patterns[0] == '\0' && r->elements == 0 && r->skip_bytes == 0;
}

const char *replies_take(struct replies *r, const char *data, const char *end)
{
	while (data < end && !replies_are_complete(r)) {
		size_t skipped = min_u64(r->skip_bytes, (size_t)(end - data));

		if (skipped != 0) {
			r->skip_bytes -= skipped;
			data += skipped;
			continue;
		}
		char byte = *data++;

		if (byte == '\n') {
			r->line[r->line_bytes] = '\0';
			r->line_bytes = 0;
			take_line(r);
		} else if (byte != '\r' && r->line_bytes < sizeof(r->line) - 1) {
			r->line[r->line_bytes++] = byte;
		}
	}
	return data;
}
