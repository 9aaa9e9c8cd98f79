/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/slow.h"

#include <stdio.h>

#include "mgmt/telemetry/display.h"

#define STARVED_PERMILLE 500u
#define WAKES		 2u /* wakeups of a node per write */

const char *slow_cause_name(enum slow_cause cause)
{
	static const char *const names[SLOW_CAUSES] = { "none", "disk", "link", "processor" };

	return names[cause];
}

/* `best` is the lowest latency among the other nodes, or UINT64_MAX if there are none. */
static bool exceeds(uint64_t us, uint64_t best)
{
	return us > SLOW_ALWAYS_US || (us > SLOW_FLOOR_US && us / SLOW_FACTOR > best);
}

static bool is_starved(const struct slow_measure *m, uint8_t node)
{
	uint64_t best = UINT64_MAX;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != node && m[n].reachable && m[n].wait_us != 0)
			best = min_u64(best, m[n].wait_us);
	return m[node].reachable && (m[node].late || m[node].wait_permille >= STARVED_PERMILLE ||
				     exceeds(WAKES * (uint64_t)m[node].wait_us,
					     best == UINT64_MAX ? best : WAKES * best));
}

static bool has_slow_disk(const struct slow_measure *m, uint8_t node)
{
	uint64_t best = UINT64_MAX;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != node && m[n].reachable && m[n].member && m[n].disk_us != 0)
			best = min_u64(best, m[n].disk_us);
	return exceeds(saturating_sub(m[node].disk_us, WAKES * (uint64_t)m[node].wait_us), best);
}

/* The round-trip time between two nodes minus their CPU waits, or 0 if unknown. */
static uint64_t link_us(const struct slow_measure *m, uint8_t a, uint8_t b)
{
	uint64_t there = m[a].rtt_us[b], back = m[b].rtt_us[a];
	uint64_t us = there != 0 && back != 0 ? min_u64(there, back) : there + back;

	if (a == b || us == 0 || !m[a].reachable || !m[b].reachable || is_starved(m, a) ||
	    is_starved(m, b))
		return 0;
	return max_u64(saturating_sub(us, WAKES * ((uint64_t)m[a].wait_us + m[b].wait_us)), 1);
}

/* Per-node bitmaps of the peers whose link has been measured, and of those that are slow. */
struct links {
	uint8_t known[NODES_MAX], slow[NODES_MAX];
};

static struct links links_of(const struct slow_measure *m)
{
	uint64_t us[NODES_MAX][NODES_MAX], best = UINT64_MAX;
	struct links l = { 0 };

	for (uint8_t a = 0; a < NODES_MAX; a++) {
		for (uint8_t b = 0; b < NODES_MAX; b++) {
			us[a][b] = link_us(m, a, b);
			best = us[a][b] != 0 ? min_u64(best, us[a][b]) : best;
		}
	}
	for (uint8_t a = 0; a < NODES_MAX; a++) {
		for (uint8_t b = 0; b < NODES_MAX; b++) {
			l.known[a] |= (uint8_t)((us[a][b] != 0) << b);
			l.slow[a] |= (uint8_t)(exceeds(us[a][b], best) << b);
		}
	}
	return l;
}

/* Whether the node has at least two measured links and all are slow. */
static bool all_slow(const struct links *l, uint8_t node)
{
	return l->slow[node] == l->known[node] && (l->slow[node] & (l->slow[node] - 1)) != 0;
}

/* Report each slow link once: at a node whose links are all slow, or else at its higher ID. */
static struct slow_finding slow_link(const struct slow_measure *m, const struct links *l,
				     uint8_t node)
{
	bool all = all_slow(l, node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (l->slow[node] >> n & 1 && (all || (n < node && !all_slow(l, n))))
			return (struct slow_finding) { SLOW_LINK, all ? SLOW_NO_PEER : n,
						       (uint32_t)link_us(m, node, n) };
	return (struct slow_finding) { SLOW_NONE, SLOW_NO_PEER, 0 };
}

static struct slow_finding find(const struct slow_measure *m, const struct links *l, uint8_t node)
{
	if (is_starved(m, node))
		return (struct slow_finding) { SLOW_PROCESSOR, SLOW_NO_PEER, m[node].wait_us };
	if (m[node].reachable && has_slow_disk(m, node))
		return (struct slow_finding) { SLOW_DISK, SLOW_NO_PEER, m[node].disk_us };
	return slow_link(m, l, node);
}

void slow_update(struct slow *s, const struct slow_measure m[NODES_MAX])
{
	struct links l = links_of(m);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct slow_finding f = find(m, &l, n);
		bool out = m[n].excluded && m[n].reachable,
		     reported = s->node[n].cause != SLOW_NONE;

		s->since[n].streak = f.cause == s->since[n].seen ? s->since[n].streak + 1 : 1;
		s->since[n].seen = f.cause;
		if (f.cause != SLOW_NONE &&
		    (s->since[n].streak >= SLOW_CONFIRM_SAMPLES || (out && !reported))) {
			s->node[n] = f;
			s->since[n].holds = SLOW_HOLD_SAMPLES;
		} else if (out && reported) {
			s->since[n].holds = SLOW_HOLD_SAMPLES;
		} else if (reported && --s->since[n].holds == 0) {
			s->node[n].cause = SLOW_NONE;
		}
	}
}

const char *slow_text(const struct slow_finding *f, const char *name, const char *other,
		      char out[128])
{
	char time[DISPLAY_BYTES];

	display_time(f->us, time);
	if (f->cause == SLOW_DISK)
		snprintf(out, 128, "the disk of %s is slow: %s per write", name, time);
	else if (f->cause == SLOW_LINK && f->other == SLOW_NO_PEER)
		snprintf(out, 128, "the links of %s are slow: %s round trip", name, time);
	else if (f->cause == SLOW_LINK)
		snprintf(out, 128, "the link between %s and %s is slow: %s round trip", other, name,
			 time);
	else
		snprintf(out, 128, "%s is starved of CPU time", name);
	return out;
}
