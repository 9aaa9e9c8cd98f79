/* SPDX-License-Identifier: Apache-2.0 */
/* One client's flood does not stall another client (docs/design/transactions.md). */
#include "tests/unit/txn/flood_rig.h"

#define OPS	   1024u
#define IDLE_CALLS 8u
#define PROBES_MIN 8u
#define FACTOR	   4u

static const enum flood_kind probes[] = { FLOOD_MANY_LOCKS, FLOOD_TXN };

/* Returns the time of one call, or the mean of several in a row. */
static uint64_t time_calls(struct flood_client *c, enum flood_kind kind, uint32_t count)
{
	flood_start(c, kind, count, 1);
	return flood_finish(c) / count;
}

/* The neighbour probes from the start of a flood to its end. A short flood is repeated. */
static void probe_during(uint8_t engine, uint64_t flush_ns, enum flood_kind kind)
{
	uint64_t idle_ns[ARRAY_LEN(probes)], slowest_ns[ARRAY_LEN(probes)] = { 0 };
	struct flood_client *flooder, *neighbour;

	flood_begin(engine, flush_ns);
	flooder = flood_add_client(OPS);
	neighbour = flood_add_client(16);
	for (uint32_t p = 0; p < ARRAY_LEN(probes); p++) {
		(void)time_calls(neighbour, probes[p], 1); /* opens its sessions */
		idle_ns[p] = time_calls(neighbour, probes[p], IDLE_CALLS);
	}
	for (uint32_t i = 0; i < PROBES_MIN || !flood_is_done(flooder); i++) {
		uint32_t p = i % ARRAY_LEN(probes);

		if (flood_is_done(flooder) && kind == FLOOD_ATTACH &&
		    i != 0) /* its lease is full */
			flooder = flood_add_client(OPS);
		if (flood_is_done(flooder))
			flood_start(flooder, kind, FLOOD_CALLS_MAX, FLOOD_CALLS_MAX);
		slowest_ns[p] = max_u64(slowest_ns[p], time_calls(neighbour, probes[p], 1));
	}
	flood_end();
	print_message("%-20s lock %5.1f ms (idle %4.1f), transaction %5.1f ms (idle %4.1f)\n",
		      flood_names[kind], (double)slowest_ns[0] / MS, (double)idle_ns[0] / MS,
		      (double)slowest_ns[1] / MS, (double)idle_ns[1] / MS);
	for (uint32_t p = 0; p < ARRAY_LEN(probes); p++)
		assert_in_range(slowest_ns[p], 1, max_u64(FACTOR * idle_ns[p], 50 * MS));
}

static void no_flood_stalls_a_neighbour(void **state)
{
	for (enum flood_kind kind = 0; kind < FLOOD_KINDS; kind++)
		probe_during(flood_engine(state), FLOOD_FLUSH_NS, kind);
}

/* In order of arrival, the neighbour would wait for eight batches of 10 ms. */
static void clients_take_turns_on_slow_disks(void **state)
{
	probe_during(flood_engine(state), 10 * MS, FLOOD_TXN);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		FLOOD_TESTS(no_flood_stalls_a_neighbour),
		FLOOD_TESTS(clients_take_turns_on_slow_disks),
	};

	if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
