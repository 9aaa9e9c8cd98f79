/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/terminal_text.h"

#include <stdint.h>

/*
 * Returns the length of the next character. Control characters are those below 32, 127, and 128 to
 * 159, whether they are encoded as UTF-8 or as single bytes.
 */
static size_t character(const uint8_t *p, size_t left, bool *ret_control)
{
	size_t count = p[0] < 0xc2 ? 1 : p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4, i = 1;

	if (p[0] < ' ')
		*ret_control =
			p[0] != '\t' && p[0] != '\n' && (p[0] != '\r' || left == 1 || p[1] != '\n');
	else
		*ret_control = p[0] == 0x7f || (p[0] >= 0x80 && p[0] < 0xa0) ||
			       (p[0] == 0xc2 && left > 1 && p[1] >= 0x80 && p[1] < 0xa0);
	while (i < count && i < left && p[i] >> 6 == 2)
		i++;
	return i == count ? count : 1;
}

bool terminal_text_is_harmless(const void *text, size_t bytes)
{
	const uint8_t *p = text;
	bool control = false;

	for (size_t i = 0; i < bytes && !control;)
		i += character(p + i, bytes - i, &control);
	return !control;
}

void terminal_text_print(FILE *out, const void *text, size_t bytes)
{
	const uint8_t *p = text;
	bool control;

	for (size_t i = 0, count; i < bytes; i += count) {
		count = character(p + i, bytes - i, &control);
		if (!control)
			fwrite(p + i, 1, count, out);
		for (size_t k = 0; control && k < count; k++)
			fprintf(out, "\\x%02x", p[i + k]);
	}
}
