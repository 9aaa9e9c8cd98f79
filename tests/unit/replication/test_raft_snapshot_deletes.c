/* SPDX-License-Identifier: Apache-2.0 */
/* Both nodes collect tombstones during a snapshot transfer, and no deleted key survives it. */
#include "tests/unit/replication/raft_shard_rig.h"

#define SEEDS 40u
#define HOT   (RIG_KEYS - 1)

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

static void slow_transfer(struct replica_config *c)
{
	c->join_bytes_per_s = 4000;
	c->join_streams = 3;
	c->join_places = WALK_MAX;
	c->retransmit_ns = 100 * RIG_MS;
	c->hello_ns = 5 * RIG_MS;
}

static void submit(enum wire_type type, uint8_t key)
{
	if (rig_leader() >= 0)
		rig_request((uint8_t)rig_leader(), type, key, ++request,
			    type == WIRE_DEL ? NULL : "7", (struct op_ts) { 0, 0 });
}

static void update(enum wire_type type, uint8_t key)
{
	submit(type, key);
	RUN_UNTIL(rig.result.id == request);
}

static void restart(uint8_t n)
{
	rig_crash(n);
	rig_start(n, 0);
}

/* AWAY misses most keys. If it also misses a collected tombstone, it needs a full pass. */
static void fall_behind(uint64_t seed, bool full)
{
	request = 0;
	rig_adjust = slow_transfer;
	rig_begin(3, seed, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	for (uint8_t key = 0; key < HOT; key += 3)
		update(WIRE_PUT, key);
	rig_run(5);
	rig_crash(AWAY);
	if (full)
		update(WIRE_DEL, 0);
	for (uint32_t i = 0; i < 300; i++)
		update(WIRE_PUT, (uint8_t)(1 + i % HOT));
	rig.in_order = true;
	rig.delay_max_us = 100;
	rig_start(AWAY, 0);
}

/* Runs for one millisecond, in which a client writes. */
static void step(uint8_t crowded_node)
{
	replica_limits(rig.node[crowded_node].r)->crowded = true;
	submit(WIRE_PUT, HOT);
	rig_run(1);
}

static void finish(void)
{
	rig.delay_max_us = 100;
	rig.loss_permille = 0;
	rig_settle(20000);
	rig_check_same();
	restart(AWAY);
	rig_settle(20000);
	rig_check_same();
	rig_end();
}

/* Deletes a key that AWAY has just fetched, and waits until neither node has an entry for it. */
static void delete_during_pass(bool full, uint8_t crowded_node)
{
	fall_behind(1, full);
	RUN_UNTIL(rig_value(AWAY, 1) == 7);
	update(WIRE_DEL, 1);
	for (uint32_t ms = 0; rig.node[LEADER].present[1] || rig.node[AWAY].present[1]; ms++) {
		assert_int_equal(replica_counters(rig.node[AWAY].r)->joins, 0);
		assert_true(ms < 300);
		step(crowded_node);
	}
	assert_true(shard(AWAY)->receive.active && shard(AWAY)->is_void);
}

static void later_passes_stay_incremental(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		bool full = i & 1;

		delete_during_pass(full, i & 2 ? LEADER : AWAY);
		RUN_UNTIL(shard(AWAY)->receive.deletes.synced > shard(AWAY)->applied);
		RUN_UNTIL(shard(AWAY)->receive.phase == RECEIVE_KEYS);
		assert_false(shard(AWAY)->receive.whole);
		finish();
	}
}

/* Keys of AWAY's unapplied entries. A pass reaches the last two late. */
#define DELETED 1
#define PUT	(HOT - 1)
#define COUNTED (HOT - 2)

/* AWAY acknowledges writes that create three keys, and returns unaware that they have committed. */
static void return_with_backlog(void)
{
	request = 0;
	rig_adjust = slow_transfer;
	rig_begin(3, 1, 0);
	rig.greedy = true;
	RUN_UNTIL(rig_leader() == LEADER);
	update(WIRE_PUT, DELETED);
	update(WIRE_PUT, PUT);
	update(WIRE_INCR, COUNTED);
	rig_run(5);
	rig_crash(AWAY);
	restart(LEADER);
	RUN_UNTIL(rig_leader() == LEADER);
	for (uint32_t i = 0; i < 300; i++)
		update(WIRE_PUT, (uint8_t)(i % COUNTED));
	rig.in_order = true;
	rig.delay_max_us = 100;
	rig_start(AWAY, 0);
	RUN_UNTIL(rig_value(AWAY, 2) == 7);
	update(WIRE_DEL, DELETED);
	update(WIRE_DEL, 2);
}

/* Runs until AWAY has collected the key's tombstone, and then recovers from its disk alone. */
static void recover_after_collecting(uint8_t key, bool is_full)
{
	struct raft_record begin = { .kind = RAFT_RECORD_USER,
				     .entry.term = RAFT_SHARD_RECORD_BEGIN };

	for (uint32_t ms = 0, after = 0; after < 20; ms++) {
		assert_true(ms < 300);
		replica_limits(rig.node[AWAY].r)->defer_growth = is_full;
		step(LEADER);
		after += !rig.node[AWAY].present[key];
	}
	assert_true(shard(AWAY)->is_void);
	assert_false(rig.node[AWAY].present[PUT] || rig.node[AWAY].present[COUNTED]);
	begin.entry.index = raft_last(shard(AWAY)->raft);
	rig_crash(AWAY);
	rig_record(AWAY, &begin);
	rig_start(AWAY, 0);
	assert_int_equal(shard(AWAY)->applied, begin.entry.index);
}

/* Unsafe recovery dropped the unapplied writes of all absent keys after any such collection. */
static void unsafe_recovery_keeps_the_backlog(void **state)
{
	(void)state;
	return_with_backlog();
	recover_after_collecting(2, false);
	assert_int_equal(rig_value(AWAY, PUT), 7);
	assert_int_equal(rig_value(AWAY, COUNTED), 7);
	assert_int_equal(rig_value(AWAY, DELETED), 0);
	rig_end();
}

/* The key may have been locked at the applied index, so its unapplied PUT may have been refused. */
static void collecting_is_recorded_like_pruning(void **state)
{
	(void)state;
	return_with_backlog();
	recover_after_collecting(DELETED, true);
	assert_int_equal(rig_value(AWAY, DELETED), 0);
	rig_end();
}

static void collecting_voids_the_state_on_disk(void **state)
{
	(void)state;
	delete_during_pass(false, LEADER);
	rig_run(20);
	restart(AWAY);
	rig_run(1);
	assert_true(shard(AWAY)->is_void);
	finish();
}

/* AWAY lacks key 1. Its value is still in the network when a client deletes it. */
static void delayed_copy_resurrects_nothing(void **state)
{
	const struct snapshot_receive *p;

	(void)state;
	fall_behind(1, false);
	p = &shard(AWAY)->receive;
	rig.delay_max_us = 1500;
	RUN_UNTIL(p->phase == RECEIVE_KEYS && p->streams.list[0].chunk != 0);
	rig.delay_max_us = 80000;
	rig_run(2);
	rig.delay_max_us = 100;
	update(WIRE_DEL, 1);
	for (uint32_t ms = 0; ms < 20; ms++)
		update(WIRE_PUT, HOT);
	assert_int_equal(rig_value(AWAY, 1), 0);
	for (uint32_t ms = 0; rig.node[LEADER].present[1]; ms++) {
		assert_true(ms < 300);
		replica_limits(rig.node[AWAY].r)->crowded = true;
		rig_run(1);
	}
	finish();
}

/* The rate limit applies to a large session table only until tombstones crowd a store. */
static void sessions_do_not_delay_collection(void **state)
{
	const struct snapshot_receive *p;

	(void)state;
	fall_behind(1, false);
	rig_crash(AWAY);
	for (rig.hand = 1; rig.hand < 150; rig.hand++)
		update(WIRE_PUT, HOT);
	rig.hand = 0;
	rig_start(AWAY, 0);
	p = &shard(AWAY)->receive;
	RUN_UNTIL(p->start != 0);
	rig_run(200);
	assert_int_equal(p->phase, RECEIVE_SESSIONS);
	for (uint32_t ms = 0; p->phase == RECEIVE_SESSIONS; ms++) {
		assert_true(ms < 100);
		step(LEADER);
	}
	finish();
}

static void crashed_receiver_pins_until_timeout(void **state)
{
	uint64_t limit_ms;

	(void)state;
	fall_behind(1, false);
	RUN_UNTIL(rig_value(AWAY, 1) == 7);
	rig_crash(AWAY);
	update(WIRE_DEL, 1);
	assert_true(shard(LEADER)->send.active);
	limit_ms = 21 * rig.node[LEADER].r->config.raft.election_ns / RIG_MS;
	for (uint32_t ms = 0; rig.node[LEADER].present[1]; ms++) {
		assert_true(ms < limit_ms);
		step(LEADER);
	}
	rig_start(AWAY, 0);
	finish();
}

/* Runs while AWAY's worker reports a log write of this age. */
static void hang(uint64_t age_ns, uint64_t length_ns)
{
	for (uint64_t ms = 0; ms < length_ns / RIG_MS; ms++) {
		if (rig.node[AWAY].writing != 0)
			rig.node[AWAY].durable_at_ns = rig.now + 2 * RIG_MS;
		replica_limits(rig.node[AWAY].r)->disk_wait_ns = age_ns;
		step(LEADER);
	}
	replica_limits(rig.node[AWAY].r)->disk_wait_ns = 0;
}

static void hung_disk_releases_crowded_donor(void **state)
{
	const struct snapshot_receive *p;
	uint64_t limit_ns;

	(void)state;
	fall_behind(1, false);
	p = &shard(AWAY)->receive;
	limit_ns = DISK_HANG_ELECTIONS * rig.node[AWAY].r->config.raft.election_ns;
	RUN_UNTIL(rig_value(AWAY, 1) == 7);
	update(WIRE_DEL, 1);
	hang(limit_ns + 1, 20 * RIG_MS);
	assert_true(p->active && p->deletes.donor_crowded); /* the donor still has space */
	replica_set_space(rig.node[LEADER].r, SPACE_LOW, 0);
	hang(limit_ns + 1, 20 * RIG_MS);
	assert_false(p->active);
	hang(limit_ns + 1, limit_ns);
	assert_false(p->active || shard(LEADER)->send.active);
	assert_false(rig.node[LEADER].present[1]);
	assert_int_equal(replica_counters(rig.node[AWAY].r)->joins, 0);

	RUN_UNTIL(p->active && p->start != 0);
	hang(limit_ns + 1, 20 * RIG_MS);
	assert_true(p->active && p->deletes.donor_crowded); /* the same stall is tolerated now */
	replica_set_space(rig.node[LEADER].r, SPACE_OK, UINT32_MAX);
	finish();
}

static void full_follower_with_hung_disk_blocks_no_write(void **state)
{
	(void)state;
	fall_behind(1, false);
	replica_set_space(rig.node[AWAY].r, SPACE_LOW, 0);
	for (uint32_t round = 0; round < 3; round++) {
		bool hangs = round == 1;

		update(WIRE_DEL, 1);
		hang(hangs ? UINT64_MAX : 0, 20 * RIG_MS);
		submit(WIRE_PUT, 1);
		hang(hangs ? UINT64_MAX : 0, 20 * RIG_MS);
		assert_int_equal(rig_value(LEADER, 1), hangs ? 7 : 0);
	}
	replica_set_space(rig.node[AWAY].r, SPACE_OK, UINT32_MAX);
	finish();
}

/* Returns whether AWAY has dropped a tombstone above the start of a pass. */
static bool run_with_faults(void)
{
	bool outran = false;

	rig.loss_permille = (uint32_t)rig_rand(2) * 20;
	for (uint32_t ms = 300 + (uint32_t)rig_rand(600); ms > 0; ms--) {
		const struct snapshot_receive *p = &shard(AWAY)->receive;

		outran |= p->start != 0 && p->deletes.released > p->start;
		rig.delay_max_us = rig_rand(8) == 0 ? 80000 : 100;
		if (rig_rand(15) == 0)
			submit(rig_rand(4) == 0 ? WIRE_INCR : WIRE_DEL, (uint8_t)rig_rand(HOT));
		if (rig_rand(700) == 0)
			restart((uint8_t)rig_rand(3));
		step(rig_leader() >= 0 ? (uint8_t)rig_leader() : AWAY);
	}
	return outran;
}

static void replicas_agree_after_faults(void **state)
{
	uint32_t outrun = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		fall_behind(seed, seed & 1);
		outrun += run_with_faults();
		finish();
	}
	assert_true(outrun >= SEEDS / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(later_passes_stay_incremental),
		cmocka_unit_test(unsafe_recovery_keeps_the_backlog),
		cmocka_unit_test(collecting_is_recorded_like_pruning),
		cmocka_unit_test(collecting_voids_the_state_on_disk),
		cmocka_unit_test(delayed_copy_resurrects_nothing),
		cmocka_unit_test(sessions_do_not_delay_collection),
		cmocka_unit_test(crashed_receiver_pins_until_timeout),
		cmocka_unit_test(hung_disk_releases_crowded_donor),
		cmocka_unit_test(full_follower_with_hung_disk_blocks_no_write),
		cmocka_unit_test(replicas_agree_after_faults),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
