/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/timeline.h"

#define NONE INT64_MAX

const char *timeline_cause_name(enum timeline_cause cause)
{
	static const char *const names[] = {
		"queue", "disk", "link", "processor", "peer", "silent"
	};

	return names[cause];
}

/* Like span_at, but returns `never` if the step did not occur. */
static int64_t when(const struct span *s, enum span_what what, uint8_t peer, int64_t never)
{
	int64_t us = span_at(s, what, peer);

	return us < 0 ? never : us;
}

/* ---- alignment ------------------------------------------------------------------------------- */

/* The minimum one-way frame delay, including the offset between the spans' clocks, or NONE. */
static int64_t min_delay(const struct span *const *at, uint8_t from, uint8_t to)
{
	int64_t least = NONE;

	for (enum span_what left = SPAN_PASSED; left <= SPAN_COMMIT_SENT; left += 2) {
		int64_t sent = span_at(at[from], left, to),
			received = span_at(at[to], left + 1, from);

		if (sent >= 0 && received >= 0)
			least = min_i64(least, received - sent);
	}
	return least;
}

/* Given this node's start offset, derive those of the nodes that it sent frames to. */
static void align_peers(const struct span *const *at, uint8_t node, int64_t begin[NODES_MAX])
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		int64_t outbound = at[n] ? min_delay(at, node, n) : NONE, back;

		if (outbound == NONE || begin[n] != NONE)
			continue;
		back = min_delay(at, n, node);
		begin[n] = begin[node] + (back == NONE ? -outbound : (back - outbound) / 2);
	}
}

static void insert(struct timeline *t, struct timeline_step step)
{
	uint32_t i = t->step_count++;

	for (; i > 0 && t->step[i - 1].us > step.us; i--)
		t->step[i] = t->step[i - 1];
	t->step[i] = step;
}

static void merge_steps(const struct span *const *at, uint8_t origin, struct timeline *t)
{
	int64_t begin[NODES_MAX];

	for (uint8_t n = 0; n < NODES_MAX; n++)
		begin[n] = n == origin ? 0 : NONE;
	for (uint32_t i = 0; i < 2 * NODES_MAX; i++) { /* two passes reach nodes through a leader */
		uint8_t n = (uint8_t)((origin + i) % NODES_MAX);

		if (begin[n] != NONE)
			align_peers(at, n, begin);
	}
	for (uint8_t i = 0; i < NODES_MAX; i++) {
		uint8_t n = (uint8_t)((origin + i) % NODES_MAX);

		for (uint32_t k = 0; begin[n] != NONE && k < at[n]->step_count; k++)
			insert(t,
			       (struct timeline_step) { begin[n] + at[n]->step[k].us, n,
							at[n]->step[k].what, at[n]->step[k].peer });
	}
}

/* ---- the cause ------------------------------------------------------------------------------- */

struct search {
	const struct span *const *at;
	struct timeline *best;
};

static void offer(struct search *s, enum timeline_cause cause, uint8_t node, uint8_t other,
		  int64_t us)
{
	if (us <= s->best->us)
		return;
	s->best->cause = cause;
	s->best->node = node;
	s->best->other = other;
	s->best->us = us;
}

/* Consider one segment of the path. CPU wait at either end is attributed to the CPU instead. */
static void consider(struct search *s, enum timeline_cause cause, uint8_t node, uint8_t other,
		     int64_t us)
{
	const uint8_t ends[] = { node, other };
	int64_t left = us;

	for (uint32_t i = 0; i < ARRAY_LEN(ends); i++) {
		int64_t waited =
			ends[i] != SPAN_NO_PEER && s->at[ends[i]] ? s->at[ends[i]]->waited_us : 0;

		offer(s, TIMELINE_PROCESSOR, ends[i], SPAN_NO_PEER, min_i64(waited, us));
		left -= waited;
	}
	offer(s, cause, node, other, left);
}

/* Break down the `us` that the sender waited for this peer's acknowledgement. */
static void consider_peer(struct search *s, uint8_t sender, uint8_t peer, int64_t us)
{
	const struct span *p = s->at[peer];
	int64_t received = p ? span_at(p, SPAN_RECEIVED, sender) : -1, inside, disk, logged;

	if (received < 0) {
		bool answers = span_at(s->at[sender], SPAN_ACKED, peer) >= 0;

		consider(s, answers ? TIMELINE_PEER : TIMELINE_SILENT, peer, sender, us);
		return;
	}
	inside = min_i64(when(p, SPAN_ACK_SENT, sender, received + us) - received, us);
	logged = when(p, SPAN_LOGGED, SPAN_NO_PEER, received + inside);
	disk = min_i64(when(p, SPAN_DURABLE, SPAN_NO_PEER, NONE), received + inside) - logged;
	consider(s, TIMELINE_DISK, peer, SPAN_NO_PEER, disk);
	consider(s, TIMELINE_QUEUE, peer, SPAN_NO_PEER, inside - max_i64(disk, 0));
	consider(s, TIMELINE_LINK, peer, sender, us - inside);
}

/* When the sender knew the update to be durable on `node`, or -1 if it was not sent there. */
static int64_t durable_at(const struct span *span, uint8_t sender, uint8_t node)
{
	if (node == sender)
		return span_at(span, SPAN_LOGGED, SPAN_NO_PEER) < 0
			       ? -1
			       : when(span, SPAN_DURABLE, SPAN_NO_PEER, NONE);
	return span_at(span, SPAN_SENT, node) < 0 ? -1 : when(span, SPAN_ACKED, node, NONE);
}

/*
 * Break down the coordinator's time between `begin` and `end`. The last node to become durable
 * before the commit is normally the bottleneck. If the commit came much later, the coordinator was
 * waiting for a node that it eventually gave up on.
 */
static void consider_sender(struct search *s, uint8_t sender, int64_t begin, int64_t end)
{
	const struct span *span = s->at[sender];
	int64_t start = min_i64(when(span, SPAN_LOGGED, SPAN_NO_PEER, end),
				when(span, SPAN_SENT, SPAN_NO_PEER, end));
	int64_t commit = min_i64(when(span, SPAN_COMMIT_SENT, SPAN_NO_PEER, end), end),
		last = start;
	uint8_t decides = SPAN_NO_PEER, missing = SPAN_NO_PEER;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		int64_t us = durable_at(span, sender, n);

		if (us > commit && (missing == SPAN_NO_PEER || n == sender))
			missing = n;
		if (us >= last && us <= commit) {
			last = us;
			decides = n;
		}
	}
	if (missing != SPAN_NO_PEER && commit - last > last - start) {
		decides = missing;
		last = commit;
	}
	consider(s, TIMELINE_QUEUE, sender, SPAN_NO_PEER, start - begin + end - last);
	if (decides == sender)
		consider(s, TIMELINE_DISK, sender, SPAN_NO_PEER, last - start);
	else if (decides != SPAN_NO_PEER)
		consider_peer(s, sender, decides, last - when(span, SPAN_SENT, decides, start));
}

/* Break down a request that was forwarded to the Raft leader. */
static void consider_leader(struct search *s, uint8_t origin, const struct span_step *passed)
{
	const struct span *own = s->at[origin], *leader = s->at[passed->peer];
	int64_t received = min_i64(when(own, SPAN_COMMIT_CAME, passed->peer, own->us), own->us);
	int64_t taken = leader ? span_at(leader, SPAN_TAKEN, origin) : -1, commit_sent;
	int64_t away = received - passed->us, durable = span_at(own, SPAN_DURABLE, SPAN_NO_PEER);

	consider(s, TIMELINE_QUEUE, origin, SPAN_NO_PEER, passed->us);
	consider(s, durable > received && durable <= own->us ? TIMELINE_DISK : TIMELINE_QUEUE,
		 origin, SPAN_NO_PEER, own->us - received);
	if (taken < 0) {
		bool answers = span_at(own, SPAN_RECEIVED, passed->peer) >= 0;

		consider(s, answers ? TIMELINE_PEER : TIMELINE_SILENT, passed->peer, origin, away);
		return;
	}
	commit_sent = min_i64(when(leader, SPAN_COMMIT_SENT, origin, NONE), taken + away);
	consider(s, TIMELINE_LINK, origin, passed->peer, away - (commit_sent - taken));
	consider_sender(s, passed->peer, taken, commit_sent);
}

/* Refine the cause with slow-node findings, which cover paused processes and missing spans. */
static void explain(struct timeline *t, const enum slow_cause *slow)
{
	if (t->cause == TIMELINE_LINK && slow[t->other] != SLOW_NONE &&
	    slow[t->node] == SLOW_NONE) {
		uint8_t node = t->node;

		t->node = t->other;
		t->other = node;
	}
	if (slow[t->node] == SLOW_PROCESSOR && t->cause != TIMELINE_SILENT)
		t->cause = TIMELINE_PROCESSOR;
	else if (t->cause == TIMELINE_PEER && slow[t->node] != SLOW_NONE)
		t->cause = slow[t->node] == SLOW_DISK ? TIMELINE_DISK : TIMELINE_LINK;
}

void timeline_make(const struct span *const at[NODES_MAX], uint8_t origin,
		   const enum slow_cause slow[NODES_MAX], struct timeline *ret_line)
{
	const struct span *own = at[origin];
	const struct span_step *passed = NULL;
	struct search s = { at, ret_line };

	*ret_line = (struct timeline) { .cause = TIMELINE_QUEUE,
					.node = origin,
					.other = SPAN_NO_PEER };
	merge_steps(at, origin, ret_line);
	for (uint32_t i = 0; i < own->step_count; i++)
		if (own->step[i].what == SPAN_PASSED)
			passed = &own->step[i];
	if (!passed && span_at(own, SPAN_LOGGED, SPAN_NO_PEER) < 0 &&
	    span_at(own, SPAN_ANSWERED, SPAN_NO_PEER) < 0)
		offer(&s, TIMELINE_SILENT, origin, SPAN_NO_PEER, own->us); /* possibly dropped */
	else if (passed && span_at(own, SPAN_SENT, SPAN_NO_PEER) < 0)
		consider_leader(&s, origin, passed);
	else
		consider_sender(&s, origin, 0, own->us);
	explain(ret_line, slow);
}
