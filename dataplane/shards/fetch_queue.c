/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/shards.h"

#define VISITS_PER_KEY 4u /* a walk reads adjacent entries, so a visit is cheap */

void fetch_queue_add(struct shards *s, const struct wire_header *h, const struct wire_message *m)
{
	struct fetch_queue *q = &s->fetches;

	if (q->tail - q->head == FETCH_QUEUE_MAX) {
		s->base->count.drop_no_room++;
		return;
	}
	q->list[q->tail++ % FETCH_QUEUE_MAX] = (struct queued_fetch) { *h, *m };
}

bool fetch_queue_is_due(const struct shards *s)
{
	return !fetch_queue_is_empty(&s->fetches) &&
	       (s->base->failed || wal_batches_fit(s->wal, ACTIONS_MAX + s->log->reserve));
}

void fetch_queue_serve(struct shards *s, uint32_t budget)
{
	struct fetch_queue *q = &s->fetches;
	uint64_t end = s->walk_visits + (uint64_t)budget * VISITS_PER_KEY;

	while (s->walk_visits < end && fetch_queue_is_due(s)) {
		const struct queued_fetch *f = &q->list[q->head++ % FETCH_QUEUE_MAX];

		s->walk_visits += WALK_MAX; /* for the response */
		if (!s->base->apart &&
		    !deliver_peer(s, &f->header, &(struct keyed_message) { .m = f->message }))
			s->base->count.drop_no_room++;
	}
}
