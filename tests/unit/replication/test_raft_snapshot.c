/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot is merged into the receiver's keys, so an interrupted transfer loses nothing. */
#include "tests/unit/replication/raft_shard_rig.h"

/* Keys below KEPT never change. While AWAY is down, those up to OLD give way to those up to NEW. */
#define KEPT 10u
#define OLD  25u
#define NEW  40u
#define HOT  (NEW - 1)

#define LEADER 0
#define THIRD  1
#define AWAY   2

#define RUN_UNTIL(condition)                                          \
	for (uint32_t waited = 0; !(condition); waited++, rig_run(1)) \
	assert_true(waited < 5000)

static uint64_t request;

static struct raft_shard *shard(uint8_t n)
{
	return raft_shard_of(rig.node[n].r);
}

static void update(enum wire_type type, uint8_t key)
{
	rig_request(LEADER, type, key, ++request, type == WIRE_DEL ? NULL : "7",
		    (struct op_ts) { 0, 0 });
	RUN_UNTIL(rig.result.id == request);
	assert_int_equal(rig.result.status, STATUS_OK);
}

static void update_range(enum wire_type type, uint8_t from, uint8_t to)
{
	for (uint8_t key = from; key < to; key++)
		update(type, key);
}

static void restart(uint8_t n)
{
	rig_crash(n);
	rig_start(n, 0);
}

/* AWAY starts after missing more than the log holds, including deletes that left no tombstone. */
static void fall_behind(bool new_term)
{
	request = 0;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	update_range(WIRE_PUT, 0, OLD);
	update(WIRE_INCR, KEPT);
	rig_run(5);
	rig_crash(AWAY);
	if (new_term)
		restart(LEADER);
	RUN_UNTIL(rig_leader() == LEADER);
	update_range(WIRE_DEL, KEPT, OLD);
	update_range(WIRE_PUT, OLD, NEW);
	for (uint32_t i = 0; i < 300; i++)
		update(WIRE_PUT, HOT);
	assert_int_equal(rig_keys(LEADER), KEPT + NEW - OLD);
	rig.in_order = true;
	rig.delay_max_us = 1000;
	rig_start(AWAY, 0);
}

static void assert_kept(void)
{
	for (uint8_t key = 0; key < KEPT; key++)
		assert_int_equal(rig_value(AWAY, key), 7);
}

static void finish(void)
{
	rig_settle(10000);
	rig_check_same();
	rig_end();
}

/* The receiver recovers its keys from every prefix of the records that a transfer writes. */
static void crash_at_any_record_keeps_keys(void **state)
{
	struct rig_node *node = &rig.node[AWAY];
	uint32_t voids = 0;
	bool last = false;

	(void)state;
	for (uint32_t records = 1; !last; records++) {
		fall_behind(false);
		RUN_UNTIL(shard(AWAY)->receive.start != 0);
		uint32_t keep = node->log_count + records;

		RUN_UNTIL(replica_counters(node->r)->joins == 1);
		last = keep == node->log_count;
		node->log_durable = keep;
		node->writing = 0;
		restart(AWAY);
		assert_kept();
		/* Without a key that the next entries refer to, nothing may be applied. */
		if (rig_value(AWAY, KEPT) == 0 && shard(AWAY)->applied < shard(LEADER)->applied)
			assert_true(shard(AWAY)->is_void);
		voids += shard(AWAY)->is_void;
		finish();
	}
	assert_true(voids >= OLD - KEPT);
}

/* The receiver replays the entries that overlap a snapshot, and must see which keys are newer. */
static void donor_keeps_tombstones_during_a_snapshot(void **state)
{
	(void)state;
	fall_behind(false);
	RUN_UNTIL(shard(LEADER)->send.active);
	rig_pause(AWAY, 50);
	update(WIRE_DEL, HOT);
	rig_run(40);
	assert_true(shard(LEADER)->send.active);
	assert_true(rig.node[LEADER].present[HOT]);
	RUN_UNTIL(!rig.node[LEADER].present[HOT]);
	finish();
}

static void full_store_prunes_first(void **state)
{
	(void)state;
	fall_behind(false);
	rig.node[AWAY].keys_max = OLD;
	RUN_UNTIL(shard(AWAY)->receive.start != 0);
	for (uint32_t ms = 0; ms < 100; ms++, rig_run(1))
		assert_kept();
	assert_int_equal(replica_counters(rig.node[AWAY].r)->joins, 1);
	assert_int_equal(replica_counters(rig.node[AWAY].r)->join_voided, OLD - KEPT);
	finish();
}

static void deletes_let_an_oversized_snapshot_fit(void **state)
{
	(void)state;
	fall_behind(false);
	RUN_UNTIL(shard(AWAY)->receive.start != 0);
	rig.node[AWAY].keys_max = OLD - 5;
	RUN_UNTIL(!replica_makes_way(rig.node[AWAY].r));
	rig_run(3000);
	assert_true(replica_status(rig.node[AWAY].r).copying);
	assert_kept();
	update_range(WIRE_DEL, OLD, OLD + 5);
	finish();
}

static void void_receiver_elects_the_next_donor(void **state)
{
	(void)state;
	fall_behind(false);
	replica_limits(rig.node[AWAY].r)->defer_growth = true;
	RUN_UNTIL(!replica_makes_way(rig.node[AWAY].r));
	assert_int_equal(rig_keys(AWAY), KEPT);
	rig_wipe(LEADER);
	restart(THIRD);
	restart(AWAY);
	assert_true(shard(AWAY)->is_void);
	finish();
}

/* Entries of an older term stay unapplied, and may be the second copy of acknowledged writes. */
static void full_log_drops_entries_only_with_two_other_disks(void **state)
{
	struct replica_limits *limits;

	(void)state;
	fall_behind(true);
	limits = replica_limits(rig.node[AWAY].r);
	limits->defer_growth = limits->log_exhausted = true;
	rig_crash(THIRD);
	rig.node[AWAY].r->view.homes = 0x7;
	shard(AWAY)->stale_disks = 1u << THIRD;
	rig_run(500);
	assert_int_not_equal(replica_log(rig.node[AWAY].r).open_bytes, 0);
	shard(AWAY)->stale_disks = 0; /* THIRD is down, but its disk counts */
	RUN_UNTIL(replica_log(rig.node[AWAY].r).open_bytes == 0);
	rig_run(5);
	restart(AWAY);
	assert_true(shard(AWAY)->is_void);
	finish();
}

/* A drained node is no member, but it votes and stores entries until it is stopped. */
static void disk_of_a_drained_node_counts(void **state)
{
	struct replica *r;

	(void)state;
	fall_behind(true);
	r = rig.node[AWAY].r;
	r->limits.defer_growth = r->limits.log_exhausted = true;
	rig_crash(THIRD);
	r->view.homes = 0x7;
	r->view.members = 1u << LEADER | 1u << AWAY;
	assert_int_not_equal(replica_log(r).open_bytes, 0);
	RUN_UNTIL(replica_log(r).open_bytes == 0);
	restart(AWAY);
	finish();
}

/* After an unsafe recovery a survivor may hold a version that the new leader never had. */
static void abandoned_version_is_replaced(void **state)
{
	(void)state;
	fall_behind(false);
	RUN_UNTIL(shard(AWAY)->receive.active);
	rig.node[AWAY].e[0].version = replica_status(rig.node[LEADER].r).floor;
	finish();
}

static void conflicting_value_is_kept_and_reported(void **state)
{
	struct entry *e = &rig.node[AWAY].e[0];
	uint8_t donor;

	(void)state;
	fall_behind(false);
	RUN_UNTIL(shard(AWAY)->receive.active);
	donor = shard(AWAY)->receive.donor;
	rig.has_conflict = true;
	e->blob[e->key_bytes] = '8';
	rig_settle(10000);
	assert_int_equal(rig_value(AWAY, 0), 8);
	assert_int_equal(replica_status(rig.node[AWAY].r).suspects, 1u << AWAY | 1u << donor);
	update(WIRE_PUT, 0);
	finish();
}

/* Unsafe recovery executes the unapplied entries, here an INCR of a key that was pruned. */
static void unsafe_recovery_invents_no_value(void **state)
{
	struct raft_record begin = { .kind = RAFT_RECORD_USER,
				     .entry.term = RAFT_SHARD_RECORD_BEGIN };

	(void)state;
	fall_behind(true);
	begin.entry.index = raft_last(shard(AWAY)->raft) - 1; /* everything before the INCR */
	rig_crash(AWAY);
	rig_record(AWAY, &begin);
	rig_start(AWAY, 0);
	assert_int_equal(rig_value(AWAY, KEPT), 7);
	replica_limits(rig.node[AWAY].r)->defer_growth = true;
	RUN_UNTIL(!replica_makes_way(rig.node[AWAY].r));
	rig_crash(AWAY);
	begin.entry.index++;
	rig_record(AWAY, &begin);
	rig_start(AWAY, 0);
	assert_int_equal(shard(AWAY)->applied, begin.entry.index);
	assert_int_equal(rig_value(AWAY, KEPT), 0);
	assert_kept();
	rig_end();
}

/* Appends a command on a deleted key to AWAY's log, after `last`. Without an edit, it is a PUT. */
static void append_command(struct raft_entry *last, const struct edit *edit)
{
	uint8_t key = 'A' + OLD - 1, value[EDIT_HEAD_BYTES] = "9", data[RAFT_ENTRY_BYTES_MAX];
	struct command c = { .type = WIRE_PUT,
			     .key = &key,
			     .key_bytes = 1,
			     .value = value,
			     .value_bytes = 1,
			     .seen = (uint32_t)last->index,
			     .request_id = { 999, ++request } };
	struct raft_record record = { .kind = RAFT_RECORD_ENTRY };

	if (edit) {
		c.type = edit_shrinks(edit) ? WIRE_EDIT_DEL : WIRE_EDIT;
		c.value_bytes = EDIT_HEAD_BYTES;
		edit_encode(value, edit);
	}
	last->index++;
	record.entry = *last;
	record.entry.data = data;
	record.entry.bytes = (uint16_t)shard_apply_encode(data, &c);
	rig_record(AWAY, &record);
}

/*
 * Returns the value that unsafe recovery leaves after a PUT between two edits. The edit `applied`
 * precedes the pruning of the key.
 */
static int64_t recover_put(const struct edit *applied, const struct edit *before,
			   const struct edit *after)
{
	struct raft_record begin = { .kind = RAFT_RECORD_USER,
				     .entry.term = RAFT_SHARD_RECORD_BEGIN };
	struct raft_entry last;
	int64_t value;

	fall_behind(true);
	raft_entry(shard(AWAY)->raft, raft_last(shard(AWAY)->raft), &last);
	rig_crash(AWAY);
	if (applied)
		append_command(&last, applied);
	begin.entry.index = last.index; /* apply the log, so that there are keys to prune */
	rig_record(AWAY, &begin);
	if (before)
		append_command(&last, before);
	append_command(&last, NULL);
	if (after)
		append_command(&last, after);
	rig_start(AWAY, 0);
	replica_limits(rig.node[AWAY].r)->defer_growth = true;
	RUN_UNTIL(rig.node[AWAY].r->floor > last.index);
	rig_run(5);
	rig_crash(AWAY);
	begin.entry.index = last.index;
	rig_record(AWAY, &begin);
	rig_start(AWAY, 0);
	assert_int_equal(shard(AWAY)->applied, last.index);
	assert_true(rig.node[AWAY].r->floor >= last.index);
	value = rig_value(AWAY, OLD - 1);
	rig_end();
	return value;
}

static void unsafe_recovery_respects_locks(void **state)
{
	const struct edit lock = { .change = EDIT_LOCK_READ, .number = 8 };
	const struct edit unlock = { .guard = EDIT_IF_HOLDER, .change = EDIT_DELETE, .number = 8 };

	(void)state;
	assert_int_equal(recover_put(NULL, &unlock, NULL), 9);
	assert_int_equal(recover_put(NULL, &lock, &unlock), 0);
	assert_int_equal(recover_put(NULL, NULL, &unlock), 9); /* the unlock is a stray one */
	assert_int_equal(recover_put(&lock, NULL, NULL), 0);
}

/* AWAY returns to a log in which `batch` keys at a time were created and deleted again. */
static void replay_churn(uint8_t batch, uint32_t keys_max)
{
	request = 0;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	update_range(WIRE_PUT, 0, KEPT);
	rig_crash(AWAY);
	for (uint8_t key = KEPT; key < NEW; key += batch) {
		update_range(WIRE_PUT, key, key + batch);
		update_range(WIRE_DEL, key, key + batch);
	}
	rig.node[AWAY].keys_max = keys_max;
	rig.in_order = true;
	rig.delay_max_us = 3000;
	rig_start(AWAY, 0);
	RUN_UNTIL(shard(AWAY)->blocked_index != 0);
}

static void entry_waits_for_tombstone_collection(void **state)
{
	(void)state;
	replay_churn(1, KEPT + 2);
	rig_settle(5000);
	assert_int_equal(replica_counters(rig.node[AWAY].r)->joins, 0);
	finish();
}

static void snapshot_skips_a_peak_that_does_not_fit(void **state)
{
	(void)state;
	replay_churn(NEW - KEPT, KEPT + 2);
	rig_settle(5000);
	assert_int_equal(replica_counters(rig.node[AWAY].r)->joins, 1);
	restart(AWAY);
	finish();
}

static void store_that_is_too_small_fails(void **state)
{
	(void)state;
	replay_churn(1, KEPT - 1);
	rig_run(9000);
	RUN_UNTIL(rig.node[AWAY].r->failed);
	rig_end();
}

/* While THIRD is down, AWAY acknowledges entries that it has no space to apply. */
static void block_with_best_log(void)
{
	request = 0;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	update_range(WIRE_PUT, 0, KEPT);
	rig_run(5);
	rig_crash(THIRD);
	rig.node[AWAY].keys_max = KEPT + 2;
	update_range(WIRE_PUT, KEPT, KEPT + 4);
	update_range(WIRE_DEL, KEPT, KEPT + 4);
	update(WIRE_PUT, HOT);
	rig.in_order = true;
	rig.delay_max_us = 3000;
}

static void assert_survivors_serve(void)
{
	RUN_UNTIL(rig_leader() == THIRD && raft_shard_joined(rig.node[AWAY].r));
	rig_request(THIRD, WIRE_INCR, HOT, ++request, "1", (struct op_ts) { 0, 0 });
	RUN_UNTIL(rig_value(AWAY, HOT) == 8);
	assert_int_equal(rig_value(THIRD, HOT), 8);
	assert_int_equal(rig_value(AWAY, KEPT), 0);
	assert_kept();
	rig_end();
}

static void void_node_relays_the_best_log(void **state)
{
	(void)state;
	for (uint32_t restarts = 0; restarts < 2; restarts++) {
		block_with_best_log();
		RUN_UNTIL(shard(AWAY)->receive.phase == RECEIVE_KEYS);
		snapshot_merge_set_void(rig.node[AWAY].r); /* as if THIRD had been up to date */
		RUN_UNTIL(replica_counters(rig.node[AWAY].r)->join_voided != 0);
		rig_crash(LEADER);
		rig_run(500);
		if (restarts)
			restart(AWAY);
		assert_true(shard(AWAY)->is_void);
		rig_start(THIRD, 0);
		RUN_UNTIL(raft_shard_leads(shard(AWAY)));
		assert_true(replica_status(rig.node[AWAY].r).copying);
		assert_survivors_serve();
	}
}

static void waiting_for_a_donor_does_not_fail_the_node(void **state)
{
	(void)state;
	block_with_best_log();
	rig_crash(LEADER);
	rig_run(11000);
	assert_true(raft_shard_is_blocked(rig.node[AWAY].r));
	rig_start(THIRD, 0);
	rig_run(1000);
	assert_false(rig.node[AWAY].r->failed);
	assert_survivors_serve();
}

/*
 * THIRD falls out of the log. AWAY then acknowledges entries that it has no space to apply, among
 * them a peak that will never fit, and has pruned for a snapshot when the leader's disk is lost.
 * Returns the ID of a request that deleted a pruned key.
 */
static uint64_t lose_leader_after_pruning(bool third_waits)
{
	uint64_t deleting;

	request = 0;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	rig_crash(THIRD);
	update_range(WIRE_PUT, 0, KEPT + 3);
	for (uint32_t i = 0; i < 300; i++)
		update(WIRE_PUT, 0);
	rig.node[AWAY].keys_max = KEPT + 3;
	update_range(WIRE_PUT, OLD, OLD + 6);
	for (uint32_t i = 0; third_waits && i < 130; i++)
		update(WIRE_PUT, 0);
	update(WIRE_INCR, HOT);
	/* This request would succeed if it were replayed without the key. */
	rig_request(LEADER, WIRE_CAS, KEPT, ++request, "1", (struct op_ts) { 0, 0 });
	RUN_UNTIL(rig.result.id == request);
	assert_int_equal(rig.result.status, STATUS_CONFLICT);
	update_range(WIRE_DEL, OLD, OLD + 6);
	update_range(WIRE_DEL, KEPT, KEPT + 3);
	deleting = request;
	rig.in_order = true;
	rig.delay_max_us = 3000;
	replica_limits(rig.node[AWAY].r)->defer_growth = true;
	RUN_UNTIL(replica_counters(rig.node[AWAY].r)->join_voided >= 2);
	if (third_waits) {
		rig_start(THIRD, 0);
		RUN_UNTIL(shard(THIRD)->restore != 0);
		assert_true(shard(THIRD)->restore > shard(AWAY)->applied + 2);
	}
	rig_wipe(LEADER);
	rig_run(20);
	replica_limits(rig.node[AWAY].r)->defer_growth = false;
	return deleting;
}

static void pruned_node_donates_the_only_copy(void **state)
{
	(void)state;
	for (uint32_t variant = 0; variant < 3; variant++) {
		uint64_t deleting = lose_leader_after_pruning(variant == 2);

		if (variant == 1)
			restart(AWAY);
		if (variant != 2)
			rig_start(THIRD, 0);
		RUN_UNTIL(rig_value(THIRD, 0) == 7 &&
			  replica_counters(rig.node[THIRD].r)->joins != 0);
		rig_run(1);
		if (variant == 1)
			restart(THIRD);
		RUN_UNTIL(rig_value(THIRD, HOT) == 7 && raft_shard_joined(rig.node[THIRD].r));
		/* The results of the DEL and the CAS are lost, and must not be computed again. */
		for (uint64_t id = deleting - 9; id <= deleting; id += 9) {
			rig.result.id = 0;
			rig_request(THIRD, WIRE_DEL, KEPT + 2, id, NULL, (struct op_ts) { 0, 0 });
			RUN_UNTIL(rig.result.id == id);
			assert_int_equal(rig.result.status, STATUS_UNKNOWN);
		}
		assert_survivors_serve();
	}
}

/*
 * A donor that has pruned ahead lacks a key that is deleted only after its start index. The
 * receiver's tombstone must cover that delete, or applying it would yield NOT_FOUND.
 */
static void tombstone_covers_deletes_after_the_start(void **state)
{
	struct snapshot_receive *p;
	uint64_t start;

	(void)state;
	request = 0;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	update_range(WIRE_PUT, 0, KEPT);
	rig_run(5);
	rig.node[AWAY].keys_max = KEPT;
	update(WIRE_PUT, HOT);
	update(WIRE_PUT, 0);
	start = shard(LEADER)->applied;
	update(WIRE_DEL, 0);
	rig.in_order = true;
	rig.delay_max_us = 3000;
	p = &shard(AWAY)->receive;
	RUN_UNTIL(p->phase == RECEIVE_KEYS);
	assert_true(p->whole && p->floor > start);
	p->start = shard(LEADER)->send.start = start;
	p->phase = RECEIVE_PRUNE;
	for (uint8_t key = 1; key < KEPT; key++)
		rig.node[AWAY].e[key].period = p->mark;
	RUN_UNTIL(rig_value(AWAY, 0) == 0);
	assert_int_equal(rig.node[AWAY].e[0].version, start + 1);
	rig_end();
}

/* The unapplied entries created the kept keys, and no third disk is known to hold them. */
static void entries_are_dropped_once_their_keys_are_merged(void **state)
{
	struct replica *r;

	(void)state;
	fall_behind(true);
	r = rig.node[AWAY].r;
	assert_int_equal(rig_value(AWAY, KEPT - 1), 0);
	r->limits.defer_growth = r->limits.log_exhausted = r->limits.tight = true;
	r->view.witnesses = 1u << THIRD;
	rig_crash(THIRD);
	rig_run(500);
	assert_int_not_equal(replica_log(r).open_bytes, 0);
	r->limits.defer_growth = false;
	rig.node[AWAY].keys_max = KEPT + 1;
	RUN_UNTIL(replica_log(r).open_bytes == 0);
	rig_run(5);
	restart(AWAY);
	assert_kept();
	rig.node[AWAY].keys_max = 0;
	finish();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(entries_are_dropped_once_their_keys_are_merged),
		cmocka_unit_test(pruned_node_donates_the_only_copy),
		cmocka_unit_test(tombstone_covers_deletes_after_the_start),
		cmocka_unit_test(disk_of_a_drained_node_counts),
		cmocka_unit_test(void_node_relays_the_best_log),
		cmocka_unit_test(waiting_for_a_donor_does_not_fail_the_node),
		cmocka_unit_test(entry_waits_for_tombstone_collection),
		cmocka_unit_test(snapshot_skips_a_peak_that_does_not_fit),
		cmocka_unit_test(store_that_is_too_small_fails),
		cmocka_unit_test(unsafe_recovery_invents_no_value),
		cmocka_unit_test(unsafe_recovery_respects_locks),
		cmocka_unit_test(crash_at_any_record_keeps_keys),
		cmocka_unit_test(donor_keeps_tombstones_during_a_snapshot),
		cmocka_unit_test(full_store_prunes_first),
		cmocka_unit_test(deletes_let_an_oversized_snapshot_fit),
		cmocka_unit_test(void_receiver_elects_the_next_donor),
		cmocka_unit_test(full_log_drops_entries_only_with_two_other_disks),
		cmocka_unit_test(abandoned_version_is_replaced),
		cmocka_unit_test(conflicting_value_is_kept_and_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
