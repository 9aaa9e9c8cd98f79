/* SPDX-License-Identifier: Apache-2.0 */
/* Digest comparison during a rejoin, and bulk validation after a restart, message by message. */
#include "replication/hermes/hermes_priv.h"
#include "tests/unit/replication/replica_rig.h"

#define ALL  0x7u
#define KEYS 60u
#define KEY  3 /* written so early that no node remembers its request ID */

static struct view view;
static uint64_t request;

static void configure(struct replica_config *c)
{
	c->join_delta = true;
	c->join_streams = 4;
	c->reconcile = true;
	c->keys_max = 20000u >> c->node; /* the digests differ in size */
	c->session_window = 4;
	c->hello_ns = 4 * MS;
}

static void next_view(uint8_t members, uint8_t shadows)
{
	view.epoch++;
	view.members = members;
	view.shadows = shadows;
	view.recovered = 0;
	for (uint8_t n = 0; n < rig_count; n++) {
		if (!((members | shadows) & 1u << n) ||
		    view.incarnation[n] == rig_nodes[n].incarnation)
			continue;
		view.incarnation[n] = rig_nodes[n].incarnation;
		view.since[n] = view.epoch;
		view.recovered |= members & (uint8_t)(1u << n);
	}
	rig_install(&view);
}

static void restart(uint8_t nodes)
{
	rig_drop_all();
	for (uint8_t n = 0; n < rig_count; n++) {
		if (!(nodes & 1u << n))
			continue;
		rig_durable(n);
		rig_recover(n, rig_nodes[n].incarnation + 1);
	}
}

static void put(uint8_t key, const char *value)
{
	rig_put(0, key, ++request, value);
	rig_settle();
	assert_int_equal(rig_answers[request], 1);
	assert_int_equal(rig_result[request].status, STATUS_OK);
}

/* Evicts the outcomes of all earlier requests. */
static void age(void)
{
	for (uint32_t i = 0; i < 4; i++)
		put(KEYS - 1, "v");
}

static int setup(void **state)
{
	(void)state;
	rig_adjust = configure;
	rig_world(3);
	view = (struct view) { 0 };
	request = 0;
	next_view(ALL, 0);
	rig_run(20);
	for (uint8_t n = 0; n < 3; n++)
		rig_open(n, 1000u + n, 1);
	for (uint8_t key = 0; key < KEYS; key++)
		put(key, "v");
	age();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	rig_free();
	return 0;
}

/* ---- rejoin ---------------------------------------------------------------------------------- */

static const struct join *join(void)
{
	return &hermes_of(rig_nodes[2].r)->join;
}

static void leave(void)
{
	restart(0x4);
	next_view(0x3, 0);
}

/* Node 2 returns, and stops before its first request of this phase is delivered. */
static void return_until(enum compare_phase phase)
{
	next_view(0x3, 0x4);
	for (uint32_t i = 0; join()->compare.phase != phase; i++) {
		assert_true(i < 100);
		rig_settle();
		for (uint8_t n = 0; n < 3; n++)
			rig_tick(n, 1);
	}
	rig_tick(2, 0);
}

static void expect_joined(void)
{
	rig_run(80);
	assert_true(replica_status(rig_nodes[2].r).joined);
	for (uint8_t key = 0; key < RIG_KEYS; key++)
		assert_true(op_ts_same(entry_ts(rig_entry(0, key)), entry_ts(rig_entry(2, key))));
}

static void unchanged_keys_are_skipped(void **state)
{
	(void)state;
	leave();
	next_view(0x3, 0x4);
	expect_joined();
	assert_int_equal(rig_counters(0)->stubs_sent, 1);
	assert_int_equal(rig_counters(2)->join_confirmed, KEYS);
	rig_holds(2, KEY, HERMES_VALID, 2, "v");
	assert_int_equal(hermes_shard_request_id(rig_nodes[2].r, rig_entry(2, KEYS - 1)).request,
			 request);
}

static void missed_and_uncommitted_updates_are_repaired(void **state)
{
	(void)state;
	rig_put(2, 10, 200, "uncommitted");
	rig_put(2, 11, 201, "same version");
	leave();
	put(11, "other writer");
	put(KEY, "changed");
	put(KEYS, "created");
	rig_do(0, WIRE_DEL, 5, ++request, NULL, (struct op_ts) { 0, 0 });
	age();
	rig_forget(0, 5);
	rig_forget(1, 5);
	next_view(0x3, 0x4);
	expect_joined();
	assert_in_range(rig_counters(0)->stubs_sent, 5, KEYS / 3);
}

static void collected_tombstone_is_not_proven(void **state)
{
	(void)state;
	rig_do(0, WIRE_DEL, KEY, ++request, NULL, (struct op_ts) { 0, 0 });
	age();
	leave();
	rig_forget(0, KEY);
	next_view(0x3, 0x4);
	expect_joined();
	assert_int_equal(join()->compare.differing, 0);
}

static void key_that_is_invalid_at_the_donor_stays_invalid(void **state)
{
	(void)state;
	leave();
	rig_entry(0, KEY)->state = HERMES_INVALID;
	next_view(0x3, 0x4);
	expect_joined();
	rig_holds(2, KEY, HERMES_INVALID, 2, "v");
}

/* Node 1 sends node 2 an INV for KEY that the donor does not receive. */
static void send_inv(uint64_t version, uint64_t op_number)
{
	struct rig_packet inv = { .from = 1,
				  .to = 2,
				  .from_incarnation = 1,
				  .to_incarnation = rig_nodes[2].incarnation,
				  .epoch = view.epoch,
				  .m = { .type = WIRE_INV,
					 .key_bytes = 1,
					 .ts = { version, writer_make(1, 1) },
					 .id = op_number << WIRE_OP_BITS | WIRE_OP_NONE },
				  .bytes = { 'k' + KEY } };

	rig_give(&inv);
}

static void older_update_does_not_replace_a_matched_key(void **state)
{
	(void)state;
	for (enum compare_phase phase = COMPARE_SENDING; phase <= COMPARE_DONE; phase++) {
		leave();
		return_until(phase);
		send_inv(1, hermes_of(rig_nodes[1].r)->op_seq + 1);
		assert_int_equal(rig_entry(2, KEY)->version, 1);
		expect_joined();
	}
}

static void delayed_inv_does_not_remove_a_matched_key(void **state)
{
	(void)state;
	leave();
	return_until(COMPARE_DONE);
	send_inv(3, 0);
	expect_joined();
}

/* In the new epoch, another shadow makes the donor build a digest in which nothing differs. */
static void view_change_restarts_the_comparison(void **state)
{
	(void)state;
	leave();
	put(KEY, "missed");
	age();
	return_until(COMPARE_DONE);
	next_view(0x3, 0x4);
	digest_start(&hermes_of(rig_nodes[0].r)->digest);
	rig_tick(0, 0);
	expect_joined();
	assert_true(rig_counters(0)->stubs_sent < KEYS / 3);
}

static void repeated_view_changes_lead_to_a_full_walk(void **state)
{
	(void)state;
	leave();
	for (uint32_t i = 0; i < 3; i++)
		return_until(COMPARE_DONE);
	next_view(0x3, 0x4);
	expect_joined();
	assert_int_equal(rig_counters(0)->stubs_sent, KEYS);
}

static void malformed_requests_are_rejected(void **state)
{
	struct rig_packet bad[4];

	(void)state;
	leave();
	return_until(COMPARE_SENDING);
	for (uint32_t i = 0; i < ARRAY_LEN(bad); i++)
		bad[i] = *rig_find(WIRE_COMPARE, 2, 0);
	bad[0].m.ts.writer = 0;
	bad[1].m.ts.writer = 1u << 31;
	bad[2].m.id++;
	bad[3].m.value_bytes--;
	for (uint32_t i = 0; i < ARRAY_LEN(bad); i++)
		rig_give(&bad[i]);
	assert_int_equal(rig_counters(0)->bad_request, ARRAY_LEN(bad));
	rig_drop(WIRE_COMPARE, 2, 0);
	expect_joined();
}

/* ---- bulk validation ------------------------------------------------------------------------- */

static uint32_t valid_keys(uint8_t n)
{
	uint32_t count = 0;

	for (uint8_t key = 0; key < KEYS; key++)
		count += rig_entry(n, key)->state == HERMES_VALID;
	return count;
}

static void identical_keys_are_validated_without_replays(void **state)
{
	(void)state;
	restart(ALL);
	next_view(0x3, 0x4);
	expect_joined();
	for (uint8_t n = 0; n < 3; n++) {
		assert_int_equal(valid_keys(n), KEYS);
		assert_int_equal(rig_counters(n)->inv_sent, 0);
	}
	assert_int_equal(rig_counters(0)->stubs_sent, 1);
}

static void differing_key_is_not_validated(void **state)
{
	(void)state;
	rig_put(2, KEY, 200, "uncommitted");
	restart(ALL);
	next_view(ALL, 0);
	rig_run(40);
	rig_holds(2, KEY, HERMES_INVALID, 4, "uncommitted");
	assert_in_range(valid_keys(2), KEYS - 6, KEYS - 1);
}

static void read_only_view_validates_nothing(void **state)
{
	(void)state;
	restart(ALL);
	view.read_only = true;
	next_view(0x3, 0);
	rig_run(40);
	assert_false(replica_status(rig_nodes[0].r).unverified);
	assert_int_equal(valid_keys(0), 0);
}

/* These members restart, and reconcile in a read-only view. */
static void reconcile_read_only(uint8_t members)
{
	restart(ALL);
	view.read_only = true;
	next_view(members, 0);
	rig_run(40);
	assert_false(replica_status(rig_nodes[0].r).unverified);
	view.read_only = false;
}

static void writable_view_validates_without_another_pass(void **state)
{
	(void)state;
	for (uint8_t members = 0x1; members <= ALL; members = (uint8_t)(members << 1 | 1)) {
		reconcile_read_only(members);
		next_view(members, 0);
		rig_run(40);
		for (uint8_t n = 0; members >> n & 1; n++) {
			assert_int_equal(hermes_of(rig_nodes[n].r)->reconcile.phase,
					 RECONCILE_IDLE);
			assert_int_equal(valid_keys(n), KEYS);
			assert_int_equal(rig_counters(n)->inv_sent, 0);
		}
	}
}

/* The standby holds a different update, and its return makes the view writable. */
static void returning_standby_is_compared_before_validation(void **state)
{
	(void)state;
	rig_put(1, KEY, 200, "only at the standby");
	reconcile_read_only(0x1);
	next_view(0x3, 0);
	rig_tick(0, 1);
	assert_int_equal(valid_keys(0), 0);
	rig_run(40);
	rig_holds(0, KEY, HERMES_INVALID, 4, "only at the standby");
	assert_in_range(valid_keys(0), KEYS - 6, KEYS - 1);
}

/* Node 0 still serves when the view changes, and has not received the sums of node 1. */
static void unfinished_pass_validates_nothing(void **state)
{
	(void)state;
	reconcile_read_only(0x1);
	view.read_only = true;
	next_view(0x3, 0);
	rig_tick(1, 1);
	rig_deliver(WIRE_HELLO, 1, 0);
	assert_true(reconcile_is_running(&hermes_of(rig_nodes[0].r)->reconcile));
	view.read_only = false;
	next_view(0x3, 0);
	rig_tick(0, 1);
	assert_int_equal(valid_keys(0), 0);
}

static uint8_t reported_pass(uint8_t from, uint8_t to)
{
	rig_tick(from, 1);
	return rig_find(WIRE_HELLO, from, to)->m.value[WIRE_HELLO_PASS];
}

/* A node of release 0.3.0 must neither push a shadow's keys nor wait for them. */
static void lone_member_and_shadow_report_no_pass(void **state)
{
	(void)state;
	restart(ALL);
	replica_limits(rig_nodes[0].r)->awaits_record = true;
	view.read_only = true;
	next_view(0x1, 0x4);
	assert_true(replica_status(rig_nodes[0].r).unverified);
	assert_int_equal(reported_pass(0, 2), WIRE_PASS_DONE);
	assert_int_equal(reported_pass(2, 0), WIRE_PASS_DONE);
}

static void shadow_of_an_earlier_epoch_prevents_validation(void **state)
{
	(void)state;
	leave();
	next_view(0x3, 0x4);
	rig_put(1, KEY, 200, "only at the shadow");
	rig_deliver(WIRE_INV, 1, 2);
	restart(0x3);
	next_view(0x1, 0x4);
	rig_run(40);
	assert_false(replica_status(rig_nodes[0].r).unverified);
	rig_holds(0, KEY, HERMES_INVALID, 2, "v");
}

/* Node 1 has recovered an update that its coordinator has not yet written to disk. */
static void update_in_flight_is_not_validated(void **state)
{
	(void)state;
	rig_put(0, KEY, ++request, "in flight");
	rig_deliver(WIRE_INV, 0, 1);
	restart(0x6);
	next_view(0x3, 0);
	for (uint32_t i = 0; i < 40; i++) {
		rig_tick(i % 2, 1);
		while (rig_flying(WIRE_HELLO))
			rig_deliver(WIRE_HELLO, -1, -1);
		while (rig_flying(WIRE_DIGEST))
			rig_deliver(WIRE_DIGEST, -1, -1);
	}
	assert_in_range(valid_keys(1), KEYS - 6, KEYS - 1);
	rig_holds(1, KEY, HERMES_INVALID, 4, "in flight");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void expect_silent_peer_reported(void)
{
	assert_int_equal(replica_stuck(rig_nodes[0].r, MS), 0);
	for (uint32_t ms = 0; ms < 5 * SILENT_HELLOS; ms++) {
		for (uint8_t n = 0; n < 3; n++)
			rig_tick(n, n == 0);
		for (uint32_t i = 0; i < RIG_QUEUE; i++)
			rig_net[i].used &= rig_net[i].from != 2 && rig_net[i].to != 2;
		rig_settle();
	}
	assert_int_equal(replica_stuck(rig_nodes[0].r, MS), 0x4);
	rig_run(20);
	assert_int_equal(replica_stuck(rig_nodes[0].r, MS), 0);
}

/* No update is open, either in an idle shard or in one that waits to reconcile. */
static void silent_peer_is_reported_for_exclusion(void **state)
{
	(void)state;
	expect_silent_peer_reported();
	restart(ALL);
	next_view(ALL, 0);
	expect_silent_peer_reported();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(unchanged_keys_are_skipped),
		TEST(missed_and_uncommitted_updates_are_repaired),
		TEST(collected_tombstone_is_not_proven),
		TEST(key_that_is_invalid_at_the_donor_stays_invalid),
		TEST(older_update_does_not_replace_a_matched_key),
		TEST(delayed_inv_does_not_remove_a_matched_key),
		TEST(view_change_restarts_the_comparison),
		TEST(repeated_view_changes_lead_to_a_full_walk),
		TEST(malformed_requests_are_rejected),
		TEST(identical_keys_are_validated_without_replays),
		TEST(differing_key_is_not_validated),
		TEST(read_only_view_validates_nothing),
		TEST(writable_view_validates_without_another_pass),
		TEST(returning_standby_is_compared_before_validation),
		TEST(unfinished_pass_validates_nothing),
		TEST(lone_member_and_shadow_report_no_pass),
		TEST(shadow_of_an_earlier_epoch_prevents_validation),
		TEST(update_in_flight_is_not_validated),
		TEST(silent_peer_is_reported_for_exclusion),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
