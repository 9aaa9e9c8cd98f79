/* SPDX-License-Identifier: Apache-2.0 */
/* TTLs across restarts and outages of the cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/replica_common.h"
#include "tests/unit/dataplane/deadline_rig.h"

/* Without a date, the time goes on where the log has it last. */
static void all_lose_their_power(void **state)
{
	begin(state);
	memset(wall_at_0_ms, 0, sizeof(wall_at_0_ms));
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	rig_turn(100 * MS);
	for (uint32_t i = 0; i < 3000; i++) {
		rig.now_ns += 5 * MS;
		rig_turn(RIG_TURN_NS);
	}
	for (uint8_t n = 0; n < RIG_NODES; n++)
		wall_at_0_ms[n] = TODAY_MS;
	power_cut(3600000 * MS);
	expect("k", "7", 1, 84000, 90100);
	assert_true(rig.node[0].sb.features & FEATURE_EDITS);
	end();
}

static void an_outage_counts(void **state)
{
	begin(state);
	assert_int_equal(put_for("short", EDIT_IN, 3599000), STATUS_OK);
	assert_int_equal(put_for("long", EDIT_IN, 7300000), STATUS_OK);
	power_cut(3600000 * MS);
	assert_int_equal(get("short"), STATUS_NOT_FOUND);
	expect("long", "7", 1, 3699800, 3699950);
	power_cut(3600000 * MS);
	expect("long", "7", 1, 99600, 99850);
	end();
}

/* The power fails before a node has reported its new clock, and that node never returns. */
static void an_outage_counts_without_the_node_of_the_ttl(void **state)
{
	const uint8_t members = *state ? 7 : 6;
	struct view v = { .epoch = 2, .members = members, .recovered = members };
	uint8_t lost = 0;

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	while (replica_at(lost)->clocks.generation == 0) /* with Raft, it is the leader's */
		lost++;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_stop(n);
	rig.now_ns += 200000 * MS;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 2;
	}
	rig_stop(lost);
	rig_install(&v);
	rig_turn(1000 * MS);
	server = lost == 0 ? 1 : 0;
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

/* Compaction replaces the whole log while no key has a TTL. The next TTL starts no new clock. */
static void an_outage_counts_after_a_time_without_ttls(void **state)
{
	const struct client_op put = { .type = WIRE_PUT, .body = body, .body_bytes = LARGE };

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 1), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		while (rig.node[n].worker->shards.timed != 0)
			rig_turn(MS);
	for (uint32_t written = 0; written < RIG_DISK_BYTES; written += LARGE)
		assert_int_equal(run("other", put), STATUS_OK);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	power_cut(60000 * MS);
	expect("k", "7", 1, 39800, 39950);
	end();
}

/* A huge reserve has the effect of full log buffers (D-LOGGED). */
static void a_full_log_only_postpones_a_new_clock(void **state)
{
	struct worker *w;
	uint64_t record_seq;

	begin(state);
	w = rig.node[0].worker;
	record_seq = wal_seq_next(w->log.wal);
	(void)deadlines_begin(replica_at(0), 1000, w->base.now_ns);
	w->log.reserve += RIG_DISK_BYTES;
	expiry_log_new_clocks(&w->shards);
	assert_int_equal(wal_seq_next(w->log.wal), record_seq);
	assert_true(w->shards.new_clock_seq >= record_seq);
	w->log.reserve -= RIG_DISK_BYTES;
	shards_durable(&w->shards);
	assert_int_equal(wal_seq_next(w->log.wal), record_seq + 1);
	assert_int_equal(w->shards.new_clock_seq, record_seq);
	end();
}

static void a_client_cannot_advance_a_clock(void **state)
{
	struct edit e = { .timing = EDIT_IN,
			  .deadline = { .due_ms = YEAR_MS, .began_ms = YEAR_MS } };

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		e.deadline.clock = writer_make(n, 1000);
		e.change = EDIT_PUT;
		assert_int_equal(edit("other", e, "", "7"), STATUS_OK);
		e.change = EDIT_DELETE;
		assert_int_equal(edit("other", e, "", ""), STATUS_OK);
	}
	expect("k", "7", 1, 99000, 100000);
	end();
}

static void one_wrong_clock_changes_no_outage(void **state)
{
	static const uint64_t wrong_ms[] = { 0, TODAY_MS - YEAR_MS, TODAY_MS + YEAR_MS };

	for (uint32_t i = 0; i < 2 * ARRAY_LEN(wrong_ms); i++) {
		begin(state);
		wall_at_0_ms[0] = i % 2 ? wrong_ms[i / 2] : TODAY_MS;
		rig_turn(10 * MS);
		assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
		wall_at_0_ms[0] = i % 2 ? TODAY_MS : wrong_ms[i / 2];
		power_cut(60000 * MS);
		expect("k", "7", 1, 39800, 39950);
		end();
	}
}

static void step_walls(uint64_t ms)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		wall_at_0_ms[n] += ms;
}

static void a_step_before_an_outage_does_not_count(void **state)
{
	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	rig_turn(10 * MS);
	step_walls(YEAR_MS);
	rig_turn(10 * MS);
	power_cut(60000 * MS);
	expect("k", "7", 1, 39700, 39950);
	end();
}

static void an_absurd_outage_does_not_count(void **state)
{
	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	step_walls(100 * YEAR_MS);
	power_cut(0);
	expect("k", "7", 1, 99700, 100000);
	end();
}

/* Some boards start at the build date of their system. */
static void an_unset_clock_dates_no_outage(void **state)
{
	begin(state);
	step_walls(-5 * YEAR_MS);
	rig_turn(10 * MS);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	step_walls(5 * YEAR_MS);
	power_cut(0);
	expect("k", "7", 1, 99700, 100000);
	end();
}

static void an_unset_clock_does_not_confirm_a_slow_one(void **state)
{
	begin(state);
	wall_at_0_ms[1] = 0;
	wall_at_0_ms[2] -= 3600000;
	rig_turn(10 * MS);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	wall_at_0_ms[1] = wall_at_0_ms[2] = TODAY_MS;
	power_cut(60000 * MS);
	expect("k", "7", 1, 39800, 39950);
	end();
}

/* Node 0 holds the clock of node 1, and keeps running without a majority. */
static void an_outage_of_a_majority_counts(void **state)
{
	struct view v = { .epoch = 2, .members = 7, .recovered = 7, .since = { 1, 2, 2 } };

	begin(state);
	replica_at(1)->config.confirm_reads = true;
	server = 1;
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	rig_turn(10 * MS);
	rig_stop(1);
	rig_stop(2);
	rig_turn(1000 * MS);
	rig_start(1);
	rig_start(2);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		v.incarnation[n] = rig.node[n].sb.incarnation;
	rig_install(&v);
	rig_turn(100 * MS);
	expect("k", "7", 1, 98800, 98950);
	end();
}

/* Node 0 resumes alone, so its clock is no majority. It accepts no writes until node 1 returns. */
static void an_outage_counts_when_the_second_clock_returns(void **state)
{
	struct view v = { .epoch = 2, .members = 1, .recovered = 1, .homes = 3, .read_only = true };

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_stop(n);
	rig.now_ns += 60000 * MS;
	rig_start(0);
	v.incarnation[0] = rig.node[0].sb.incarnation;
	v.since[0] = v.epoch;
	rig_install(&v);
	rig_turn(1000 * MS);
	assert_false(replica_at(0)->outage.is_pending);

	rig_start(1);
	v.epoch++;
	v.members = v.recovered = 3;
	v.read_only = false;
	v.incarnation[1] = rig.node[1].sb.incarnation;
	v.since[1] = v.epoch;
	rig_install(&v);
	rig_turn(100 * MS);
	expect("k", "7", 1, 38700, 38950);
	end();
}

static void a_read_only_start_with_an_unset_clock_keeps_the_outage(void **state)
{
	struct view v = { .members = 3, .recovered = 3, .homes = 7, .read_only = true };

	begin(state);
	v.epoch = ++epoch;
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_stop(n);
	rig.now_ns += 60000 * MS;
	wall_at_0_ms[0] = 0;
	for (uint8_t n = 0; n < 2; n++) {
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = v.epoch;
	}
	rig_install(&v);
	rig_turn(1000 * MS);
	assert_false(replica_at(0)->outage.is_pending);

	wall_at_0_ms[0] = TODAY_MS;
	rig_start(2);
	power_cut(0);
	expect("k", "7", 1, 38700, 38950);
	end();
}

/* Restarts the nodes in `restarted` after an outage. Node 2 stays down. */
static struct view resume_without_node_2(void **state, uint8_t restarted, uint64_t outage_ms)
{
	struct view v = { .epoch = 2, .members = *state ? 7 : 3, .homes = 7, .since = { 1, 1, 1 } };

	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (n == 2 || (restarted >> n & 1))
			rig_stop(n);
	if (restarted == 3)
		rig.now_ns += outage_ms * MS;
	else
		rig_turn(outage_ms * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		if (restarted >> n & 1) {
			rig_start(n);
			v.since[n] = v.epoch;
		}
		v.incarnation[n] = rig.node[n].sb.incarnation;
	}
	v.recovered = restarted;
	rig_install(&v);
	rig_turn(1000 * MS);
	return v;
}

static void return_node_2(struct view v)
{
	rig_start(2);
	v.epoch++;
	v.shadows = 7 & ~v.members;
	v.recovered = 0;
	v.incarnation[2] = rig.node[2].sb.incarnation;
	v.since[2] = v.epoch;
	rig_install(&v);
	rig_turn(100 * MS);
}

static void an_outage_counts_when_the_deciding_clock_returns(void **state)
{
	struct view v;

	begin(state);
	assert_int_equal(put_for("old", EDIT_IN, 100000), STATUS_OK);
	wall_at_0_ms[1] -= YEAR_MS;
	v = resume_without_node_2(state, 3, 60000);
	assert_int_equal(put_for("new", EDIT_IN, 100000), STATUS_OK);
	expect("old", "7", 1, 98000, 100000);
	return_node_2(v);
	expect("old", "7", 1, 38700, 38950);
	expect("new", "7", 1, 99800, 99950);
	end();
}

static void two_clocks_ahead_at_different_times_are_no_majority(void **state)
{
	struct view v;

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	wall_at_0_ms[1] += YEAR_MS;
	v = resume_without_node_2(state, 3, 60000);
	wall_at_0_ms[1] -= YEAR_MS;
	rig_turn(100 * MS);
	wall_at_0_ms[2] += YEAR_MS;
	return_node_2(v);
	expect("k", "7", 1, 38600, 38850);
	end();
}

/* Node 0 keeps running. Even a majority of wrong clocks affects only the TTLs of the outage. */
static void a_late_count_spares_the_new_ttls_of_a_survivor(void **state)
{
	struct view v;

	begin(state);
	assert_int_equal(put_for("old", EDIT_IN, 100000), STATUS_OK);
	rig_turn(10 * MS);
	wall_at_0_ms[1] += YEAR_MS;
	wall_at_0_ms[2] += YEAR_MS;
	v = resume_without_node_2(state, 2, 1000);
	assert_int_equal(put_for("new", EDIT_IN, 100000), STATUS_OK);
	return_node_2(v);
	assert_int_equal(get("old"), STATUS_NOT_FOUND);
	expect("new", "7", 1, 99800, 99950);
	end();
}

/* Machines without a battery start in 1970. Only the first date of each clock counts. */
static void an_outage_counts_when_the_clocks_are_set(void **state)
{
	begin(state);
	assert_int_equal(put_for("old", EDIT_IN, 100000), STATUS_OK);
	step_walls(-TODAY_MS);
	power_cut(60000 * MS);
	assert_int_equal(put_for("new", EDIT_IN, 100000), STATUS_OK);
	expect("old", "7", 1, 99700, 100000);
	step_walls(TODAY_MS);
	rig_turn(100 * MS);
	step_walls(YEAR_MS);
	rig_turn(100 * MS);
	expect("old", "7", 1, 39600, 39750);
	expect("new", "7", 1, 99700, 99850);
	power_cut(10000 * MS);
	expect("old", "7", 1, 29400, 29700);
	expect("new", "7", 1, 89500, 89800);
	end();
}

/* Two nodes could serve while they still wait for the record of the third. */
static void no_read_precedes_the_count(void **state)
{
	struct view v = { .epoch = 2, .members = 7, .recovered = 7, .since = { 2, 2, 2 } };

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 1000), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_stop(n);
	rig.now_ns += 2000 * MS;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.hello_ns = 50 * MS;
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
	}
	rig_install(&v);
	rig_stop(2);
	rig_turn(100 * MS);
	assert_int_equal(get("k"), STATUS_NOT_SERVING);
	rig_turn(500 * MS);
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

/* The clocks step while one node is down, which must not take that for an outage of the cluster. */
static void a_restart_of_one_node_is_no_outage(void **state)
{
	struct view v = { .epoch = 2, .members = 3, .shadows = 4, .since = { 1, 1, 2 } };

	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 100000), STATUS_OK);
	rig_turn(10 * MS);
	rig_stop(2);
	step_walls(YEAR_MS);
	rig_start(2);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		v.incarnation[n] = rig.node[n].sb.incarnation;
	rig_install(&v);
	rig_turn(100 * MS);
	expect("k", "7", 1, 99700, 100000);
	end();
}

static void serve_for(uint32_t ms)
{
	for (uint32_t i = 0; i < ms / 5; i++) {
		rig.now_ns += 5 * MS - RIG_TURN_NS;
		rig_turn(RIG_TURN_NS);
	}
}

static void stop_cleanly(void)
{
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		worker_save_clocks(rig.node[n].worker, rig.now_ns);
		while (!worker_flush(rig.node[n].worker, rig.now_ns))
			blockdev_wait(rig.node[n].disk);
	}
}

static void clean_restarts_keep_elapsed_time(void **state)
{
	begin(state);
	memset(wall_at_0_ms, 0, sizeof(wall_at_0_ms));
	assert_int_equal(put_for("k", EDIT_IN, 10000), STATUS_OK);
	for (uint32_t i = 0; i < 3; i++) {
		serve_for(300);
		stop_cleanly();
		power_cut(3600000 * MS);
	}
	expect("k", "7", 1, 8600, 8810);
	end();
}

static void a_ttl_runs_out_in_a_crash_loop(void **state)
{
	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 3000), STATUS_OK);
	for (uint32_t i = 0; i < 3; i++) {
		serve_for(1200);
		power_cut(0);
	}
	assert_int_equal(get("k"), STATUS_NOT_FOUND);
	end();
}

/* A change of the worker count moves the data to new logs. */
static void a_new_log_keeps_elapsed_time(void **state)
{
	begin(state);
	assert_int_equal(put_for("k", EDIT_IN, 10000), STATUS_OK);
	serve_for(1000);
	stop_cleanly();
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct node *node = &rig.node[n];
		struct blockdev *disk = sim_disk_create(RIG_DISK_BYTES, 9u + n, NULL);

		rig_stop(n);
		rig_start(n);
		assert_int_equal(superblock_format(disk, rig_scratch, &node->sb), 0);
		assert_int_equal(superblock_read(disk, rig_scratch, &node->sb), 0);
		assert_int_equal(worker_move_log(node->worker, &node->sb, disk), 0);
		sim_disk_destroy(node->disk);
		node->disk = disk;
	}
	power_cut(0);
	expect("k", "7", 1, 8700, 8910);
	end();
}

int main(void)
{
	static int raft = 1;
	const struct CMUnitTest tests[] = {
		BOTH(all_lose_their_power),
		BOTH(an_outage_counts),
		BOTH(an_outage_counts_without_the_node_of_the_ttl),
		BOTH(an_outage_counts_after_a_time_without_ttls),
		BOTH(a_full_log_only_postpones_a_new_clock),
		BOTH(a_client_cannot_advance_a_clock),
		BOTH(one_wrong_clock_changes_no_outage),
		BOTH(a_step_before_an_outage_does_not_count),
		BOTH(an_absurd_outage_does_not_count),
		cmocka_unit_test(a_restart_of_one_node_is_no_outage),
		BOTH(an_unset_clock_dates_no_outage),
		BOTH(an_unset_clock_does_not_confirm_a_slow_one),
		cmocka_unit_test(an_outage_of_a_majority_counts),
		cmocka_unit_test(an_outage_counts_when_the_second_clock_returns),
		cmocka_unit_test(a_read_only_start_with_an_unset_clock_keeps_the_outage),
		BOTH(an_outage_counts_when_the_deciding_clock_returns),
		BOTH(two_clocks_ahead_at_different_times_are_no_majority),
		cmocka_unit_test(a_late_count_spares_the_new_ttls_of_a_survivor),
		BOTH(an_outage_counts_when_the_clocks_are_set),
		cmocka_unit_test_prestate(no_read_precedes_the_count, &raft),
		BOTH(clean_restarts_keep_elapsed_time),
		BOTH(a_ttl_runs_out_in_a_crash_loop),
		BOTH(a_new_log_keeps_elapsed_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
