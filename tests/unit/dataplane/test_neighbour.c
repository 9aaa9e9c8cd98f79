/* SPDX-License-Identifier: Apache-2.0 */
/* Who is where: peers that move, strangers that say to be them, silence. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/links/neighbour.h"

#define MS    1000000ull
#define OLD   0x0a0b0c0d0e02ull
#define NEW   0x1a1b1c1d1e02ull
#define OTHER 0x2a2b2c2d2e02ull

static struct neighbour n;
static uint64_t now_ns;
static uint32_t broadcasts, questions;

/* go_on: ticks every 5 ms; who is at `answers` answers what it is asked, `frames` sends frames. */
static void go_on(uint64_t ms, uint64_t answers, uint64_t frames)
{
	for (uint64_t end_ns = now_ns + ms * MS; now_ns < end_ns;) {
		enum neighbour_request ask;

		now_ns += 5 * MS;
		if (frames)
			neighbour_frame(&n, frames, now_ns);
		ask = neighbour_tick(&n, now_ns);
		broadcasts += ask == NEIGHBOUR_BROADCAST;
		questions += ask == NEIGHBOUR_UNICAST;
		if (answers &&
		    (ask == NEIGHBOUR_BROADCAST || (ask == NEIGHBOUR_UNICAST && n.mac == answers)))
			neighbour_claim(&n, answers, now_ns);
	}
	if (ms)
		return;
	now_ns = 1000 * MS;
	broadcasts = questions = 0;
	neighbour_init(&n, 50 * MS);
	assert_int_equal(neighbour_tick(&n, now_ns), NEIGHBOUR_BROADCAST);
	neighbour_claim(&n, OLD, now_ns);
	assert_int_equal(n.mac, OLD);
}

/* What somebody else says, however often, moves no neighbour that answers. */
static void stranger(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	for (uint32_t i = 0; i < 1000; i++) {
		neighbour_claim(&n, OTHER, now_ns);
		go_on(5, OLD, i % 2 ? OLD : 0);
		assert_int_equal(n.mac, OLD);
	}
}

/* A new card: its frames and its ARP say the same. At once, though the old one may still answer. */
static void replaced(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	neighbour_claim(&n, NEW, now_ns);
	assert_int_equal(n.mac, OLD);
	neighbour_frame(&n, NEW, now_ns);
	assert_int_equal(n.mac, NEW);
	go_on(0, 0, 0);
	neighbour_frame(&n, NEW, now_ns);
	assert_int_equal(n.mac, OLD);
	neighbour_claim(&n, NEW, now_ns);
	assert_int_equal(n.mac, NEW);
}

/* ARP alone is believed once the old address is silent. */
static void moved(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	neighbour_claim(&n, NEW, now_ns);
	go_on(50, NEW, 0);
	assert_int_equal(n.mac, NEW);
}

/* Nobody told us: it is silent, so everybody is asked; ever less often, for it may be off. */
static void silent(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	go_on(1000, OLD, OLD);
	assert_int_equal(broadcasts, 0);
	go_on(200, NEW, 0);
	assert_int_equal(n.mac, NEW);
	broadcasts = 0;
	go_on(20000, 0, 0);
	assert_in_range(broadcasts, 10, 20);
	neighbour_claim(&n, OLD, now_ns);
	go_on(50, OLD, 0);
	assert_int_equal(n.mac, OLD);
}

/* hurry: whoever was off is asked for at once when there is a sign of it, and often at first. */
static void back(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	go_on(20000, 0, 0);
	broadcasts = 0;
	neighbour_frame(&n, OLD, now_ns);
	go_on(100, 0, 0);
	assert_in_range(broadcasts, 1, 6);
	go_on(20000, 0, 0);
	broadcasts = 0;
	neighbour_request_now(&n, now_ns);
	go_on(100, 0, 0);
	assert_in_range(broadcasts, 4, 6);
}

/* A bond may send from another address than it listens to. */
static void bond(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	for (uint32_t i = 0; i < 1000; i++) {
		go_on(5, OLD, OTHER);
		assert_int_equal(n.mac, OLD);
	}
	assert_in_range(questions, 2, 8);
	go_on(3000, 0, NEW); /* and where nobody answers ARP, frames decide */
	assert_int_equal(n.mac, NEW);
}

/* An address is looked after while all is well, too. */
static void refreshed(void **state)
{
	(void)state;
	go_on(0, 0, 0);
	go_on(60000, OLD, OLD);
	assert_in_range(questions, 5, 7);
	assert_int_equal(broadcasts, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stranger), cmocka_unit_test(replaced), cmocka_unit_test(moved),
		cmocka_unit_test(silent),   cmocka_unit_test(bond),	cmocka_unit_test(refreshed),
		cmocka_unit_test(back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
