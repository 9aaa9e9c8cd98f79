/* SPDX-License-Identifier: Apache-2.0 */
/* test_place.c: a port's place is found by its sign, whatever a container says of the boot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/place.h"

static void by_its_name(void **state)
{
	char here[PLACE_BYTES];

	(void)state;
	place_name(here);
	assert_true(strlen(here) > 20);
	assert_true(place_is_here(here, 1)); /* nodes of earlier releases leave no sign */
	here[0] = here[0] == '0' ? '1' : '0';
	assert_false(place_is_here(here, 1));
}

static void by_its_sign(void **state)
{
	char other[PLACE_BYTES], longest[2 * PLACE_BYTES];
	uint16_t port = (uint16_t)getpid();

	(void)state;
	snprintf(other, sizeof(other), "01234567-89ab-4cde-8f01-%012d net:[1]", (int)getpid());
	assert_false(place_is_here(other, port));
	assert_int_equal(place_mark(other, port), 0);
	assert_true(place_is_here(other, port));
	assert_false(place_is_here(other, (uint16_t)(port + 1)));
	assert_true(place_mark(other, port) < 0); /* one process has it */
	memset(longest, 'x', sizeof(longest));
	longest[sizeof(longest) - 1] = 0;
	assert_false(place_is_here(longest, port));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(by_its_name),
		cmocka_unit_test(by_its_sign),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
