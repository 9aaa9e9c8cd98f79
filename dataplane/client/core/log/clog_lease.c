/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The writer's lease, which replaces its confirmations (rule L11 in docs/design/logs.md). The
 * head records the duration, and every heartbeat renews it.
 */
#include "dataplane/client/core/log/clog_priv.h"
#include "replication/core/space/hosted_space.h"
#include "replication/core/time_units.h"

void clog_set_lease(struct clog *log, uint16_t lease_ms)
{
	log->lease.own_ms = lease_ms;
}

bool clog_is_leased(const struct clog *log, uint64_t now_ns)
{
	return log->stop == CAIRN_LOG_RUNNING && now_ns < log->lease.own_end_ns;
}

/* L11: the lease starts when the heartbeat is sent, and thus before any process can see it. */
void clog_lease_on_written(struct clog *log)
{
	const struct clog_view *v = &log->view;

	if (log->writer.active && log->claim.wanted && clog_is_mine(log))
		log->lease.own_end_ns = v->started_ns + clog_lease_ms(&v->head) * NSEC_PER_MSEC;
}

static bool is_hosted(const struct clog *log)
{
	return strncmp(log->name, HOSTED_LOG_PREFIX, strlen(HOSTED_LOG_PREFIX)) == 0;
}

/* The wait is a third longer than the lease, which allows for clocks of different rates. */
void clog_lease_on_read(struct clog *log, struct clog_head *h)
{
	const struct clog_head *old = &log->view.head;

	/* L11: a stored head that was restored or repaired may lack its lease and heartbeats. */
	if (h->history != 0 && h->heartbeats == 0 && is_hosted(log))
		clog_set_lease_ms(h, CLOG_HOSTED_LEASE_MS);
	uint64_t end_ns = clog_after_ns(log, clog_lease_ms(h) * NSEC_PER_MSEC * 4 / 3);

	if (clog_lease_ms(h) != 0 &&
	    (h->heartbeats != old->heartbeats || h->history != old->history))
		log->lease.other_end_ns = max_u64(log->lease.other_end_ns, end_ns);
}

bool clog_lease_has_ended(struct clog *log)
{
	return clog_lease_ms(&log->view.head) == 0 || clog_is_due(log, log->lease.other_end_ns);
}
