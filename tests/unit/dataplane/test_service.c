/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a cluster of whole nodes (service_rig.h) founds itself, loses and regains nodes, obeys an
 * operator, starts again.
 */
#include "replication/membership/membership_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/service_rig.h"

static void a_cluster_founds_itself(void **state)
{
	(void)state;
	for (uint8_t workers = 1; workers <= WORKERS; workers++) {
		make_rig(3, 0, workers, false);
		start_all(3);
		await(0x7);
		assert_int_not_equal(leader(), RAFT_NODE_NONE);
		for (uint8_t n = 0; n < 3; n++) {
			fill(n, n == 0 ? "zero" : n == 1 ? "one" : "two");
			assert_int_equal(rig.node[n].restarts, 0);
		}
		for (uint8_t n = 0; n < 3; n++)
			expect_all(n, "two");
		end_rig();
	}
}

static uint64_t batches_written(void)
{
	uint64_t batches = 0;

	for (uint8_t n = 0; n < 3; n++)
		batches += wal_counters(worker_wal(rig.node[n].worker[0]))->batches;
	return batches;
}

/* Nodes log each other's marks, and compaction fills those batches. That must come to an end. */
static void idle_cluster_with_full_logs_stops_writing(void **state)
{
	char key[16], value[VALUE_BYTES_MAX] = "";
	uint64_t batches;
	uint32_t keys = 0;
	uint8_t status;

	(void)state;
	memset(value, 'v', sizeof(value) - 1);
	make_rig(3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.membership.life = membership_life(n); /* marks need probes */
		rig.node[n].config.store.keys_max = 8192;
		rig.node[n].config.store.blob_bytes = 2 * DISK_BYTES;
	}
	start_all(3);
	await(0x7);
	turn(50 * MS);
	do
		snprintf(key, sizeof(key), "key%u", keys++);
	while ((status = call(0, WIRE_PUT, key, value)) == STATUS_OK);
	assert_int_equal(status, STATUS_NO_SPACE);
	for (uint32_t i = 0; i < keys / 8; i++) {
		snprintf(key, sizeof(key), "key%u", 8 * i);
		assert_int_equal(call(0, WIRE_DEL, key, ""), STATUS_OK);
	}
	turn(300 * MS); /* the sweep logs the collection of these tombstones */
	/* Compaction's pace depends on where the log ends, so try many positions. */
	for (uint32_t round = 0; round < 16; round++) {
		for (uint32_t i = 0; i < 100; i++)
			assert_int_equal(call(0, WIRE_PUT, "key1", value), STATUS_OK);
		turn(50 * MS);
		batches = batches_written();
		turn(50 * MS);
		assert_int_equal(batches_written(), batches);
	}
	end_rig();
}

/* Whoever dies is left out after detection and lease; it comes back, and has missed nothing. */
static void a_dead_node_is_replaced_by_its_next_life(void **state)
{
	(void)state;
	for (uint8_t workers = 1; workers <= WORKERS; workers++) {
		uint8_t dead, other;

		make_rig(3, 0, workers, false);
		start_all(3);
		await(0x7);
		fill(0, "before");
		dead = leader();
		other = (uint8_t)((dead + 1) % 3);
		stop(dead);
		assert_true(await((uint8_t)(0x7 & ~(1u << dead))) < 120 * MS);
		fill(other, "without");
		start(dead, 0);
		await(0x7);
		expect_all(dead, "without");
		assert_int_equal(rig.node[other].restarts, 0);
		end_rig();
	}
}

static void tell_down(uint8_t dead, uint32_t incarnation)
{
	for (uint8_t n = 0; n < 3; n++)
		control_peer_down(&rig.node[n].control, dead, incarnation);
}

/* Of a process that has ended nothing need be waited for: not silence, nor its lease. */
static void who_is_down_is_left_out_at_once(void **state)
{
	uint8_t dead;

	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	dead = (uint8_t)((leader() + 1) % 3);
	tell_down(dead, rig.node[dead].sb[0].incarnation - 1);
	turn(10 * MS); /* that was an earlier life */
	assert_true(settled(0x7));
	stop(dead);
	tell_down(dead, rig.node[dead].sb[0].incarnation);
	assert_true(await((uint8_t)(0x7 & ~(1u << dead))) < 10 * MS);
	fill((uint8_t)((dead + 1) % 3), "without");
	start(dead, 0);
	await(0x7);
	expect_all(dead, "without");
	end_rig();
}

/* The leader of the view service, too: its followers need not be silent for an election. */
static void a_leader_that_is_down_is_followed_at_once(void **state)
{
	uint8_t dead;

	(void)state;
	make_rig(3, 0, 1, false);
	start_all(3);
	await(0x7);
	dead = leader();
	stop(dead);
	tell_down(dead, rig.node[dead].sb[0].incarnation);
	assert_true(await((uint8_t)(0x7 & ~(1u << dead))) < 15 * MS);
	start(dead, 0);
	await(0x7);
	end_rig();
}

/* A node cut off loses its lease, is left out, and learns on its return that it must restart. */
static void a_node_cut_off_comes_back_as_another_life(void **state)
{
	uint32_t incarnation;

	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	fill(0, "before");
	incarnation = rig.node[2].sb[0].incarnation;
	rig.node[2].cut = 0x3;
	rig.node[0].cut = rig.node[1].cut = 0x4;
	assert_true(await(0x3) < 120 * MS);
	assert_int_equal(call(2, WIRE_GET, "key1", ""), STATUS_NOT_SERVING);
	fill(1, "without");
	assert_int_equal(rig.node[2].restarts, 0);
	memset(&rig.node[2].cut, 0, 1);
	rig.node[0].cut = rig.node[1].cut = 0;
	await(0x7);
	assert_int_equal(rig.node[2].restarts, 1);
	assert_true(rig.node[2].sb[0].incarnation > incarnation);
	assert_int_equal(rig.node[2].sb[0].incarnation, rig.node[2].sb[1].incarnation);
	expect_all(2, "without");
	end_rig();
}

static void a_whole_cluster_starts_again(void **state)
{
	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	fill(0, "kept");
	turn(20 * MS);
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	start_all(3);
	await(0x7);
	for (uint8_t n = 0; n < 3; n++)
		expect_all(n, "kept");
	end_rig();
}

/* Worker 0 alone does not keep a node alive whose other worker hangs. */
static void a_worker_that_hangs_costs_the_node_its_place(void **state)
{
	uint8_t hung;

	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	hung = (uint8_t)((leader() + 1) % 3);
	rig.node[hung].frozen[1] = true;
	await((uint8_t)(0x7 & ~(1u << hung)));
	fill((uint8_t)((hung + 1) % 3), "without");
	end_rig();
}

/* A board that is just being written: without that worker's log a disk would seem an older copy. */
static void a_board_being_written_makes_no_older_copy(void **state)
{
	struct node *node = &rig.node[1];

	(void)state;
	make_rig(3, 0, 2, false);
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].config.membership.life = 0x900000u + n;
	start_all(3);
	await(0x7);
	fill(0, "kept");
	stop(1);
	turn(100 * MS);
	node->config.membership.life += 16; /* the next process */
	start(1, 0);
	node->frozen[1] = true;
	atomic_fetch_add(&node->board.slot[1].seq, 1);
	turn(20 * MS);
	atomic_fetch_sub(&node->board.slot[1].seq, 1);
	node->frozen[1] = false;
	await(0x7);
	assert_int_equal(node->restarts, 0);
	end_rig();
}

/* The disk of either worker fails: the service hears of it, and the others go on without. */
static void a_failed_disk_costs_the_node_its_place(void **state)
{
	(void)state;
	for (uint8_t w = 0; w < WORKERS; w++) {
		uint8_t failed, other;

		make_rig(3, 0, 2, false);
		start_all(3);
		await(0x7);
		fill(0, "before");
		failed = w == 0 ? leader() : (uint8_t)((leader() + 1) % 3);
		other = (uint8_t)((failed + 1) % 3);
		sim_disk_fail_write(rig.node[failed].disk[w], 1, -5);
		(void)call(other, WIRE_PUT, "key1", "x");
		(void)call(other, WIRE_PUT, "key2", "x");
		(void)call(other, WIRE_PUT, "key3", "x");
		assert_true(await((uint8_t)(0x7 & ~(1u << failed))) < 200 * MS);
		fill(other, "without");
		await(0x7); /* left out, it was started again: it was only the cable */
		assert_int_equal(rig.node[failed].restarts, 1);
		expect_all(failed, "without");
		end_rig();
	}
}

/*
 * A node that was put back on another machine asks whether its disk is all there. The answer goes
 * where the question came from, before the next round of ARP.
 */
static void a_question_from_another_card_is_answered(void **state)
{
	const uint64_t keep_ns = 20 * MS;
	uint64_t begun_ns;

	(void)state;
	make_rig(3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.housekeeping_ns = keep_ns;
		rig.node[n].config.membership.life = MEMBERSHIP_LIFE_MIN + n;
	}
	begun_ns = rig.now_ns;
	start_all(3);
	await(0x7);
	stop(1);
	turn(200 * MS - (rig.now_ns - begun_ns) % keep_ns + keep_ns / 4);
	rig.node[2].frozen[0] = true;
	rig.node[1].net[0].link.mac[4]++;
	rig.node[1].config.membership.life += 10;
	start(1, 1);
	turn(keep_ns * 3 / 2);
	assert_true(service(1)->self.answered_ns != 0);
	end_rig();
}

/* What cairnd sees and says: status, events, a command and its answer. */
static void an_operator_drains_a_node(void **state)
{
	struct membership_command drain = { .verb = VERB_DRAIN, .node = 2 };
	struct control_region *c = &rig.node[0].control;
	struct control_status status;
	struct control_answer answer;
	struct control_event events[64];
	uint32_t number, count, views = 0;

	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	fill(0, "x");
	assert_true(control_status(c, &status));
	assert_int_equal(status.state.members, 0x7);
	assert_int_equal(status.installed.members, 0x7);
	assert_int_equal(status.node, 0);
	assert_int_equal(status.leader, leader());
	assert_in_range(status.lease_left_ns, 1, 30 * MS);
	assert_true(status.health.progress && !status.health.failed);
	assert_int_equal(status.health.epoch, status.installed.epoch);
	number = control_command(c, &drain);
	assert_false(control_answer(c, number, &answer));
	await(0x3);
	assert_true(control_answer(c, number, &answer));
	assert_int_equal(answer.code, COMMAND_DONE);
	assert_true(answer.index != 0);
	fill(0, "y");
	count = control_events(c, 0, events, ARRAY_LEN(events));
	for (uint32_t i = 0; i < count; i++)
		views += events[i].note == NOTE_VIEW;
	assert_true(views >= 2);
	drain.verb = VERB_UNDRAIN;
	(void)control_command(c, &drain);
	await(0x7);
	expect_all(2, "y");
	end_rig();
}

/*
 * A node is where its slowest worker is: worker 0 has installed a view and given a lease up long
 * before the other has, and may say neither.
 */
static void a_node_is_where_its_slowest_worker_is(void **state)
{
	struct membership_command drain = { .verb = VERB_DRAIN };
	struct node *node = &rig.node[0];
	struct control_status status;
	uint32_t epoch;

	(void)state;
	make_rig(3, 0, 2, false);
	start_all(3);
	await(0x7);
	drain.node = 2;
	epoch = worker_epoch(node->worker[0]);
	assert_int_equal(worker_epoch(node->worker[1]), epoch);
	node->frozen[1] = true;
	(void)control_command(&rig.node[1].control, &drain);
	while (worker_epoch(node->worker[0]) == epoch) {
		turn(TURN_NS);
		assert_true(rig.now_ns < 1000 * MS);
	}
	turn(3 * MS);
	assert_true(control_status(&node->control, &status));
	assert_true(status.installed.epoch > epoch);
	assert_int_equal(status.health.epoch, epoch);
	assert_false(status.health.unleased);
	turn(10 * MS);
	assert_true(control_status(&node->control, &status));
	assert_false(status.health.progress); /* M-DATA-ALIVE */
	assert_false(status.health.unleased);
	node->frozen[1] = false;
	turn(3 * MS);
	assert_true(control_status(&node->control, &status));
	assert_true(status.health.progress);
	assert_int_equal(status.health.epoch, worker_epoch(node->worker[0]));
	assert_int_equal(worker_epoch(node->worker[1]), worker_epoch(node->worker[0]));
	end_rig();
}

/* A node that knows nobody is added, is told who the others are, copies, and becomes a member. */
static void a_node_joins(void **state)
{
	struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000003, .name = "new"
	};

	(void)state;
	make_rig(3, 0, 2, true);
	start_all(3);
	await(0x7);
	fill(0, "x");
	start(3, 0);
	turn(50 * MS);
	assert_true(settled(0x7));
	(void)control_command(&rig.node[1].control, &add);
	await(0xf);
	expect_all(3, "x");
	stop(3);
	await(0x7);
	start(3, 0);
	await(0xf);
	for (uint8_t n = 0; n < 4; n++)
		stop(n);
	start(3, 0); /* it finds the others from what its log says */
	turn(5 * MS);
	for (uint8_t n = 0; n < 3; n++)
		start(n, 0);
	await(0xf);
	expect_all(3, "x");
	end_rig();
}

/* replace_disk: of a node that is stopped: an empty one, which has everything to be told. */
static void replace_disk(uint8_t n)
{
	for (uint8_t w = 0; w < rig.workers; w++)
		sim_disk_destroy(rig.node[n].disk[w]);
	rig.node[n].disks++;
	make_node(n, SUPERBLOCK_JOINING);
	rig.node[n].cut = 0;
}

static void isolate(uint8_t node, bool on)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		rig.node[n].cut = (uint8_t)(rig.node[n].cut & ~(1u << node));
		rig.node[n].cut |= (uint8_t)((unsigned)on << node);
	}
	rig.node[node].cut = on ? (1u << NODES) - 1 : 0;
}

/* play_kept: frames from before its disk was replaced come to a blank node; it believes none. */
static void play_kept(uint8_t node)
{
	struct worker *w = rig.node[node].worker[0];

	assert_true(rig.kept_count > 100);
	for (uint32_t i = 0; i < rig.kept_count; i++) {
		to_node(node, NODES, &rig.kept[i]);
		free(rig.kept[i].data);
		if (i % 64 == 63)
			turn(TURN_NS);
	}
	rig.kept_count = 0;
	turn(1 * MS);
	assert_int_equal(membership_state(service(node))->revision, 0);
	assert_int_equal(raft_term(membership_raft(service(node))), 0);
	if (rig.engine == ENGINE_RAFT)
		assert_int_equal(raft_term(replica_raft(worker_replica(w, 0))), 0);
	assert_true(rig.node[node].stats[0].drop_other_disk > 0);
}

/*
 * The network keeps what a node was told when it was new, until it has been removed, and its number
 * comes back with another disk: that blank one must not take part in what is long over (R19).
 */
static void a_blank_disk_believes_nothing_old(uint8_t engine)
{
	struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000003, .name = "new"
	};
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 3 };

	make_rig_of(engine, 3, 0, 1, true);
	start_all(3);
	await(0x7);
	rig.keeps = 3 + 1;
	start(3, 0);
	(void)control_command(&rig.node[1].control, &add);
	await(0xf);
	rig.keeps = 0;
	(void)control_command(&rig.node[1].control, &remove);
	await(0x7);
	turn(100 * MS);
	stop(3);
	replace_disk(3);
	isolate(3, true);
	start(3, 0);
	play_kept(3);
	isolate(3, false);
	(void)control_command(&rig.node[1].control, &add);
	await(0xf);
	fill(3, "x");
	expect_all(0, "x");
	end_rig();
}

static void a_blank_disk_is_another_node(void **state)
{
	(void)state;
	a_blank_disk_believes_nothing_old(ENGINE_HERMES);
	a_blank_disk_believes_nothing_old(ENGINE_RAFT);
}

static void a_witness_disk_never_counts_as_a_copy(void **state)
{
	struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000003, .name = "new"
	};

	(void)state;
	make_rig(3, 0x8, 1, true);
	start_all(4);
	await(0x7);
	(void)control_command(&rig.node[1].control, &add);
	for (uint32_t i = 0; i < 100; i++) {
		const struct replica *r = worker_replica(rig.node[0].worker[0], 0);

		turn(5 * MS);
		assert_int_equal(view_write_set(replica_view(r)), 0x7);
	}
	fill(0, "x");
	end_rig();
}

/* Two copies and a witness: one of them may die. */
static void a_witness_votes_and_holds_nothing(void **state)
{
	(void)state;
	make_rig(3, 0x4, 1, false);
	start_all(3);
	await(0x3);
	assert_null(worker_replica(rig.node[2].worker[0], 0));
	fill(1, "x");
	assert_int_equal(store_usage(worker_store(rig.node[2].worker[0])).keys, 0);
	stop(0);
	assert_true(await(0x2) < 120 * MS);
	expect_all(1, "x");
	fill(1, "y");
	start(0, 0);
	await(0x3);
	expect_all(0, "y");
	end_rig();
}

/* A raft shard survives the death of any node without a new view; all of them serve. */
static void engine_raft_serves_through_deaths(void **state)
{
	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, 2, false);
	start_all(3);
	await(0x7);
	turn(50 * MS);
	for (uint8_t n = 0; n < 3; n++) {
		fill(n, "all");
		expect_all((uint8_t)((n + 1) % 3), "all");
	}
	for (uint8_t n = 0; n < 3; n++) {
		uint8_t other = (uint8_t)((n + 1) % 3);

		assert_int_not_equal(rig.node[other].stats[0].leader[0], RAFT_NODE_NONE);
		stop(n);
		turn(60 * MS);
		fill(other, n == 0 ? "without 0" : n == 1 ? "without 1" : "without 2");
		start(n, 0);
		turn(60 * MS);
		expect_all(n, n == 0 ? "without 0" : n == 1 ? "without 1" : "without 2");
	}
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	start_all(3);
	await(0x7);
	turn(60 * MS);
	expect_all(1, "without 2");
	end_rig();
}

/* Engine raft: who led a shard and is down is followed at once; not who lives again. */
static void shards_follow_no_leader_that_is_down(void **state)
{
	const struct raft *group;
	uint8_t dead;

	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++)
		start(n, 4);
	turn(60 * MS);
	dead = raft_leader(raft_shard_raft(worker_replica(rig.node[0].worker[0], 0)));
	group = raft_shard_raft(worker_replica(rig.node[(dead + 1) % 3].worker[0], 0));
	tell_down(dead, rig.node[dead].sb[0].incarnation - 1);
	turn(2 * MS);
	assert_int_equal(raft_leader(group), dead);
	stop(dead);
	tell_down(dead, rig.node[dead].sb[0].incarnation);
	turn(2 * MS);
	assert_true(raft_leader(group) != dead && raft_leader(group) != RAFT_NODE_NONE);
	end_rig();
}

static void make_raft_cluster(uint8_t witnesses, uint8_t joining)
{
	make_rig_of(ENGINE_RAFT, 3, witnesses, 1, false);
	for (uint8_t n = 0; n < 3; n++) {
		if (!(joining & 1u << n))
			continue;
		sim_disk_destroy(rig.node[n].disk[0]);
		make_node(n, SUPERBLOCK_JOINING);
	}
	start_all(3);
}

static uint32_t shard_leaders(void)
{
	uint32_t leaders = 0;

	for (uint8_t n = 0; n < 3; n++)
		for (uint16_t shard = 0; shard < SHARDS && rig.node[n].worker[0]; shard++)
			leaders += raft_ready(
				raft_shard_raft(worker_replica(rig.node[n].worker[0], shard)));
	return leaders;
}

/* Node 0 was formatted to join. Node 1 is lost before any shard has held an election. */
static void new_shards_survive_the_loss_of_an_initial_member(void **state)
{
	(void)state;
	for (uint8_t witnesses = 0; witnesses <= 0x4; witnesses += 0x4) {
		make_raft_cluster(witnesses, 0x1);
		while (membership_installed(service(1))->epoch == 0) {
			turn(TURN_NS);
			assert_true(rig.now_ns < 500 * MS);
		}
		assert_int_equal(shard_leaders(), 0);
		stop(1);
		for (uint32_t ms = 0; shard_leaders() != SHARDS; ms++, turn(MS))
			assert_true(ms < 2000);
		end_rig();
	}
}

/*
 * Nodes that were formatted to join elect no first leader of the view service. Every majority of a
 * new cluster therefore includes a node that can bootstrap the shards.
 */
static void joining_majority_gets_no_view(void **state)
{
	(void)state;
	make_raft_cluster(0, 0x3);
	turn(300 * MS);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(membership_installed(service(n))->epoch, 0);
	end_rig();
}

/*
 * M-LEASE-GAP: a round that began before a pause reads what came in during it: what it promises
 * counts from after the frames came in.
 */
static void promises_count_from_after_the_frames(void **state)
{
	uint64_t began_ns;
	uint8_t asker, voter;

	(void)state;
	make_rig(3, 0, 1, false);
	start_all(3);
	await(0x7);
	voter = (uint8_t)((leader() + 1) % 3);
	asker = leader();
	began_ns = rig.now_ns;
	rig.node[voter].frozen[0] = true;
	turn(5 * MS);
	rig.ahead_ns = 0;
	worker_poll(rig.node[voter].worker[0], began_ns);
	assert_true(membership_promised_ns(service(voter), asker) >=
		    rig.now_ns + config_of(0).membership.lease_ns);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_cluster_founds_itself),
		cmocka_unit_test(idle_cluster_with_full_logs_stops_writing),
		cmocka_unit_test(a_dead_node_is_replaced_by_its_next_life),
		cmocka_unit_test(who_is_down_is_left_out_at_once),
		cmocka_unit_test(a_leader_that_is_down_is_followed_at_once),
		cmocka_unit_test(a_node_cut_off_comes_back_as_another_life),
		cmocka_unit_test(a_whole_cluster_starts_again),
		cmocka_unit_test(a_worker_that_hangs_costs_the_node_its_place),
		cmocka_unit_test(a_board_being_written_makes_no_older_copy),
		cmocka_unit_test(a_failed_disk_costs_the_node_its_place),
		cmocka_unit_test(a_question_from_another_card_is_answered),
		cmocka_unit_test(an_operator_drains_a_node),
		cmocka_unit_test(a_node_is_where_its_slowest_worker_is),
		cmocka_unit_test(a_node_joins),
		cmocka_unit_test(a_blank_disk_is_another_node),
		cmocka_unit_test(a_witness_votes_and_holds_nothing),
		cmocka_unit_test(a_witness_disk_never_counts_as_a_copy),
		cmocka_unit_test(engine_raft_serves_through_deaths),
		cmocka_unit_test(shards_follow_no_leader_that_is_down),
		cmocka_unit_test(new_shards_survive_the_loss_of_an_initial_member),
		cmocka_unit_test(joining_majority_gets_no_view),
		cmocka_unit_test(promises_count_from_after_the_frames),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
