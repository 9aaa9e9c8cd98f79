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

/* The newest report of a node that knows every shard's committed configuration, or NULL. */
static const struct membership_report *newest_report(const struct membership *m)
{
	const struct membership_report *newest = NULL;
	uint64_t newest_ns = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_report *r = &m->last[n];

		if (watch_alive(m, n) && r->epoch >= m->agreed.epoch &&
		    (r->raft_voters & ~RAFT_VOTERS_REPORTED) && m->peer[n].heard_ns > newest_ns) {
			newest = r;
			newest_ns = m->peer[n].heard_ns;
		}
	}
	return newest;
}

uint8_t shard_voters_next(const struct membership *m, uint8_t wanted)
{
	const struct raft_conf *now = raft_conf(m->raft);
	const struct membership_report *report;
	uint8_t next, pending;

	if (wanted == now->voters || !shard_voters_are_followed(m))
		return wanted;
	report = newest_report(m);
	if (!report)
		return now->voters;
	next = (wanted & report->raft_voters) |
	       (now->voters & (uint8_t)~wanted & report->raft_nodes);
	if ((next & ~now->witnesses) == 0)
		return now->voters;
	/* With one node added to an odd number, every new majority contains an old one. */
	pending = wanted & (uint8_t)~next;
	if (pending & now->voters)
		pending &= now->voters;
	if (pending != 0 && raft_bits(next) % 2 != 0)
		next |= membership_bit((uint8_t)__builtin_ctz(pending));
	return next;
}
