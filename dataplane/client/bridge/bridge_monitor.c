/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The handle on which all sessions, locks and observers of a bridge run. It is separate from the
 * application's, so that renewals compete with no request and waiters use none of its watches.
 */
#include "dataplane/client/bridge/bridge_priv.h"

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"

#define SLEEP_MAX_NS 250000000u /* sleeps do not count the time of a suspension */

struct lease_client *bridge_leases(struct cairn_bridge *b, struct bridge_call *call)
{
	char error[CAIRN_ERROR_BYTES];
	int status = b->leases ? 0 : bridge_connect(b, 0, error, &b->leases);
	struct lease_client *leases = status == 0 ? direct_sessions(b->leases) : NULL;

	if (status != 0)
		bridge_fail(b, call, bridge_status_of(status), error);
	else if (!leases)
		bridge_fail_memory(b, call);
	return leases;
}

void bridge_monitor_add(struct cairn_bridge *b, struct bridge_monitor *m, bridge_examine *examine)
{
	m->examine = examine;
	m->deadline_ns = CAIRN_NEVER;
	LIST_INSERT_HEAD(&b->monitors, m, link);
	bridge_monitors_wake(b);
}

void bridge_monitors_wake(struct cairn_bridge *b)
{
	b->monitors_due_ns = 0;
}

void bridge_monitors_poll(struct cairn_bridge *b)
{
	struct bridge_monitor *m, *next;
	uint64_t now_ns;

	if (!b->leases || (!b->leases_have_input && client_clock_ns() < b->monitors_due_ns))
		return;
	b->leases_have_input = false;
	(void)cairn_poll(b->leases, NULL, 0);
	now_ns = client_clock_ns();
	(void)client_core_rest(b->leases->core, b->leases->now_ns);
	b->monitors_due_ns = now_ns + min_u64(cairn_sleep_ns(b->leases), SLEEP_MAX_NS);
	for (m = LIST_FIRST(&b->monitors); m; m = next) {
		next = LIST_NEXT(m, link);
		if (m->deadline_ns > now_ns)
			b->monitors_due_ns = min_u64(b->monitors_due_ns, m->deadline_ns);
		m->examine(b, m, now_ns);
	}
}

uint64_t bridge_monitors_sleep_ns(const struct cairn_bridge *b)
{
	if (!b->leases)
		return CAIRN_NEVER;
	return b->monitors_due_ns - min_u64(client_clock_ns(), b->monitors_due_ns);
}

bool bridge_monitors_have_deadline(const struct cairn_bridge *b)
{
	const struct bridge_monitor *m;

	LIST_FOREACH (m, &b->monitors, link)
		if (m->deadline_ns != CAIRN_NEVER)
			return true;
	return false;
}
