/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/congestion.h"

#define FOREIGN_STRIKES 6u /* at the smallest window, after which the delay is not the sender's */

static void shrink(struct congestion *c, const struct congestion_terms *terms, uint32_t divisor,
		   uint64_t now_ns)
{
	c->window = congestion_limit(c->window, terms->window_max) / divisor;
	c->window = max_u32(c->window, terms->window_min);
	c->strikes = 0;
	c->round_ns = now_ns + (c->rtt_ns - c->base_ns) / 2; /* the queue needs time to drain */
}

static void grow(struct congestion *c, const struct congestion_terms *terms, bool is_empty)
{
	c->strikes = 0;
	if (c->window != 0)
		c->window += 1 + c->window / (is_empty ? 4 : 16);
	if (c->window >= terms->window_max)
		c->window = 0;
}

void congestion_sample(struct congestion *c, const struct congestion_terms *terms, uint64_t sent_ns,
		       uint64_t now_ns)
{
	uint64_t sample_ns = max_u64(now_ns - sent_ns, 1), queued_ns, target_ns;

	if (c->base_ns == 0)
		c->base_ns = c->sample_ns = sample_ns;
	c->rtt_ns = min_u64(c->sample_ns, sample_ns);
	c->base_ns = min_u64(c->base_ns, sample_ns);
	c->sample_ns = sample_ns;
	if (sent_ns < c->round_ns)
		return;
	c->round_ns = now_ns;
	queued_ns = c->rtt_ns - c->base_ns;
	target_ns = terms->queue_ns + c->base_ns / 4;
	if (queued_ns > target_ns && c->window == terms->window_min) {
		/* The route has changed, or other traffic fills the queue. */
		if (++c->strikes >= FOREIGN_STRIKES)
			c->base_ns = c->rtt_ns;
	} else if (queued_ns > target_ns || terms->must_drain) {
		shrink(c, terms, queued_ns > 3 * target_ns ? 4 : 2, now_ns);
	} else if (sample_ns - c->base_ns <= target_ns) {
		grow(c, terms, sample_ns - c->base_ns < target_ns / 4);
	}
}

void congestion_lose(struct congestion *c, const struct congestion_terms *terms, uint64_t sent_ns,
		     uint64_t now_ns)
{
	if (c->rtt_ns <= terms->queue_ns || sent_ns < c->loss_ns || c->window == terms->window_min)
		return;
	c->loss_ns = now_ns;
	shrink(c, terms, 2, now_ns);
}

struct congestion_path congestion_worst(const struct congestion_path *paths, uint32_t nodes)
{
	struct congestion_path worst = { 0 };

	for (; nodes != 0; nodes &= nodes - 1) {
		const struct congestion_path *path = &paths[__builtin_ctz(nodes)];

		if (path->window != 0)
			worst.window = (uint16_t)congestion_limit(worst.window, path->window);
		worst.rtt_ms = (uint16_t)max_u32(worst.rtt_ms, path->rtt_ms);
	}
	return worst;
}
