/* SPDX-License-Identifier: Apache-2.0 */
/* Write combining in Hermes, with messages delivered by hand. */
#include "replication/hermes/hermes_priv.h"
#include "tests/unit/replication/replica_rig.h"

#define KEY	  0
#define CLIENT	  500u
#define FIRST_ID  200u /* of the PUT that the other requests queue behind */
#define BASE	  2u   /* its version */
#define COMBINED  (BASE + STEP_COMBINED)
#define EXCLUSIVE (BASE + STEP_EXCLUSIVE)

static void enlarge(struct replica_config *config)
{
	config->ops_max = 128;
	config->session_window = SESSION_WINDOW;
}

static void deliver_all(enum wire_type type, int from, int to)
{
	while (rig_find(type, from, to))
		rig_deliver(type, from, to);
}

static void deliver_update(uint8_t from, uint8_t to)
{
	deliver_all(WIRE_MANIFEST, from, to);
	deliver_all(WIRE_INV, from, to);
	rig_durable(to);
}

/* Leaves the key busy on all nodes, so that requests queue until release_key. */
static int setup(void **state)
{
	(void)state;
	rig_adjust = enlarge;
	rig_views(3, 0x07);
	rig_run(2);
	for (uint8_t n = 0; n < 3; n++)
		rig_open(n, CLIENT, 1);
	rig_put(0, KEY, FIRST_ID, "100");
	for (uint8_t n = 0; n < 3; n++)
		deliver_update(0, n);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	rig_adjust = NULL;
	rig_free();
	return 0;
}

static void release_key(void)
{
	deliver_all(WIRE_ACK, -1, 0);
	deliver_all(WIRE_VAL, 0, -1);
}

static void incr(uint8_t node, uint64_t id)
{
	rig_do(node, WIRE_INCR, KEY, id, "1", (struct op_ts) { 0, 0 });
}

static void assert_sum(uint64_t id, uint64_t version, uint64_t sum)
{
	rig_answered(id, STATUS_OK, version);
	assert_int_equal(rig_result[id].value_bytes, 8);
	assert_int_equal(load_u64(rig_value[id]), sum);
}

static void start_two_incrs(void)
{
	incr(0, 1);
	incr(0, 2);
	release_key();
}

static void retry_two_incrs(uint8_t node)
{
	for (uint64_t id = 1; id <= 2; id++)
		rig_retry(node, WIRE_INCR, KEY, id, "1", writer_make(0, 1));
	rig_run(40);
}

static void exclude_node_0(void)
{
	struct view v = *replica_view(rig_nodes[1].r);

	v.epoch++;
	v.recovered = 0;
	v.members = 0x06;
	rig_drop_all();
	rig_install(&v);
}

static void restart_all(void)
{
	rig_drop_all();
	for (uint8_t n = 0; n < 3; n++)
		rig_recover(n, 2);
	rig_install_all();
	for (uint8_t n = 0; n < 3; n++)
		rig_open(n, CLIENT, FIRST_ID + 1);
}

static void each_request_has_its_own_version_and_result(void **state)
{
	(void)state;
	for (uint64_t id = 1; id <= 2 * COMBINE_MAX; id++)
		incr(0, id);
	release_key();
	assert_int_equal(rig_answers[1], 0);
	rig_run(20);
	for (uint64_t id = 1; id <= COMBINE_MAX; id++) {
		assert_sum(id, EXCLUSIVE - COMBINE_MAX + id, 100 + id);
		assert_sum(COMBINE_MAX + id, EXCLUSIVE + COMBINE_MAX + id, 100 + COMBINE_MAX + id);
	}
	assert_int_equal(rig_counters(0)->val_sent, 3);
}

static void reads_overtake_queued_updates(void **state)
{
	(void)state;
	rig_put(1, KEY, 1, "a");
	rig_get(1, KEY, 2);
	rig_put(1, KEY, 3, "b");
	release_key();
	rig_answered(2, STATUS_OK, BASE);
	assert_memory_equal(rig_value[2], "100", 3);
	rig_get(1, KEY, 4);
	rig_run(20);
	rig_answered(1, STATUS_OK, COMBINED - 1);
	rig_answered(3, STATUS_OK, COMBINED);
	rig_answered(4, STATUS_OK, COMBINED);
	rig_holds(2, KEY, HERMES_VALID, COMBINED, "b");
}

static void a_refusal_waits_for_the_commit(void **state)
{
	(void)state;
	incr(0, 1);
	rig_put(0, KEY, 2, "text");
	incr(0, 3);
	release_key();
	assert_int_equal(rig_answers[3], 0);
	rig_run(20);
	rig_answered(2, STATUS_OK, EXCLUSIVE);
	rig_answered(3, STATUS_NOT_A_NUMBER, EXCLUSIVE);
}

static void a_replay_carries_the_manifest(void **state)
{
	(void)state;
	start_two_incrs();
	deliver_update(0, 1);
	exclude_node_0();
	rig_get(1, KEY, 3);
	rig_run(20);
	rig_put(1, KEY, 4, "later");
	rig_settle();
	retry_two_incrs(2);
	assert_sum(1, EXCLUSIVE - 1, 101);
	assert_sum(2, EXCLUSIVE, 102);
}

static void a_retry_is_not_combined(void **state)
{
	(void)state;
	start_two_incrs();
	deliver_update(0, 1);
	exclude_node_0();
	incr(1, 3);
	retry_two_incrs(1);
	assert_sum(1, EXCLUSIVE - 1, 101);
	rig_holds(2, KEY, HERMES_VALID, EXCLUSIVE + 1, "103");
}

static void a_replay_without_the_manifest_blocks_retries(void **state)
{
	(void)state;
	start_two_incrs();
	deliver_update(0, 1);
	rig_entry(1, KEY)->outcome = 0; /* evicts the manifest */
	exclude_node_0();
	rig_get(1, KEY, 3);
	rig_run(20);
	retry_two_incrs(2);
	rig_answered(1, STATUS_EVICTED, 0);
	rig_holds(2, KEY, HERMES_VALID, EXCLUSIVE, "102");
}

static void an_inv_needs_its_manifest(void **state)
{
	(void)state;
	start_two_incrs();
	rig_drop(WIRE_MANIFEST, 0, 1);
	rig_find(WIRE_MANIFEST, 0, 2)->m.value_bytes--;
	rig_settle();
	rig_holds(1, KEY, HERMES_VALID, BASE, "100");
	rig_holds(2, KEY, HERMES_VALID, BASE, "100");
	assert_int_equal(rig_counters(2)->bad_request, 1);
	rig_entry(0, KEY)->outcome = 0; /* the coordinator rebuilds an evicted manifest */
	rig_run(20);
	assert_sum(2, EXCLUSIVE, 102);
	assert_int_equal(rig_nodes[1].r->sessions.stray_ns, 0);
}

static void outcomes_survive_a_restart(void **state)
{
	(void)state;
	start_two_incrs();
	deliver_update(0, 1);
	restart_all();
	retry_two_incrs(2);
	assert_sum(1, EXCLUSIVE - 1, 101);
	assert_sum(2, EXCLUSIVE, 102);
}

static void notes_without_their_update_have_no_effect(void **state)
{
	(void)state;
	start_two_incrs();
	rig_nodes[0].durable = rig_nodes[0].persist_next - 2;
	restart_all();
	retry_two_incrs(0);
	assert_sum(1, BASE + 1, 101);
	assert_sum(2, BASE + 2, 102);
}

static void concurrent_puts_commit_in_one_round(void **state)
{
	uint8_t winner = rig_newer(0, 1, COMBINED), loser = !winner;

	(void)state;
	for (uint64_t id = 1; id <= 4; id++)
		rig_put(id <= 2 ? loser : winner, KEY, id, id == 4 ? "last" : "x");
	release_key();
	rig_drop(WIRE_INV, loser, 2); /* it is retransmitted as superseded */
	rig_run(20);
	for (uint64_t id = 1; id <= 4; id++)
		rig_answered(id, STATUS_OK, COMBINED - id % 2);
	restart_all();
	rig_retry(2, WIRE_PUT, KEY, 1, "x", writer_make(loser, 1));
	rig_run(20);
	rig_holds(2, KEY, HERMES_VALID, COMBINED, "last");
}

/* Runs one round in which node 0 has more INCRs queued than are in flight. */
static void contend(uint64_t *id)
{
	incr(0, ++*id);
	incr(0, ++*id);
	for (uint8_t i = 0; i < 9; i++)
		deliver_update(i / 3, i % 3);
	deliver_all(WIRE_ACK, -1, -1);
	deliver_all(WIRE_VAL, -1, -1);
}

static void single_updates_do_not_starve(void **state)
{
	uint64_t id = 4;

	(void)state;
	rig_put(1, KEY, 3, "7");
	incr(2, 4);
	start_two_incrs();
	while (id < 40)
		contend(&id);
	for (id = 3; id <= 4; id++) {
		assert_int_equal(rig_answers[id], 1);
		assert_int_equal(rig_result[id].status, STATUS_OK);
	}
}

static void an_ack_of_an_aborted_attempt_does_not_count(void **state)
{
	struct rig_packet first, ack;
	uint64_t id = 3;

	(void)state;
	rig_put(1, KEY, 3, "7");
	start_two_incrs();
	first = *rig_find(WIRE_INV, 1, 0);
	contend(&id);
	/* Node 0's second update excludes the PUT's second attempt, but not its first. */
	rig_durable(1);
	deliver_update(1, 2);
	rig_give(&first);
	rig_durable(0);
	ack = *rig_find(WIRE_ACK, 0, 1);
	assert_true(op_ts_compare(ack.m.ts, entry_ts(rig_entry(1, KEY))) > 0);
	deliver_all(WIRE_ACK, -1, 1);
	assert_int_equal(rig_answers[3], 0);
}

/*
 * Fails a coordinator whose combined update has reached only node 0. Returns the other survivor,
 * which loses a tie at `version` against the coordinator if `loses` is true.
 */
static uint8_t orphan_update(enum wire_type type, uint32_t count, uint64_t version, bool loses)
{
	uint8_t failed = loses ? rig_newer(1, 2, version) : 3 - rig_newer(1, 2, version);
	struct view v = *replica_view(rig_nodes[0].r);

	for (uint64_t id = 1; id <= count; id++)
		rig_do(failed, type, KEY, id, "1", (struct op_ts) { 0, 0 });
	deliver_all(WIRE_ACK, -1, 0);
	deliver_all(WIRE_VAL, 0, failed);
	deliver_update(failed, 0);
	rig_drop_all();
	v.epoch++;
	v.recovered = 0;
	v.members &= (uint8_t)~replica_bit(failed);
	rig_install(&v);
	return 3 - failed;
}

static void a_retry_with_a_queue_recognizes_its_original(void **state)
{
	uint8_t node = orphan_update(WIRE_INCR, 3, EXCLUSIVE, true);

	(void)state;
	rig_retry(node, WIRE_INCR, KEY, 1, "1", writer_make(3 - node, 1));
	incr(node, 4);
	rig_run(100);
	assert_sum(1, EXCLUSIVE - 2, 101);
	assert_memory_equal(entry_value(rig_entry(0, KEY)), "104", 3);
}

static void a_retry_recognizes_the_first_put_of_a_full_update(void **state)
{
	uint8_t node = orphan_update(WIRE_PUT, COMBINE_MAX, BASE + STEP_RMW, false);

	(void)state;
	rig_retry(node, WIRE_PUT, KEY, 1, "1", writer_make(3 - node, 1));
	rig_run(100);
	rig_holds(0, KEY, HERMES_VALID, COMBINED, "1");
	rig_answered(1, STATUS_OK, BASE + STEP_BLIND);
}

static void a_superseded_put_ends_if_a_peer_lacks_the_winners_base(void **state)
{
	uint8_t winner = rig_newer(0, 1, BASE + STEP_BLIND), loser = !winner;

	(void)state;
	release_key();
	rig_put(loser, KEY, 1, "7");
	rig_drop_all();
	rig_put(winner, KEY, 2, "8");
	incr(winner, 3);
	incr(winner, 4);
	rig_settle();
	rig_holds(loser, KEY, HERMES_TRANS, EXCLUSIVE + STEP_BLIND, "10");
	rig_entry(2, KEY)->base = 0; /* as logged by a release before 0.2.0 */
	rig_get(loser, KEY, 5);
	rig_run(100);
	rig_answered(1, STATUS_UNKNOWN, 0);
	rig_answered(5, STATUS_OK, EXCLUSIVE + STEP_BLIND);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(each_request_has_its_own_version_and_result),
		CASE(reads_overtake_queued_updates),
		CASE(a_refusal_waits_for_the_commit),
		CASE(a_replay_carries_the_manifest),
		CASE(a_retry_is_not_combined),
		CASE(a_replay_without_the_manifest_blocks_retries),
		CASE(an_inv_needs_its_manifest),
		CASE(outcomes_survive_a_restart),
		CASE(notes_without_their_update_have_no_effect),
		CASE(concurrent_puts_commit_in_one_round),
		CASE(a_superseded_put_ends_if_a_peer_lacks_the_winners_base),
		CASE(single_updates_do_not_starve),
		CASE(an_ack_of_an_aborted_attempt_does_not_count),
		CASE(a_retry_with_a_queue_recognizes_its_original),
		CASE(a_retry_recognizes_the_first_put_of_a_full_update),
	};

	return cmocka_run_group_tests_name("combine", tests, NULL, NULL);
}
