/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/login.h"

#include "mgmt/redis/gateway/acl/user_line.h"
#include "mgmt/redis/resp/query.h"

#define WORDS_MAX 7u /* HELLO 3 AUTH USER PASSWORD SETNAME NAME */

static bool agrees(struct text start, const char *form)
{
	for (size_t i = 0; i < start.bytes && form[i]; i++)
		if (text_lower(start.data[i]) != (uint8_t)form[i])
			return false;
	return true;
}

bool login_may_be(struct text start)
{
	return agrees(start, "*2\r\n$4\r\nauth\r\n") || agrees(start, "*3\r\n$4\r\nauth\r\n") ||
	       agrees(start, "*5\r\n$5\r\nhello\r\n") || agrees(start, "*7\r\n$5\r\nhello\r\n");
}

/* Return the index of the user's name, which the password follows, or 0 if there is none. */
static uint32_t find_name(const struct text *words, uint32_t count)
{
	if (text_is(words[0], "auth"))
		return 1;
	if (text_is(words[2], "auth"))
		return 3;
	return count == WORDS_MAX && text_is(words[4], "auth") ? 5 : 0;
}

bool login_rewrite(struct text command, struct text users, struct buffer *out)
{
	const struct text usual = text_of("default");
	struct text words[WORDS_MAX];
	uint32_t count = (uint32_t)(command.data[1] - '0');

	must(count >= 2 && count <= WORDS_MAX);
	if (!query_take(&command, count, words))
		return false;
	if (count == 2) {
		words[count++] = words[1];
		words[1] = usual;
	}
	uint32_t at = find_name(words, count);

	if (at == 0 || !text_equal(words[at], usual))
		return false;
	words[at] = user_line_identify(users, words[at + 1]);
	if (text_equal(words[at], usual))
		return false;
	buffer_printf(out, "*%u\r\n", count);
	for (uint32_t i = 0; i < count; i++) {
		buffer_printf(out, "$%zu\r\n", words[i].bytes);
		buffer_add(out, words[i]);
		buffer_add(out, text_of("\r\n"));
	}
	return true;
}
