/* SPDX-License-Identifier: Apache-2.0 */
/* Glob patterns give exact results however much they backtrack, or an error if they are too long.
 */
#include <fnmatch.h>
#include <stdlib.h>

#include "tests/unit/redis/redis_talk.h"

#define TEXT_BYTES 3000u
#define TOO_LONG   "-ERR a pattern or channel has 4097 bytes"

/* A long run of elements that match almost everywhere makes backtracking quadratic. */
static void add_run(struct buffer *pattern, unsigned int *seed)
{
	static const char *const elements[] = { "a", "a", "?", "[a-c]", "[^b]", "\\a" };

	for (int n = 60 + rand_r(seed) % 200; n > 0; n--)
		buffer_printf(pattern, "%s", elements[(size_t)rand_r(seed) % ARRAY_LEN(elements)]);
}

static void test_ambiguous_patterns_agree_with_fnmatch(void **state)
{
	static const char *const ends[] = { "b*", "b**", "b", "b?*", "c*" };
	unsigned int seed = 1;
	uint32_t results[2] = { 0 };
	char text[TEXT_BYTES + 1] = { 0 };

	(void)state;
	for (uint32_t round = 0; round < 300; round++) {
		struct buffer pattern = { 0 };

		for (int runs = 1 + rand_r(&seed) % 2; runs > 0; runs--) {
			buffer_printf(&pattern, "*");
			add_run(&pattern, &seed);
			buffer_printf(&pattern, "%s",
				      ends[(size_t)rand_r(&seed) % ARRAY_LEN(ends)]);
		}
		memset(text, 'a', TEXT_BYTES);
		for (int n = rand_r(&seed) % 4; n > 0; n--)
			text[TEXT_BYTES - 1 - rand_r(&seed) % 3 * 400] = 'b';
		bool expected = fnmatch((const char *)pattern.data, text, 0) == 0;

		assert_int_equal(text_matches(buffer_text(&pattern), text_of(text)), expected);
		results[expected]++;
		buffer_free(&pattern);
	}
	assert_true(results[false] > 30 && results[true] > 30);
}

static void test_commands_refuse_a_pattern_above_the_limit(void **state)
{
	struct rig *rig = rig_new(1);
	struct rig_client a;

	(void)state;
	rig_open(&a, rig, 0, CONNECTION_OPERATOR);
	talk(&a, "keys @4097;scan 0 match @4097;psubscribe @4097",
	     TOO_LONG ";" TOO_LONG ";" TOO_LONG);
	talk(&a, "config get port @4097;command list filterby pattern @4097",
	     TOO_LONG ";" TOO_LONG);
	talk(&a, "pubsub channels @4097;pubsub channels @4096", TOO_LONG ";*0");
	rig_close(&a);
	rig_free(rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_ambiguous_patterns_agree_with_fnmatch),
		cmocka_unit_test(test_commands_refuse_a_pattern_above_the_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
