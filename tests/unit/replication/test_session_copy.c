/* SPDX-License-Identifier: Apache-2.0 */
/* Session encoding: what a joining or restarting node can and cannot know about clients. */
#include "replication/hermes/hermes_priv.h"
#include "tests/unit/replication/session_rig.h"

/* copy_all: every pack of `table` goes to `other`. Returns how many. */
static uint32_t copy_all(void)
{
	uint8_t bytes[SESSION_PACK_BYTES];
	uint32_t cursor = 0, packs = 0, n;

	while ((n = session_pack(&table, &cursor, bytes)) > 0) {
		assert_true(n >= SESSION_PACK_HEAD && n <= SESSION_PACK_BYTES);
		assert_true(session_unpack(&other, bytes, n, 5));
		packs++;
	}
	assert_int_equal(session_pack(&table, &cursor, bytes), 0);
	session_unpacked(&other, table.complete, 5);
	return packs;
}

static void a_shadow_gets_every_outcome(void **state)
{
	const struct session_outcome *o;
	struct session *s = opened(1, 1, 1);
	struct session_outcome *first = answer(s, 1, STATUS_OK, (struct op_ts) { 10, 7 });

	(void)state;
	first->has_number = true;
	first->number = -5;
	answer(s, 2, STATUS_CONFLICT, (struct op_ts) { 11, 7 });
	seen(&table, 1, 3, (struct op_ts) { 12, 7 }, OUTCOME_SEEN);
	seen(&table, 2, 1, (struct op_ts) { 13, 7 }, OUTCOME_TOOK);
	seen(&table, 2, 2, (struct op_ts) { 14, 7 }, OUTCOME_UNSURE);
	seen(&table, 2, 3, (struct op_ts) { 15, 7 }, OUTCOME_DEAD);
	assert_int_equal(copy_all(), 2);
	assert_true(other.complete);
	o = copied(1, 1);
	assert_non_null(o);
	assert_int_equal(o->fate, OUTCOME_TOOK);
	assert_int_equal(o->ts.version, 10);
	assert_true(o->has_number);
	assert_int_equal(o->number, -5);
	assert_null(copied(1, 2)); /* a refusal did nothing */
	assert_int_equal(copied(1, 3)->fate, OUTCOME_SEEN);
	assert_int_equal(copied(2, 1)->fate, OUTCOME_TOOK);
	assert_int_equal(copied(2, 2)->fate, OUTCOME_UNSURE);
	assert_null(copied(2, 3));
	assert_int_equal(session_of(&other, 1)->id, 0);
}

/* What the shadow observed during the transfer is newer than the transferred state. */
static void a_copy_changes_nothing_newer(void **state)
{
	struct op_ts ts = { 10, 7 }, later = { 20, 7 };

	(void)state;
	seen(&table, 1, 1, ts, OUTCOME_SEEN);
	seen(&table, 1, 2, ts, OUTCOME_SEEN);
	seen(&table, 1, 3, ts, OUTCOME_TOOK);
	seen(&table, 1, 4, ts, OUTCOME_SEEN);
	seen(&other, 1, 1, later, OUTCOME_SEEN);
	seen(&other, 1, 2, ts, OUTCOME_TOOK);
	seen(&other, 1, 3, ts, OUTCOME_SEEN);
	seen(&other, 1, 4 + WINDOW, later, OUTCOME_SEEN);
	copy_all();
	assert_int_equal(copied(1, 1)->ts.version, 20);
	assert_int_equal(copied(1, 2)->fate, OUTCOME_TOOK);
	assert_int_equal(copied(1, 3)->fate, OUTCOME_TOOK); /* the donor knew the outcome */
	assert_int_equal(copied(1, 4 + WINDOW)->ts.version, 20);
}

static void a_long_session_takes_several_packs(void **state)
{
	(void)state;
	make_table(&table, &table_mem, COUNT, 64);
	make_table(&other, &other_mem, COUNT, 64);
	for (uint64_t i = 1; i <= 64; i++)
		seen(&table, 5, i, (struct op_ts) { i, 7 }, OUTCOME_TOOK);
	assert_int_equal(copy_all(), 3);
	for (uint64_t i = 1; i <= 64; i++)
		assert_int_equal(copied(5, i)->ts.version, i);
}

static void recovery_evicts_between_two_packs(void **state)
{
	uint8_t bytes[SESSION_PACK_BYTES];
	uint32_t cursor = 0, n;

	(void)state;
	make_table(&table, &table_mem, 1, 32);
	make_table(&other, &other_mem, 1, 32);
	for (uint64_t i = 1; i <= 32; i++)
		seen(&table, 5, i, (struct op_ts) { i, 7 }, OUTCOME_TOOK);
	n = session_pack(&table, &cursor, bytes);
	store_u64(bytes + 8, SESSION_PACK_MORE);
	assert_true(session_restore(&other, bytes, n));
	seen(&other, 6, 1, (struct op_ts) { 1, 8 }, OUTCOME_SEEN);
	n = session_pack(&table, &cursor, bytes);
	assert_true(session_restore(&other, bytes, n));
	assert_null(copied(5, 32));
	assert_true(session_of(&other, 5)->floor > 32);
}

/* Checkpoints four sessions. Returns true if recovery from that reports no eviction. */
static bool checkpoint_all(bool newcomer)
{
	static struct hermes_shard shards[2];
	struct replica *live = &shards[0].common, *started = &shards[1].common;
	static struct checkpoint_part piece;
	uint64_t cursor = 0;
	bool evicted;

	fresh(NULL);
	for (uint64_t client = COUNT; client >= 1; client--)
		opened(client, 1, client);
	live->sessions = table;
	started->sessions = other;
	hermes_shard_recover(started,
			     &(struct recovered) { .kind = RECOVER_BEGIN, .log = LOG_PARTLY });
	while (hermes_shard_restate(live, &cursor, &piece)) {
		if (piece.kind == CHECKPOINT_STATE) {
			struct wire_message m = { .value = piece.data,
						  .value_bytes = (uint16_t)piece.bytes };

			hermes_shard_recover(started,
					     &(struct recovered) { RECOVER_STATE, .message = &m });
			continue;
		}
		assert_true(session_restore(&started->sessions, piece.data, piece.bytes));
		if (newcomer)
			session_open(&live->sessions, COUNT + 1, 1, 9, &evicted);
	}
	hermes_shard_recover(started, &(struct recovered) { .kind = RECOVER_STATED });
	assert_int_equal(session_of(&started->sessions, 1) == NULL, newcomer);
	return started->sessions.complete;
}

/* An OPEN is not logged, so the checkpoint must record that it has evicted a session. */
static void eviction_during_a_checkpoint(void **state)
{
	(void)state;
	assert_true(checkpoint_all(false));
	assert_false(checkpoint_all(true));
}

static void floors_and_gaps_are_copied(void **state)
{
	struct session *s;
	bool evicted;

	(void)state;
	for (uint64_t client = 1; client <= COUNT + 1; client++)
		opened(client, 50, client);
	assert_int_equal(copy_all(), COUNT);
	assert_false(other.complete);
	assert_int_equal(session_of(&other, COUNT + 1)->floor, 50);
	assert_int_equal(session_of(&other, COUNT)->floor, 0);
	/* A shadow that cannot hold all sessions records that it has evicted some. */
	make_table(&other, &other_mem, 2, WINDOW);
	copy_all();
	assert_false(other.complete);
	assert_int_not_equal(other.dropped, 0);
	make_table(&other, &other_mem, 1, WINDOW);
	s = session_open(&other, 77, 1, 1, &evicted);
	session_begin(&other, s, 1);
	copy_all();
	assert_null(session_of(&other, 1));
	assert_false(other.complete);
}

static void malformed_packs_are_refused(void **state)
{
	uint8_t good[SESSION_PACK_BYTES], bad[SESSION_PACK_BYTES + 8] = { 0 };
	uint32_t cursor = 0, n;

	(void)state;
	seen(&table, 1, 1, (struct op_ts) { 2, 7 }, OUTCOME_TOOK);
	seen(&table, 1, 2, (struct op_ts) { 4, 7 }, OUTCOME_SEEN);
	n = session_pack(&table, &cursor, good);
	assert_int_equal(n, SESSION_PACK_HEAD + 2 * SESSION_PACK_ONE);
	for (uint32_t bytes = 0; bytes < sizeof(bad); bytes++) {
		memcpy(bad, good, n);
		if (bytes != n)
			assert_false(session_unpack(&other, bad, bytes, 1));
	}
	store_u64(bad, 0); /* no client */
	assert_false(session_unpack(&other, bad, n, 1));
	memcpy(bad, good, n);
	store_u64(bad + 16, SESSION_PACK_MAX + 1);
	assert_false(session_unpack(&other, bad, n, 1));
	memcpy(bad, good, n);
	store_u64(bad + 16, UINT64_MAX / SESSION_PACK_ONE + 3); /* wraps round to the right size */
	assert_false(session_unpack(&other, bad, n, 1));
	memcpy(bad, good, n);
	store_u64(bad + SESSION_PACK_HEAD + SESSION_PACK_ONE, 0); /* request 0 */
	assert_false(session_unpack(&other, bad, n, 1));
	for (uint32_t value = 0; value < 256; value++) {
		memcpy(bad, good, n);
		bad[SESSION_PACK_HEAD + SESSION_PACK_ONE + 20] = (uint8_t)value;
		if (value < OUTCOME_SEEN || value > OUTCOME_UNSURE)
			assert_false(session_unpack(&other, bad, n, 1));
	}
	assert_null(session_of(&other, 1)); /* no rejected pack had any effect */
	assert_true(session_unpack(&other, good, n, 1));
	assert_int_equal(copied(1, 2)->fate, OUTCOME_SEEN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_shadow_gets_every_outcome),	  CASE(a_copy_changes_nothing_newer),
		CASE(a_long_session_takes_several_packs), CASE(recovery_evicts_between_two_packs),
		CASE(eviction_during_a_checkpoint),	  CASE(floors_and_gaps_are_copied),
		CASE(malformed_packs_are_refused),
	};

	return cmocka_run_group_tests_name("session_copy", tests, NULL, NULL);
}
