/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/cadence.h"

#include "replication/core/transfer/narrow.h"
#include "replication/membership/membership_priv.h"

/* In idle intervals. */
#define CALM_BEATS    2u /* without work, before a node is idle */
#define PROBE_BEATS   4u /* between two identity probes */
#define OVERDUE_BEATS 2u /* without a report, before a peer may have failed */

#define READS_MAX 64u /* per idle interval; more are work */

uint64_t membership_idle_ns(const struct membership *m)
{
	return m->cadence.delay_ns;
}

bool cadence_omits_probe(const struct membership *m)
{
	return m->cadence.delay_ns != 0 && m->report_seq % PROBE_BEATS != 0;
}

static uint64_t beyond_heartbeat(const struct membership *m, uint64_t interval_ns)
{
	return interval_ns - min_u64(interval_ns, m->config.heartbeat_ns);
}

uint64_t cadence_grace_ns(const struct membership *m, uint8_t node)
{
	return beyond_heartbeat(m, min_u64(m->cadence.offer_ns[node], m->config.idle_ns));
}

static bool is_peer(const struct membership *m, uint8_t node)
{
	return node != m->config.node && m->agreed.node[node].want != WANT_NONE;
}

static bool misses_peer(const struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (is_peer(m, n) &&
		    (m->now_ns - m->peer[n].heard_ns > OVERDUE_BEATS * m->config.idle_ns ||
		     watch_is_down(m, n)))
			return true;
	return false;
}

/* Every change of the cluster state is a log write, so the mark covers that work too. */
static bool has_load(const struct membership *m)
{
	const struct cadence *c = &m->cadence;

	return m->health.mark != c->mark || m->health.reads - c->reads > READS_MAX ||
	       m->evidence.changed_ns != 0;
}

static bool is_unsettled(const struct membership *m)
{
	if (disk_stall_suspects(m) != 0)
		return true;
	return m->health.lags || m->health.failed || !identity_is_known(m) ||
	       raft_leader(m->raft) >= NODES_MAX || m->applied < raft_last(m->raft) ||
	       m->agreed.shadows != 0 || m->view.read_only || misses_peer(m);
}

/* Reports would take much of a narrow link, and each waits in its queue for this long anyway. */
static uint64_t congested_offer_ns(const struct membership *m)
{
	uint32_t window = congestion_worst(m->paths, membership_write_set(&m->agreed)).window;

	if (!congestion_is_narrow(window) || is_unsettled(m))
		return 0;
	return min_u64(m->config.queue_ns, m->config.idle_ns);
}

static uint64_t own_offer_ns(struct membership *m)
{
	struct cadence *c = &m->cadence;
	bool is_active = has_load(m) || is_unsettled(m);

	if (is_active || m->now_ns - c->counted_ns >= m->config.idle_ns) {
		c->reads = m->health.reads;
		c->counted_ns = m->now_ns;
	}
	if (is_active) {
		c->mark = m->health.mark;
		c->active_ns = m->now_ns;
	}
	if (m->now_ns - c->active_ns >= CALM_BEATS * m->config.idle_ns)
		return m->config.idle_ns;
	return congested_offer_ns(m);
}

void cadence_update(struct membership *m)
{
	struct cadence *c = &m->cadence;
	uint64_t interval_ns, delay_ns;

	if (m->config.idle_ns == 0)
		return;
	interval_ns = c->offer_ns[m->config.node] = own_offer_ns(m);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (is_peer(m, n))
			interval_ns = min_u64(interval_ns, c->offer_ns[n]);
	delay_ns = beyond_heartbeat(m, interval_ns);
	if (delay_ns < c->delay_ns)
		m->report_ns = min_u64(m->report_ns, m->now_ns);
	c->delay_ns = delay_ns;
	raft_set_idle(m->raft, delay_ns);
}
