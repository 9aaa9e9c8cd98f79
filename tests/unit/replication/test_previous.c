/* SPDX-License-Identifier: Apache-2.0 */
/* Reads of a hot key (H-READ-PREVIOUS), with messages and disk completions moved one at a time. */
#include "tests/unit/replication/replica_rig.h"

#define NODES	   3
#define KEY	   0
#define FIRST_READ 10u

static uint64_t next_read;

/* Sends a read that accepts the previous value, and returns its ID. */
static uint64_t get(uint8_t node)
{
	const uint8_t key[] = { 'k' + KEY };

	rig_request(node, &(struct wire_message) { .type = WIRE_GET,
						   .flags = WIRE_PREVIOUS,
						   .id = ++next_read,
						   .key = key,
						   .key_bytes = sizeof(key) });
	return next_read;
}

static void expect_previous(uint8_t node)
{
	uint64_t id = get(node);

	rig_answered(id, STATUS_OK, 2);
	assert_memory_equal(rig_value[id], "old", 3);
}

static void expect_wait(uint8_t node)
{
	assert_int_equal(rig_answers[get(node)], 0);
}

/* A read waits for the first write on every node, which makes the key hot. */
static int make_hot(void **state)
{
	(void)state;
	next_read = FIRST_READ;
	rig_views(NODES, 0x7);
	rig_put(0, KEY, 1, "old");
	rig_deliver(WIRE_INV, 0, 1);
	rig_deliver(WIRE_INV, 0, 2);
	for (uint8_t n = 0; n < NODES; n++)
		expect_wait(n);
	rig_settle();
	return 0;
}

static int finish(void **state)
{
	(void)state;
	rig_free();
	return 0;
}

static void follower_answers_until_it_acknowledges(void **state)
{
	(void)state;
	rig_put(0, KEY, 2, "new");
	rig_deliver(WIRE_INV, 0, 1);
	expect_previous(1);
	rig_durable(1);
	expect_wait(1);
	rig_settle();
	rig_answered(next_read, STATUS_OK, 4);
}

static void coordinator_answers_until_it_commits(void **state)
{
	(void)state;
	rig_put(0, KEY, 2, "new");
	rig_durable(0);
	expect_previous(0);
	rig_settle();
	rig_answered(get(0), STATUS_OK, 4);
}

static void coordinator_stops_when_it_acknowledges_a_rival(void **state)
{
	uint8_t winner = rig_newer(0, 2, 4), loser = winner ^ 2;

	(void)state;
	rig_put(winner, KEY, 2, "new");
	rig_put(loser, KEY, 3, "rival");
	rig_deliver(WIRE_INV, loser, winner);
	rig_durable(winner);
	assert_non_null(rig_find(WIRE_ACK, winner, loser));
	expect_wait(winner);
}

static void second_update_does_not_extend_the_time(void **state)
{
	uint8_t winner = rig_newer(0, 2, 4), loser = winner ^ 2;

	(void)state;
	rig_put(winner, KEY, 2, "new");
	rig_put(loser, KEY, 3, "rival");
	rig_deliver(WIRE_INV, loser, 1);
	rig_durable(1);
	rig_deliver(WIRE_INV, winner, 1);
	expect_wait(1);
}

static void read_without_the_flag_waits(void **state)
{
	(void)state;
	rig_put(0, KEY, 2, "new");
	rig_get(0, KEY, 3);
	assert_int_equal(rig_answers[3], 0);
	expect_previous(0);
}

static void view_change_discards_the_value(void **state)
{
	(void)state;
	rig_put(0, KEY, 2, "new");
	rig_install_all();
	expect_wait(0);
}

/* Damages the value of an update in flight, and then replaces it, so that only the copy is left. */
static void expect_damage_to_stay_inside(uint8_t node, uint8_t *(*target)(struct entry *e))
{
	rig_put(0, KEY, 2, "old");
	rig_deliver(WIRE_INV, 0, 1);
	*target(rig_entry(node, KEY)) ^= ENTRY_RMW;
	rig_deliver(WIRE_INV, 0, 2);
	rig_settle();
	rig_put(0, KEY, 3, "new");
	rig_deliver(WIRE_INV, 0, 1);
	expect_wait(node);
	rig_settle();
	rig_answered(next_read, STATUS_OK, 6);
	assert_memory_equal(rig_value[next_read], "new", 3);
}

static uint8_t *value_of(struct entry *e)
{
	return e->blob + e->key_bytes;
}

static uint8_t *flags_of(struct entry *e)
{
	return &e->flags;
}

static void follower_serves_no_value_damaged_before_the_val(void **state)
{
	(void)state;
	expect_damage_to_stay_inside(1, value_of);
}

static void coordinator_serves_no_value_damaged_before_the_commit(void **state)
{
	(void)state;
	expect_damage_to_stay_inside(0, value_of);
}

static void damaged_flags_are_detected_too(void **state)
{
	(void)state;
	expect_damage_to_stay_inside(1, flags_of);
}

static void successive_updates_each_leave_their_value(void **state)
{
	(void)state;
	rig_put(0, KEY, 2, "mid");
	rig_settle();
	rig_put(0, KEY, 3, "new");
	rig_deliver(WIRE_INV, 0, 1);
	for (uint8_t n = 0; n < 2; n++) {
		rig_answered(get(n), STATUS_OK, 4);
		assert_memory_equal(rig_value[next_read], "mid", 3);
	}
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, make_hot, finish)
	const struct CMUnitTest tests[] = {
		TEST(follower_answers_until_it_acknowledges),
		TEST(coordinator_answers_until_it_commits),
		TEST(coordinator_stops_when_it_acknowledges_a_rival),
		TEST(second_update_does_not_extend_the_time),
		TEST(read_without_the_flag_waits),
		TEST(view_change_discards_the_value),
		TEST(follower_serves_no_value_damaged_before_the_val),
		TEST(coordinator_serves_no_value_damaged_before_the_commit),
		TEST(damaged_flags_are_detected_too),
		TEST(successive_updates_each_leave_their_value),
	};

	return cmocka_run_group_tests_name("previous", tests, NULL, NULL);
}
