/* SPDX-License-Identifier: Apache-2.0 */
/* Walks the store for a SCAN request. The replica then sends the result. */
#include "dataplane/shards/shards.h"

#define SCAN_SLOTS 512u /* store slots examined per request, about 10 us */

_Static_assert(SCAN_END == STORE_END, "the store's cursor is the protocol's");

/* Builds the response from the request's cursor. Returns NULL if the replica would not send it. */
static const struct scan_answer *scan(struct shards *s, const struct wire_header *h,
				      const struct wire_message *m, uint32_t client_ip)
{
	uint32_t headers = WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES, budget = SCAN_SLOTS, place;
	struct replica *r = s->base->replica[h->shard];
	const struct entry *e;

	if (!replica_client(r, h->session).known || !replica_scan(r, m, &place))
		return NULL;
	scan_begin(&s->scan, m->flags, routes_client_bytes(s->tx, client_ip) - headers);
	do {
		e = store_next_key(s->store, h->shard, m->key, m->key_bytes, &place, &budget);
	} while (e && scan_add(&s->scan, e, place,
			       replica_left_ms(r, value_of_entry(e), s->base->now_ns) <= 0));
	if (!e)
		s->scan.place = place;
	return &s->scan;
}

void shards_scan(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		 const struct wire_message *m)
{
	struct event ev = {
		.kind = EVENT_REQUEST,
		.header = h,
		.message = m,
		.from = *from,
		.scan = scan(s, h, m, from->ip),
	};

	s->base->extra.scan_requests++;
	s->base->count.drop_no_room += !shards_step(s, h->shard, &ev);
}
