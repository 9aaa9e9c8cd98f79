/* SPDX-License-Identifier: Apache-2.0 */
/* What a node holds reaches the others in the bytes that reports have left, whole or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"

#define STEP 0x0000010000010001ull /* changes every part of the number */

static struct membership from, to;

/* report: the next one of `from`, over the wire; lost: it does not arrive. */
static void report(uint64_t seq, bool lost)
{
	uint8_t wire[MEMBERSHIP_REPORT_BYTES];
	struct membership_report r = { .seq = seq };

	from.health.keys = seq * STEP & 0xffffffffffffu;
	from.now_ns = from.start_ns + seq * 1000000000u;
	usage_tell(&from, &r);
	membership_report_encode(wire, &r);
	assert_true(membership_report_decode(wire, sizeof(wire), &r));
	if (!lost)
		usage_hear(&to, 3, &r);
}

static void it_comes_whole(void **state)
{
	const struct membership_usage *h = &to.peer[3].usage;
	uint32_t news = 0;

	(void)state;
	from.health.space = 2;
	for (uint64_t seq = 1; seq < 2000; seq++) {
		uint32_t up_s = h->up_s;

		report(seq, seq * seq % 11 == 5);
		news += h->up_s != up_s;
		if (!h->known)
			continue;
		/* All of it was so at one moment, and that is not long ago. */
		assert_int_equal(h->keys, h->up_s * STEP & 0xffffffffffffu);
		assert_int_equal(h->space, 2);
		assert_true(seq - h->up_s < 60);
	}
	assert_true(news > 100);
}

/* Earlier releases send zeros there. */
static void who_says_nothing_is_not_known(void **state)
{
	struct membership_report r = { 0 };

	(void)state;
	for (uint64_t seq = 1; seq < 20; seq++)
		report(seq, false);
	assert_true(to.peer[3].usage.known);
	for (r.seq = 20; r.seq < 40; r.seq++)
		usage_hear(&to, 3, &r);
	assert_false(to.peer[3].usage.known);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_comes_whole),
		cmocka_unit_test(who_says_nothing_is_not_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
