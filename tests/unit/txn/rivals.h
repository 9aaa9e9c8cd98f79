/* SPDX-License-Identifier: Apache-2.0 */
/* Lets one coordinator stand for several clients, whose transactions compete at the nodes. */
#ifndef CAIRN_TESTS_UNIT_TXN_RIVALS_H
#define CAIRN_TESTS_UNIT_TXN_RIVALS_H

#include "dataplane/client/core/txn/locks/txn_combine.h"

/* Makes every claim look stuck, so that the waiting jobs stop waiting. Call it after txn_start. */
static inline void make_rivals(struct txn_client *c)
{
	struct txn_job *j;

	LIST_FOREACH (j, &c->jobs, all) {
		if (j->kind != JOB_COORDINATOR)
			continue;
		j->claim.since_ns = c->now_ns - UINT64_MAX / 2;
		j->claim.end_ns = c->now_ns;
	}
	if (c->claims)
		c->claims->due_ns = 0;
}

#endif
