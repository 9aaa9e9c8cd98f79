/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/txn/txn_route.h"

static const struct {
	enum txn_route route;
	const char *name;
	uint32_t unless; /* facts with which the reason does not apply */
} rules[TXN_REASONS] = {
	[TXN_READ_ONLY] = { TXN_ROUTE_SNAPSHOT, "txn_snapshot", TXN_FACT(TXN_CONFLICT) },
	[TXN_NO_SEQUENCER] = { TXN_ROUTE_LOCKS, "txn_locks_no_sequencer", 0 },
	[TXN_UNREACHABLE] = { TXN_ROUTE_LOCKS, "txn_locks_unreachable", 0 },
	[TXN_ABSENCE] = { TXN_ROUTE_LOCKS, "txn_locks_absence", 0 },
	[TXN_SEVERAL_SHARDS] = { TXN_ROUTE_LOCKS, "txn_locks_several_shards", 0 },
	[TXN_OVERSIZED] = { TXN_ROUTE_LOCKS, "txn_locks_oversized", 0 },
	[TXN_LOW_SPACE] = { TXN_ROUTE_LOCKS, "txn_locks_low_space", 0 },
	[TXN_DECLINED] = { TXN_ROUTE_LOCKS, "txn_locks_declined", 0 },
	[TXN_HOLDS_LAPSED] = { TXN_ROUTE_LOCKS, "txn_locks_holds_lapsed", 0 },
	[TXN_HAS_CODE] = { TXN_ROUTE_CODE, "txn_code",
			   TXN_FACT(TXN_READ_ONLY) | TXN_FACT(TXN_CODE_UNFIT) },
	[TXN_CONFLICT] = { TXN_ROUTE_HOLD, "txn_hold_conflict", 0 },
	[TXN_CONTENDED] = { TXN_ROUTE_HOLD, "txn_hold_contended", 0 },
	[TXN_CODE_UNFIT] = { TXN_ROUTE_GUARDED, "txn_guarded_code_unfit", 0 },
	[TXN_NO_CODE] = { TXN_ROUTE_GUARDED, "txn_guarded_no_code", 0 },
};

enum txn_reason txn_route_choose(uint32_t facts)
{
	for (enum txn_reason reason = 0; reason < TXN_NO_CODE; reason++)
		if ((facts & TXN_FACT(reason)) && !(facts & rules[reason].unless))
			return reason;
	return TXN_NO_CODE;
}

enum txn_route txn_route_of(enum txn_reason reason)
{
	return rules[reason].route;
}

const char *txn_reason_name(enum txn_reason reason)
{
	return rules[reason].name;
}
