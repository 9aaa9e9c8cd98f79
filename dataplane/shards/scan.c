/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Schedules SCAN requests, including ranges, and sends their responses.
 *
 * A search advances in slices, so that it never delays other requests for long. If the first slice
 * does not complete the response, the request is parked, and each poll iteration runs one slice of
 * one parked request. A response may end at any position, so clients need not know about parking.
 */
#include "dataplane/shards/shards.h"

#include "dataplane/telemetry/client_space.h"
#include "replication/core/database.h"
#include "replication/core/time_units.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define PARKED_NS   (5 * NSEC_PER_MSEC) /* well below the interval at which clients retransmit */
#define SLICES_MAX  4096u /* per response, so that its 32-bit totals cannot overflow */
#define BACKLOG_MAX 2048u /* a scan walks the store instead of waiting for more entries */

_Static_assert(SCAN_END == STORE_END, "the store's cursor is the protocol's");
_Static_assert(SCAN_BY_KEY > STORE_KEYS_MAX, "no slot has that position");

static bool is_range(const struct scan_request *q)
{
	return q->message.flags & WIRE_RANGE;
}

/* Runs one slice. Returns true if the response is ready. */
static bool scan_slice(struct shards *s, struct scan_request *q)
{
	bool is_last = s->base->now_ns >= q->respond_ns;

	if (q->answer.place == SCAN_END)
		return true;
	if (q->method != SCAN_WALK && !scan_index_await(s, q)) {
		bool waits = is_range(q) || scan_index_backlog(s) <= BACKLOG_MAX;

		if (is_last || !waits)
			scan_index_missed(s);
		if (waits) /* after an empty page, the client repeats its request */
			return is_last;
		q->method = SCAN_WALK;
	}
	q->slices++;
	return scan_search(s, q) || q->slices == SLICES_MAX || is_last;
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Returns the size of the largest value in one datagram to the client. */
static uint32_t part_bytes(const struct shards *s, const struct scan_request *q)
{
	uint32_t datagram = max_u32(routes_client_bytes(s->tx, q->from.ip), 3 * WIRE_HEADER_BYTES);

	return min_u32(datagram - WIRE_HEADER_BYTES - WIRE_MESSAGE_BYTES, PIECE_BYTES);
}

/* A confirmation in a later term says nothing about keys that were read in an earlier one. */
static uint32_t term_of(const struct shards *s, const struct scan_request *q)
{
	const struct raft *raft = replica_raft(s->base->replica[q->header.shard]);

	return raft ? raft_term(raft) : 0;
}

static void send_page(struct shards *s, struct scan_request *q)
{
	struct action reply = { .kind = ACTION_REPLY,
				.session = q->header.session,
				.client = q->from };
	struct wire_message *m = &reply.message;
	struct scan_answer *page = &q->answer;
	uint32_t part_max = part_bytes(s, q);
	bool is_deposed = q->needs_confirmation && q->term != term_of(s, q);

	*m = (struct wire_message) { .type = WIRE_RESULT, .id = q->message.id };
	m->status = q->slices == 0 || is_deposed ? STATUS_BUSY : STATUS_OK;
	sampler_reply(&s->base->sampler, s->base->now_ns, q->header.session, m);
	if (m->status == STATUS_BUSY) {
		scan_index_missed(s);
		tx_client(s->tx, q->header.shard, &reply);
		return;
	}
	replica_count_reads(s->base->replica[q->header.shard], 1, 0);
	page->value[page->bytes++] = page->place == SCAN_END;
	m->type = WIRE_VALUES;
	m->values.execution = ++s->get_many_count;
	m->total_bytes = page->bytes;
	for (; m->values.offset < page->bytes; m->values.offset += m->value_bytes) {
		m->value = page->value + m->values.offset;
		m->value_bytes = (uint16_t)min_u32(page->bytes - m->values.offset, part_max);
		tx_merged_part(s->tx, q->header.shard, &reply,
			       (uint64_t)q->needs_confirmation << q->header.shard);
	}
}

/* If the cursor is invalid, or has become so while parked, the replica issues a new one. */
static void respond(struct shards *s, struct scan_request *q)
{
	struct event ev = {
		.kind = EVENT_REQUEST, .header = &q->header, .message = &q->message, .from = q->from
	};
	struct replica *r = s->base->replica[q->header.shard];
	uint32_t place;
	bool is_valid = replica_scan(r, &q->message, &place);

	s->scans.parked &= ~(1u << (q - s->scans.request));
	if (q->passed.bytes != 0 && q->answer.place != SCAN_END)
		scan_add_passed(&q->answer, q->passed.key, q->passed.bytes);
	if (is_valid && is_range(q) && replica_serves_ranges(r) && replica_accept_reads(r, &ev)) {
		send_page(s, q);
		return;
	}
	if (is_valid && !is_range(q))
		ev.scan = &q->answer;
	s->base->count.drop_no_room += !shards_step(s, q->header.shard, &ev);
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_tally(const struct scan_request *q)
{
	return (q->message.flags & WIRE_TALLY) && (q->message.flags & WIRE_COUNT);
}

/* Returns the counters of the database whose size the request asks for, or else zeros. */
static struct store_tally tally_of(const struct shards *s, const struct scan_request *q)
{
	const struct wire_message *m = &q->message;
	uint32_t database = m->flags & WIRE_EXCEPT ? 0 : database_of(m->key, m->key_bytes);

	if (!is_tally(q) || database == DATABASE_NONE ||
	    !hidden_match(m->key, m->key_bytes, DATABASE_PREFIX) ||
	    m->key_bytes != database_prefix_bytes(database))
		return (struct store_tally) { 0 };
	return store_tally(s->store, q->header.shard, database);
}

static void begin_scan(struct shards *s, struct scan_request *q)
{
	const struct store_tally tally = tally_of(s, q);
	bool by_key = q->message.flags & WIRE_BY_KEY;

	q->method = SCAN_WALK;
	if (is_tally(q) && hidden_match(q->prefix, q->message.key_bytes, CLIENT_SPACE_PREFIX)) {
		hosted_space_report(s, &q->answer);
	} else if (is_tally(q) && hidden_match(q->prefix, q->message.key_bytes, FLUSH_MARKER_KEY)) {
		flush_guard_report(s, q->header.shard, &q->answer);
	} else if (by_key && q->answer.place == SCAN_BY_KEY) {
		q->method = SCAN_ORDERED;
		q->drains = 0; /* its first page has waited */
	} else if (q->answer.place == 0 && tally.keys > SCAN_FEW_KEYS && tally.locked == 0) {
		scan_end_with_count(&q->answer, tally.keys);
	} else if (q->answer.place == 0 && by_key) {
		q->method = SCAN_ORDERED;
	} else if (q->range.prefix_bytes != 0) {
		q->method = SCAN_PICK;
	}
}

/* O-FRESH: a read lease replaces the cursor, which the replica issues after the check of a GET. */
static void begin_range(struct shards *s, struct scan_request *q, const struct wire_message *m)
{
	const struct replica *r = s->base->replica[q->header.shard];
	uint32_t page_bytes = load_u16(m->value) != 0 ? load_u16(m->value) : part_bytes(s, q);

	if (base_clock_ns(s->base) < replica_local_reads_end_ns(r) &&
	    !(s->stalled >> q->header.shard & 1)) {
		q->message.ts = replica_scan_start(r);
		q->needs_confirmation = s->base->config.confirm != NULL;
		q->term = term_of(s, q);
	}
	q->method = SCAN_ORDERED;
	q->keys_left = load_u16(m->value + 2);
	q->answer.bytes_max = min_u32(page_bytes, RANGE_PAGE_BYTES_MAX) - 1;
	q->answer.values = q->range.values;
	q->answer.read_only &= q->range.latest;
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
	uint32_t slot = (uint32_t)__builtin_ctz(~s->scans.parked);
	uint64_t limit_ns = m->patience_ms != 0 ? m->patience_ms * NSEC_PER_MSEC / 4 : PARKED_NS;
	struct scan_request *q = find_parked(&s->scans, h, m->id);
	struct replica *r = s->base->replica[h->shard];
	uint32_t place;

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
	q->message.value_bytes = 0;
	if (m->key_bytes != 0)
		memcpy(q->prefix, m->key, m->key_bytes);
	q->respond_ns =
		s->base->now_ns + (slot == SCANS_PARKED_MAX ? 0 : min_u64(limit_ns, PARKED_NS));
	q->drains = s->scans.drains + 1;
	q->slices = 0;
	q->needs_confirmation = false;
	q->passed.bytes = 0;
	q->keys_left = UINT32_MAX;
	range_decode(m, &q->range);
	scan_begin(&q->answer, m->flags, part_bytes(s, q));
	q->answer.read_only = replica_view(r)->read_only;
	if (is_range(q)) {
		begin_range(s, q, m);
	} else {
		q->answer.place = scan_place(m->ts);
		begin_scan(s, q);
	}
	if (!replica_scan(r, &q->message, &place) || !replica_client(r, h->session).known ||
	    scan_slice(s, q))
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
