/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node that catches up keeps many FETCH requests in flight, and each makes its donor walk the
 * store. The donor queues them and serves a few per poll iteration, as background work. To the
 * protocol, the wait is a network delay.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_FETCH_QUEUE_H
#define CAIRN_DATAPLANE_SHARDS_FETCH_QUEUE_H

#include "replication/core/step.h"

#define FETCH_QUEUE_MAX	 256u /* a power of two */
#define FETCH_VISITS_MAX 256u /* after examining this many entries, a response ends */

struct fetch_queue {
	uint32_t head, tail; /* free running */
	struct queued_fetch {
		struct wire_header header;
		struct wire_message message; /* has neither key nor value */
	} list[FETCH_QUEUE_MAX];
};

struct shards;

static inline bool fetch_queue_is_empty(const struct fetch_queue *q)
{
	return q->head == q->tail;
}

/* If the queue is full, the request is dropped and its sender retransmits it. */
void fetch_queue_add(struct shards *s, const struct wire_header *h, const struct wire_message *m);

/* Returns whether a request waits and the log has the space that a step requires. */
bool fetch_queue_is_due(const struct shards *s);

/* Serves requests until they have used the budget, which is in keys (background.h). */
void fetch_queue_serve(struct shards *s, uint32_t budget);

#endif
