/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/trust.h"

#include "replication/membership/membership_priv.h"

#define RESUME_FOUNDS (1ull << 32) /* in the ID of a MEMBERSHIP_RESUME: founding_override() */

uint8_t membership_suspects(const struct membership *m)
{
	uint8_t set = m->self.suspect ? membership_bit(m->config.node) : 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != m->config.node && m->life[n].suspect && watch_alive(m, n))
			set |= membership_bit(n);
	return set;
}

/* A node that has lost its whole log sends no reports, but it introduces itself and votes. */
static uint8_t present_nodes(const struct membership *m)
{
	uint8_t set = watch_running(m);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->life[n].forgot && m->now_ns - m->life[n].heard_ns <= watch_patience_ns(m, n))
			set |= membership_bit(n);
	return set;
}

bool trust_covers(const struct membership *m, uint8_t nodes, uint8_t present)
{
	present &= nodes;
	return present == nodes || raft_bits(present) >= 2 || (present & ~membership_suspects(m));
}

/* While a voter is missing, the vote of an unregistered disk covers nothing (founding.h). */
static uint8_t awaited_voters(const struct membership *m, uint8_t present)
{
	const struct raft_conf *conf = raft_conf(m->raft);
	uint8_t votes = present & founding_registered(m), stale = 0;

	/* Without a registered majority, an operator must first give all running disks a vote. */
	if (!raft_conf_quorum(conf, votes))
		votes = present;
	for (uint8_t n = 0; n < NODES_MAX && m->config.lossy_disk; n++)
		if (n == m->config.node ? m->self.forgot : m->life[n].forgot)
			stale |= membership_bit(n);
	if (raft_leader(m->raft) != RAFT_NODE_NONE || !raft_conf_quorum(conf, present) ||
	    !raft_conf_is_covered(conf, votes, 0, stale) ||
	    raft_conf_is_covered(conf, votes, membership_suspects(m), stale))
		return 0;
	return (conf->voters | conf->voters_old) & (uint8_t)~present;
}

static uint8_t awaited_members(const struct membership *m, uint8_t present)
{
	uint8_t candidates = restart_candidates(m);

	if (m->agreed.engine != ENGINE_HERMES || (candidates & present) == 0 ||
	    raft_leader(m->raft) == RAFT_NODE_NONE || trust_covers(m, candidates, present))
		return 0;
	return candidates & (uint8_t)~present;
}

/* A Raft shard may have other voters than the view service, so it may need any of the nodes. */
static uint8_t awaited_by_shards(const struct membership *m, uint8_t present)
{
	uint8_t set = 0;

	if (m->agreed.engine != ENGINE_RAFT || raft_leader(m->raft) == RAFT_NODE_NONE ||
	    membership_suspects(m) == 0)
		return 0;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		set |= m->agreed.node[n].want != WANT_NONE ? membership_bit(n) : 0;
	return set & (uint8_t)~present;
}

uint8_t membership_awaited(const struct membership *m)
{
	uint8_t present = watch_running(m);

	if (!identity_is_known(m))
		return 0;
	return awaited_voters(m, present_nodes(m)) | awaited_members(m, present) |
	       awaited_by_shards(m, present);
}

static void trust(struct membership *m)
{
	m->self.suspect = false;
	raft_trust(m->raft);
}

/* Trusts the disk without proof. The event log records which nodes the cluster gave up on. */
static void stop_waiting(struct membership *m)
{
	uint8_t awaited = membership_awaited(m);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(awaited, n))
			membership_note(m, NOTE_STOPPED_WAITING, n, 0);
	m->self.overridden |= m->self.suspect;
	trust(m);
}

bool trust_is_overridden(const struct membership *m, uint8_t node)
{
	return node == m->config.node ? m->self.overridden : m->life[node].overridden;
}

void trust_on_start(struct membership *m)
{
	if (m->config.clean_mark != 0 && m->health.began >= m->config.clean_mark)
		trust(m);
}

/* Whether the node has regained from its peers whatever its disk may have lost. */
static bool has_recovered(const struct membership *m)
{
	const struct membership_node *self = &m->agreed.node[m->config.node];

	if (raft_is_suspect(m->raft) || m->health.lacks_vote)
		return false;
	if (m->config.engine == ENGINE_RAFT || self->want == WANT_WITNESS)
		return true;
	return (membership_has(m->agreed.members, m->config.node) ||
		(membership_has(m->agreed.shadows, m->config.node) && m->health.joined)) &&
	       self->incarnation == m->config.incarnation && m->health.epoch >= self->since &&
	       !m->health.unverified && !m->health.retired;
}

void trust_look(struct membership *m, struct membership_actions *a)
{
	bool founds = m->self.may_found && membership_awaits_founders(m);

	must(identity_is_known(m));
	if (m->self.suspect && has_recovered(m))
		trust(m);
	if (m->self.suspect && !m->config.lossy_disk &&
	    m->now_ns - m->self.known_ns >= m->config.suspect_wait_ns)
		stop_waiting(m);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((m->life[n].suspect || founds) && m->life[n].resumed == m->life[n].life &&
		    m->life[n].life != 0 && watch_alive(m, n))
			membership_send(a, membership_bit(n), MEMBERSHIP_RESUME, NULL, 0)->id =
				m->life[n].life | (founds ? RESUME_FOUNDS : 0);
}

/* The command covers the processes that run now, so it cannot affect a later power failure. */
uint8_t trust_resume(struct membership *m, bool may_found)
{
	uint8_t present = may_found ? watch_running(m) : present_nodes(m);

	if (!identity_is_known(m) || !raft_conf_quorum(raft_conf(m->raft), present))
		return COMMAND_QUORUM;
	if (may_found)
		founding_override(m);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (watch_alive(m, n))
			m->life[n].resumed = m->life[n].life;
	membership_note(m, NOTE_COMMAND, m->config.node, VERB_RESUME);
	stop_waiting(m);
	return COMMAND_DONE;
}

void trust_on_message(struct membership *m, const struct membership_event *ev)
{
	if (!m->self.may_found && ev->message->id == (m->config.life | RESUME_FOUNDS))
		founding_override(m);
	if (m->self.suspect && (uint32_t)ev->message->id == m->config.life)
		stop_waiting(m);
}
