/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/saved_text.h"

#include <string.h>

#define MARK	       "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"
#define BLANKS	       " \t\r\n\x1a"

size_t saved_text_mark_bytes(const char *text)
{
	return strncmp(text, MARK, strlen(MARK)) == 0 ? strlen(MARK) : 0;
}

bool saved_text_is_utf16(const char *text, size_t bytes)
{
	return bytes >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 ||
			      memcmp(text, "\xfe\xff", 2) == 0 || !text[0] != !text[1]);
}

size_t saved_text_blank_bytes(const char *text)
{
	size_t bytes = strspn(text, BLANKS);

	while (strncmp(text + bytes, NO_BREAK_SPACE, 2) == 0)
		bytes += 2 + strspn(text + bytes + 2, BLANKS);
	return bytes;
}

size_t saved_text_trimmed_bytes(const char *text)
{
	size_t end = 0;

	for (size_t at = saved_text_blank_bytes(text); text[at];
	     at += saved_text_blank_bytes(text + at))
		end = ++at;
	return end;
}

char *saved_text_trim(char *text)
{
	text += saved_text_mark_bytes(text);
	text += saved_text_blank_bytes(text);
	text[saved_text_trimmed_bytes(text)] = '\0';
	return text;
}
