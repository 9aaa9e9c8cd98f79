/* SPDX-License-Identifier: Apache-2.0 */
/* The raft engine: whole raft shards in memory (raft_shard_rig.h). */
#include "tests/unit/replication/raft_shard_rig.h"

#include <stdlib.h>

static void elects_and_serves(void **state)
{
	(void)state;
	rig_begin(3, 1, 0);
	rig_run(200);
	assert_int_equal(rig_leader() >= 0, 1);
	rig_request(0, WIRE_PUT, 3, 1, "hello", (struct op_ts) { 0, 0 });
	rig_run(5);
	assert_int_equal(rig.results, 1);
	assert_int_equal(rig.result.status, STATUS_OK);
	for (uint8_t n = 0; n < 3; n++) {
		rig_request(n, WIRE_GET, 3, 10u + n, NULL, (struct op_ts) { 0, 0 });
		rig_run(5);
		assert_int_equal(rig.results, 2 + n);
		assert_int_equal(rig.result.status, STATUS_OK);
		assert_memory_equal(rig.result_value, "hello", 5);
	}
	rig_end();
}

/* What the view service is told of: nobody is free to go who may still be counted on. */
static void says_who_counts(void **state)
{
	(void)state;
	rig_begin(3, 1, 0);
	rig_run(200);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(replica_status(rig.node[n].r).raft_nodes, 7);
	rig_cut(2, 0, true);
	rig_cut(2, 1, true);
	rig_run(200);
	assert_int_equal(replica_status(rig.node[2].r).raft_nodes, 0xff);
	rig_end();
}

/* takes_in_another: while node 2 is cut off, node 3 becomes a voter. */
static void takes_in_another(bool is_voter)
{
	struct view v = {
		.epoch = 1, .members = 7, .first_disk = true, .incarnation = { 1, 1, 1, 1 }
	};

	rig_begin(4, 1, 7);
	rig_view(&v);
	rig_run(1000);
	for (uint8_t n = 0; n < 4; n++)
		rig_cut(2, n, true);
	rig_start(3, 0);
	v.epoch = 2;
	v.members = is_voter ? 15 : 7;
	v.shadows = is_voter ? 0 : 8;
	rig_view(&v);
	rig_run(500);
	assert_int_equal(replica_status(rig.node[0].r).raft_nodes, 15);
	rig.view = v;
	rig.delay_max_us = 10000;
}

/* node_2_learns_of_it: without ever saying that the shard does without node 3. */
static void node_2_learns_of_it(void)
{
	rig_heal();
	for (uint32_t ms = 0; ms < 300; ms++) {
		assert_int_equal(replica_status(rig.node[2].r).raft_nodes & 8, 8);
		rig_run(1);
	}
	assert_int_equal(replica_status(rig.node[2].r).raft_nodes, 15);
	rig_end();
}

/*
 * The conf that a node knows was agreed on, and others have replaced it since (seed 300 of profile
 * raft: the only member told of such a one, a witness was wiped, and its shard never had a majority
 * again).
 */
static void old_conf_is_no_word(void **state)
{
	(void)state;
	takes_in_another(true);
	node_2_learns_of_it();
}

/* When all have just started, the leader does not know either how much had been agreed on. */
static void new_leader_knows_little(void **state)
{
	(void)state;
	takes_in_another(false); /* a second change would show that the first is committed */
	for (uint8_t n = 0; n < 4; n++)
		rig_crash(n);
	rig_start(1, 7); /* it stands first */
	rig_run(100);
	rig_start(0, 7);
	rig_start(2, 7);
	rig_start(3, 7);
	node_2_learns_of_it();
}

static void counts_without_faults(void **state)
{
	(void)state;
	rig_begin(3, 2, 0);
	rig.clients = 8;
	rig_run(3000);
	rig.quiet = true;
	rig_settle(2000);
	rig_check_same();
	rig_check_counts();
	rig_end();
}

static void leader_dies(void **state)
{
	int leader;

	(void)state;
	rig_begin(3, 3, 0);
	rig.clients = 8;
	rig_run(500);
	leader = rig_leader();
	assert_true(leader >= 0);
	rig_crash((uint8_t)leader);
	rig.asked &= (uint8_t) ~(1u << leader);
	rig_run(1000);
	assert_true(rig_leader() >= 0);
	rig_start((uint8_t)leader, 0);
	rig_run(500);
	rig_finish();
	rig_end();
}

static uint16_t shard;

static void one_of_three_shards(struct replica_config *c)
{
	c->shard_count = 3;
	c->shard = shard;
}

/* Three raft shards: every node leads one of them, and again when it has been dead. */
static void leaders_are_spread(void **state)
{
	int before[3], after[3];

	(void)state;
	rig_adjust = one_of_three_shards;
	for (shard = 0; shard < 3; shard++) {
		rig_begin(3, 6, 0);
		rig_run(1000);
		before[shard] = rig_leader();
		assert_in_range(before[shard], 0, 2);
		rig_crash((uint8_t)before[shard]);
		rig_run(300);
		assert_true(rig_leader() >= 0);
		rig_start((uint8_t)before[shard], 0);
		rig_run(1000);
		after[shard] = rig_leader();
		rig_end();
	}
	rig_adjust = NULL;
	assert_int_equal(1 << before[0] | 1 << before[1] | 1 << before[2], 7);
	assert_memory_equal(after, before, sizeof(after));
}

/* When a node leaves, the shards that others lead stay where they are. */
static void only_its_shards_change_hands(void **state)
{
	(void)state;
	rig_adjust = one_of_three_shards;
	for (shard = 1; shard < 3; shard++) {
		struct view v = { .epoch = 1,
				  .members = 7,
				  .homes = 7,
				  .first_disk = true,
				  .incarnation = { 1, 1, 1 } };

		rig_begin(3, 6, 7);
		rig_view(&v);
		rig_run(1000);
		v.epoch = 2;
		v.members = 6;
		rig_view(&v);
		for (uint32_t ms = 0; ms < 1000; ms++) {
			assert_int_equal(rig_leader(), shard);
			rig_run(1);
		}
		rig_end();
	}
	rig_adjust = NULL;
}

static void many_clients(struct replica_config *c)
{
	one_of_three_shards(c);
	c->ops_max = c->sessions_max = 256;
	c->raft.entries_max = 8192;
	c->raft.bytes_max = 8 * 1024 * 1024;
}

/* With more updates under way than a follower may otherwise lack. */
static void leads_again_under_load(void **state)
{
	(void)state;
	shard = 1;
	rig_adjust = many_clients;
	rig_begin(3, 7, 0);
	rig_run(1000);
	assert_int_equal(rig_leader(), shard);
	rig.clients = RIG_CLIENTS_MAX;
	rig.in_order = true;
	rig.disk_us = 2000;
	rig_crash((uint8_t)shard);
	rig_run(300);
	assert_int_not_equal(rig_leader(), shard);
	rig_start((uint8_t)shard, 0);
	rig_run(3000);
	assert_int_equal(rig_leader(), shard);
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

static void small_log(struct replica_config *c)
{
	c->ops_max = c->sessions_max = 256;
	c->raft.entries_max = 64;
}

/*
 * Under full load far more entries come between two ticks than the log in memory has room for.
 * Nodes let go of them as they apply them: followers that waited for a tick refused what came until
 * then.
 */
static void log_never_fills(void **state)
{
	uint64_t most = 0, before;

	(void)state;
	rig_adjust = small_log;
	rig_begin(3, 7, 0);
	rig_run(1000);
	/* The slower follower drops off so short a log: the load is to stay full all the same. */
	for (uint32_t n = 0; n < NODES_MAX; n++)
		raft_shard_of(rig.node[rig_leader()].r)->throttle.cooldown_ns[n] = UINT64_MAX;
	rig.clients = RIG_CLIENTS_MAX;
	rig.in_order = true;
	before = raft_commit(replica_raft(rig.node[0].r));
	for (uint32_t ms = 0; ms < 500; ms++) {
		rig_run(1);
		for (uint8_t n = 0; n < 3; n++) {
			const struct raft *raft = replica_raft(rig.node[n].r);

			most = max_u64(most, raft_last(raft) - raft_base(raft));
		}
	}
	assert_true(raft_commit(replica_raft(rig.node[0].r)) > before + 4000);
	assert_in_range(most, 32, 60); /* of 64 */
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

/* Disks slower than an election: who cannot have the log in time is asked less and less often. */
static void asks_less_often(void **state)
{
	uint64_t failed = 0;

	(void)state;
	shard = 1;
	rig_adjust = many_clients;
	rig_begin(3, 7, 0);
	rig_run(1000);
	rig_crash((uint8_t)shard);
	rig_run(300);
	rig_start((uint8_t)shard, 0);
	rig.clients = RIG_CLIENTS;
	rig.in_order = true;
	rig.disk_us = 45000;
	rig_run(10000);
	for (uint8_t n = 0; n < 3; n++)
		failed += raft_counters(replica_raft(rig.node[n].r))->transfers_failed;
	assert_in_range(failed, 1, 10); /* without: 21 */
	rig.disk_us = 200;
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

/* The log in memory is 256 entries: who was away for longer copies, and says so until it has. */
static void copies_what_the_log_lacks(void **state)
{
	uint32_t behind = 0;
	uint8_t away;

	(void)state;
	rig_begin(3, 4, 0);
	rig.clients = 12;
	rig_run(500);
	away = (uint8_t)((rig_leader() + 1) % 3);
	rig_crash(away);
	rig.asked &= (uint8_t) ~(1u << away);
	rig_run(4000);
	rig_start(away, 0);
	for (uint32_t ms = 0; ms < 1000; ms++) {
		const struct replica *r = rig.node[away].r;

		rig_run(1);
		if (raft_shard_applied(r) + 256 <
		    raft_commit(replica_raft(rig.node[rig_leader()].r))) {
			assert_true(replica_status(r).copying);
			behind++;
		}
	}
	assert_true(behind > 0);
	assert_false(replica_status(rig.node[away].r).copying);
	assert_true(replica_counters(rig.node[away].r)->joins > 0);
	assert_int_equal(replica_counters(rig.node[away].r)->resets, 0);
	rig_finish();
	rig_end();
}

static void third_is_witness(struct replica_config *c)
{
	c->witness = c->node == 2;
	c->witnesses = 4;
	c->founders = 7;
}

/*
 * A witness that got a snapshot and starts again knows where its log begins, though it holds
 * nothing: it takes entries, and lets go of them, for as long as the other one is gone.
 */
static void witness_comes_back(void **state)
{
	uint64_t before = 0;
	int other;

	(void)state;
	rig_adjust = third_is_witness;
	rig_begin(3, 9, 7);
	rig.view = (struct view) { .epoch = 1, .members = 3, .witnesses = 4, .first_disk = true };
	rig_view(&rig.view);
	rig.clients = 12;
	rig.asked = 3;
	rig_run(300);
	rig_crash(2);
	rig_run(4000);
	rig_start(2, 7);
	rig_run(300);
	rig_crash(2);
	rig_start(2, 7);
	rig_run(300);
	assert_in_range(rig_leader(), 0, 1);
	other = 1 - rig_leader();
	rig_crash((uint8_t)other);
	rig.asked = (uint8_t)(1u << rig_leader());
	rig_run(1000);
	before = raft_commit(replica_raft(rig.node[rig_leader()].r));
	rig_run(4000);
	assert_true(raft_commit(replica_raft(rig.node[rig_leader()].r)) > before + 600);
	rig_adjust = NULL;
	rig_end();
}

static void founding_witness(struct replica_config *c)
{
	c->witness = c->node == 2;
	c->witnesses = 4 & c->founders;
}

/* The voters are never changed to such as could decide nothing: no change would get them out. */
static void no_conf_without_majority(void **state)
{
	struct view v = {
		.epoch = 1, .members = 7, .first_disk = true, .incarnation = { 1, 1, 1 }
	};

	(void)state;
	rig_begin(3, 10, 7);
	rig_view(&v);
	rig_run(300);
	rig_crash(2);
	rig_run(100);
	v.epoch = 2;
	v.members = 5;
	rig_view(&v);
	rig_run(1000);
	assert_in_range(rig_leader(), 0, 1);
	assert_int_equal(raft_conf(replica_raft(rig.node[rig_leader()].r))->voters, 7);
	assert_int_equal(raft_conf(replica_raft(rig.node[rig_leader()].r))->voters_old, 0);
	rig_start(2, 7);
	rig_view(&v);
	rig_run(2000);
	assert_true(rig_leader() == 0 || rig_leader() == 2);
	assert_int_equal(raft_conf(replica_raft(rig.node[rig_leader()].r))->voters, 5);
	rig_end();
}

/* The only voter leaves when the others have become voters, not before (seed 2058). */
static void last_voter_leaves(void **state)
{
	struct view v = { .epoch = 1, .members = 3, .first_disk = true, .incarnation = { 1, 1 } };

	(void)state;
	rig_begin(2, 14, 3);
	rig_view(&v);
	rig_run(300);
	v.epoch = 2;
	v.members = 1;
	rig_view(&v);
	rig_run(1000);
	assert_int_equal(rig_leader(), 0);
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->voters, 1);
	v.epoch = 3;
	v.members = 2;
	rig_view(&v);
	rig_run(3000);
	assert_int_equal(rig_leader(), 1);
	assert_int_equal(raft_conf(replica_raft(rig.node[1].r))->voters, 2);
	rig_end();
}

/* Founds a shard on node 0 and a witness. Returns the view in which node 1 replaces node 0. */
static struct view prepare_replacement(void)
{
	struct view v = { .epoch = 1,
			  .members = 1,
			  .witnesses = 4,
			  .first_disk = true,
			  .incarnation = { 1, 1, 1 } };

	rig_adjust = founding_witness;
	rig_begin(3, 15, 5);
	rig_view(&v);
	rig_run(300);
	rig_start(1, 0);
	v.epoch = 2;
	v.members = 2;
	return v;
}

/* A witness alone cannot vote for a shard, so the old data node votes until the new one does. */
static void last_data_voter_leaves_while_the_witness_stays(void **state)
{
	struct view v = prepare_replacement();

	(void)state;
	rig_view(&v);
	rig_run(3000);
	rig_adjust = NULL;
	assert_int_equal(rig_leader(), 1);
	assert_int_equal(raft_conf(replica_raft(rig.node[1].r))->voters, 6);
	rig_end();
}

/* A witness that the view has let go, and that votes until others can, stays one meanwhile. */
static void witness_stays_one(void **state)
{
	struct view v = prepare_replacement();
	uint32_t kept = 0;

	(void)state;
	v.witnesses = 0;
	rig_view(&v);
	for (uint32_t ms = 0; ms < 3000; ms++) {
		const struct raft_conf *c = raft_conf(replica_raft(rig.node[0].r));

		assert_int_equal((c->voters | c->voters_old) & 4 & ~c->witnesses, 0);
		kept += c->voters == 5 && c->learners == 2;
		rig_run(1);
	}
	assert_true(kept > 0);
	assert_int_equal(rig_leader(), 1);
	assert_int_equal(raft_conf(replica_raft(rig.node[1].r))->voters, 2);
	rig_adjust = NULL;
	rig_end();
}

static void two_witnesses(struct replica_config *c)
{
	c->witness = c->node >= 2;
	c->witnesses = 12 & c->founders;
}

/* Of two data nodes one may die at any moment: a witness votes until the next one does. */
static void witnesses_vote_in_turn(void **state)
{
	struct view v = { .epoch = 1,
			  .members = 3,
			  .witnesses = 4,
			  .first_disk = true,
			  .incarnation = { 1, 1, 1, 1 } };

	(void)state;
	rig_adjust = two_witnesses;
	rig_begin(4, 21, 7);
	rig.clients = 8;
	rig.asked = 3;
	rig_view(&v);
	rig_run(300);
	v.epoch = 2;
	v.witnesses = 8;
	rig_view(&v);
	for (uint32_t ms = 0; ms < 1000; ms++) {
		const struct raft_conf *c = raft_conf(replica_raft(rig.node[0].r));

		if (ms == 200) {
			rig_start(3, 0);
			rig_view(&v);
		}
		assert_true(raft_bits(c->voters) >= 3);
		rig_run(1);
	}
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->voters, 11);
	for (uint8_t key = 0; key < RIG_KEYS; key++)
		assert_false(rig.node[2].present[key]);
	rig_adjust = NULL;
	rig_end();
}

/* R19: an empty disk under a voter's number is told nothing before a view names it. */
static void empty_disk_is_a_stranger(void **state)
{
	struct view v = {
		.epoch = 1, .members = 7, .first_disk = true, .incarnation = { 1, 1, 1 }
	};

	(void)state;
	rig_begin(3, 12, 7);
	rig.asked = 3;
	rig.clients = 8;
	rig_view(&v);
	rig_run(500);
	rig_wipe(2);
	rig_start(2, 0);
	rig_run(1000);
	assert_int_equal(raft_conf(replica_raft(rig.node[2].r))->voters, 0);
	v.epoch = 2;
	rig_view(&v);
	rig_run(1000);
	assert_int_equal(raft_conf(replica_raft(rig.node[2].r))->voters, 7);
	rig_end();
}

/* put: until it is acknowledged: whoever leads. */
static void put(uint8_t n, const char *value, uint64_t id)
{
	for (uint32_t i = 0; i < 20; i++) {
		rig_request(n, WIRE_PUT, 3, id + i, value, (struct op_ts) { 0, 0 });
		rig_run(200);
		if (rig.result.status == STATUS_OK)
			return;
	}
	fail();
}

/*
 * Whom the shard has let go is gone. Nodes that start again remember a view with it; by that they
 * take nobody in.
 */
static void an_old_view_changes_nothing(void **state)
{
	struct view old = { .epoch = 2, .members = 7, .incarnation = { 1, 1, 1 } }, v = old;

	(void)state;
	rig_begin(3, 24, 7);
	v.first_disk = true;
	rig_view(&v);
	rig_run(300);
	v.epoch = 3;
	v.members = 3;
	rig_view(&v);
	rig_run(500);
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->voters, 3);
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(n, 7);
	for (uint8_t n = 0; n < 3; n++)
		replica_limits(rig.node[n].r)->old_view = true;
	rig_view(&old);
	rig_run(1000);
	assert_in_range(rig_leader(), 0, 1);
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->voters, 3);
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->learners, 0);
	for (uint8_t n = 0; n < 3; n++)
		replica_limits(rig.node[n].r)->old_view = false;
	v.epoch = 4;
	v.shadows = 4;
	rig_view(&v);
	rig_run(1000);
	assert_int_equal(raft_conf(replica_raft(rig.node[0].r))->learners, 4);
	rig_end();
}

/*
 * R19, R20: the disk of a founder is lost, and formatted as on the first day: it does not vote as
 * if it were the one that acknowledged what the third node lacks, however often it starts.
 */
static void blank_founder_has_no_vote(void **state)
{
	struct view v = {
		.epoch = 1, .members = 7, .first_disk = true, .incarnation = { 1, 1, 1 }
	};

	(void)state;
	rig_begin(3, 21, 7);
	rig_view(&v);
	rig_run(500);
	rig_cut(1, 0, true);
	rig_cut(0, 1, true);
	rig_cut(1, 2, true);
	rig_cut(2, 1, true);
	put(0, "late", 1);
	rig_crash(0);
	rig_wipe(2);
	rig_heal();
	for (uint32_t i = 0; i < 2; i++) {
		rig_start(2, 7);
		rig_run(2000);
		assert_int_equal(rig_leader(), -1);
		rig_crash(2);
	}
	rig_start(0, 7);
	rig_view(&v);
	rig_run(1000);
	rig_request(rig_leader() == 0 ? 1 : 0, WIRE_GET, 3, 100, NULL, (struct op_ts) { 0, 0 });
	rig_run(100);
	assert_memory_equal(rig.result_value, "late", 4);
	/* Replaced: what it was formatted for makes it no founder. */
	rig_start(2, 7);
	v = (struct view) { .epoch = 2, .members = 3, .shadows = 4 };
	rig_view(&v);
	rig_run(1000);
	assert_int_equal(raft_conf(replica_raft(rig.node[2].r))->learners, 4);
	assert_true(rig.node[2].present[3]);
	rig_end();
}

/* A cluster that is young: founders start again before there is a view, and one comes late. */
static void founders_come_late(void **state)
{
	struct view v = { .epoch = 1, .members = 3, .first_disk = true, .incarnation = { 2, 2 } };

	(void)state;
	rig_begin(3, 22, 7);
	rig_run(300);
	assert_int_equal(rig_leader(), -1); /* nobody knows yet which disks there are */
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig_start(0, 7);
	rig_start(1, 7);
	rig_view(&v);
	rig_run(500);
	put(0, "early", 1);
	rig_start(2, 7);
	rig_run(300);
	assert_int_equal(raft_conf(replica_raft(rig.node[2].r))->voters, 0);
	v.epoch = 2;
	v.shadows = 4;
	rig_view(&v);
	rig_run(1000);
	assert_true(rig.node[2].present[3]);
	v.epoch = 3;
	v.members = 7;
	v.shadows = 0;
	rig_view(&v);
	rig_run(1000);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(raft_conf(replica_raft(rig.node[n].r))->voters, 7);
	rig_crash(0);
	put(1, "later", 100);
	rig_end();
}

/* R28: a leader that cannot write says so, and who waits at it hears of it at once. */
static void failed_leader_makes_way(void **state)
{
	uint8_t leader;

	(void)state;
	rig_begin(3, 11, 0);
	rig_run(300);
	leader = (uint8_t)rig_leader();
	for (uint8_t n = 0; n < 3; n++)
		rig_cut(leader, n, n != leader);
	rig_request(leader, WIRE_PUT, 3, 1, "one", (struct op_ts) { 0, 0 });
	rig_run(2);
	assert_int_equal(rig.results, 0);
	rig_heal();
	replica_fail(rig.node[leader].r);
	rig_run(20);
	assert_int_equal(rig.results, 1);
	assert_int_equal(rig.result.status, STATUS_UNKNOWN);
	assert_true(rig_leader() >= 0 && rig_leader() != leader);
	rig_end();
}

/* What may be in somebody's log is never said to be in none. */
static void unknown_stays_unknown(void **state)
{
	uint8_t n;

	(void)state;
	rig_begin(3, 5, 0);
	rig_run(300);
	n = (uint8_t)((rig_leader() + 1) % 3);
	for (uint8_t m = 0; m < 3; m++)
		rig_cut(n, m, m != n);
	rig_request(n, WIRE_PUT, 3, 1, "one", (struct op_ts) { 0, 0 });
	rig_run(500);
	assert_int_equal(rig.result.status, STATUS_UNKNOWN);
	rig_request(n, WIRE_PUT, 3, 1, "one", (struct op_ts) { 0, 0 });
	assert_int_equal(rig.results, 2);
	assert_int_equal(rig.result.status, STATUS_UNKNOWN);
	/* One that was never sent is refused for good. */
	rig_request(n, WIRE_PUT, 4, 2, "two", (struct op_ts) { 0, 0 });
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	rig_heal();
	rig_run(300);
	rig_request(n, WIRE_PUT, 4, 2, "two", (struct op_ts) { 0, 0 });
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	rig_request(n, WIRE_PUT, 3, 1, "one", (struct op_ts) { 0, 0 });
	rig_run(50);
	assert_int_equal(rig.result.status, STATUS_OK);
	rig_end();
}

static void few_sessions(struct replica_config *c)
{
	c->sessions_max = 6;
}

static void some_sessions(struct replica_config *c)
{
	c->sessions_max = 20;
}

/*
 * A node without a leader refuses, for good: a copy of the request that names this very node as the
 * one asked first, because its client had heard nothing from it, is not executed afterwards.
 */
static void refused_stays_refused(void **state)
{
	struct op_ts none = { 0, 0 };

	(void)state;
	rig_begin(3, 9, 0);
	rig_run(200);
	rig_request(0, WIRE_INCR, 1, 1, "1", none);
	rig_run(50);
	assert_int_equal(rig.result.status, STATUS_OK);
	rig_crash(1);
	rig_crash(2);
	rig_run(1000);
	rig_request(0, WIRE_INCR, 1, 2, "1", none);
	rig_run(5);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	rig_start(1, 0);
	rig_start(2, 0);
	rig_run(1000);
	rig.prior = writer_make(0, rig.node[0].incarnation);
	rig_request(0, WIRE_INCR, 1, 2, "1", none);
	rig_run(50);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	assert_int_equal(rig_value(0, 1), 1);
	rig_end();
}

static void odd_sessions(struct replica_config *c)
{
	c->sessions_max = c->node == 2 ? 20 : 64;
}

/* A node that would forget other sessions than the others would hold another state: it is left. */
static void another_shape_is_refused(void **state)
{
	(void)state;
	rig_adjust = odd_sessions;
	rig_begin(3, 8, 0);
	rig.asked = 3;
	rig.clients = 8;
	rig_run(1000);
	rig_adjust = NULL;
	assert_in_range(rig_leader(), 0, 1);
	assert_true(rig.client[0].done > 0);
	assert_int_equal(raft_commit(replica_raft(rig.node[2].r)), 1);
	for (uint8_t n = 0; n < 3; n++) {
		assert_true(replica_counters(rig.node[n].r)->shape_mismatch > 0);
		assert_true(replica_counters(rig.node[n].r)->unintroduced > 0);
	}
	rig_end();
}

static void one_seed(uint64_t seed)
{
	rig_adjust = seed % 3 == 0 ? few_sessions : NULL;
	rig_begin(3, seed, 0);
	rig.greedy = seed % 2 == 0;
	rig.clients = 4 + (uint32_t)rig_rand(20);
	rig.disk_us = 100 + (uint32_t)rig_rand(3000);
	rig_run(200);
	for (uint32_t i = 0; i < 12; i++) {
		uint8_t n = (uint8_t)rig_rand(3), m = (uint8_t)rig_rand(3);

		rig.loss_permille = rig_rand(3) == 0 ? (uint32_t)rig_rand(200) : 0;
		rig.delay_max_us = 1 + (uint32_t)rig_rand(rig_rand(4) == 0 ? 20000 : 300);
		switch (rig_rand(6)) {
		case 0:
		case 1:
			if (rig.node[n].r)
				rig_crash(n);
			break;
		case 2:
			if (rig.node[n].r)
				rig_pause(n, rig_rand(400));
			break;
		case 3:
			rig_cut(n, m, n != m);
			break;
		case 4:
			rig.cut[n] |= (uint8_t)(1u << m & ~(1u << n));
			break;
		default:
			memset(rig.cut, 0, sizeof(rig.cut));
			break;
		}
		rig_run(rig_rand(600));
		if (!rig.node[m].r)
			rig_start(m, (uint8_t)rig.node[m].founders);
	}
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

/* One node is away for long, comes back over a slow network, and dies again in its copy. */
static void copy_seed(uint64_t seed)
{
	uint8_t away;

	rig_adjust = seed % 3 == 0 ? few_sessions : seed % 3 == 1 ? some_sessions : NULL;
	rig_begin(3, seed, 0);
	rig.greedy = seed % 2 == 0;
	rig.clients = 14 + (uint32_t)rig_rand(10);
	rig_run(300);
	away = (uint8_t)rig_rand(3);
	for (uint32_t i = 0; i < 4; i++) {
		bool dies = rig_rand(2) != 0;

		rig.delay_max_us = 1 + (uint32_t)rig_rand(300);
		if (dies)
			rig_crash(away);
		for (uint8_t n = 0; n < 3; n++)
			rig_cut(away, n, n != away);
		rig_run(600 + rig_rand(2000));
		rig_heal();
		rig.delay_max_us = 1 + (uint32_t)rig_rand(8000);
		if (dies)
			rig_start(away, 0);
		else
			rig_run(rig_rand(600));
		if (!dies)
			rig_crash(away);
		if (!dies)
			rig_start(away, 0);
		rig_run(rig_rand(rig_rand(2) ? 900 : 300));
	}
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

/* A node that was held up has not read what others said: it refuses nobody for their silence. */
static void who_was_away_blames_nobody(void **state)
{
	(void)state;
	rig_begin(3, 5, 0);
	rig_run(500);
	for (uint8_t n = 0; n < 3; n++) {
		rig_request(n, WIRE_GET, 30, 1, NULL, (struct op_ts) { 0, 0 });
		rig_run(100);
		rig.now += 5000 * RIG_MS;
		rig.result.id = 0;
		rig_request(n, WIRE_PUT, 30, 2, "x", (struct op_ts) { 0, 0 });
		rig_run(1000);
		assert_int_equal(rig.result.id, 2);
		assert_int_equal(rig.result.status, STATUS_OK);
	}
	rig_end();
}

/* Builds that check everything take their time. */
#ifdef CAIRN_DEBUG
#define SEEDS 8
#else
#define SEEDS 60
#endif

static void seeds(void **state)
{
	const char *from = getenv("GROUP_SEED"), *count = getenv("GROUP_SEEDS");
	uint64_t first = from ? strtoull(from, NULL, 10) : 1;
	uint64_t end = first + (count ? strtoull(count, NULL, 10) : SEEDS);

	(void)state;
	for (uint64_t seed = first; seed < end; seed++) {
		if (count)
			print_message("seed %llu\n", (unsigned long long)seed);
		one_seed(seed);
		copy_seed(seed);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(elects_and_serves),
		cmocka_unit_test(says_who_counts),
		cmocka_unit_test(old_conf_is_no_word),
		cmocka_unit_test(new_leader_knows_little),
		cmocka_unit_test(counts_without_faults),
		cmocka_unit_test(leader_dies),
		cmocka_unit_test(leaders_are_spread),
		cmocka_unit_test(only_its_shards_change_hands),
		cmocka_unit_test(leads_again_under_load),
		cmocka_unit_test(log_never_fills),
		cmocka_unit_test(asks_less_often),
		cmocka_unit_test(copies_what_the_log_lacks),
		cmocka_unit_test(witness_comes_back),
		cmocka_unit_test(no_conf_without_majority),
		cmocka_unit_test(last_voter_leaves),
		cmocka_unit_test(last_data_voter_leaves_while_the_witness_stays),
		cmocka_unit_test(witness_stays_one),
		cmocka_unit_test(witnesses_vote_in_turn),
		cmocka_unit_test(empty_disk_is_a_stranger),
		cmocka_unit_test(an_old_view_changes_nothing),
		cmocka_unit_test(blank_founder_has_no_vote),
		cmocka_unit_test(founders_come_late),
		cmocka_unit_test(failed_leader_makes_way),
		cmocka_unit_test(unknown_stays_unknown),
		cmocka_unit_test(refused_stays_refused),
		cmocka_unit_test(another_shape_is_refused),
		cmocka_unit_test(who_was_away_blames_nobody),
		cmocka_unit_test(seeds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
