/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node's picture of the others, from their reports, which go to all, so that a new leader need
 * not begin to look: who is alive, who cannot hear whom, whose acknowledgements are awaited, who is
 * slow; each since when. A node that comes back must have been well for a while (hold-down), which
 * doubles every time that it is left out in a row. This decides who can stay in the view. Who had
 * better lead a shard is decided there, from the shard's own messages (raft_shard/connectivity.c).
 */
#include "replication/core/since.h"
#include "replication/membership/membership_priv.h"
#include "replication/membership/stall.h"

/* Patience grows by how long nodes stand still, but not beyond so many times the timers. */
#define PAUSE_TIMES   3u
#define IN_VAIN_TIMES 4u /* a hold-down is as long as so many copies that were of no use */

#define WINDOW_MIN 1u /* as in struct congestion_path; up to 64 shards share the link */
#define WINDOW_MAX 512u
#define RTT_MS_MAX 150u

#define JOIN_QUEUES 4u /* a catch-up may overshoot the target queue by this factor */

uint64_t membership_pause_ns(const struct membership *m)
{
	return m->pause_ns;
}

/* pardoned_ns: nobody is dead or slow for so much. */
static uint64_t pardoned_ns(const struct membership *m)
{
	return min_u64(m->pause_ns, PAUSE_TIMES * m->config.detect_ns);
}

/*
 * Who copies has more to do than later as a member, and serves nobody yet: if it went because a
 * limit holds it back meanwhile it might never get in.
 */
uint64_t watch_patience_ns(const struct membership *m, uint8_t node)
{
	if (membership_has(m->agreed.shadows, node))
		return (1 + PAUSE_TIMES) * m->config.detect_ns;
	return m->config.detect_ns + pardoned_ns(m);
}

/*
 * What was silent while this node did not run may just not have been read yet. What was silent
 * before is so still: who stands still again and again would never take anybody for dead.
 */
void watch_was_away(struct membership *m, uint64_t ns)
{
	m->awake_ns += ns;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		m->peer[n].heard_ns += m->peer[n].heard_ns != 0 ? ns : 0;
}

uint64_t watch_silent_ns(const struct membership *m, uint8_t node)
{
	return m->now_ns - max_u64(m->peer[node].heard_ns, m->awake_ns);
}

bool watch_alive(const struct membership *m, uint8_t node)
{
	if (node == m->config.node)
		return true;
	return m->peer[node].heard_ns != 0 &&
	       watch_silent_ns(m, node) <= watch_patience_ns(m, node) + cadence_grace_ns(m, node) &&
	       m->peer[node].incarnation > m->peer_down[node];
}

bool watch_is_down(const struct membership *m, uint8_t node)
{
	return m->peer_down[node] != 0 && m->peer[node].incarnation <= m->peer_down[node];
}

uint8_t watch_running(const struct membership *m)
{
	uint8_t alive = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		alive |= watch_alive(m, n) ? membership_bit(n) : 0;
	return alive;
}

bool watch_hears_majority(const struct membership *m)
{
	return raft_conf_quorum(raft_conf(m->raft), watch_running(m));
}

uint8_t membership_leader(const struct membership *m)
{
	uint8_t leader = raft_leader(m->raft);

	for (uint8_t n = 0; n < NODES_MAX && leader >= NODES_MAX; n++) {
		uint8_t follows = m->last[n].follows;
		/* A peer may not know yet that this node has stepped down. */
		bool is_other_node = follows != 0 && follows != m->config.node + 1;

		if (n != m->config.node && is_other_node && watch_alive(m, n))
			leader = (uint8_t)(follows - 1);
	}
	return leader;
}

bool watch_has_down_member(const struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(membership_write_set(&m->agreed), n) && watch_is_down(m, n))
			return true;
	return false;
}

/* ---- slow ------------------------------------------------------------------------------------ */

/* middle: sorts them; of an even count there are two. */
static uint64_t middle(uint64_t *list, uint32_t count, bool higher)
{
	for (uint32_t i = 1; i < count; i++) {
		uint64_t value = list[i];
		uint32_t at = i;

		for (; at > 0 && list[at - 1] > value; at--)
			list[at] = list[at - 1];
		list[at] = value;
	}
	return list[(higher ? count : count - 1) / 2];
}

/* see_disk: what a node says of its disks rises again and again with writes, and falls without. */
static void see_disk(const struct membership *m, struct membership_watch *w, uint64_t disk_ns)
{
	if (disk_ns > w->disk_ns) {
		w->write_ns = disk_ns;
		w->wrote_ns = m->now_ns;
	}
	w->disk_ns = disk_ns;
}

/* disk_ns: of its durable writes; 0: there were none lately, and it holds up nobody. */
static uint64_t disk_ns(const struct membership *m, uint8_t node)
{
	const struct membership_watch *w = &m->watch[node];
	/* The slowest say something new most seldom. */
	uint64_t lately_ns = max_u64(m->config.slow_ns / 2, 2 * w->disk_ns);

	return m->now_ns - w->wrote_ns <= lately_ns ? w->disk_ns : 0;
}

/* median_disk_ns: of the others', when they last wrote. */
static uint64_t median_disk_ns(const struct membership *m, uint8_t except)
{
	uint64_t list[NODES_MAX];
	uint32_t count = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != except && membership_has(m->agreed.members, n) && watch_alive(m, n))
			list[count++] = m->watch[n].write_ns;
	return count == 0 ? UINT64_MAX : middle(list, count, false);
}

/*
 * usual_pause_ns: of all nodes: a single one that stands still changes nothing, nor does what a
 * dead one said last.
 */
static uint64_t usual_pause_ns(const struct membership *m)
{
	uint64_t list[NODES_MAX];
	uint32_t count = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->agreed.node[n].want != WANT_NONE && m->peer[n].usage.known)
			list[count++] =
				watch_alive(m, n) ? stall_longest_ns(m->peer[n].usage.late) : 0;
	return count == 0 ? 0 : middle(list, count, false);
}

/*
 * looks_late: it stands still for half of the time or more, and most of the others do not. Where
 * they do, too, nobody goes for that: without it they would be no faster.
 * A limit that lets it run now and then makes the share go up and
 * down: whoever was late is so until it is clearly less.
 */
static bool looks_late(const struct membership *m, uint8_t node)
{
	uint32_t least = m->watch[node].late ? STALL_HIGH - 2 : STALL_HIGH;
	uint64_t list[NODES_MAX];
	uint32_t count = 0;

	if (stall_share(m->peer[node].usage.late) < least)
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_usage *u = &m->peer[n].usage;

		if (n != node && membership_has(m->agreed.members, n) && watch_alive(m, n))
			list[count++] = stall_share(u->late);
	}
	return count != 0 && middle(list, count, true) <= STALL_LOW;
}

/* pair_rtt_us: the better of what the two say about the way between them; 0: not known. */
static uint32_t pair_rtt_us(const struct membership *m, uint8_t a, uint8_t b)
{
	uint32_t one = m->last[a].rtt_us[b];
	uint32_t other = m->last[b].rtt_us[a];

	if (one == 0 || other == 0)
		return one + other;
	return one < other ? one : other;
}

/*
 * best_rtt_ns: the shortest way between this node and another member or witness, or among all but
 * this one. Of two members a witness tells which one is slow.
 */
static uint64_t best_rtt_ns(const struct membership *m, uint8_t node, bool among_others)
{
	uint8_t set = m->agreed.members | membership_bit(node);
	uint64_t best = UINT64_MAX;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->agreed.node[n].want == WANT_WITNESS)
			set |= membership_bit(n);

	for (uint8_t a = 0; a < NODES_MAX; a++) {
		for (uint8_t b = 0; b < a; b++) {
			uint64_t rtt_us = pair_rtt_us(m, a, b);
			bool of_node = a == node || b == node;

			if (!membership_has(set, a) || !membership_has(set, b) || rtt_us == 0 ||
			    of_node == among_others || !watch_alive(m, a) || !watch_alive(m, b))
				continue;
			best = min_u64(best, rtt_us * 1000u);
		}
	}
	return best;
}

static bool exceeds(const struct membership *m, uint64_t ns, uint64_t others_ns)
{
	return ns != UINT64_MAX && others_ns != UINT64_MAX &&
	       ns > m->config.slow_floor_ns + pardoned_ns(m) &&
	       ns / m->config.slow_factor > others_ns;
}

/* Whether the cluster needs this node to accept writes, or to store them on a second member. */
static bool is_needed(const struct membership *m, uint8_t node)
{
	uint32_t members = raft_bits(m->agreed.members);
	bool is_learner = m->agreed.node[node].flags & MEMBER_LEARNER;

	if (membership_has(m->agreed.members, node))
		return false;
	return members < m->agreed.copies_min ||
	       (members < MEMBERSHIP_REDUNDANT_COPIES && !is_learner);
}

/* A node that is catching up fills its own link, so the queue that it may cause does not count. */
static bool has_slow_link(const struct membership *m, uint8_t node)
{
	uint64_t rtt_ns = best_rtt_ns(m, node, false);

	if (rtt_ns != UINT64_MAX && membership_has(m->agreed.shadows, node) &&
	    !m->peer[node].joined)
		rtt_ns -= min_u64(rtt_ns, JOIN_QUEUES * m->config.queue_ns);
	return exceeds(m, rtt_ns, best_rtt_ns(m, node, true));
}

/* looks_slow: now; against whoever can be compared with it. */
static bool looks_slow(const struct membership *m, uint8_t node)
{
	if (m->config.slow_factor == 0 || !watch_alive(m, node) || is_needed(m, node))
		return false;
	/*
	 * Its writes and answers wait for its processor, too: see watch_patience_ns. A learner that
	 * has copied everything would hold up the others for ever.
	 */
	if (membership_has(m->agreed.shadows, node) && !m->peer[node].joined &&
	    stall_share(m->peer[node].usage.late) > STALL_LOW)
		return false;
	return m->watch[node].late || exceeds(m, disk_ns(m, node), median_disk_ns(m, node)) ||
	       has_slow_link(m, node);
}

bool watch_is_slow(const struct membership *m, uint8_t node)
{
	return membership_has(membership_stalled_disks(m), node) ||
	       since_lasts(m->watch[node].slow_ns, m->config.slow_ns, m->now_ns);
}

bool watch_is_late(const struct membership *m, uint8_t node)
{
	return watch_is_slow(m, node) && m->watch[node].late;
}

void watch_tell_slow(struct membership *m, uint8_t node)
{
	if (membership_has(membership_stalled_disks(m), node))
		membership_note(m, NOTE_DISK_STALLED, node, m->last[node].disk_wait_us * 1000ull);
	else if (m->watch[node].late)
		membership_note(m, NOTE_LATE, node,
				stall_share(m->peer[node].usage.late) * 1000u / 16u);
	else if (exceeds(m, disk_ns(m, node), median_disk_ns(m, node)))
		membership_note(m, NOTE_SLOW_DISK, node, disk_ns(m, node));
	else
		membership_note(m, NOTE_SLOW_LINK, node, best_rtt_ns(m, node, false));
}

bool watch_is_hung(const struct membership *m, uint8_t node)
{
	return since_lasts(m->watch[node].hung_ns, watch_patience_ns(m, node), m->now_ns);
}

/* ---- congestion ------------------------------------------------------------------------------ */

/* Before a node is excluded for a slow link, the senders rule out that the queue is their own. */
static bool must_drain(const struct membership *m, uint8_t node)
{
	return since_lasts(m->watch[node].slow_ns, m->config.slow_ns / 4, m->now_ns) &&
	       !watch_is_slow(m, node) && has_slow_link(m, node);
}

void watch_measure(struct membership *m, uint8_t node, uint64_t sent_ns)
{
	const struct congestion_terms terms = { m->config.queue_ns, WINDOW_MIN, WINDOW_MAX,
						must_drain(m, node) ||
							must_drain(m, m->config.node) };
	struct congestion *c = &m->congestion[node];
	struct membership_peer *p = &m->peer[node];
	uint64_t rtt_ns = m->now_ns - sent_ns;

	p->rtt_ns = p->rtt_ns == 0 ? rtt_ns : (7u * p->rtt_ns + rtt_ns) / 8u;
	if (terms.queue_ns == 0)
		return;
	congestion_sample(c, &terms, sent_ns, m->now_ns);
	m->paths[node] = (struct congestion_path) {
		.window = (uint16_t)c->window,
		.base_ms = (uint16_t)min_u64(c->base_ns / 1000000, RTT_MS_MAX),
		.rtt_ms = (uint16_t)min_u64(c->rtt_ns / 1000000, RTT_MS_MAX),
	};
}

const struct congestion_path *membership_paths(const struct membership *m)
{
	return m->paths;
}

/* ---- who cannot reach whom ------------------------------------------------------------------- */

/* apart: by its own words, `a` does not hear `b`; both are alive as far as the leader can tell. */
static bool apart(const struct membership *m, uint8_t a, uint8_t b)
{
	return watch_alive(m, a) && watch_alive(m, b) && !membership_has(m->last[a].seen, b);
}

static bool disconnected(const struct membership *m, uint8_t a, uint8_t b)
{
	const struct membership_watch *one = &m->watch[a];
	const struct membership_watch *other = &m->watch[b];

	return since_lasts(one->apart_ns[b], watch_patience_ns(m, b), m->now_ns) ||
	       since_lasts(other->apart_ns[a], watch_patience_ns(m, a), m->now_ns) ||
	       since_lasts(one->stuck_ns[b], m->config.slow_ns, m->now_ns) ||
	       since_lasts(other->stuck_ns[a], m->config.slow_ns, m->now_ns);
}

/*
 * faults: how many others it is disconnected from; of as many, it is rather the one that is waited
 * for.
 */
static uint32_t faults(const struct membership *m, uint8_t node, uint8_t others)
{
	uint32_t sum = 0;

	for (uint8_t i = 0; i < NODES_MAX; i++) {
		if (i == node || !membership_has(others, i) || !disconnected(m, node, i))
			continue;
		sum += NODES_MAX;
		sum += since_lasts(m->watch[i].stuck_ns[node], m->config.slow_ns, m->now_ns);
	}
	return sum;
}

/*
 * watch_worst_connected: as long as two of the set are disconnected, the one with most faults goes;
 * of equals one that is not the leader, then the one with the highest number: every leader would
 * decide alike.
 */
uint8_t watch_worst_connected(struct membership *m, uint8_t set)
{
	uint8_t victims = 0;

	for (;;) {
		uint8_t left = set & (uint8_t)~victims;
		uint32_t most = 0;
		uint8_t worst = 0;

		for (uint8_t n = 0; n < NODES_MAX; n++) {
			uint32_t sum = membership_has(left, n) ? faults(m, n, left) : 0;
			bool spared = n == m->config.node && sum == most;

			if (sum == 0 || sum < most || spared)
				continue;
			most = sum;
			worst = n;
		}
		if (most == 0)
			return victims;
		victims |= membership_bit(worst);
	}
}

/* ---- coming back ----------------------------------------------------------------------------- */

/* connected: it and all members that live hear each other. */
static bool connected(const struct membership *m, uint8_t node)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == node || !membership_has(m->agreed.members, n) || !watch_alive(m, n))
			continue;
		if (!membership_has(m->last[n].seen, node) ||
		    !membership_has(m->last[node].seen, n))
			return false;
	}
	return true;
}

static bool is_well(const struct membership *m, uint8_t node)
{
	const struct membership_peer *p = &m->peer[node];

	return watch_alive(m, node) && p->progress && !p->failed && connected(m, node) &&
	       m->watch[node].slow_ns == 0 && !watch_is_slow(m, node);
}

/*
 * Who copies holds up the others, too. If that is in vain again and again it does so for a fifth of
 * the time at most.
 */
uint64_t watch_holddown_ns(const struct membership *m, uint8_t node)
{
	uint32_t times = m->agreed.node[node].evictions;
	uint32_t shift = (uint32_t)min_u64(times > 0 ? times - 1 : 0, EVICTIONS_SHIFT_MAX);
	uint64_t again_ns = times > 1 ? IN_VAIN_TIMES * m->watch[node].in_vain_ns : 0;

	return max_u64(m->config.holddown_ns << shift, again_ns);
}

static uint64_t holddown_ns(const struct membership *m, uint8_t node)
{
	if (!(m->agreed.node[node].flags & MEMBER_LEFT_OUT))
		return 2 * m->config.heartbeat_ns;
	if (is_needed(m, node))
		return 2 * m->config.heartbeat_ns;
	return watch_holddown_ns(m, node);
}

bool watch_may_return(struct membership *m, uint8_t node)
{
	const struct membership_watch *w = &m->watch[node];
	uint64_t hold_ns = holddown_ns(m, node);

	/* A leader that has not seen it left out counts from when it began to lead. */
	uint64_t out_ns = w->left_out_ns != 0 ? w->left_out_ns : m->lead_ns;

	if ((m->agreed.node[node].flags & MEMBER_LEFT_OUT) && m->now_ns - out_ns < hold_ns)
		return false;
	return since_lasts(w->well_ns, min_u64(hold_ns, m->config.holddown_ns), m->now_ns);
}

/* ---- looking --------------------------------------------------------------------------------- */

static void look_at(struct membership *m, uint8_t node)
{
	struct membership_watch *w = &m->watch[node];

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool both = n != node && membership_has(membership_write_set(&m->agreed), n) &&
			    membership_has(membership_write_set(&m->agreed), node);
		bool stuck = membership_has(m->last[node].stuck, n) && watch_alive(m, node);

		since_note(&w->apart_ns[n], both && apart(m, node, n), m->now_ns);
		since_note(&w->stuck_ns[n], both && stuck, m->now_ns);
	}
	if (!watch_alive(m, node))
		m->paths[node] = (struct congestion_path) { 0 };
	see_disk(m, w, m->peer[node].disk_ns);
	w->late = looks_late(m, node);
	since_note(&w->slow_ns, looks_slow(m, node), m->now_ns);
	since_note(&w->hung_ns, watch_alive(m, node) && !m->peer[node].progress, m->now_ns);
	since_note(&w->well_ns, is_well(m, node), m->now_ns);
	m->peer[node].slow = w->slow_ns != 0;
	m->peer[node].holddown_ns = 0;
	if (m->agreed.node[node].flags & MEMBER_LEFT_OUT)
		m->peer[node].holddown_ns =
			(w->left_out_ns != 0 ? w->left_out_ns : m->lead_ns) + holddown_ns(m, node);
}

void watch_look(struct membership *m)
{
	m->pause_ns = usual_pause_ns(m);
	raft_set_patience(m->raft, m->pause_ns);
	raft_set_stalled_disks(m->raft, membership_stalled_disks(m));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->agreed.node[n].want != WANT_NONE)
			look_at(m, n);
}
