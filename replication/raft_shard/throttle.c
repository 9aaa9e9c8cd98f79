/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Write throttling during a snapshot transfer. The receiver needs the log from the start of its
 * pass. If clients write more during the pass than the log in memory holds, another pass fetches
 * their changes. If the passes do not get shorter, the leader halves its commit rate, as a
 * hypervisor does to migrate a busy virtual machine.
 *
 * The rate falls as far as the receiver needs. To protect clients from a faulty receiver, the
 * throttle lasts only while passes keep completing, and is active for at most 20% of the time per
 * node, plus the time for which the next receiver inherits it.
 */
#include "replication/core/time_units.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* An update waits in the log for at most the shorter of these, because clients time out. */
#define WAIT_ELECTIONS 50u
#define WAIT_MAX_NS    NSEC_PER_SEC

#define TIMEOUT_FACTOR	4u /* timeout of a pass, relative to the previous pass */
#define COOLDOWN_FACTOR 4u /* length of the cooldown, relative to the throttle */

bool shard_throttle_is_backlogged(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t wait_ns = min_u64(WAIT_ELECTIONS * r->config.raft.election_ns, WAIT_MAX_NS);

	return (raft_last(rs->raft) - raft_commit(rs->raft)) * rs->throttle.gap_ns >= wait_ns;
}

void shard_throttle_end(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct throttle *t = &rs->throttle;

	/*
	 * Until a pass has been measured, the rate and timeout are those of the previous receiver.
	 * A cooldown would cost a node with a longer pass its turn, each time it inherits them.
	 */
	if (t->gap_ns != 0 && t->entries != 0)
		t->cooldown_ns[t->node] = r->now_ns + COOLDOWN_FACTOR * (r->now_ns - t->since_ns);
	t->start = t->entries = t->gap_ns = t->due_ns = 0;
	raft_set_commit_max(rs->raft, 0);
}

bool shard_throttle_in_cooldown(const struct replica *r, uint8_t node)
{
	return r->now_ns < raft_shard_of(r)->throttle.cooldown_ns[node];
}

/* Limits commits to half the rate of the last pass. */
static void slow_down(struct replica *r, uint64_t entries, uint64_t took_ns)
{
	struct throttle *t = &raft_shard_of(r)->throttle;

	if (shard_throttle_in_cooldown(r, t->node))
		return;
	if (entries <= r->config.raft.entries_max / SHORT_PASS_SHARE) {
		shard_throttle_end(r); /* the write rate is not the cause */
		return;
	}
	if (t->gap_ns == 0)
		t->since_ns = r->now_ns;
	t->gap_ns = 2 * max_u64(t->gap_ns, took_ns / entries + 1);
}

/* The receiver has completed a pass and needs another one. */
static void on_pass_complete(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct throttle *t = &rs->throttle;
	uint64_t entries = rs->applied - t->start, took_ns = r->now_ns - t->start_ns;

	if (t->entries != 0 && entries > t->entries / 4 * 3)
		slow_down(r, entries, took_ns);
	t->entries = entries;
	t->until_ns = r->now_ns + TIMEOUT_FACTOR * took_ns + snapshot_send_timeout_ns(r);
}

void shard_throttle_on_pass(struct replica *r, uint8_t node, uint64_t applied)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct throttle *t = &rs->throttle;

	if (node != t->node)
		shard_throttle_end(r);
	/* An interrupted pass does not count, because throttling cannot repair a bad link. */
	if (t->start != 0 && applied >= t->start)
		on_pass_complete(r);
	t->node = node;
	t->waiting_ns[node] = 0;
	t->start = rs->applied;
	t->start_ns = r->now_ns;
}

void shard_throttle_on_wait(struct replica *r, uint8_t node)
{
	raft_shard_of(r)->throttle.waiting_ns[node] = r->now_ns + snapshot_send_timeout_ns(r);
}

bool shard_throttle_is_for_other(const struct replica *r, uint8_t node)
{
	const struct throttle *t = &raft_shard_of(r)->throttle;

	return t->gap_ns != 0 && t->node != node;
}

uint64_t shard_throttle_retains(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t match = raft_match(rs->raft, rs->throttle.node);

	return rs->throttle.start != 0 && match >= raft_base(rs->raft) ? match : UINT64_MAX;
}

static bool has_caught_up(const struct raft_shard *rs)
{
	return raft_match(rs->raft, rs->throttle.node) >= raft_commit(rs->raft);
}

/* Whether the receiver has caught up, stopped responding, or exceeded the timeout of its pass. */
static bool is_over(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct throttle *t = &rs->throttle;
	bool follows =
		shard_throttle_retains(r) != UINT64_MAX && peer_is_heard(r, &r->peers[t->node]);

	if (t->gap_ns != 0 && r->now_ns >= t->until_ns)
		return true;
	return has_caught_up(rs) || (!follows && r->now_ns >= rs->send.until_ns);
}

/* Finds a node that is waiting for a snapshot and is not in its cooldown. */
static bool next_in_line(const struct replica *r, uint8_t *ret)
{
	const struct throttle *t = &raft_shard_of(r)->throttle;

	for (uint8_t node = 0; node < NODES_MAX; node++)
		if (node != t->node && r->now_ns < t->waiting_ns[node] &&
		    !shard_throttle_in_cooldown(r, node)) {
			*ret = node;
			return true;
		}
	return false;
}

/*
 * Ends the throttle, or passes its rate to the next receiver. At the full rate that receiver would
 * need several passes to find the rate again, and the first one might fall behind meanwhile. The
 * timeout has a margin because the previous throttle may have lasted only one pass.
 */
static void finish(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct throttle *t = &rs->throttle;
	uint64_t gap_ns = t->gap_ns;
	uint8_t next;

	shard_throttle_end(r);
	if (gap_ns == 0 || !has_caught_up(rs) || !next_in_line(r, &next))
		return;
	t->node = next;
	t->gap_ns = gap_ns;
	t->start = rs->applied;
	t->until_ns = r->now_ns + (r->now_ns - t->since_ns) + snapshot_send_timeout_ns(r);
	t->start_ns = t->since_ns = r->now_ns;
}

bool shard_throttle_tick(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct throttle *t = &rs->throttle;
	struct raft_event ev = { .kind = RAFT_EVENT_TICK };
	uint64_t entries;

	if (t->start != 0 && is_over(r))
		finish(r);
	if (t->gap_ns == 0 || r->now_ns < t->due_ns)
		return false;
	entries = max_u64(r->config.raft.heartbeat_ns / t->gap_ns, 1);
	t->due_ns = r->now_ns + entries * t->gap_ns;
	raft_set_commit_max(rs->raft, raft_commit(rs->raft) + entries);
	raft_shard_step_raft(r, &ev, a);
	return true;
}

uint64_t shard_throttle_deadline_ns(const struct replica *r)
{
	const struct throttle *t = &raft_shard_of(r)->throttle;

	return t->gap_ns != 0 ? t->due_ns : UINT64_MAX;
}
