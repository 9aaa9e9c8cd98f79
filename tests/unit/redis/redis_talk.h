/* SPDX-License-Identifier: Apache-2.0 */
/* redis_talk.h: a compact notation for commands and their expected replies. */
#ifndef CAIRN_TESTS_UNIT_REDIS_REDIS_TALK_H
#define CAIRN_TESTS_UNIT_REDIS_REDIS_TALK_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/redis/redis_rig.h"

/* Send a pipeline of commands separated by ';'. A word "@N" stands for N letters. */
static inline void say(struct rig_client *c, const char *commands)
{
	struct reply all = { 0 }, words = { 0 };

	for (struct text rest = text_of(commands); rest.bytes > 0;) {
		struct text line = text_split(&rest, ';');
		size_t count = 0;

		for (; line.bytes > 0; count++) {
			struct text word = text_split(&line, ' ');
			struct buffer letters = { 0 };
			int64_t bytes = 0;

			if (word.bytes > 0 && word.data[0] == '@' &&
			    text_integer(text_from(word, 1), &bytes))
				word = (struct text) { memset(buffer_reserve(&letters,
									     (size_t)bytes),
							      'x', (size_t)bytes),
						       (size_t)bytes };
			reply_bulk(&words, word);
			buffer_free(&letters);
		}
		reply_array(&all, count);
		reply_take(&all, &words);
	}
	assert_true(rig_send(c, buffer_text(&all.out)));
	buffer_free(&all.out);
}

/* Check the start of each reply. `replies` has ';' between replies and spaces for line ends. */
static inline void hears(struct rig_client *c, const char *replies)
{
	for (struct text rest = text_of(replies); rest.bytes > 0;) {
		struct text wanted = text_split(&rest, ';'), got = rig_await(c);
		char flat[512];
		size_t n = 0;

		for (size_t i = 0; i < got.bytes && n < sizeof(flat); i++)
			if (got.data[i] != '\n')
				flat[n++] = got.data[i] == '\r' ? ' ' : (char)got.data[i];
		if (!text_begins((struct text) { (uint8_t *)flat, n }, wanted))
			fail_msg("of '%s': wanted '%.*s', got '%.*s'", replies, TEXT_SHOWN(wanted),
				 (int)n, flat);
	}
}

static inline void talk(struct rig_client *c, const char *commands, const char *replies)
{
	say(c, commands);
	hears(c, replies);
}

#endif
