/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_latency.c: where the time of writes goes: the histograms, which writes are followed, and
 * what three workers count, with either engine.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/telemetry/sampler.h"
#include "tests/unit/dataplane/worker_client.h"

#define US	    1000u
#define PUT(number) (&(struct wire_message) { .type = WIRE_PUT, .id = number })
#define ANSWER(number, is) \
	(&(struct wire_message) { .type = WIRE_RESULT, .id = number, .status = is })

static struct latency_worker times[RIG_NODES];
static struct latency_ops ops[RIG_NODES];

static uint64_t count(const struct latency_worker *t, uint32_t stage)
{
	return latency_count(&t->stage[stage]);
}

/* ---- histograms ------------------------------------------------------------------------------ */

static void times_come_back(void **state)
{
	struct latency l = { 0 }, before;

	(void)state;
	assert_int_equal(latency_percentile_us(&l, 50), 0);
	assert_int_equal(latency_mean_us(&l), 0);
	for (uint64_t us = 1; us < 1u << LATENCY_MAX_BITS; us = us * 9 / 8 + 1) {
		struct latency one = { 0 };

		latency_add(&one, us, 1);
		assert_in_range(latency_percentile_us(&one, 50), us, us + us / 8);
		assert_in_range(latency_mean_us(&one), us - us / 8, us + us / 8);
	}
	latency_add(&l, 3, 98);
	latency_add(&l, UINT64_MAX, 2);
	assert_int_equal(latency_count(&l), 100);
	assert_int_equal(latency_percentile_us(&l, 98), 3);
	assert_true(latency_percentile_us(&l, 99) > 10000000);
	before = l;
	latency_add(&l, 5, 7);
	latency_subtract(&l, &before);
	assert_int_equal(latency_count(&l), 7);
	assert_int_equal(latency_mean_us(&l), 5);
	latency_merge(&l, &before);
	assert_int_equal(latency_count(&l), 107);
}

/* ---- which writes ---------------------------------------------------------------------------- */

/* One at a time, the next not before the pause is over; one that gets lost is given up. */
static void one_request_at_a_time(void **state)
{
	struct latency_worker t = { 0 };
	uint64_t now = SAMPLE_TIMEOUT_NS;
	struct sampler f;

	(void)state;
	sampler_init(&f, &t, &ops[0]);
	sampler_request(&f, now, 1, PUT(10));
	sampler_request(&f, now + 200 * US, 1, PUT(11));
	sampler_reply(&f, now + 300 * US, 1, ANSWER(11, STATUS_OK));
	sampler_reply(&f, now + 300 * US, 2, ANSWER(10, STATUS_OK));
	assert_int_equal(count(&t, LATENCY_ANSWERED), 0);
	sampler_reply(&f, now + 50 * US, 1, ANSWER(10, STATUS_OK));
	sampler_reply(&f, now + 60 * US, 1, ANSWER(10, STATUS_OK));
	assert_int_equal(count(&t, LATENCY_ANSWERED), 1);
	assert_in_range(latency_mean_us(&t.stage[LATENCY_ANSWERED]), 45, 55);
	sampler_request(&f, now + SAMPLE_INTERVAL_NS - 1, 1, PUT(12)); /* too early */
	sampler_reply(&f, now + 300 * US, 1, ANSWER(12, STATUS_OK));
	assert_int_equal(count(&t, LATENCY_ANSWERED), 1);
	sampler_request(&f, now + SAMPLE_INTERVAL_NS, 1, PUT(13));
	sampler_reply(&f, now + 300 * US, 1, ANSWER(13, STATUS_BUSY)); /* refused */
	assert_int_equal(count(&t, LATENCY_ANSWERED), 1);
	sampler_request(&f, now + 400 * US, 1, PUT(14)); /* nobody answers it */
	sampler_request(&f, now + 400 * US + SAMPLE_TIMEOUT_NS, 1, PUT(15));
	sampler_reply(&f, now + 500 * US + SAMPLE_TIMEOUT_NS, 1, ANSWER(15, STATUS_OK));
	assert_int_equal(count(&t, LATENCY_ANSWERED), 2);
}

/* Reads keep no update from being followed. One that is answered at once has taken time, too. */
static void reads_beside_updates(void **state)
{
	const struct wire_message put = message(WIRE_PUT, 74, "key", "value");
	const struct wire_message get = message(WIRE_GET, 10, "key", "");
	uint32_t bytes = WIRE_HEADER_BYTES + wire_message_bytes(&put);
	uint64_t now = SAMPLE_TIMEOUT_NS;
	struct latency_worker t = { 0 };
	struct latency_ops counted = { 0 };
	uint8_t payload[256];
	struct sampler f;

	(void)state;
	wire_message_encode(payload + WIRE_HEADER_BYTES, &put);
	wire_message_encode(payload + bytes, &get);
	sampler_init(&f, &t, &counted);
	sampler_frame(&f, now, 1, payload, bytes + wire_message_bytes(&get));
	sampler_request(&f, now, 1, &put);
	sampler_reply(&f, now, 1, ANSWER(10, STATUS_NOT_FOUND));
	assert_true(sampler_poll(&f, now, 0));
	sampler_sent(&f, now, now + 7 * US);
	sampler_reply(&f, now + 12 * US, 1, ANSWER(74, STATUS_OK));
	assert_int_equal(latency_mean_us(&counted.op[LATENCY_GET]), 7);
	assert_int_equal(latency_mean_us(&counted.op[LATENCY_PUT]), 12);
	assert_false(sampler_wants_read(&f, now + SAMPLE_INTERVAL_NS - 1));
	assert_true(sampler_wants_read(&f, now + SAMPLE_INTERVAL_NS));
}

/* The stages of a record follow one another; the clock is read once for all that began. */
static void a_record_has_stages(void **state)
{
	struct latency_worker t = { 0 };
	uint64_t now = SAMPLE_TIMEOUT_NS;
	struct sampler f, nobody;

	(void)state;
	sampler_init(&f, &t, &ops[0]);
	sampler_init(&nobody, NULL, NULL);
	assert_false(sampler_poll(&f, now, 0));
	sampler_update(&f, now, 3, 77, 1u << 1 | 1u << 2);
	assert_true(sampler_poll(&f, now, 5));
	sampler_sent(&f, now, now + 8 * US);
	sampler_submitted(&f, now, 4);
	sampler_durable(&f, now + 20 * US, 4);
	assert_int_equal(count(&t, LATENCY_SUBMITTED), 0);
	assert_false(sampler_poll(&f, now + 20 * US, 9)); /* others come, and are not followed */
	sampler_submitted(&f, now + 20 * US, 9);
	sampler_durable(&f, now + 200 * US, 9);
	sampler_durable(&f, now + 300 * US, 9);
	assert_int_equal(latency_mean_us(&t.stage[LATENCY_APPENDED]), 8);
	assert_int_equal(latency_mean_us(&t.stage[LATENCY_SUBMITTED]), 12);
	assert_in_range(latency_mean_us(&t.stage[LATENCY_DURABLE]), 170, 190);
	assert_int_equal(count(&t, LATENCY_DURABLE), 1);
	sampler_ack(&f, now + 18 * US, 1, 3, 76); /* of another update, another shard */
	sampler_ack(&f, now + 18 * US, 1, 2, 77);
	assert_int_equal(count(&t, LATENCY_ACKED + 1), 0);
	sampler_ack(&f, now + 18 * US, 1, 3, 77);
	sampler_ack(&f, now + 28 * US, 1, 3, 77); /* once more */
	assert_int_equal(count(&t, LATENCY_ACKED + 1), 1);
	assert_int_equal(latency_mean_us(&t.stage[LATENCY_ACKED + 1]), 10);
	assert_false(sampler_wants_update(&f, now + 500 * US)); /* node 2 is still awaited */
	sampler_ack(&f, now + 600 * US, 2, 3, 77);
	assert_int_equal(count(&t, LATENCY_ACKED + 2), 1);
	assert_true(sampler_wants_update(&f, now + 600 * US));
	assert_false(sampler_wants_update(&nobody, now));
	sampler_request(&nobody, now, 1, PUT(10));
	assert_false(sampler_poll(&nobody, now, 5));
}

/* ---- workers --------------------------------------------------------------------------------- */

/* state: engine raft. Its leader alone has acknowledgements, wherever clients ask. */
static void all_stages_are_counted(void **state)
{
	uint64_t session, acked[RIG_NODES] = { 0 }, senders = 0;

	memset(times, 0, sizeof(times));
	memset(ops, 0, sizeof(ops));
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(3, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.latency = &times[n];
		rig.node[n].config.latency_ops = &ops[n];
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000);
	session = open_session(0, 1, 1);
	for (uint64_t i = 1; i <= 20; i++) {
		struct wire_message put = message(WIRE_PUT, i, "key", "value");

		expect_status(0, session, &put, STATUS_OK);
		expect_get(0, session, "key", "value");
	}
	assert_int_equal(count(&times[0], LATENCY_ANSWERED), 20);
	assert_int_equal(count(&times[1], LATENCY_ANSWERED), 0);
	for (uint32_t op = 0; op < LATENCY_OPS; op++)
		assert_int_equal(latency_count(&ops[0].op[op]),
				 op == LATENCY_GET || op == LATENCY_PUT ? 20 : 0);
	for (uint32_t n = 0; n < 3; n++) {
		assert_true(count(&times[n], LATENCY_APPENDED) >= 20);
		assert_true(count(&times[n], LATENCY_SUBMITTED) >= 20);
		assert_true(count(&times[n], LATENCY_DURABLE) >= 20);
		assert_int_equal(count(&times[n], LATENCY_ACKED + n), 0);
		for (uint32_t p = 0; p < 3; p++)
			acked[n] += count(&times[n], LATENCY_ACKED + p) >= 20;
		senders += acked[n] == 2;
		assert_true(acked[n] == 2 || acked[n] == 0);
	}
	assert_int_equal(senders, 1);
	assert_true(*state || acked[0] == 2);
	assert_true(latency_mean_us(&times[0].stage[LATENCY_ANSWERED]) >=
		    latency_mean_us(&times[0].stage[LATENCY_DURABLE]));
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_come_back),
		cmocka_unit_test(one_request_at_a_time),
		cmocka_unit_test(reads_beside_updates),
		cmocka_unit_test(a_record_has_stages),
		cmocka_unit_test(all_stages_are_counted),
		cmocka_unit_test_prestate(all_stages_are_counted, &rig),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
