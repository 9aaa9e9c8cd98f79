/* SPDX-License-Identifier: Apache-2.0 */
/*
 * More concurrency never means less throughput (docs/design/transactions.md). With --sample, it
 * makes a fifth of the calls, with a fifth of the contenders.
 */
#include "tests/unit/txn/flood_rig.h"

#define OPS 1024u

static uint32_t share = 1;

static uint64_t time_calls(enum flood_kind kind, uint32_t window)
{
	struct flood_client *c = flood_add_client(OPS);
	uint64_t took_ns;

	flood_start(c, kind, FLOOD_CALLS_MAX / share, window);
	took_ns = flood_finish(c);
	flood_settle();
	return took_ns;
}

static void concurrent_calls_finish_no_later(void **state)
{
	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	for (enum flood_kind kind = 0; kind < FLOOD_KINDS; kind++) {
		uint64_t in_a_row_ns = time_calls(kind, 1);
		uint64_t together_ns = time_calls(kind, FLOOD_CALLS_MAX);

		print_message("%-20s %8.1f ms in a row, %8.1f ms together\n", flood_names[kind],
			      (double)in_a_row_ns / MS, (double)together_ns / MS);
		assert_in_range(together_ns, 0, in_a_row_ns);
	}
	flood_end();
}

/* Returns how often per second that many new clients, each with a session, take one lock. */
static uint64_t lock_rate(uint32_t count, uint32_t turns)
{
	struct flood_client *clients[FLOOD_CLIENTS_MAX];
	uint64_t took_ns = 1, rate;

	for (uint32_t i = 0; i < count; i++)
		clients[i] = flood_add_client(16);
	for (uint32_t i = 0; i < count; i++)
		flood_start(clients[i], FLOOD_ONE_LOCK, turns, 1);
	for (uint32_t i = 0; i < count; i++)
		took_ns = max_u64(took_ns, flood_finish(clients[i]));
	flood_settle();
	rate = 1000 * MS * count * turns / took_ns;
	print_message("%3u contenders: %u acquisitions per second\n", count, (uint32_t)rate);
	return rate;
}

static void contenders_do_not_slow_a_lock(void **state)
{
	uint64_t alone;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	alone = lock_rate(1, 100);
	assert_in_range(lock_rate(16, 20), alone, UINT64_MAX);
	assert_in_range(lock_rate(400 / share, 3), alone, UINT64_MAX);
	flood_end();
}

/* A flush takes as long as a hold lasts. */
static void contenders_do_not_slow_a_lock_on_slow_disks(void **state)
{
	uint64_t alone;

	flood_begin(flood_engine(state), 10 * MS);
	alone = lock_rate(1, 20);
	assert_in_range(lock_rate(48 / share, 3), alone, UINT64_MAX);
	flood_end();
}

/* Lets each client take the lock once, and returns how many requests they have ever resent. */
static uint64_t resent_after_turn(struct flood_client **clients, uint32_t count)
{
	uint64_t resent = 0;

	for (uint32_t i = 0; i < count; i++)
		flood_start(clients[i], FLOOD_ONE_LOCK, 1, 1);
	for (uint32_t i = 0; i < count; i++) {
		(void)flood_finish(clients[i]);
		resent += client_core_counters(clients[i]->core)->retransmits;
	}
	return resent;
}

/* The retransmissions of 400 waiting clients cost more CPU time than their locks. */
static void clients_that_expect_to_wait_resend_less(void **state)
{
	struct flood_client *clients[24];
	uint64_t first, second;

	(void)state;
	flood_begin(ENGINE_HERMES, 5 * MS);
	for (uint32_t i = 0; i < ARRAY_LEN(clients); i++)
		clients[i] = flood_add_client(16);
	first = resent_after_turn(clients, ARRAY_LEN(clients));
	second = resent_after_turn(clients, ARRAY_LEN(clients)) - first;
	print_message("%u requests resent, then %u\n", (uint32_t)first, (uint32_t)second);
	assert_in_range(second, 0, first * 7 / 8);
	flood_settle();
	flood_end();
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		FLOOD_TESTS(concurrent_calls_finish_no_later),
		FLOOD_TESTS(contenders_do_not_slow_a_lock),
		FLOOD_TESTS(contenders_do_not_slow_a_lock_on_slow_disks),
		cmocka_unit_test(clients_that_expect_to_wait_resend_less),
	};

	if (argc == 2 && strcmp(argv[1], "--sample") == 0)
		share = 5;
	else if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
