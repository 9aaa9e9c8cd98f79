/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/pace.h"

#define SAMPLE_NS      100000000u /* a measurement of the rate ends after this time */
#define SAMPLE_RECORDS 1024u	  /* or this many records */
#define FREQUENT_NS    250000000u /* between stalls that count as failures */
#define ROUND_MIN      6u	  /* updates that justify a wait */
#define USELESS_MAX    6u	  /* one wait in about 64 intervals then tests the load again */

static uint64_t interval_max_ns(const struct pace *p)
{
	return max_u64(PACE_INTERVAL_NS, PACE_TIMES_MAX * p->usual_ns);
}

static void measure_rate(struct pace *p, uint64_t now_ns, uint32_t records)
{
	p->records += records;
	if (now_ns < p->sample_ns + SAMPLE_NS && p->records < SAMPLE_RECORDS)
		return;
	p->gap_ns = (now_ns - min_u64(now_ns, p->sample_ns)) / max_u32(p->records, 1);
	p->is_light = p->gap_ns > interval_max_ns(p) / PACE_FEW;
	p->sample_ns = now_ns;
	p->records = 0;
}

static void stalled(struct pace *p, uint64_t now_ns)
{
	uint64_t max_ns = interval_max_ns(p), longer_ns = p->pause_ns + p->pause_ns / 4;
	uint64_t apart_ns = now_ns - p->stalled_ns;

	if (apart_ns < PACE_APART_NS)
		return;
	p->stalled_ns = p->eased_ns = now_ns;
	if (now_ns < p->rest_ns || p->is_light || p->usual_ns < PACE_FAST_NS)
		return;
	p->failures = longer_ns >= max_ns && apart_ns < FREQUENT_NS ? p->failures + 1 : 0;
	if (apart_ns <= PACE_RECUR_NS)
		longer_ns = max_u64(longer_ns, max_u64(p->usual_ns, PACE_ROUND * p->gap_ns));
	p->pause_ns = min_u64(longer_ns, max_ns);
	if (p->failures == PACE_FAILURES_MAX) {
		p->pause_ns = 0;
		p->failures = 0;
		p->rest_ns = now_ns + PACE_REST_NS;
	}
}

static void ease(struct pace *p, uint64_t now_ns)
{
	if (now_ns < p->eased_ns + PACE_EASE_NS)
		return;
	p->eased_ns = now_ns;
	p->pause_ns -= (p->pause_ns + 63) / 64;
	/* An interval well below the write time has no effect. */
	if (p->pause_ns < p->usual_ns / 2)
		p->pause_ns = 0;
}

void pace_gather(struct pace *p, uint64_t now_ns, uint32_t updates)
{
	if (updates <= p->gathered)
		return;
	if (p->bursts++ == 0)
		p->first_ns = now_ns;
	p->last_ns = now_ns;
	p->gathered = updates;
}

/* If a small round stops growing early, its clients are all waiting for it. */
static bool wait_was_useful(const struct pace *p)
{
	const bool has_grown = p->bursts >= PACE_BURSTS && p->gathered >= ROUND_MIN;
	const bool grew_until_late = p->last_ns >= p->began_ns + p->pause_ns * 3 / 4;

	return has_grown && (p->gathered >= PACE_MANY || grew_until_late);
}

void pace_began(struct pace *p, uint64_t now_ns)
{
	bool has_waited = p->bursts != 0 && p->first_ns < min_u64(now_ns, pace_next_ns(p));

	if (has_waited && wait_was_useful(p)) {
		p->useless /= 2;
	} else if (has_waited) {
		p->useless = min_u32(p->useless + (p->gathered == 1 ? 2 : 1), USELESS_MAX);
		p->exempt_ns = now_ns + ((1u << p->useless) - 2) * p->pause_ns;
	}
	p->began_ns = now_ns;
	p->round = p->gathered;
	p->gathered = p->bursts = 0;
}

void pace_done(struct pace *p, uint64_t now_ns, uint64_t took_ns, uint32_t records)
{
	measure_rate(p, now_ns, records);
	if (p->usual_ns == 0)
		p->usual_ns = took_ns;
	if (took_ns >= PACE_STALL_NS && took_ns >= PACE_STALL_TIMES * p->usual_ns)
		stalled(p, now_ns);
	else
		ease(p, now_ns);
	/* Clamp the sample, so that a lasting slowdown moves the average but one stall does not. */
	p->usual_ns += min_u64(took_ns, 2 * p->usual_ns) / 16 - p->usual_ns / 16;
}
