/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Orders the view service's changes of voters after those of the Raft shards. Operators and tools
 * judge by the view service's voters which nodes may stop, so it must not count on a change that a
 * shard has yet to commit. Shards never wait for these voters.
 */
#include "replication/membership/membership_priv.h"

_Static_assert(RAFT_VOTERS_REPORTED >> NODES_MAX != 0, "the flag is no node's bit");

bool shard_voters_are_followed(const struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (watch_alive(m, n) && m->last[n].epoch != 0 &&
		    !(m->last[n].raft_voters & RAFT_VOTERS_REPORTED))
			return false;
	return m->agreed.engine == ENGINE_RAFT;
}

/* Whether the node's latest report has every shard's committed configuration. */
static bool is_informed(const struct membership *m, uint8_t node)
{
	const struct membership_report *r = &m->last[node];

	return watch_alive(m, node) && (r->flags & REPORT_PROGRESS) &&
	       r->epoch >= m->agreed.epoch && (r->raft_voters & ~RAFT_VOTERS_REPORTED);
}

uint8_t shard_voters_next(const struct membership *m, uint8_t wanted)
{
	const struct raft_conf *now = raft_conf(m->raft);
	uint8_t next = 0, joined = m->agreed.members, pending;

	if (wanted == now->voters || !shard_voters_are_followed(m))
		return wanted;
	/* A report may be stale, so a voter stays while any report supports it. */
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (m->peer[n].joined)
			joined |= membership_bit(n);
		if (is_informed(m, n))
			next |= (wanted & m->last[n].raft_voters) |
				(now->voters & (uint8_t)~wanted & m->last[n].raft_nodes);
	}
	if ((next & ~now->witnesses) == 0)
		return now->voters;
	/* With one node added to an odd number, every new majority contains an old one. */
	pending = wanted & joined & (uint8_t)~next;
	if (pending & now->voters)
		pending &= now->voters;
	if (pending != 0 && raft_bits(next) % 2 != 0)
		next |= membership_bit((uint8_t)__builtin_ctz(pending));
	return next;
}
