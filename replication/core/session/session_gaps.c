/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks gaps in the session table: evicted clients, and updates received without a request ID. */
#include "replication/core/session/session.h"
#include "replication/core/time_units.h"

/* Margin on reported durations: a client's clock may be slewed by 10%, and threads may stall. */
#define MARGIN_SHARE 8u
#define MARGIN_NS    NSEC_PER_MSEC

uint64_t session_remembers_ns(const struct session_table *t, uint64_t now_ns)
{
	uint64_t for_ns = now_ns - min_u64(session_forgot_ns(t), now_ns);

	if (t->complete)
		return UINT64_MAX;
	for_ns -= for_ns / MARGIN_SHARE;
	return for_ns - min_u64(for_ns, MARGIN_NS);
}

void session_stray(struct session_table *t, uint64_t key, uint64_t now_ns)
{
	struct stray *stray = &t->stray[t->strays++ % STRAYS];

	t->strayed_ns = max_u64(t->strayed_ns, stray->ns);
	t->stray_ns = max_u64(now_ns, 1);
	*stray = (struct stray) { key, t->stray_ns };
}

void session_blind(struct session_table *t, uint64_t now_ns)
{
	t->stray_ns = t->strayed_ns = max_u64(now_ns, 1);
	t->complete = t->whole = false;
}

bool session_may_be_stray(const struct session_table *t, uint64_t key, uint64_t since_ns)
{
	if (t->stray_ns == 0 || t->stray_ns < since_ns)
		return false;
	if (t->strayed_ns != 0 && t->strayed_ns >= since_ns)
		return true;
	for (uint32_t i = 0; i < STRAYS; i++)
		if (t->stray[i].ns != 0 && t->stray[i].ns >= since_ns && t->stray[i].key == key)
			return true;
	return false;
}
