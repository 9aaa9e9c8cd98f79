/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/compare.h"

#include "replication/hermes/hermes_priv.h"

/* Unlike a comparison, a full walk survives view changes, so it is the last resort. */
#define ATTEMPTS_MAX 3u

/* digest.flags */
#define BUCKET_DIFFERS	   0x01u /* donor */
#define BUCKET_MATCHES	   0x02u /* shadow */
#define BUCKET_ROLLED_BACK 0x04u /* shadow: since it sent the sum */

_Static_assert(COMPARE_BUCKETS == 64, "a response is a 64-bit bitmap");

static uint8_t *flags_of(const struct digest *d, const struct entry *e, uint32_t buckets)
{
	return &d->flags[digest_key_hash(e) & (buckets - 1)];
}

static bool is_bucket_count(uint32_t buckets)
{
	return buckets >= COMPARE_BUCKETS && (buckets & (buckets - 1)) == 0;
}

/* ---- donor ----------------------------------------------------------------------------------- */

static bool is_valid_request(const struct digest *d, const struct wire_message *m)
{
	if (m->value_bytes != WIRE_COMPARE_BYTES)
		return m->value_bytes == 0;
	const bool has_valid_count =
		is_bucket_count(m->compare.buckets) && m->compare.buckets <= d->buckets;

	return has_valid_count && (uint32_t)m->id < m->compare.buckets / COMPARE_BUCKETS;
}

/* Flags the buckets whose sums differ from those in the request, and returns their bitmap. */
static uint64_t flag_differences(struct digest *d, const struct wire_message *m)
{
	uint32_t buckets = m->compare.buckets, first = (uint32_t)m->id * COMPARE_BUCKETS;
	uint64_t differing = 0;

	for (uint32_t i = 0; i < m->value_bytes / 8u; i++) {
		uint64_t sum = digest_fold(d->sums, d->buckets, first + i, buckets);

		if (sum == load_u64(m->value + 8 * i))
			continue;
		differing |= 1ull << i;
		for (uint32_t bucket = first + i; bucket < d->buckets; bucket += buckets)
			d->flags[bucket] = BUCKET_DIFFERS;
	}
	return differing;
}

static void on_request(struct replica *r, const struct event *ev, struct actions *a)
{
	struct digest *d = &hermes_of(r)->digest;
	struct wire_message *response;

	if (d->buckets == 0 || !is_valid_request(d, ev->message)) {
		r->counters.bad_request++;
		return;
	}
	if (d->phase == DIGEST_OFF)
		digest_start(d);
	response = replica_send(r, a, replica_bit(ev->header->from), WIRE_COMPARE);
	response->id = ev->message->id;
	response->compare.buckets = d->buckets;
	if (d->phase != DIGEST_READY)
		return;
	response->flags = WIRE_READY;
	response->compare.differing = flag_differences(d, ev->message);
}

/*
 * A sum conveys neither a key's state nor its request ID, so keys that need either still get a
 * stub. So do all keys written in this epoch: if a chunk included them only while they are Invalid,
 * it might never stay the same long enough for WIRE_WALK_SOME.
 */
bool hermes_shard_skips(const struct replica *r, const struct entry *e)
{
	const struct digest *d = &hermes_of(r)->digest;

	if (d->phase != DIGEST_READY || !digest_includes(d, e))
		return false;
	if (e->state != HERMES_VALID || hermes_shard_request_id(r, e).client != 0)
		return false;
	return *flags_of(d, e, d->buckets) != BUCKET_DIFFERS;
}

/* ---- shadow ---------------------------------------------------------------------------------- */

bool compare_begin(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);
	struct join *j = &h->join;

	h->digest.phase = DIGEST_OFF;
	j->compare.phase = COMPARE_OFF;
	if (h->digest.buckets == 0 || !r->config.join_delta || j->compare.attempts == ATTEMPTS_MAX)
		return false;
	j->compare.phase = COMPARE_PROBING;
	fetch_streams_begin(&j->streams, 1, WALK_END);
	return true;
}

static void give_up(struct replica *r)
{
	hermes_of(r)->join.compare.phase = COMPARE_OFF;
	join_fetch_keys(r);
}

/* A stream's cursor counts requests. Streams that start beyond the last bucket only probe. */
static bool has_sums(const struct compare *c, uint32_t cursor)
{
	return c->phase == COMPARE_SENDING && cursor < c->buckets / COMPARE_BUCKETS;
}

void compare_request(struct replica *r, struct fetch_stream *stream, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	struct join *j = &h->join;
	struct digest *d = &h->digest;
	uint64_t id = fetch_stream_ask(&j->streams, stream, r->now_ns, r->config.retransmit_ns);
	uint8_t *sums = h->sums[stream - j->streams.list];
	struct wire_message *m;

	m = replica_send(r, a, replica_bit(j->donor), WIRE_COMPARE);
	m->id = id;
	if (!has_sums(&j->compare, stream->cursor))
		return;
	m->compare.buckets = j->compare.buckets;
	m->value = sums;
	m->value_bytes = WIRE_COMPARE_BYTES;
	for (uint32_t i = 0; i < COMPARE_BUCKETS; i++) {
		uint32_t bucket = stream->cursor * COMPARE_BUCKETS + i;

		store_u64(sums + 8 * i,
			  digest_fold(d->sums, d->buckets, bucket, m->compare.buckets));
		d->flags[bucket] = 0;
	}
	fetch_streams_pay(&j->streams, r->now_ns, WIRE_COMPARE_BYTES, r->config.join_bytes_per_s);
}

static void start_hashing(struct replica *r, uint32_t donor_buckets)
{
	struct hermes_shard *h = hermes_of(r);
	struct compare *c = &h->join.compare;

	c->phase = COMPARE_HASHING;
	c->attempts++;
	c->buckets = min_u32(donor_buckets, h->digest.buckets);
	c->differing = 0;
	digest_start(&h->digest);
}

void compare_on_hashed(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);
	struct compare *c = &h->join.compare;

	if (!h->join.active || c->phase != COMPARE_HASHING)
		return;
	if (h->digest.keys == 0) {
		give_up(r);
		return;
	}
	c->phase = COMPARE_SENDING;
	c->buckets = min_u32(c->buckets, digest_buckets_for(h->digest.keys));
	fetch_streams_begin(&h->join.streams, r->config.join_streams, 1);
}

/* Returns false if a matching sum is out of date (see compare_on_rollback). */
static bool flag_matches(struct hermes_shard *h, uint32_t cursor, uint64_t differing)
{
	uint8_t *flags = h->digest.flags + cursor * COMPARE_BUCKETS;

	for (uint32_t i = 0; i < COMPARE_BUCKETS; i++) {
		if (differing >> i & 1)
			h->join.compare.differing++;
		else if (flags[i] == BUCKET_ROLLED_BACK)
			return false;
		else
			flags[i] = BUCKET_MATCHES;
	}
	return true;
}

static void on_response(struct replica *r, const struct wire_message *m)
{
	struct hermes_shard *h = hermes_of(r);
	struct join *j = &h->join;
	struct compare *c = &j->compare;
	struct fetch_stream *stream = fetch_stream_asked(&j->streams, m->id >> 32);

	if (!stream || !is_bucket_count(m->compare.buckets))
		return;
	fetch_stream_answered(&j->streams, stream, r->now_ns);
	j->timeouts = 0;
	stream->next = has_sums(c, stream->cursor + 1) ? stream->cursor + 1 : WALK_END;
	if (c->phase == COMPARE_PROBING) {
		stream->open = false;
		start_hashing(r, m->compare.buckets);
	} else if (!(m->flags & WIRE_READY)) {
		stream->ask_ns = r->now_ns + r->config.retransmit_ns;
	} else if (has_sums(c, stream->cursor) &&
		   !flag_matches(h, stream->cursor, m->compare.differing)) {
		join_begin_walk(r);
	} else if (!fetch_stream_advance(&j->streams, stream)) {
		c->phase = COMPARE_DONE;
		join_fetch_keys(r);
	}
}

void compare_on_message(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct join *j = &hermes_of(r)->join;
	uint8_t from = ev->header->from;

	if (r->member && (r->view.shadows & replica_bit(from)))
		on_request(r, ev, a);
	else if (j->active && from == j->donor && compare_is_running(&j->compare))
		on_response(r, ev->message);
}

bool compare_matched(const struct replica *r, const struct entry *e)
{
	const struct hermes_shard *h = hermes_of(r);
	const struct compare *c = &h->join.compare;

	return c->phase >= COMPARE_SENDING && digest_includes(&h->digest, e) &&
	       *flags_of(&h->digest, e, c->buckets) == BUCKET_MATCHES;
}

void compare_on_rollback(struct replica *r, const struct entry *e)
{
	struct hermes_shard *h = hermes_of(r);
	const struct compare *c = &h->join.compare;

	if (compare_matched(r, e))
		join_begin_walk(r);
	else if (c->phase == COMPARE_SENDING && digest_includes(&h->digest, e))
		*flags_of(&h->digest, e, c->buckets) = BUCKET_ROLLED_BACK;
}
