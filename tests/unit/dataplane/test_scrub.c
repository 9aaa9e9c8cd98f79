/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_scrub.c: a worker reads its log in the background, finds every flipped bit in what a start
 * would read, and mends it from memory; in a healthy log it finds nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "storage/wal_priv.h"
#include "tests/unit/dataplane/worker_client.h"

#define KEYS	    60u
#define VALUE_BYTES 700u
#define ROUND_NS    100000000u
#define SEGMENTS    5u /* at least so many are read */
#define BATCHES_MAX 4096u

struct batch {
	uint64_t offset;
	uint32_t bytes;
};

static uint64_t session, id, version[KEYS], random_state;

static uint32_t rnd(uint32_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(random_state >> 33) % below;
}

static const struct wal *wal(void)
{
	return worker_wal(rig.node[0].worker);
}

static void serve(void)
{
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	session = open_session(0, 1, id + 1);
}

static void put(uint32_t k)
{
	char key[16], value[VALUE_BYTES];
	struct wire_message m;

	snprintf(key, sizeof(key), "key%u", k);
	m = message(WIRE_PUT, ++id, key, "");
	memset(value, (int)(k + ++version[k]), sizeof(value));
	m.value = (const uint8_t *)value;
	m.value_bytes = sizeof(value);
	rig.replies = 0;
	for (uint32_t i = 0; i < 10000 && rig.replies == 0; i++) {
		if (i % 1000 == 0)
			ask(0, session, &m, 1);
		rig_turn(RIG_TURN_NS);
	}
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
}

static void expect_all(void)
{
	for (uint32_t k = 0; k < KEYS; k++) {
		const struct entry *e;
		char key[16];

		if (version[k] == 0)
			continue;
		snprintf(key, sizeof(key), "key%u", k);
		e = find(0, key);
		assert_true(e && e->value_bytes == VALUE_BYTES);
		assert_true(entry_value(e)[0] == (uint8_t)(k + version[k]));
	}
}

/* ---- what a start would read ----------------------------------------------------------------- */

/* batches: of all segments that are needed, but the newest. */
static uint32_t batches(struct batch *out)
{
	const struct wal *w = wal();
	uint32_t count = 0;

	for (uint32_t place = 0; place < wal_segments(w); place++) {
		uint64_t at = wal_priv_offset(w, place), end = at + w->sb.segment_bytes, seq = 0;
		struct batch_head head;

		if (w->ring.number[place] < wal_first(w) || w->ring.number[place] == w->ring.last)
			continue;
		for (; at < end; at += wal_priv_span(&head), seq = head.seq) {
			if (batch_head_decode(sim_disk_image(rig.node[0].disk) + at, &head) !=
				    RECORD_OK ||
			    !wal_priv_fits(w, &head, at, end) || (seq && head.seq != seq + 1))
				break;
			assert_true(count < BATCHES_MAX);
			out[count++] = (struct batch) { at, BATCH_HEAD_BYTES + head.body_bytes };
		}
	}
	return count;
}

static void make(enum membership_engine engine)
{
	rig_engine = (uint8_t)engine;
	rig_make(1, 1);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.scrub_ns = ROUND_NS;
	session = id = 0;
	random_state = 1;
	memset(version, 0, sizeof(version));
	serve();
}

static void write_on(void)
{
	while (wal_segment(wal()) < wal_first(wal()) + SEGMENTS)
		put(rnd(KEYS));
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void flipped_bits(enum membership_engine engine)
{
	static struct batch batch[BATCHES_MAX];

	make(engine);
	for (uint32_t i = 0; i < 120; i++) {
		const struct wal_counters *c = wal_counters(wal());
		uint64_t damaged = c->damaged;
		const struct batch *b;

		write_on();
		rig_turn(2000000); /* all is durable, and the tail sealed */
		b = &batch[rnd(batches(batch))];
		/* As often in the head as behind it. */
		sim_disk_rot(rig.node[0].disk,
			     b->offset + rnd(i % 2 ? b->bytes : BATCH_HEAD_BYTES));
		for (uint64_t end = rig.now_ns + ROUND_NS;
		     rig.now_ns < end && c->damaged == damaged;)
			rig_turn(RIG_TURN_NS);
		assert_true(c->damaged == damaged + 1);
		assert_in_range(c->damage_offset, b->offset, b->offset + b->bytes);
		for (uint64_t end = rig.now_ns + ROUND_NS;
		     rig.now_ns < end && c->mended != c->damaged;)
			rig_turn(RIG_TURN_NS);
		assert_true(c->mended == c->damaged);
		if (i % 4 != 0)
			continue;
		rig_stop(0);
		serve(); /* a start that met the damage would fail */
		expect_all();
	}
	rig_end();
}

static void a_flipped_bit_is_found_and_mended(void **state)
{
	(void)state;
	flipped_bits(ENGINE_HERMES);
	flipped_bits(ENGINE_RAFT);
}

/* Segments are given up and used again under the reader, in several lives. */
static void a_healthy_log_is_left_alone(void **state)
{
	uint64_t scrubbed = 0;

	(void)state;
	make(ENGINE_HERMES);
	for (uint32_t life = 0; life < 8; life++) {
		const struct wal_counters *c;
		uint32_t until;

		rig.node[0].config.scrub_ns = life % 2 ? 1 : ROUND_NS; /* 1: without a pause */
		rig_stop(0);
		serve();
		c = wal_counters(wal());
		until = wal_segment(wal()) + 40;
		while (wal_segment(wal()) < until)
			put(rnd(KEYS));
		rig_turn(rnd(1000000));
		assert_true(c->damaged == 0);
		scrubbed += c->scrubbed;
	}
	assert_true(scrubbed > 100);
	rig_stop(0);
	serve();
	expect_all();
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_flipped_bit_is_found_and_mended),
		cmocka_unit_test(a_healthy_log_is_left_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
