/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A salvage must skip exactly the Raft requests that a node skips. The tests append requests to the
 * log of a stopped node, and compare a salvage of that log with what the node serves after a start.
 */
#include "tests/unit/mgmt/salvage_rig.h"

#include "replication/raft_shard/offline_sessions.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define TAIL_MAX     24u /* requests that are appended together */
#define FIRST_CLIENT 1000u
#define COUNTER	     "key0"

static struct raft_entry log_end;
static uint64_t recovered_at; /* the index at which the unsafe recovery evicted all sessions */

static uint16_t counter_shard(void)
{
	return slot_shard_of_key((const uint8_t *)COUNTER, sizeof(COUNTER) - 1, SHARDS);
}

/* Salvages the log of the stopped node, notes its last entry, and returns the counter. */
static int64_t salvage_counter(void)
{
	enum salvage_verdict verdict;
	struct salvage *s;
	int64_t counter;

	restore_images();
	s = merge_unchecked(1);
	counter = strtoll(salvaged(s, 0, &verdict), NULL, 10);
	log_end.index = s->sources->replica[counter_shard()].raft.terms.last;
	log_end.term = s->sources->replica[counter_shard()].raft.terms.last_term;
	salvage_destroy(s);
	return counter;
}

static void stop_node(void)
{
	turn(2 * MS);
	stop(0);
	(void)salvage_counter();
}

static void start_node(void)
{
	start(0, 0);
	await(1);
	turn(60 * MS);
}

/* Leaves node 0 running as the only node of a recovered cluster. */
static void start_recovered(uint64_t seed)
{
	start_cluster(ENGINE_RAFT, seed * WORKERS);
	assert_int_equal(request(0, WIRE_PUT, 0, "0"), STATUS_OK);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
	recover(NULL);
	assert_int_equal(request(0, WIRE_GET, 0, ""), STATUS_OK);
	turn(2 * MS);
	stop(0);
	restore_images();

	struct salvage *s = merge_unchecked(1);

	recovered_at = s->sources->replica[counter_shard()].raft.snapshot;
	salvage_destroy(s);
	start_node();
}

/* Writes other keys until compaction has freed every segment that is in use now. */
static void compact_log(void)
{
	const struct wal *wal = worker_wal(rig.node[0].worker[0]);

	for (const uint32_t end = wal_segment(wal); wal_first(wal) <= end;)
		assert_int_equal(request(0, WIRE_PUT, 1 + rnd(4), "filler"), STATUS_OK);
}

/* Request i adds 2^i to the counter. Returns the bitmap of the requests that were executed. */
static int64_t compare_verdicts(const struct command *requests, uint32_t count)
{
	static uint8_t data[TAIL_MAX][RAFT_ENTRY_BYTES_MAX];
	const int64_t before = salvage_counter();
	struct record records[TAIL_MAX];
	int64_t after;

	for (uint32_t i = 0; i < count; i++) {
		struct raft_record entry = { .kind = RAFT_RECORD_ENTRY };
		struct command c = requests[i];
		uint8_t step[8];

		store_u64(step, 1ull << i);
		c.type = WIRE_INCR;
		c.key = (const uint8_t *)COUNTER;
		c.key_bytes = sizeof(COUNTER) - 1;
		c.value = step;
		c.value_bytes = sizeof(step);
		entry.entry = (struct raft_entry) { .kind = RAFT_ENTRY_DATA,
						    .index = log_end.index + 1 + i,
						    .term = log_end.term,
						    .data = data[i] };
		entry.entry.bytes = (uint16_t)shard_apply_encode(data[i], &c);
		record_of_raft(&records[i], counter_shard(), &entry);
	}
	append_batch(0, records, count);
	after = salvage_counter();
	start_node();
	assert_int_equal(request(0, WIRE_GET, 0, ""), STATUS_OK);
	assert_int_equal(after - before, strtoll(rig.value, NULL, 10) - before);
	return after - before;
}

/* The second variant no longer has the records of the recovery itself. */
static void request_from_before_recovery_is_skipped(void **state)
{
	(void)state;
	for (uint32_t is_compacted = 0; is_compacted < 2; is_compacted++) {
		start_recovered(0);
		if (is_compacted)
			compact_log();
		stop_node();

		const struct command requests[] = {
			{ .request_id = { FIRST_CLIENT, 1 }, .seen = (uint32_t)recovered_at - 9 },
			{ .request_id = { FIRST_CLIENT + 1, 1 }, .seen = (uint32_t)log_end.index },
		};

		assert_int_equal(compare_verdicts(requests, ARRAY_LEN(requests)), 2);
		end_rig();
	}
}

/* There are more clients than sessions. Their requests are retried, late and out of order. */
static struct command random_request(uint64_t index, uint32_t round)
{
	const uint32_t clients = rig.node[0].config.sessions_max + 3;
	const uint32_t age = 1 + (rnd(4) == 0 ? rnd(1u << rnd(14)) : rnd(3));
	const uint32_t number = 1 + 4 * round + rnd(rnd(8) == 0 ? 40 : 8);
	struct command c = { .request_id = { FIRST_CLIENT + rnd(1 + rnd(clients + 8)), number },
			     .seen = (uint32_t)index - age,
			     .back = (uint16_t)rnd(6) };

	if (rnd(6) == 0)
		c.flags |= RAFT_SHARD_OLD;
	if (rnd(6) == 0)
		c.flags |= RAFT_SHARD_BELOW;
	return c;
}

static void random_requests_get_the_same_verdicts(void **state)
{
	uint32_t executed = 0, total = 0;

	(void)state;
	for (uint64_t seed = 0; seed < 3; seed++) {
		start_recovered(seed);
		for (uint32_t round = 0; round < 8; round++) {
			struct command requests[TAIL_MAX];

			if (round % 2 != 0)
				compact_log();
			stop_node();
			for (uint32_t i = 0; i < TAIL_MAX; i++)
				requests[i] = random_request(log_end.index + 1 + i, round);
			executed += (uint32_t)__builtin_popcountll(
				(uint64_t)compare_verdicts(requests, TAIL_MAX));
			total += TAIL_MAX;
		}
		end_rig();
	}
	assert_in_range(executed, total / 5, total * 4 / 5);
}

/* Returns the client's first request as the entry at `index`. It is valid until the next call. */
static const struct raft_entry *first_request(uint64_t client, uint64_t index)
{
	static uint8_t data[RAFT_ENTRY_BYTES_MAX];
	static struct raft_entry entry;
	const struct command c = { .type = WIRE_DEL,
				   .request_id = { client, 1 },
				   .key = (const uint8_t *)COUNTER,
				   .key_bytes = sizeof(COUNTER) - 1 };

	entry = (struct raft_entry) { .kind = RAFT_ENTRY_DATA, .index = index, .data = data };
	entry.bytes = (uint16_t)shard_apply_encode(data, &c);
	return &entry;
}

/* A gap hides the creation of the third client's session, which evicted that of the first. */
static void retry_is_skipped_after_a_gap_with_a_full_table(void **state)
{
	void *memory = aligned_alloc(64, round_up(offline_sessions_size(2, 8), 64));
	struct offline_sessions *os = offline_sessions_init(memory, 2, 8);
	uint8_t no_exceptions[8];
	const struct raft_entry effects = { .index = 10, .data = no_exceptions, .bytes = 8 };

	(void)state;
	store_u64(no_exceptions, effects.index);
	assert_true(offline_sessions_admit(os, first_request(FIRST_CLIENT, 1)));
	assert_true(offline_sessions_admit(os, first_request(FIRST_CLIENT + 1, 2)));
	offline_sessions_redo(os, first_request(FIRST_CLIENT + 2, 10), &effects);
	for (uint32_t i = 0; i < 3; i++)
		assert_false(
			offline_sessions_admit(os, first_request(FIRST_CLIENT + 2 - i, 11 + i)));
	free(memory);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(request_from_before_recovery_is_skipped),
		cmocka_unit_test(random_requests_get_the_same_verdicts),
		cmocka_unit_test(retry_is_skipped_after_a_gap_with_a_full_table),
	};

	create_images();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
