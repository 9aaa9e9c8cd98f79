/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/pace.h"

static void stalled(struct pace *p, uint64_t now_ns)
{
	uint64_t max_ns = PACE_TIMES_MAX * p->usual_ns, longer_ns = p->pause_ns + p->pause_ns / 4;

	if (now_ns < p->stalled_ns + PACE_APART_NS)
		return;
	p->stalled_ns = p->eased_ns = now_ns;
	if (now_ns < p->rest_ns || p->records < PACE_FEW || p->usual_ns < PACE_FAST_NS)
		return;
	p->failures = longer_ns >= max_ns ? p->failures + 1 : 0;
	p->pause_ns = min_u64(max_u64(p->usual_ns, longer_ns), max_ns);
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

void pace_began(struct pace *p, uint64_t now_ns)
{
	if (p->skips != 0) {
		p->skips--;
	} else if (pace_pause_ns(p) != 0 && p->bursts >= PACE_BURSTS) {
		p->vain -= p->vain != 0;
	} else if (pace_pause_ns(p) != 0) {
		p->vain = min_u32(p->vain + 1, PACE_VAIN_MAX);
		p->skips = p->vain >= PACE_VAIN_MAX / 2 ? PACE_SKIPS : 0;
	}
	p->began_ns = now_ns;
	p->gathered = p->bursts = 0;
}

void pace_done(struct pace *p, uint64_t now_ns, uint64_t took_ns, uint32_t records)
{
	p->records = records;
	if (p->usual_ns == 0)
		p->usual_ns = took_ns;
	if (took_ns >= PACE_STALL_NS && took_ns >= PACE_STALL_TIMES * p->usual_ns)
		stalled(p, now_ns);
	else
		ease(p, now_ns);
	/* Clamp the sample, so that a lasting slowdown moves the average but one stall does not. */
	p->usual_ns += min_u64(took_ns, 2 * p->usual_ns) / 16 - p->usual_ns / 16;
}
