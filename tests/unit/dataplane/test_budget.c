/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whatever the budgets admit must fit on every node. Each trial draws a state, lets every
 * coordinator or shard admit all that it may, and charges those updates to a model of the space.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/space/budget.h"
#include "replication/core/splitmix.h"

#define TRIALS 200000u

static uint64_t random_state;

/* Small amounts are as likely as large ones, because the rules differ near zero. */
static uint64_t random_amount(uint32_t bits_max)
{
	const uint64_t bits = splitmix_next(&random_state) % (bits_max + 1);

	return splitmix_next(&random_state) % (1ull << bits);
}

static bool one_in(uint32_t n)
{
	return splitmix_next(&random_state) % n == 0;
}

/* Space is not low, so the reserve and the held keys are free. */
static struct budget_space random_space(void)
{
	struct budget_space space = { .unpromised_updates = UINT64_MAX };

	space.reserve_keys = random_amount(14);
	space.store_updates = random_amount(24);
	space.log_updates = 1 + random_amount(24);
	if (one_in(3))
		space.unpromised_updates = random_amount(20);
	if (one_in(3)) {
		space.held_keys = random_amount(12);
		space.held_log_bytes = 1 + random_amount(26);
		space.unheld_store_bytes = random_amount(32);
	}
	space.free_keys = space.reserve_keys + space.held_keys + random_amount(20);
	return space;
}

static void expect_updates_fit(const struct budget_space *space, uint64_t updates)
{
	assert_true(updates <= space->log_updates);
	assert_true(updates <= space->unpromised_updates);
	if (space->held_log_bytes == 0)
		return;
	assert_true(updates + space->held_log_bytes / RECORD_BYTES_MAX <= space->log_updates);
	assert_true(updates * BUDGET_SLOT_BYTES_MAX <= space->unheld_store_bytes);
}

/* `free_keys` are those of the fullest node. It must keep half of its reserve. */
static void expect_keys_fit(const struct budget_space *space, uint64_t free_keys, uint64_t keys)
{
	assert_true(keys + space->reserve_keys / 2 + space->held_keys <= free_keys);
	assert_true(keys <= space->store_updates);
	expect_updates_fit(space, keys);
}

static void hermes_admits_only_what_fits(void **state)
{
	uint32_t limited = 0;

	(void)state;
	random_state = 1;
	for (uint32_t trial = 0; trial < TRIALS; trial++) {
		const struct budget_space space = random_space();
		const uint64_t nodes = 1 + trial % NODES_MAX;
		const uint64_t tombstones = one_in(2) ? random_amount(20) : 0;
		/* A peer with fewer free keys than its reserve would refuse new ones. */
		const uint64_t peer_free_keys = max_u64(budget_minus(space.free_keys, tombstones),
							space.reserve_keys + space.held_keys);
		const struct budget_hermes idle = budget_for_hermes(&space, nodes, 0, tombstones);
		const uint64_t started = random_amount(24) % (idle.new_keys + 1ull);
		const struct budget_hermes busy =
			budget_for_hermes(&space, nodes, started, tombstones);

		assert_true(idle.new_keys >= 1 && idle.in_flight_max >= 1);
		/* A refresh grants nothing twice, and takes nothing back. */
		assert_int_equal(started + busy.new_keys, idle.new_keys);
		if (idle.in_flight_max > 1)
			expect_updates_fit(&space, nodes * idle.in_flight_max);
		if (idle.new_keys > 1) {
			expect_keys_fit(&space, peer_free_keys, nodes * idle.new_keys);
			limited++;
		}
	}
	assert_in_range(limited, TRIALS / 10, TRIALS * 9 / 10);
}

/* Returns the unapplied entries after every shard has used its budget. Updates `unapplied`. */
static uint64_t fill_raft_shards(uint64_t entries, uint32_t shards, uint32_t log_entries_max,
				 uint64_t *unapplied)
{
	const uint32_t share = budget_raft_share(entries, shards, log_entries_max);
	uint64_t before = 0, after = 0;

	for (uint32_t i = 0; i < shards; i++)
		before += unapplied[i];
	for (uint32_t i = 0; i < shards; i++) {
		const uint32_t spare = budget_raft_spare(entries, shards, before);
		uint32_t allowed = log_entries_max;

		if (share != BUDGET_UNLIMITED)
			allowed = budget_for_raft_shard(share, spare, unapplied[i]);
		assert_true(allowed >= 1);
		unapplied[i] = max_u64(unapplied[i], allowed);
		after += unapplied[i];
	}
	return after;
}

static void raft_admits_only_what_fits(void **state)
{
	uint32_t limited = 0;

	(void)state;
	random_state = 2;
	for (uint32_t trial = 0; trial < TRIALS; trial++) {
		const struct budget_space space = random_space();
		const uint32_t shards = 1 + (uint32_t)random_amount(4);
		const uint32_t log_entries_max = 64u << trial % 8;
		const uint64_t entries_fit = one_in(2) ? random_amount(20) : UINT64_MAX;
		const uint64_t entries = budget_raft_entries(&space, shards, entries_fit);
		uint64_t unapplied[SHARDS_MAX], before = 0, idle_shards = 0, after = 0;

		/* These were granted earlier, possibly when more space was free. */
		for (uint32_t i = 0; i < shards; i++) {
			unapplied[i] = one_in(2) ? random_amount(12) % log_entries_max : 0;
			before += unapplied[i];
			idle_shards += unapplied[i] == 0;
		}
		for (uint32_t refresh = 0; refresh < 3; refresh++)
			after = fill_raft_shards(entries, shards, log_entries_max, unapplied);
		if (after <= before + idle_shards)
			continue; /* each shard has started at most the one update that it always
				     may */
		/* With several shards, as many entries again may be on their way from other
		 * leaders. */
		after *= shards > 1 ? 2 : 1;
		expect_keys_fit(&space, space.free_keys, after);
		assert_true(after <= entries_fit);
		limited++;
	}
	assert_in_range(limited, TRIALS / 20, TRIALS * 9 / 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hermes_admits_only_what_fits),
		cmocka_unit_test(raft_admits_only_what_fits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
