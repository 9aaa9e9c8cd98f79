/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads a key again when its TTL ends (W-EXPIRY). The read makes the node delete the key, so the
 * event does not wait for the background sweep. A read that comes early just finds a shorter TTL.
 */
#include <stdlib.h>

#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/time_units.h"

#define WAIT_MIN_NS	  (10 * NSEC_PER_MSEC)
#define WAIT_DOUBLINGS	  4u /* of WAIT_MIN_NS, for a key whose expiry is delayed */
#define TTL_EXACT_MS	  60000u
#define TTL_MAX_MS	  86400000u
#define TTL_EARLY_DIVISOR 64u

static void put(struct watch *w, uint32_t index, struct watch_key *k)
{
	w->timers[index] = k;
	k->timer = index + 1;
}

/* Moves the key from `index`, which is vacant, to its position in the heap. */
static void sift(struct watch *w, uint32_t index, struct watch_key *k)
{
	for (; index != 0 && k->due_ns < w->timers[(index - 1) / 2]->due_ns;
	     index = (index - 1) / 2)
		put(w, index, w->timers[(index - 1) / 2]);
	for (uint32_t child; (child = 2 * index + 1) < w->timer_count; index = child) {
		if (child + 1 < w->timer_count &&
		    w->timers[child + 1]->due_ns < w->timers[child]->due_ns)
			child++;
		if (w->timers[child]->due_ns >= k->due_ns)
			break;
		put(w, index, w->timers[child]);
	}
	put(w, index, k);
}

static void disarm(struct watch *w, struct watch_key *k)
{
	if (k->timer == 0)
		return;
	if (k->timer != w->timer_count--)
		sift(w, k->timer - 1, w->timers[w->timer_count]);
	k->timer = 0;
}

static bool grow(struct watch *w)
{
	uint32_t capacity = 2 * w->timer_capacity + 1;
	struct watch_key **timers = realloc(w->timers, capacity * sizeof(struct watch_key *));

	if (!timers)
		return false;
	w->timers = timers;
	w->timer_capacity = capacity;
	return true;
}

static void request_call(const struct watch *w)
{
	if (w->timer_count != 0)
		watch_call_at(w->client, w->timers[0]->due_ns);
}

void watch_expiry_set(struct watch *w, struct watch_key *k, uint64_t sent_ns, uint64_t ttl_ms)
{
	uint64_t soonest_ns = w->client->now_ns + (WAIT_MIN_NS << k->overdue);

	disarm(w, k);
	if (ttl_ms == 0)
		return;
	if (w->timer_count == w->timer_capacity && !grow(w)) {
		w->error = STATUS_BUSY;
		return;
	}
	/* The clocks drift apart during a long TTL, so measure its last part again. */
	if (ttl_ms > TTL_EXACT_MS)
		ttl_ms = min_u64(ttl_ms - ttl_ms / TTL_EARLY_DIVISOR, TTL_MAX_MS);
	k->due_ns = max_u64(sent_ns + ttl_ms * NSEC_PER_MSEC, soonest_ns);
	k->overdue =
		k->due_ns == soonest_ns ? (uint8_t)min_u32(k->overdue + 1u, WAIT_DOUBLINGS) : 0;
	sift(w, w->timer_count++, k);
	request_call(w);
}

void watch_expiry_run(struct watch *w)
{
	while (w->timer_count != 0 && w->timers[0]->due_ns <= w->client->now_ns) {
		watch_keys_mark_stale(w, w->timers[0]);
		disarm(w, w->timers[0]);
	}
	request_call(w);
}
