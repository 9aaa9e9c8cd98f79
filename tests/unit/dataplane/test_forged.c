/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sends forged frames (forger.h) to the workers of a small cluster. The frames may corrupt data,
 * but no worker may crash or hang, either immediately or when it recovers its log.
 *
 * test_forged FIRST COUNT runs other seeds than those of the test suite.
 */
#include <sys/time.h>

#include "tests/unit/dataplane/forger.h"

#define FRAMES 300u

static uint64_t first = 1, count = 24;

/* Sends client requests, so that updates are in flight when a forged frame arrives. */
static void work(struct forger *f)
{
	static const enum wire_type types[] = { WIRE_PUT, WIRE_PUT, WIRE_GET, WIRE_DEL, WIRE_PUT };
	uint8_t node = (uint8_t)rng_below(&f->rng, rig.count);
	enum wire_type type = types[rng_below(&f->rng, ARRAY_LEN(types))];
	char key[16];

	if (!rig.node[node].worker[0])
		return;
	snprintf(key, sizeof(key), "key%u", (uint32_t)rng_below(&f->rng, 12));
	ask(node, type, key, type == WIRE_PUT ? "0123456789" : "");
}

/* Restarts one node, which catches up from its peers. */
static void restart(struct forger *f)
{
	uint8_t node = (uint8_t)rng_below(&f->rng, rig.count);

	stop(node);
	turn(rng_below(&f->rng, 40) * MS);
	start(node, 0);
	turn(rng_below(&f->rng, 80) * MS);
}

static void forge(uint8_t engine, uint8_t workers, uint64_t seed)
{
	static const uint8_t kinds[] = { FORGE_PEERS,	FORGE_REQUESTS | FORGE_PATHS, FORGE_SHARDS,
					 FORGE_SERVICE, FORGE_PEERS | FORGE_REQUESTS, FORGE_ALL };
	/* The limit is on CPU time, so that a busy machine causes no failure. */
	static const struct itimerval limit = { .it_value.tv_sec = 50 }, none;
	uint8_t kind = kinds[seed / 4 % ARRAY_LEN(kinds)];
	struct forger f;

	setitimer(ITIMER_PROF, &limit, NULL);
	make_rig_of(engine, 3, 0, workers, false);
	forger_begin(&f, seed,
		     engine == ENGINE_HERMES && kind == FORGE_SHARDS ? FORGE_PEERS : kind);
	start_all(3);
	await(0x7);
	while (call(0, WIRE_PUT, "key0", "x") != STATUS_OK ||
	       call(0, WIRE_PUT, "key1", "x") != STATUS_OK)
		turn(MS);
	for (uint8_t n = 0; n < 3; n++)
		fill(n, "begun");
	for (uint32_t i = 0; i < FRAMES; i++) {
		uint8_t to = (uint8_t)rng_below(&f.rng, rig.count);

		if (i % 16 == 0)
			forger_listen(&f, to);
		if (rng_below(&f.rng, 3) == 0)
			work(&f);
		forger_send(&f,
			    rng_below(&f.rng, 2) && rig.keeps != 0 ? (uint8_t)(rig.keeps - 1) : to);
		if (rng_below(&f.rng, 2) == 0)
			turn(rng_range(&f.rng, 1, 20) * TURN_NS);
		if (rng_below(&f.rng, 200) == 0)
			restart(&f);
	}
	turn(100 * MS);
	for (uint8_t n = 0; n < rig.count; n++) {
		stop(n);
		start(n, 0);
	}
	turn(100 * MS);
	forger_listen(&f, 0);
	end_rig();
	setitimer(ITIMER_PROF, &none, NULL);
}

static void no_frame_crashes_a_node(void **state)
{
	(void)state;
	for (uint64_t seed = first; seed < first + count; seed++)
		forge(seed % 2 == 0 ? ENGINE_HERMES : ENGINE_RAFT, (uint8_t)(1 + seed / 2 % 2),
		      seed);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(no_frame_crashes_a_node) };

	if (argc == 3) {
		first = strtoull(argv[1], NULL, 10);
		count = strtoull(argv[2], NULL, 10);
	}
	return cmocka_run_group_tests(tests, NULL, NULL);
}
