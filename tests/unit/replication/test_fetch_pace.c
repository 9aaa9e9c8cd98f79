/* SPDX-License-Identifier: Apache-2.0 */
/* The rate limit and the backoff of a walk, against a donor that serves one request at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/transfer/fetch_donor.h"
#include "replication/core/transfer/fetch_stream.h"

#define US	    1000ull
#define MS	    1000000ull
#define CHUNKS	    8192u
#define VALUE_BYTES 800u
#define CHUNK_BYTES (WIRE_MESSAGE_BYTES + VALUE_BYTES)
#define SERVICE_NS  (5 * US)
#define FLOOR	    1000000u

struct scenario {
	uint64_t rtt_ns, limit, floor;
	bool has_clients;
	uint64_t queue_ns; /* that clients add to every request but the first */
};

static struct replica donor;
static struct fetch_streams streams;
static uint32_t chunks_done;

static void respond(const struct scenario *s, struct fetch_stream *stream, uint64_t now_ns)
{
	const struct event fetch = { .walk_next = stream->cursor + 1, .walk_end = CHUNKS };
	struct wire_message copy = { .type = WIRE_COPY, .value_bytes = VALUE_BYTES };
	struct wire_message copied = { .id = fetch.walk_next < CHUNKS ? fetch.walk_next : WALK_END,
				       .value = donor.copied };

	donor.now_ns = now_ns;
	donor.counters.reads += s->has_clients;
	memset(donor.copied, 0, sizeof(donor.copied));
	store_u32(donor.copied + WIRE_COPIED_COUNT, 1);
	fetch_donor_report(&donor, &fetch, true);
	assert_true(fetch_stream_take(stream, &copy, 1));
	fetch_streams_pay(&streams, now_ns, CHUNK_BYTES, s->limit);
	assert_true(fetch_stream_end(stream, &copied, 1));
	fetch_stream_back_off(&streams, stream, now_ns, s->floor);
	fetch_stream_answered(&streams, stream, now_ns);
	fetch_stream_advance(&streams, stream);
	/* A stream that reaches the end early must not make the walk look complete. */
	chunks_done += fetch.walk_next <= CHUNKS;
	assert_int_equal(fetch_streams_position(&streams),
			 chunks_done * WIRE_POSITION_END / CHUNKS);
}

/* Returns the walk's rate in bytes per second. */
static uint64_t rate_of(struct scenario s)
{
	uint64_t now_ns = 1000 * MS, began_ns = now_ns, free_ns = 0;
	uint64_t response_ns[FETCH_STREAMS_MAX] = { 0 };

	memset(&donor, 0, sizeof(donor));
	memset(&streams, 0, sizeof(streams));
	chunks_done = 0;
	fetch_streams_begin(&streams, FETCH_STREAMS_MAX, 16);
	while (fetch_streams_deadline_ns(&streams) != UINT64_MAX) {
		uint64_t next_ns = UINT64_MAX;
		struct fetch_stream *stream;

		for (uint32_t i = 0; i < FETCH_STREAMS_MAX; i++)
			if (streams.list[i].chunk != 0 && response_ns[i] == now_ns)
				respond(&s, &streams.list[i], now_ns);
		for (uint32_t at = 0; (stream = fetch_stream_due(&streams, &at, now_ns));) {
			if (!fetch_stream_may_ask(&streams, stream, now_ns))
				continue;
			fetch_stream_ask(&streams, stream, now_ns, 1000 * MS);
			free_ns = max_u64(free_ns, now_ns) + SERVICE_NS;
			response_ns[at - 1] = free_ns + s.rtt_ns + (streams.chunk > 1) * s.queue_ns;
		}
		for (uint32_t i = 0; i < FETCH_STREAMS_MAX; i++)
			if (streams.list[i].chunk != 0)
				next_ns = min_u64(next_ns, response_ns[i]);
		next_ns = min_u64(next_ns, fetch_streams_deadline_ns(&streams));
		now_ns = next_ns == UINT64_MAX ? now_ns : next_ns;
	}
	assert_int_equal(chunks_done, CHUNKS);
	return 1000 * MS * CHUNKS * CHUNK_BYTES / (now_ns - began_ns);
}

/* Each round trip used to be added to the paced time, which halved the rate. */
static void a_walk_reaches_its_limit(void **state)
{
	const uint64_t limit = 10000000;

	(void)state;
	assert_in_range(rate_of((struct scenario) { .rtt_ns = MS, .limit = limit }),
			limit / 100 * 95, limit / 100 * 102);
}

static void an_idle_donor_is_not_spared(void **state)
{
	struct scenario s = { .rtt_ns = 50 * US, .queue_ns = 100 * US };
	uint64_t unlimited = rate_of(s);

	(void)state;
	s.floor = FLOOR;
	assert_int_equal(rate_of(s), unlimited);
}

static void the_rate_falls_as_latency_rises(void **state)
{
	struct scenario s = { .rtt_ns = 50 * US, .has_clients = true, .floor = FLOOR };
	uint64_t light = rate_of(s), heavy;

	(void)state;
	s.queue_ns = 200 * US;
	heavy = rate_of(s);
	assert_in_range(heavy, FLOOR, light / 4);
	s.floor = 0;
	assert_true(rate_of(s) > 10 * heavy);
}

/* Distance is no sign of load. */
static void a_long_round_trip_causes_no_backoff(void **state)
{
	struct scenario s = { .rtt_ns = 5 * MS, .has_clients = true };
	uint64_t unlimited = rate_of(s);

	(void)state;
	s.floor = FLOOR / 100;
	assert_true(rate_of(s) > unlimited / 10 * 9);
}

static void the_backoff_stops_at_the_floor(void **state)
{
	struct scenario s = { .has_clients = true, .queue_ns = 5 * MS, .floor = FLOOR };

	(void)state;
	assert_in_range(rate_of(s), FLOOR / 10 * 9, FLOOR / 10 * 11);
}

static bool reports_clients(uint64_t now_ns, bool may_back_off)
{
	donor.now_ns = now_ns;
	donor.copied[WIRE_COPIED_FLAGS] = 0;
	fetch_donor_report(&donor, &(struct event) { 0 }, may_back_off);
	return donor.copied[WIRE_COPIED_FLAGS] & WIRE_COPIED_CLIENTS;
}

static void a_donor_reports_only_recent_clients(void **state)
{
	(void)state;
	memset(&donor, 0, sizeof(donor));
	assert_false(reports_clients(MS, true));
	donor.counters.inv_received++;
	assert_true(reports_clients(2 * MS, true));
	assert_false(reports_clients(3 * MS, false));
	assert_true(reports_clients(3 * MS, true));
	assert_false(reports_clients(20 * MS, true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_walk_reaches_its_limit),
		cmocka_unit_test(an_idle_donor_is_not_spared),
		cmocka_unit_test(the_rate_falls_as_latency_rises),
		cmocka_unit_test(a_long_round_trip_causes_no_backoff),
		cmocka_unit_test(the_backoff_stops_at_the_floor),
		cmocka_unit_test(a_donor_reports_only_recent_clients),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
