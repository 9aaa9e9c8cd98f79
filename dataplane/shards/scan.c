/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Walks the store for a SCAN request. The replica then sends the result.
 *
 * The walk advances in slices, so that it never delays other requests for long. If the first slice
 * does not complete the response, the request is parked, and each poll iteration runs one slice of
 * one parked request. A response may end at any position, so clients need not know about parking.
 */
#include "dataplane/shards/shards.h"

#include "dataplane/log/integrity.h"
#include "replication/core/hidden.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define SLICE_KEYS  512u /* about 10 us */
#define BATCH_KEYS  64u	 /* prefetched together */
#define VISIT_BYTES 128u /* checking this much of a value takes as long as visiting a key */
#define MS	    1000000ull
#define PARKED_NS   (5 * MS) /* well below the interval at which clients retransmit */
#define SLICES_MAX  4096u    /* per response, so that its 32-bit totals cannot overflow */

_Static_assert(SCAN_END == STORE_END, "the store's cursor is the protocol's");
_Static_assert(SLICES_MAX <= UINT32_MAX / SLICE_KEYS / KEY_BYTES_MAX, "total key bytes");

static bool matches(const struct wire_message *m, const struct entry *e)
{
	bool has_prefix = m->key_bytes == 0 || (e->key_bytes >= m->key_bytes &&
						key_index_same(e->blob, m->key, m->key_bytes));

	if (m->flags & WIRE_EXCEPT)
		return !has_prefix && hidden_prefix_bytes(e->blob, e->key_bytes) == 0;
	return has_prefix && ((m->flags & WIRE_HIDDEN) ||
			      hidden_prefix_bytes(e->blob, e->key_bytes) <= m->key_bytes);
}

/*
 * One checksum covers the value and the timestamp. A count reports neither, and reads the value
 * only for its metadata.
 */
static bool depends_on_value(const struct wire_message *m, const struct entry *e)
{
	return !(m->flags & WIRE_COUNT) || (e->flags & ENTRY_META);
}

/* Examines up to `max` keys and reduces *budget. Returns false if the response is full. */
static bool scan_batch(struct shards *s, struct scan_request *q, uint32_t max, uint32_t *budget)
{
	struct replica *r = s->base->replica[q->header.shard];
	struct entry *batch[BATCH_KEYS];
	uint32_t next = q->answer.place;
	uint32_t count = store_walk(s->store, q->header.shard, 0, &next, batch, max);

	*budget -= max_u32(count, (max + 3) / 4); /* skipping other shards also takes time */
	for (uint32_t i = 0; i < count; i++)
		__builtin_prefetch(batch[i]->blob);
	for (uint32_t i = 0; i < count; i++) {
		const struct entry *e = batch[i];
		bool overdue;

		if (!matches(&q->message, e)) {
			integrity_check_name(s->log, e); /* damage must not hide a key */
			continue;
		}
		if (depends_on_value(&q->message, e)) {
			integrity_check(s->log, e);
			*budget -= min_u32(*budget, e->value_bytes / VISIT_BYTES);
		} else {
			integrity_check_name(s->log, e);
		}
		overdue = (e->flags & ENTRY_META) &&
			  replica_left_ms(r, value_of_entry(e), s->base->now_ns) <= 0;
		if (!scan_add(&q->answer, e, store_index(s->store, e) + 1, overdue)) {
			q->answer.place = store_index(s->store, e);
			return false;
		}
	}
	q->answer.place = next;
	return true;
}

/* Runs one slice. Returns true if the response is ready. */
static bool scan_slice(struct shards *s, struct scan_request *q)
{
	uint32_t budget = s->base->config.scan_keys != 0 ? s->base->config.scan_keys : SLICE_KEYS;

	while (budget != 0)
		if (!scan_batch(s, q, min_u32(budget, BATCH_KEYS), &budget) ||
		    q->answer.place == SCAN_END)
			return true;
	return ++q->slices == SLICES_MAX || s->base->now_ns >= q->respond_ns;
}

/* If the cursor is invalid, or has become so while parked, the replica issues a new one. */
static void respond(struct shards *s, struct scan_request *q)
{
	struct event ev = {
		.kind = EVENT_REQUEST, .header = &q->header, .message = &q->message, .from = q->from
	};
	uint32_t place;

	if (replica_scan(s->base->replica[q->header.shard], &q->message, &place))
		ev.scan = &q->answer;
	s->scans.parked &= ~(1u << (q - s->scans.request));
	s->base->count.drop_no_room += !shards_step(s, q->header.shard, &ev);
}

static struct scan_request *find_parked(struct scans *scans, const struct wire_header *h,
					uint64_t id)
{
	for (uint32_t left = scans->parked; left != 0; left &= left - 1) {
		struct scan_request *q = &scans->request[__builtin_ctz(left)];

		if (q->header.session == h->session && q->header.shard == h->shard &&
		    q->message.id == id)
			return q;
	}
	return NULL;
}

void shards_scan(struct shards *s, const struct client_addr *from, const struct wire_header *h,
		 const struct wire_message *m)
{
	uint32_t headers = WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES;
	uint32_t slot = (uint32_t)__builtin_ctz(~s->scans.parked);
	uint64_t limit_ns = m->patience_ms != 0 ? m->patience_ms * MS / 4 : PARKED_NS;
	struct scan_request *q = find_parked(&s->scans, h, m->id);
	struct replica *r = s->base->replica[h->shard];

	s->base->extra.scan_requests++;
	if (q) { /* a retransmission: respond before the client fails over */
		respond(s, q);
		return;
	}
	q = &s->scans.request[slot];
	q->header = *h;
	q->from = *from;
	q->message = *m;
	q->message.key = q->prefix;
	q->message.value = NULL;
	if (m->key_bytes != 0)
		memcpy(q->prefix, m->key, m->key_bytes);
	q->respond_ns = s->base->now_ns + min_u64(limit_ns, PARKED_NS);
	q->slices = 0;
	scan_begin(&q->answer, m->flags, routes_client_bytes(s->tx, from->ip) - headers);
	q->answer.read_only = replica_view(r)->read_only;
	if (!replica_scan(r, m, &q->answer.place) || !replica_client(r, h->session).known ||
	    scan_slice(s, q) || slot == SCANS_PARKED_MAX)
		respond(s, q);
	else
		s->scans.parked |= 1u << slot;
}

void shards_resume_scan(struct shards *s)
{
	struct scans *scans = &s->scans;

	if (s->base->apart) {
		scans->parked = 0;
		return;
	}
	do
		scans->turn = (scans->turn + 1) % SCANS_PARKED_MAX;
	while (!(scans->parked >> scans->turn & 1));
	if (scan_slice(s, &scans->request[scans->turn]))
		respond(s, &scans->request[scans->turn]);
}
