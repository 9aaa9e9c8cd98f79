/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node whose state is void, here because release 0.1.0 erased it for a full snapshot. It votes
 * with its log, but does not lead, acknowledge entries or propose updates.
 */
#include "tests/unit/replication/raft_shard_rig.h"

#include <stdlib.h>

#define SEEDS 6u

static bool empty(uint8_t n)
{
	return raft_shard_of(rig.node[n].r)->is_void;
}

static enum raft_role role(uint8_t n)
{
	return raft_role(replica_raft(rig.node[n].r));
}

/* begin: a raft shard at work; *ret_away: one that follows. */
static void begin(uint64_t seed, uint8_t *ret_away)
{
	rig_begin(3, seed, 0);
	rig.greedy = true;
	rig.clients = 12;
	rig_run(500);
	*ret_away = (uint8_t)((rig_leader() + 1) % 3);
}

/* Starts an erased node after a long absence, on a slow network. Returns its donor. */
static uint8_t come_back(uint8_t away)
{
	rig_run(3000);
	rig_erase(away);
	rig_start(away, 0);
	assert_true(raft_last(replica_raft(rig.node[away].r)) > 1);
	rig.delay_max_us = 3000;
	for (uint32_t ms = 0; raft_shard_of(rig.node[away].r)->receive.start == 0; ms++) {
		assert_true(ms < 1000);
		rig_run(1);
	}
	assert_true(empty(away));
	assert_true(rig_leader() >= 0 && rig_leader() != away);
	return (uint8_t)rig_leader();
}

/* emptied: a node that came back and has just dropped its entries. *ret_leader: its donor. */
static uint8_t emptied(uint64_t seed, uint8_t *ret_leader)
{
	uint8_t away;

	begin(seed, &away);
	rig_crash(away);
	*ret_leader = come_back(away);
	return away;
}

static void finish(void)
{
	rig.delay_max_us = 100;
	rig_finish();
	rig_end();
}

/* Its log and its conf are there after a start, too, and what the log was applied to is not. */
static void log_outlives_state(void **state)
{
	uint8_t away, leader;
	uint64_t last;

	(void)state;
	away = emptied(6, &leader);
	last = raft_last(replica_raft(rig.node[away].r));
	assert_true(last > 1);
	rig_run(10);
	assert_false(raft_shard_joined(rig.node[away].r));
	rig_crash(away);
	rig_start(away, 0);
	assert_int_equal(raft_last(replica_raft(rig.node[away].r)), last);
	assert_int_equal(raft_conf(replica_raft(rig.node[away].r))->voters, 7);
	assert_true(empty(away));
	assert_int_equal(raft_shard_applied(rig.node[away].r), 0);
	finish();
}

/*
 * R30: the third node is gone for good, and the one that has everything starts again: it needs the
 * vote of the one that copies from it, which may have started again, too.
 */
static void elects_who_has_everything(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 2 * SEEDS; seed++) {
		uint8_t leader, away = emptied(seed, &leader), third = (uint8_t)(3 - leader - away);
		uint32_t ms = 0;

		rig_crash(third);
		rig.asked = (uint8_t)(1u << leader);
		rig_run(seed % 5);
		rig_crash(leader);
		if (seed % 2 == 0)
			rig_crash(away);
		rig_start(leader, 0);
		if (seed % 2 == 0)
			rig_start(away, 0);
		while (role(leader) != RAFT_LEADER && ms++ < 500)
			rig_run(1);
		assert_int_equal(role(leader), RAFT_LEADER);
		while ((empty(away) || rig_leader() != leader) && ms++ < 2000)
			rig_run(1);
		assert_false(empty(away));
		assert_int_equal(rig_leader(), leader);
		finish();
	}
}

/* What it acknowledged would be taken for a copy; and it has nothing to lead with. */
static void is_no_copy_and_no_leader(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		uint8_t leader, away = emptied(seed, &leader), third = (uint8_t)(3 - leader - away);
		uint64_t commit;

		rig_crash(third);
		rig.asked = (uint8_t)(1u << leader);
		rig_run(20); /* what it acknowledged before */
		for (uint32_t ms = 0; ms < 1000 && empty(away); ms++) {
			commit = raft_commit(replica_raft(rig.node[leader].r));
			rig_run(1);
			if (empty(away))
				assert_int_equal(raft_commit(replica_raft(rig.node[leader].r)),
						 commit);
		}
		finish();
		away = emptied(seed, &leader);
		rig_crash(leader);
		rig_crash((uint8_t)(3 - leader - away));
		rig_run(5);
		rig_crash(away); /* so that it waits for no snapshot either */
		rig_start(away, 0);
		assert_true(empty(away));
		for (uint32_t ms = 0; ms < 300; ms++) {
			rig_run(1);
			assert_int_equal(role(away), RAFT_FOLLOWER);
		}
		finish();
	}
}

/* by_hand: one update, and its answer, which comes within a second. */
static void by_hand(uint8_t n, uint64_t id)
{
	rig.result.id = 0;
	rig_request(n, WIRE_INCR, 0, id, "1", (struct op_ts) { 0, 0 });
	for (uint32_t ms = 0; ms < 1000 && rig.result.id != id; ms++)
		rig_run(1);
	assert_int_equal(rig.result.id, id);
}

/* shortened: a node that is down dropped its log up to this index as the last thing it did. */
static void shortened(uint8_t n, uint64_t index, uint32_t term)
{
	uint8_t conf[RAFT_CONF_BYTES];
	struct raft_record record = { .kind = RAFT_RECORD_SNAPSHOT };

	raft_conf_encode(conf, &(struct raft_conf) { .voters = 7 });
	record.entry = (struct raft_entry) {
		.index = index, .term = term, .data = conf, .bytes = sizeof(conf)
	};
	rig_record(n, &record);
}

/* crash_at: what this node wrote behind this entry is not on its disk. */
static void crash_at(uint8_t n, uint64_t index)
{
	struct rig_node *node = &rig.node[n];
	uint32_t keep = 0;

	while (node->log[keep].kind != ACTION_RAFT_PERSIST ||
	       node->log[keep].raft.kind != RAFT_RECORD_ENTRY ||
	       node->log[keep].raft.entry.index <= index)
		keep++;
	assert_true(keep < node->log_durable);
	node->log_durable = keep;
	node->writing = 0;
	rig_crash(n);
}

/*
 * Its log begins above what the only other node left knows to be committed, which can commit
 * nothing without it, and so give it no copy that is new enough: but for what it is told.
 */
static void tells_what_is_committed(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const struct raft *raft;
		struct raft_entry at;
		uint8_t away, other;
		uint64_t last;

		begin(seed, &away);
		raft = replica_raft(rig.node[away].r);
		last = raft_last(raft);
		raft_entry(raft, raft_commit(raft) - 8, &at);
		rig_crash(away);
		shortened(away, at.index, at.term);
		other = come_back(away);
		rig_run(10);
		rig_wipe((uint8_t)(3 - other - away)); /* it does not come back */
		crash_at(other, last + 1);
		rig_crash(away);
		rig.quiet = true; /* what clients were told since is gone with the disks */
		for (uint32_t c = 0; c < RIG_CLIENTS; c++)
			rig.client[c].type = 0;
		rig_start(other, 0);
		rig_start(away, 0);
		assert_true(empty(away));
		raft = replica_raft(rig.node[other].r);
		assert_true(raft_base(replica_raft(rig.node[away].r)) > raft_commit(raft));
		for (uint32_t ms = 0; ms < 2000 && (empty(away) || rig_leader() != other); ms++)
			rig_run(1);
		assert_false(empty(away));
		assert_int_equal(rig_leader(), other);
		by_hand(away, 100000);
		assert_int_equal(rig.result.status, STATUS_OK);
		assert_true(raft_commit(raft) > last);
		rig_end();
	}
}

/* slow_copies: they take some hundred milliseconds. */
static void slow_copies(struct replica_config *c)
{
	c->join_bytes_per_s = 20000;
}

/*
 * It acknowledges nothing while it copies, and is heard. Others' updates do not wait for it, though
 * the stores have room for few more keys than the log has entries which it lacks.
 */
static void others_go_on(void **state)
{
	uint64_t grown = 0, ms = 0; /* 100 ms: 37 entries, as without a limit; held back: 7 */

	(void)state;
	rig_adjust = slow_copies;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		uint8_t leader, away = emptied(seed, &leader);
		uint64_t from, to;

		rig_crash(leader);
		rig_start(leader, 0);
		rig_run(100);
		assert_true(empty(away) && rig_leader() >= 0);
		rig.room = 200;
		from = to = raft_commit(replica_raft(rig.node[rig_leader()].r));
		while (empty(away)) {
			rig_run(1);
			ms++;
			if (rig_leader() >= 0)
				to = raft_commit(replica_raft(rig.node[rig_leader()].r));
		}
		grown += to - from;
		rig.room = 0;
		finish();
	}
	assert_true(grown > ms / 4);
	rig_adjust = NULL;
}

/*
 * R09: reads that are under way when it drops its entries, and those that come then, are answered
 * with what is current once the copy is there; word of an index that an earlier read was told says
 * nothing about them.
 */
static void reads_outlive_it(void **state)
{
	uint32_t under_way = 0, reads = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 4 * SEEDS; seed++) {
		uint8_t leader, away = emptied(seed, &leader);
		struct raft_shard *rs = raft_shard_of(rig.node[away].r);
		struct raft_message ack = { .type = RAFT_READ_ACK,
					    .index = 1,
					    .term = raft_term(replica_raft(rig.node[away].r)) };
		struct wire_header h = { .kind = WIRE_RAFT,
					 .cluster = RIG_CLUSTER,
					 .from = leader,
					 .to = away,
					 .from_incarnation = rig.node[leader].incarnation,
					 .to_incarnation = rig.node[away].incarnation };
		uint64_t asked = raft_reads(replica_raft(rig.node[away].r));
		bool open = rs->reads_asked.first != OP_NONE;

		under_way += open;
		rig_run(12);
		for (uint64_t i = 0; i + open < asked; i++) {
			struct event ev = { .kind = EVENT_RAFT, .header = &h, .raft = &ack };
			struct actions a;

			ev.now_ns = rig.now;
			ev.persist_seq_next =
				rig.node[away].log_count - rig.node[away].log_start + 1;
			ack.id = (uint64_t)rig.node[away].incarnation << 40 | i;
			(void)replica_step(rig.node[away].r, &ev, &a);
			assert_int_equal(a.count, 0);
		}
		for (uint32_t i = rs->reads_ready.first; i != OP_NONE; i = rs->pending[i].queue)
			assert_true(rs->pending[i].index > 1);
		reads += (uint32_t)asked;
		finish();
	}
	assert_true(under_way > 0 && reads > 0);
}

/*
 * Who knows nothing cannot say up to where it knew its clients (beyond index 2^32 the low half of
 * that would be taken for another index): it takes nothing, and its clients go elsewhere.
 */
static void asks_for_nothing(void **state)
{
	uint8_t leader, away;

	(void)state;
	away = emptied(6, &leader);
	rig.quiet = true;
	rig_request(away, WIRE_PUT, 30, 1000, "x", (struct op_ts) { 0, 0 });
	assert_int_equal(rig.result.id, 1000);
	assert_int_equal(rig.result.status, STATUS_NOT_SERVING);
	for (uint32_t ms = 0; ms < 2000 && empty(away); ms++)
		rig_run(1);
	assert_false(empty(away));
	rig_request(away, WIRE_PUT, 30, 1001, "x", (struct op_ts) { 0, 0 });
	for (uint32_t ms = 0; ms < 1000 && rig.result.id != 1001; ms++)
		rig_run(1);
	assert_int_equal(rig.result.status, STATUS_OK);
	rig_end();
}

/*
 * The outcome of an update survives a full snapshot. If a snapshot has moved the state back, the
 * node answers UNKNOWN where it would otherwise refuse.
 */
static void denies_nothing_it_may_have_done(void **state)
{
	uint8_t away;
	int64_t sum;

	(void)state;
	begin(6, &away);
	by_hand(away, 1000);
	assert_int_equal(rig.result.status, STATUS_OK);
	sum = (int64_t)load_u64(rig.result_value);
	rig.asked = (uint8_t)(7u & ~(1u << away));
	for (uint8_t n = 0; n < 3; n++)
		rig_cut(away, n, n != away);
	rig_run(3000);
	rig_heal();
	rig_run(500);
	assert_int_equal(replica_counters(rig.node[away].r)->resets, 1);
	by_hand(away, 1000);
	assert_int_equal(rig.result.status, STATUS_OK);
	assert_int_equal((int64_t)load_u64(rig.result_value), sum);
	by_hand(away, 1001);
	assert_int_equal(rig.result.status, STATUS_OK);
	/* What came by copy is of before what it had applied itself. */
	raft_shard_of(rig.node[away].r)->knew = UINT64_MAX;
	for (uint8_t n = 0; n < 3; n++)
		rig_cut(away, n, n != away);
	rig_run(500);
	by_hand(away, 1002);
	assert_int_equal(rig.result.status, STATUS_UNKNOWN);
	rig_end();
}

/*
 * The donor gives up on a pass, and forgets deletes. Then a late duplicate of the first question
 * lets it go on: with the same start, since nobody has written. The deleted keys must still go.
 */
static void deletes_forgotten_in_the_midst(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct raft_shard *donor, *copier;
		uint8_t away;

		rig_begin(3, seed, 0);
		rig.clients = 12;
		rig_run(500);
		donor = raft_shard_of(rig.node[rig_leader()].r);
		away = (uint8_t)((rig_leader() + 1) % 3);
		rig_crash(away);
		rig_run(2000);
		rig.quiet = true;
		rig_run(500);
		rig.delay_max_us = 3000;
		rig.in_order = true;
		rig_start(away, 0);
		copier = raft_shard_of(rig.node[away].r);
		for (uint32_t ms = 0; copier->receive.phase != RECEIVE_KEYS; ms++) {
			assert_true(ms < 1000);
			rig_run(1);
		}
		assert_false(copier->receive.whole);
		donor->send.active = false;
		rig.greedy = true;
		rig_run(50);
		assert_true(replica_status(&donor->common).floor > copier->receive.above);
		donor->send.active = true;
		finish();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(log_outlives_state),
		cmocka_unit_test(elects_who_has_everything),
		cmocka_unit_test(is_no_copy_and_no_leader),
		cmocka_unit_test(tells_what_is_committed),
		cmocka_unit_test(others_go_on),
		cmocka_unit_test(reads_outlive_it),
		cmocka_unit_test(asks_for_nothing),
		cmocka_unit_test(denies_nothing_it_may_have_done),
		cmocka_unit_test(deletes_forgotten_in_the_midst),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
