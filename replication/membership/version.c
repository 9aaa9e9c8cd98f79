/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/version.h"

#include "replication/membership/membership_priv.h"

uint8_t membership_version(const struct membership_state *s)
{
	return s->version != 0 ? s->version : RELEASE_0_3_0;
}

uint8_t version_release_of(const struct membership *m, uint8_t node)
{
	if (node != m->config.node)
		return m->announced[node];
	return m->config.release != RELEASE_UNKNOWN ? m->config.release : RELEASE_CURRENT;
}

uint8_t version_logged(const struct membership *m)
{
	return (uint8_t)max_u32(membership_version(&m->agreed), membership_version(&m->latest));
}

bool version_refuses(const struct membership *m, uint8_t node)
{
	return m->announced[node] != RELEASE_UNKNOWN && m->announced[node] < version_logged(m);
}

static bool carries_release(const struct raft_message *message)
{
	return message->type == MEMBERSHIP_QUESTION || message->type == MEMBERSHIP_REPORT;
}

/*
 * The latest message decides, whatever its incarnation, because a reformatted disk starts again at
 * 1. But an outdated stranger, clone or delayed message must not get a running node refused.
 */
bool version_admits(struct membership *m, const struct membership_event *ev)
{
	uint8_t from = ev->from,
		release = (uint8_t)max_u32((uint8_t)ev->message->id, RELEASE_0_3_0);
	bool outdated = release < version_logged(m);
	bool runs = watch_alive(m, from) && m->peer[from].release >= version_logged(m);

	if (!carries_release(ev->message))
		return !version_refuses(m, from);
	if (membership_is_known(m, ev) && !(outdated && runs)) {
		if (outdated && !version_refuses(m, from))
			membership_note(m, NOTE_OUTDATED, from, release);
		m->announced[from] = release;
	}
	return !outdated;
}

/* Probes and reports still go out, because a node that joins speaks only after it is addressed. */
void version_finish_step(const struct membership *m, struct membership_actions *a)
{
	uint8_t refused = 0;
	uint32_t kept = 0;

	for (uint8_t n = 0; n < NODES_MAX && a->count != 0; n++)
		refused |= version_refuses(m, n) ? membership_bit(n) : 0;
	for (uint32_t i = 0; i < a->count; i++) {
		struct membership_action *action = &a->list[i];
		bool sends = action->kind == MEMBERSHIP_ACTION_SEND;

		if (sends && carries_release(&action->message))
			action->message.id = version_release_of(m, m->config.node);
		else if (sends)
			action->to &= (uint8_t)~refused;
		if (sends && action->to == 0)
			continue;
		if (kept != i)
			a->list[kept] = *action;
		kept++;
	}
	a->count = kept;
}

/* Returns the oldest release among the registered nodes, or RELEASE_UNKNOWN if one is absent. */
static uint8_t oldest_release(const struct membership *m)
{
	uint8_t oldest = version_release_of(m, m->config.node);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (m->agreed.node[n].want == WANT_NONE || n == m->config.node)
			continue;
		if (!watch_alive(m, n))
			return RELEASE_UNKNOWN;
		oldest = (uint8_t)min_u32(oldest, m->peer[n].release);
	}
	return oldest;
}

bool version_plan(struct membership *m)
{
	uint8_t oldest = oldest_release(m);

	if (oldest > membership_version(&m->agreed))
		(m->pending.propose ? &m->pending.state : plan_edit(m))->version = oldest;
	return m->pending.propose;
}
