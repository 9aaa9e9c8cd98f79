/* SPDX-License-Identifier: Apache-2.0 */
/* The choice of a transaction's route. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "dataplane/client/core/txn/txn_route.h"

#define F(reason) TXN_FACT(TXN_##reason)
#define OBSTACLES                                                                           \
	(F(NO_SEQUENCER) | F(UNREACHABLE) | F(ABSENCE) | F(SEVERAL_SHARDS) | F(OVERSIZED) | \
	 F(LOW_SPACE) | F(DECLINED) | F(HOLDS_LAPSED))

static void facts_lead_to_a_route_and_a_reason(void **state)
{
	static const struct {
		uint32_t facts;
		enum txn_route route;
		const char *name;
	} cases[] = {
		{ F(READ_ONLY), TXN_ROUTE_SNAPSHOT, "txn_snapshot" },
		{ F(READ_ONLY) | F(HAS_CODE) | F(CONTENDED), TXN_ROUTE_SNAPSHOT, "txn_snapshot" },
		{ F(READ_ONLY) | OBSTACLES, TXN_ROUTE_SNAPSHOT, "txn_snapshot" },
		{ F(READ_ONLY) | F(CONFLICT) | F(HAS_CODE), TXN_ROUTE_HOLD, "txn_hold_conflict" },
		{ F(READ_ONLY) | F(CONFLICT) | F(ABSENCE), TXN_ROUTE_LOCKS, "txn_locks_absence" },
		{ F(HAS_CODE), TXN_ROUTE_CODE, "txn_code" },
		{ F(HAS_CODE) | F(CONTENDED), TXN_ROUTE_CODE, "txn_code" },
		{ F(HAS_CODE) | F(CODE_UNFIT), TXN_ROUTE_GUARDED, "txn_guarded_code_unfit" },
		{ F(HAS_CODE) | F(CODE_UNFIT) | F(CONFLICT), TXN_ROUTE_HOLD, "txn_hold_conflict" },
		{ 0, TXN_ROUTE_GUARDED, "txn_guarded_no_code" },
		{ F(CONTENDED), TXN_ROUTE_HOLD, "txn_hold_contended" },
		{ F(CONTENDED) | F(CONFLICT), TXN_ROUTE_HOLD, "txn_hold_conflict" },
		{ F(HAS_CODE) | F(NO_SEQUENCER), TXN_ROUTE_LOCKS, "txn_locks_no_sequencer" },
		{ F(HAS_CODE) | F(UNREACHABLE), TXN_ROUTE_LOCKS, "txn_locks_unreachable" },
		{ F(HAS_CODE) | F(SEVERAL_SHARDS), TXN_ROUTE_LOCKS, "txn_locks_several_shards" },
		{ F(CONTENDED) | F(OVERSIZED), TXN_ROUTE_LOCKS, "txn_locks_oversized" },
		{ F(HAS_CODE) | F(LOW_SPACE), TXN_ROUTE_LOCKS, "txn_locks_low_space" },
		{ F(CODE_UNFIT) | F(DECLINED), TXN_ROUTE_LOCKS, "txn_locks_declined" },
		{ F(CONFLICT) | F(HOLDS_LAPSED), TXN_ROUTE_LOCKS, "txn_locks_holds_lapsed" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		enum txn_reason reason = txn_route_choose(cases[i].facts);

		assert_string_equal(txn_reason_name(reason), cases[i].name);
		assert_int_equal(txn_route_of(reason), cases[i].route);
	}
}

static void a_writer_takes_locks_exactly_if_it_meets_an_obstacle(void **state)
{
	(void)state;
	for (uint32_t facts = 0; facts < TXN_FACT(TXN_REASONS); facts++) {
		enum txn_route route = txn_route_of(txn_route_choose(facts & ~F(READ_ONLY)));

		assert_int_equal(route == TXN_ROUTE_LOCKS, (facts & OBSTACLES) != 0);
		assert_int_not_equal(route, TXN_ROUTE_SNAPSHOT);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(facts_lead_to_a_route_and_a_reason),
		cmocka_unit_test(a_writer_takes_locks_exactly_if_it_meets_an_obstacle),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
