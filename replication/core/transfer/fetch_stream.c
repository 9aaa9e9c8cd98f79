/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/fetch_stream.h"

#include "replication/core/crc.h"
#include "replication/core/value_meta.h"

#define BACKOFF_MAX  4u	 /* patience is doubled at most so often */
#define PATIENCE_MAX 16u /* and is at most so many times the first one */
#define SECOND_NS    1000000000ull

/* Unused time counts towards the rate, so that round trips and late timers do not lower it. */
#define CREDIT_NS 100000000ull

#define PAUSE_FACTOR  32u     /* a stream's pause, relative to the queueing delay */
#define PAUSE_GRID_NS 250000u /* pauses end together, so that requests share packets */

/* occupy: the stream walks the next range, if there is one. */
static void occupy(struct fetch_streams *l, struct fetch_stream *stream)
{
	uint32_t from = l->frontier;

	*stream = (struct fetch_stream) { .open = from != WALK_END,
					  .cursor = from,
					  .resume_ns = stream->resume_ns,
					  .expected = UINT32_MAX };
	if (stream->open)
		stream->end = l->frontier =
			WALK_END - from > l->places ? from + l->places : WALK_END;
}

void fetch_streams_begin(struct fetch_streams *l, uint32_t count, uint32_t places)
{
	l->count = count ? count : 1;
	l->places = places ? places : FETCH_STREAM_PLACES;
	must(l->count <= FETCH_STREAMS_MAX);
	l->frontier = 0;
	l->slots = 0;
	l->least_ns = UINT64_MAX;
	for (uint32_t i = 0; i < FETCH_STREAMS_MAX; i++)
		l->list[i].open = false;
	occupy(l, &l->list[0]);
}

uint16_t fetch_streams_position(const struct fetch_streams *l)
{
	uint64_t covered = min_u32(l->frontier, l->slots);

	if (l->slots == 0)
		return 0;
	for (const struct fetch_stream *s = l->list; s < l->list + l->count; s++)
		if (s->open && s->cursor < l->slots)
			covered -= min_u64(covered, min_u32(s->end, l->slots) - s->cursor);
	return (uint16_t)(covered * WIRE_POSITION_END / l->slots);
}

void fetch_streams_retry(struct fetch_streams *l)
{
	for (uint32_t i = 0; i < l->count; i++)
		l->list[i].ask_ns = l->list[i].patience_ns = 0;
}

uint64_t fetch_streams_deadline_ns(const struct fetch_streams *l)
{
	uint64_t deadline = UINT64_MAX;

	for (uint32_t i = 0; i < l->count; i++)
		if (l->list[i].open)
			deadline = min_u64(deadline, l->list[i].ask_ns);
	return deadline;
}

/* on_its_way: its answer, since others still come; if so, that is looked at again later. */
static bool on_its_way(const struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns)
{
	uint64_t until_ns = l->heard_ns + stream->patience_ns;

	if (stream->paced || stream->chunk == 0 || stream->chunk <= l->answered ||
	    until_ns <= now_ns)
		return false;
	stream->ask_ns = until_ns;
	return true;
}

struct fetch_stream *fetch_stream_due(struct fetch_streams *l, uint32_t *at, uint64_t now_ns)
{
	while (*at < l->count) {
		struct fetch_stream *stream = &l->list[(*at)++];

		if (stream->open && stream->ask_ns <= now_ns && !on_its_way(l, stream, now_ns))
			return stream;
	}
	return NULL;
}

static bool is_window_full(const struct fetch_streams *l)
{
	uint32_t in_flight = 0;

	for (uint32_t i = 0; i < l->count; i++)
		in_flight += l->list[i].open && l->list[i].chunk != 0;
	return in_flight >= l->congestion.window;
}

bool fetch_stream_may_ask(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns)
{
	uint64_t allowed_ns = max_u64(l->paid_ns, stream->resume_ns);

	if (stream->silent != 0)
		congestion_lose(&l->congestion, &l->terms, stream->asked_ns, now_ns);
	else if (l->congestion.window != 0 && stream->chunk == 0 && is_window_full(l))
		allowed_ns = max_u64(allowed_ns, now_ns + l->terms.queue_ns);
	stream->paced = allowed_ns > now_ns;
	if (stream->paced)
		stream->ask_ns = allowed_ns;
	return !stream->paced;
}

static void await(struct fetch_stream *stream)
{
	stream->got = stream->sum = stream->told_sum = stream->bytes = 0;
	stream->expected = UINT32_MAX;
	stream->miss = stream->miss_sum = 0;
	stream->stubbed = false;
}

uint64_t fetch_stream_ask(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns,
			  uint64_t retransmit_ns)
{
	uint32_t shift = stream->silent < BACKOFF_MAX ? stream->silent : BACKOFF_MAX;
	uint64_t patience_ns = max_u64(retransmit_ns, 2 * l->answer_ns) << shift;

	stream->chunk = ++l->chunk;
	await(stream);
	stream->paced = false;
	stream->asked_ns = now_ns;
	stream->patience_ns = min_u64(patience_ns, retransmit_ns * PATIENCE_MAX);
	stream->patience_ns = max_u64(stream->patience_ns, 2 * l->congestion.base_ns);
	stream->ask_ns = now_ns + stream->patience_ns;
	return (uint64_t)stream->chunk << 32 | stream->cursor;
}

struct fetch_stream *fetch_stream_asked(struct fetch_streams *l, uint64_t chunk)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->list[i].open && l->list[i].chunk == chunk && chunk != 0)
			return &l->list[i];
	return NULL;
}

bool fetch_streams_await(const struct fetch_streams *l, uint32_t chunk)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (l->list[i].open && l->list[i].chunk != 0 && l->list[i].chunk <= chunk)
			return true;
	return false;
}

uint32_t fetch_stream_sum(const struct wire_message *m)
{
	uint64_t place = (uint64_t)(m->flags & WIRE_STUB) << 32 | (uint32_t)m->id;
	uint32_t sum = crc32c_update(crc32c_u64(~0u, place), m->key, m->key_bytes);

	return m->type == WIRE_COPY_SESSION ? crc32c_update(sum, m->value, m->value_bytes) : sum;
}

bool fetch_stream_take(struct fetch_stream *stream, const struct wire_message *m, uint32_t max)
{
	uint32_t index = (uint32_t)m->id;

	if (index >= max || (stream->got & 1u << index))
		return false;
	stream->got |= 1u << index;
	stream->sum += fetch_stream_sum(m);
	stream->bytes += WIRE_MESSAGE_BYTES + fetch_stream_bytes(m);
	return true;
}

bool fetch_stream_end(struct fetch_stream *stream, const struct wire_message *copied, uint32_t max)
{
	uint32_t expected = load_u32(copied->value + WIRE_COPIED_COUNT);

	if (expected > max)
		return false;
	stream->expected = expected;
	stream->next = (uint32_t)copied->id;
	stream->told_sum = copied->ts.writer;
	stream->slots = load_u32(copied->value + WIRE_COPIED_FLAGS) & WIRE_COPIED_SLOTS;
	stream->has_clients = (copied->value[WIRE_COPIED_FLAGS] & WIRE_COPIED_CLIENTS) != 0;
	return true;
}

void fetch_stream_back_off(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns,
			   uint64_t floor_bytes_per_s)
{
	uint64_t took_ns = now_ns - stream->asked_ns, cycle_ns, end_ns;

	l->least_ns = min_u64(l->least_ns, took_ns);
	if (!stream->has_clients || floor_bytes_per_s == 0)
		return;
	cycle_ns = stream->bytes * SECOND_NS / floor_bytes_per_s * l->count;
	end_ns = min_u64(now_ns + PAUSE_FACTOR * (took_ns - l->least_ns),
			 stream->asked_ns + cycle_ns);
	stream->resume_ns = end_ns - end_ns % PAUSE_GRID_NS;
}

void fetch_stream_measure(struct fetch_streams *l, const struct fetch_stream *stream,
			  uint64_t now_ns, uint64_t queue_ns)
{
	l->terms = (struct congestion_terms) { queue_ns, 1, max_u32(l->count, 2), false };
	if (queue_ns != 0)
		congestion_sample(&l->congestion, &l->terms, stream->asked_ns, now_ns);
}

void fetch_stream_answered(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns)
{
	uint64_t took_ns = now_ns - stream->asked_ns;

	l->answer_ns = max_u64(took_ns, l->answer_ns - l->answer_ns / 8);
	l->answered = (uint32_t)max_u64(l->answered, stream->chunk);
	l->heard_ns = now_ns;
	l->slots = max_u32(l->slots, stream->slots);
	stream->silent = 0;
	stream->chunk = 0;
	stream->ask_ns = 0;
}

bool fetch_stream_advance(struct fetch_streams *l, struct fetch_stream *stream)
{
	uint32_t next = stream->next, end = stream->end, i = 0;

	if (next == WALK_END)
		l->frontier = WALK_END;
	if (next < end)
		*stream = (struct fetch_stream) {
			.open = true, .cursor = next, .end = end, .resume_ns = stream->resume_ns
		};
	else
		occupy(l, stream);
	await(stream);
	while (i < l->count && l->list[i].open)
		i++;
	if (i < l->count)
		occupy(l, &l->list[i]);
	return fetch_streams_deadline_ns(l) != UINT64_MAX;
}

uint32_t fetch_stream_bytes(const struct wire_message *m)
{
	uint8_t flags = m->flags & WIRE_STUB ? 0 : m->flags;

	return m->key_bytes + value_length(flags, m->value, m->value_bytes);
}

void fetch_streams_pay(struct fetch_streams *l, uint64_t now_ns, uint64_t bytes,
		       uint64_t bytes_per_s)
{
	uint64_t earliest_ns = now_ns - (l->paid_ns != 0 ? min_u64(now_ns, CREDIT_NS) : 0);

	l->heard_ns = now_ns;
	if (bytes_per_s != 0)
		l->paid_ns = max_u64(l->paid_ns, earliest_ns) + bytes * SECOND_NS / bytes_per_s;
}
