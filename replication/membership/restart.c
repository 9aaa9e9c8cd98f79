/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides which nodes resume as members from their disks, without a state transfer. A node
 * qualifies if no write can have committed without it: it is a member of the newest view, or a
 * standby (membership_standbys). Bootstrap takes the same path.
 *
 * The restart view is read-only until a second view records that its members have reconciled. The
 * absent nodes therefore stay standbys until a member is known to have every write.
 */
#include "replication/membership/membership_priv.h"
#include "replication/membership/trust.h"

void restart_track_standbys(const struct membership_state *before, struct membership_state *next)
{
	uint8_t current = before->members | membership_standbys(before);

	if (next->engine != ENGINE_HERMES || !membership_is_read_only(next))
		return;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(current & (uint8_t)~membership_write_set(next), n))
			next->node[n].since = MEMBERSHIP_SELF;
}

uint8_t membership_unverified(const struct membership *m)
{
	uint8_t set = m->agreed.recovered;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->peer[n].incarnation == m->agreed.node[n].incarnation &&
		    m->peer[n].epoch >= m->agreed.node[n].since &&
		    !(m->last[n].flags & REPORT_UNVERIFIED))
			set &= (uint8_t)~membership_bit(n);
	return set;
}

uint8_t restart_candidates(const struct membership *m)
{
	uint8_t set = m->agreed.members | membership_standbys(&m->agreed);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == m->config.node ? m->self.forgot : m->life[n].forgot)
			set &= (uint8_t)~membership_bit(n);
		if (m->agreed.members == 0 && !plan_is_unwanted(&m->agreed.node[n]))
			set |= membership_bit(n);
	}
	return set;
}

/* returned: nodes that run in a new incarnation and are able to serve. */
static uint8_t returned(const struct membership *m)
{
	uint8_t set = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (plan_has_restarted(m, n) && !m->peer[n].failed &&
		    (n == m->config.node || m->peer[n].progress))
			set |= membership_bit(n);
	return set;
}

/* lingers: one of these nodes still runs in its old incarnation, for example with a failed disk. */
static bool lingers(const struct membership *m, uint8_t nodes)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(nodes, n) && watch_alive(m, n) && !plan_has_restarted(m, n))
			return true;
	return false;
}

static void resume(struct membership *m, uint8_t survivors, uint8_t restarted)
{
	struct membership_state *s = plan_edit(m);

	must((restarted & ~restart_candidates(m)) == 0); /* no write has committed without them */
	must((survivors & ~m->agreed.members) == 0);
	s->members = s->recovered = survivors | restarted;
	if (survivors == 0)
		s->shadows = 0;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(restarted, n))
			plan_admit(m, s, n);
	m->all_gone_ns = 0;
	m->counters.recoveries++;
	membership_note(m, NOTE_RECOVERED, m->config.node, raft_bits(s->members));
}

bool restart_may_continue(const struct membership *m, uint8_t members)
{
	return (members & m->agreed.members & ~membership_unverified(m)) != 0 ||
	       trust_covers(m, restart_candidates(m), members);
}

bool restart_finish(struct membership *m)
{
	if (!membership_is_restart_view(&m->agreed) || membership_unverified(m) != 0)
		return false;
	plan_edit(m)->recovered = 0;
	return true;
}

bool restart_plan(struct membership *m, uint8_t survivors)
{
	uint8_t awaited = restart_candidates(m) & (uint8_t)~survivors;
	uint8_t present = awaited & returned(m);
	bool bootstrap = m->agreed.members == 0;

	if ((survivors == 0 && present == 0 && lingers(m, m->agreed.members)) ||
	    (bootstrap && lingers(m, awaited)))
		return false;
	if (m->all_gone_ns == 0)
		m->all_gone_ns = m->now_ns;
	if ((survivors | present) == 0 ||
	    (!bootstrap && !trust_covers(m, restart_candidates(m), survivors | present)) ||
	    (present != awaited && m->now_ns - m->all_gone_ns < m->config.recover_ns)) {
		/* An absent member may need an operator to announce its new address. */
		if (!bootstrap)
			command_plan(m);
		return true;
	}
	if (present == 0)
		return false; /* the survivors continue, and the caller excludes the rest */
	resume(m, survivors, present);
	return true;
}
