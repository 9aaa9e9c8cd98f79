/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/version.h"

#include "replication/membership/membership_priv.h"

#define LOGGED_SHIFT 8u /* of the sender's version_logged in a message ID */

uint8_t membership_version(const struct membership_state *s)
{
	return release_of_number(s->version);
}

uint8_t version_release_of(const struct membership *m, uint8_t node)
{
	if (node != m->config.node)
		return m->announced[node];
	return m->config.release != RELEASE_UNKNOWN ? m->config.release : RELEASE_CURRENT;
}

/* Returns RELEASE_FLOOR, unless a test makes this node play the previous release. */
static uint8_t floor_of(const struct membership *m)
{
	return version_release_of(m, m->config.node) - 1;
}

uint8_t version_logged(const struct membership *m)
{
	return (uint8_t)max_u32(membership_version(&m->agreed), membership_version(&m->latest));
}

uint8_t version_logged_at(const struct membership *m, uint8_t node)
{
	if (node == m->config.node)
		return version_logged(m);
	return m->announced[node] != RELEASE_UNKNOWN ? m->logged[node] : RELEASE_UNKNOWN;
}

static bool is_older(const struct membership *m, uint8_t node, uint8_t version)
{
	return m->announced[node] != RELEASE_UNKNOWN && m->announced[node] < version;
}

static uint8_t oldest_accepted(const struct membership *m)
{
	return (uint8_t)max_u32(version_logged(m), floor_of(m));
}

bool version_refuses(const struct membership *m, uint8_t node)
{
	return is_older(m, node, oldest_accepted(m));
}

bool version_withholds_view(const struct membership *m)
{
	return m->agreed.members != 0 && m->agreed.version < floor_of(m);
}

struct view version_empty_view(const struct membership *m)
{
	/* An epoch is the index of a log entry, and the first entry has no view. */
	return (struct view) { .epoch = m->agreed.engine == ENGINE_RAFT ? 1 : 0,
			       .versions_above = m->agreed.versions_above };
}

static bool carries_release(const struct raft_message *message)
{
	return message->type == MEMBERSHIP_QUESTION || message->type == MEMBERSHIP_REPORT;
}

/* The message ID holds two releases. */
static uint8_t release_in(const struct raft_message *message, uint32_t shift)
{
	return release_of_number((uint8_t)(message->id >> shift));
}

/* Returns the version of the state in a Raft entry or snapshot, which follows the short encoding.
 */
static uint8_t carried_version(const struct raft_message *message)
{
	uint32_t at = MEMBERSHIP_STATE_SHORT_BYTES;

	if (message->type == RAFT_APPEND)
		return message->entry.bytes > at ? message->entry.data[at] : 0;
	at += RAFT_CONF_BYTES;
	return message->payload_bytes > at ? message->payload[at] : 0;
}

/*
 * Returns the oldest release that may send or receive the message. Raft messages pass until a raise
 * is committed, because an older leader may have to truncate it. A node that never receives the
 * raised state never acknowledges it, and cannot be elected once it is committed.
 */
static uint8_t release_needed(const struct membership *m, const struct raft_message *message)
{
	if (message->type >= RAFT_TYPE_USER)
		return oldest_accepted(m);
	return (uint8_t)max_u32(max_u32(m->agreed.version, floor_of(m)), carried_version(message));
}

/*
 * The latest message decides the sender's release, whatever its incarnation, because a reformatted
 * disk starts again at 1. If the node is alive with a current release, a message with an older one
 * is delayed or comes from a clone, and changes nothing.
 */
bool version_admits(struct membership *m, const struct membership_event *ev)
{
	uint8_t from = ev->from, release = release_in(ev->message, 0);
	bool outdated = release < oldest_accepted(m);
	bool runs = watch_alive(m, from) && m->peer[from].release >= oldest_accepted(m);

	if (!carries_release(ev->message))
		return !is_older(m, from, release_needed(m, ev->message));
	if (!membership_is_known(m, ev))
		return true; /* it takes no part, but may have to learn of its removal */
	if (!(outdated && runs)) {
		if (outdated && !version_refuses(m, from))
			membership_note(m, NOTE_OUTDATED, from, release);
		m->announced[from] = release;
		m->logged[from] = release_in(ev->message, LOGGED_SHIFT);
	}
	return !outdated;
}

void version_adapt_state(const struct raft_message *request, struct membership_state *s)
{
	s->version = (uint8_t)min_u32(s->version, release_in(request, 0));
}

static uint8_t nodes_older_than(const struct membership *m, uint8_t version)
{
	uint8_t nodes = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		nodes |= is_older(m, n, version) ? membership_bit(n) : 0;
	return nodes;
}

/* Probes and reports still go out, because a node that joins speaks only after it is addressed. */
void version_finish_step(const struct membership *m, struct membership_actions *a)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < a->count; i++) {
		struct membership_action *action = &a->list[i];
		struct raft_message *message = &action->message;
		bool sends = action->kind == MEMBERSHIP_ACTION_SEND;

		if (sends && carries_release(message))
			message->id |= version_release_of(m, m->config.node) |
				       (uint64_t)version_logged(m) << LOGGED_SHIFT;
		else if (sends)
			action->to &= (uint8_t)~nodes_older_than(m, release_needed(m, message));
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

void version_plan(struct membership *m)
{
	uint8_t oldest = (uint8_t)max_u32(oldest_release(m), floor_of(m));

	if (oldest > m->agreed.version)
		(m->pending.propose ? &m->pending.state : plan_edit(m))->version = oldest;
}
