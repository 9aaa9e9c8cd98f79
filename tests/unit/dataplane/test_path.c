/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The size of frames to one peer, over ways that shrink, grow, lose frames, and lead nowhere.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/links/path.h"

#define MS 1000000ull

static struct way {
	struct path path;
	uint64_t now_ns;
	uint32_t carries; /* payload */
	uint32_t loss_permille, random;
	bool silent; /* dead */
	bool dead;
	uint64_t frames, bytes; /* asked */
	uint64_t rtt_ns;
} way;

static void make_way(uint32_t carries)
{
	way = (struct way) { .carries = carries, .random = 1, .now_ns = 1, .rtt_ns = MS };
	path_init(&way.path, 50 * MS);
}

static bool lost(void)
{
	way.random = way.random * 1664525u + 1013904223u;
	return (way.random >> 8) % 1000 < way.loss_permille;
}

/* go_on: ticks every 5 ms, as housekeeping does. Answers come a round trip later. */
static void go_on(uint64_t ms)
{
	uint64_t end_ns = way.now_ns + ms * MS;

	while (way.now_ns < end_ns) {
		struct path_probes probes;

		way.now_ns += 5 * MS;
		if (!path_tick(&way.path, way.now_ns, &probes))
			continue;
		assert_in_range(probes.count, 1, PATH_PROBES);
		for (uint32_t i = 0; i < probes.count; i++) {
			way.frames++;
			way.bytes += probes.bytes[i];
			assert_in_range(probes.bytes[i], PATH_PROBE_MIN, FRAME_PAYLOAD_MAX);
			if (!way.silent && probes.bytes[i] <= way.carries && !lost())
				path_answer(&way.path, probes.round, probes.bytes[i],
					    way.now_ns + way.rtt_ns);
		}
	}
}

static void whole(void **state)
{
	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	go_on(100);
	assert_true(path_answers(&way.path));
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
	way.frames = way.bytes = 0;
	go_on(10000);
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
	assert_int_equal(path_carries(&way.path), FRAME_PAYLOAD_MAX);
	assert_in_range(way.bytes, 10000, 40000); /* 4 kB/s at most, but it looks */
}

/* Any size is found exactly, soon; it is certain a little later; and it costs little. */
static void smaller(void **state)
{
	static const uint32_t sizes[] = { 1471, 1464, 1432, 1422, 1392, 1252, 972, 548, 100 };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
		make_way(sizes[i]);
		go_on(300);
		assert_int_equal(way.path.size, sizes[i]);
		go_on(1500);
		assert_int_equal(way.path.size, sizes[i]);
		assert_int_equal(path_carries(&way.path), sizes[i]);
		go_on(10000);
		way.bytes = 0;
		go_on(10000);
		assert_int_equal(path_carries(&way.path), sizes[i]);
		assert_in_range(way.bytes, 1, 200000); /* 20 kB/s */
	}
}

/* What is sure is never too much, from the first moment on, also when the peer comes late. */
static void sure(void **state)
{
	(void)state;
	for (uint32_t bytes = 548; bytes <= FRAME_PAYLOAD_MAX; bytes += 44) {
		make_way(bytes);
		assert_int_equal(path_sure(&way.path), 548);
		for (uint32_t i = 0; i < 400; i++) {
			go_on(5);
			assert_in_range(path_sure(&way.path), PATH_PROBE_MIN, bytes);
		}
		assert_int_equal(path_sure(&way.path), bytes);
		make_way(bytes);
		way.silent = true;
		go_on(60000);
		assert_int_equal(path_sure(&way.path), FRAME_PAYLOAD_MAX);
		way.silent = false;
		path_told(&way.path, FRAME_PAYLOAD_MAX, way.now_ns);
		for (uint32_t i = 0; i < 400; i++) {
			assert_in_range(path_sure(&way.path), PATH_PROBE_MIN, bytes);
			go_on(5);
		}
		assert_int_equal(path_sure(&way.path), bytes);
	}
}

/* While it runs a way shrinks, shrinks again in the midst of a search, and is whole again. */
static void changes(void **state)
{
	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	go_on(1000);
	way.carries = 1432;
	go_on(800);
	assert_int_equal(way.path.size, 1432);
	go_on(3000);
	way.carries = 1000;
	go_on(900);
	assert_int_equal(way.path.size, 1000);
	go_on(10000);
	way.carries = FRAME_PAYLOAD_MAX;
	go_on(5500);
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
}

/* A port that changes is believed at once when it carries less, and when asks show it if more. */
static void ports(void **state)
{
	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	go_on(100);
	path_set_port(&way.path, 1432, way.now_ns);
	assert_int_equal(way.path.size, 1432);
	assert_int_equal(path_carries(&way.path), 1432);
	path_told(&way.path, 1252, way.now_ns);
	assert_int_equal(path_carries(&way.path), 1252);
	path_told(&way.path, 1472, way.now_ns);
	assert_int_equal(way.path.size, 1252);
	go_on(50);
	assert_int_equal(way.path.size, 1432);
	path_set_port(&way.path, 9000, way.now_ns);
	go_on(50);
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
	path_set_port(&way.path, 0, way.now_ns);
	assert_int_equal(way.path.size, PATH_PROBE_MIN);
}

/* A peer that answers nothing gets what our port carries, and is asked less and less. */
static void silent_peer(void **state)
{
	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	way.silent = true;
	go_on(60000);
	assert_false(path_knows(&way.path));
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
	assert_in_range(way.frames, 10, 40);
	path_set_port(&way.path, 1432, way.now_ns);
	assert_int_equal(way.path.size, 1432);
	path_set_port(&way.path, 1472, way.now_ns);
	assert_int_equal(way.path.size, 1472);
	/* It starts, and asks us in its turn. */
	way.silent = false;
	path_told(&way.path, FRAME_PAYLOAD_MAX, way.now_ns);
	assert_true(path_knows(&way.path));
	go_on(50);
	assert_true(path_answers(&way.path));
	/* And back again: what was learned of the way of then means nothing any more. */
	way.carries = 1432;
	go_on(3000);
	assert_int_equal(path_carries(&way.path), 1432);
	way.silent = true;
	go_on(10000);
	assert_false(path_answers(&way.path) || path_knows(&way.path));
	assert_int_equal(path_carries(&way.path), FRAME_PAYLOAD_MAX);
}

/* A way that loses one frame in five: no update is refused for it, and the size is mostly right. */
static void lossy(void **state)
{
	uint32_t whole = 0;

	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	way.loss_permille = 200;
	for (uint32_t i = 0; i < 10000; i++) {
		go_on(50);
		assert_int_equal(path_carries(&way.path), FRAME_PAYLOAD_MAX);
		whole += way.path.size == FRAME_PAYLOAD_MAX;
	}
	assert_in_range(whole, 9000, 10000);
}

/* A long way: answers that come late make the next rounds longer. */
static void far(void **state)
{
	struct path_probes probes, before = { 0 };

	(void)state;
	make_way(FRAME_PAYLOAD_MAX);
	for (uint32_t i = 0; i < 2000; i++) {
		way.now_ns += 5 * MS;
		if (!path_tick(&way.path, way.now_ns, &probes))
			continue;
		for (uint32_t k = 0; k < before.count; k++)
			path_answer(&way.path, before.round, before.bytes[k], way.now_ns);
		before = probes;
		if (way.path.wait_ns < 150 * MS)
			continue;
		for (uint32_t k = 0; k < probes.count; k++)
			path_answer(&way.path, probes.round, probes.bytes[k],
				    way.now_ns + 150 * MS);
		break;
	}
	assert_true(path_answers(&way.path));
	assert_int_equal(way.path.size, FRAME_PAYLOAD_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(whole), cmocka_unit_test(smaller),	cmocka_unit_test(changes),
		cmocka_unit_test(ports), cmocka_unit_test(silent_peer), cmocka_unit_test(lossy),
		cmocka_unit_test(far),	 cmocka_unit_test(sure),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
