/* SPDX-License-Identifier: Apache-2.0 */
/* Every spelling of a size that a released program accepts, and some that none may accept. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/common/size.h"

static void expect(const char *text, uint64_t expected)
{
	uint64_t bytes = 0;

	if (!size_parse(text, &bytes))
		fail_msg("'%s' was rejected", text);
	assert_int_equal(bytes, expected);
}

static void units(void **state)
{
	uint64_t binary = 3, decimal = 3;
	char text[16];

	(void)state;
	expect("3", 3);
	expect("3B", 3);
	for (int i = 0; i < 4; i++) {
		binary *= 1024;
		decimal *= 1000;
		for (int form = 0; form < 4; form++) {
			snprintf(text, sizeof(text), "3%c%s", (form & 1 ? "kmgt" : "KMGT")[i],
				 form & 2 ? "iB" : "");
			expect(text, binary);
		}
		snprintf(text, sizeof(text), "3%cB", "KMGT"[i]);
		expect(text, decimal);
	}
}

static void numbers(void **state)
{
	char text[16];

	(void)state;
	expect("0", 0);
	expect("010", 10);
	expect("1e6", 1000000);
	expect("0x1000", 4096);
	expect(".5K", 512);
	expect("1.5GiB", 3ull << 29);
	expect("9007199254740993", (1ull << 53) + 1);
	expect("18446744073709551615", UINT64_MAX);
	expect("16777215T", UINT64_MAX << 40);
	for (unsigned i = 0; i < 10000; i++) {
		snprintf(text, sizeof(text), "%u.%03uKB", i / 1000, i % 1000);
		expect(text, i);
	}
}

static void invalid(void **state)
{
	static const char *const texts[] = {
		"",	     "K",    ".",    "-1",  "+1",  " 1",     "1 ",
		"1 K",	     "1Mib", "1mb",  "1kb", "1Ki", "1KK",    "1P",
		"1.5",	     "0.1K", "1e-9", "inf", "nan", "1e9999", "18446744073709551616",
		"16777216T",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		uint64_t bytes = 7;

		if (size_parse(texts[i], &bytes) || bytes != 7)
			fail_msg("'%s' was accepted", texts[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(units),
		cmocka_unit_test(numbers),
		cmocka_unit_test(invalid),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
