/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unsafe recovery of a node with two logs, interrupted at each write, and again while it resumes.
 * The node must either be unchanged or refuse to start until recovery is complete. The result must
 * equal that of an uninterrupted run. If only some shards had the new configuration, a healthy
 * cluster could return old values.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cairnutil/salvage/survivor.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard.h"
#include "tests/sim/sim_disk.h"

#define SEGMENT_BYTES SEGMENT_BYTES_MIN
#define DISK_BYTES    (LOG_OFFSET + 8 * SEGMENT_BYTES)
#define STREAMS	      2u
#define SHARDS	      8u
#define OLD_CLUSTER   0xc0ffeeull
#define NODE	      1u
#define TERM	      3u
#define LAST	      12u

/* To each disk, at most: a superblock twice, shards, the view service, the superblock twice. */
#define WRITES_BEGIN 2u
#define WRITES	     6u

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static struct blockdev *disk[STREAMS];
static void *memory[STREAMS];
static struct survivor survivor;

static const struct raft_conf three = { .voters = 7 };

static void put(struct wal *w, uint16_t shard, const struct raft_record *raft)
{
	struct record record;

	record_of_raft(&record, shard, raft);
	(void)wal_append(w, &record);
}

/* put_group: a snapshot with the configuration, and state if there is one; then two entries. */
static void put_group(struct wal *w, uint16_t shard, const struct membership_state *state)
{
	uint8_t data[RAFT_CONF_BYTES + MEMBERSHIP_STATE_BYTES];
	struct raft_record hard = { .kind = RAFT_RECORD_HARD, .term = TERM, .vote = 0 };
	struct raft_record snapshot = {
		.kind = RAFT_RECORD_SNAPSHOT,
		.entry = { .index = LAST - 2,
			   .term = TERM,
			   .data = data,
			   .bytes = RAFT_CONF_BYTES },
	};
	struct raft_record entry = { .entry = { .term = TERM } };

	raft_conf_encode(data, &three);
	if (state)
		snapshot.entry.bytes += membership_state_encode(data + RAFT_CONF_BYTES, state);
	put(w, shard, &hard);
	put(w, shard, &snapshot);
	for (uint64_t i = LAST - 1; i <= LAST; i++) {
		entry.entry.index = i;
		put(w, shard, &entry);
	}
}

static void write_all(struct wal *w, struct blockdev *dev)
{
	while (wal_busy(w)) {
		assert_int_equal(wal_submit(w, 0), 0);
		blockdev_wait(dev);
		(void)wal_poll(w);
	}
}

static void initial_state(struct membership_state *state, uint8_t engine)
{
	*state = (struct membership_state) {
		.revision = 5, .epoch = 5, .members = 7, .copies_min = 2, .engine = engine
	};
	for (uint8_t n = 0; n < 3; n++)
		state->node[n] = (struct membership_node) { .want = WANT_DATA, .incarnation = 4 };
}

/* Writes the logs that node 1 of three has after all nodes have crashed. */
static void format(uint64_t seed, uint8_t engine)
{
	const struct wal_config config = { 16 * BLOCK_BYTES, 1, 0, 0 };
	struct membership_state state;
	struct record record;
	uint64_t offset;

	initial_state(&state, engine);
	for (uint16_t i = 0; i < STREAMS; i++) {
		struct superblock sb = { .cluster = OLD_CLUSTER,
					 .disk_id = 77 + i,
					 .device_bytes = DISK_BYTES,
					 .segment_bytes = SEGMENT_BYTES,
					 .shard_count = SHARDS,
					 .stream = i,
					 .stream_count = STREAMS,
					 .node = NODE,
					 .node_count = NODES_MAX,
					 .engine = engine };
		struct wal *w;

		sb.fingerprint = superblock_shape(&sb);
		disk[i] = sim_disk_create(DISK_BYTES, seed + i, NULL);
		memory[i] = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
		assert_non_null(memory[i]);
		assert_int_equal(superblock_format(disk[i], scratch, &sb), 0);
		assert_int_equal(superblock_read(disk[i], scratch, &sb), 0);
		assert_int_equal(superblock_advance(disk[i], scratch, &sb, 4), 0);
		w = wal_init(memory[i], &config, disk[i], &sb);
		assert_int_equal(wal_recover_next(w, &record, &offset), 0);
		wal_begin(w, 1);
		for (uint16_t s = i; engine == ENGINE_RAFT && s < SHARDS; s += STREAMS)
			put_group(w, s, NULL);
		if (i == 0)
			put_group(w, RECORD_SHARD_VIEW, &state);
		write_all(w, disk[i]);
	}
}

static void end(void)
{
	for (uint16_t i = 0; i < STREAMS; i++) {
		sim_disk_destroy(disk[i]);
		free(memory[i]);
	}
}

static void read_logs(void)
{
	survivor = (struct survivor) { 0 };
	for (uint16_t i = 0; i < STREAMS; i++)
		assert_int_equal(survivor_read(&survivor, i, disk[i], memory[i]), 0);
	assert_true(survivor.agreed);
}

/* Returns the cluster ID with which a node would start on these logs, or 0 if it would not. */
static uint64_t startup_cluster(void)
{
	struct superblock sb[STREAMS];

	for (uint16_t i = 0; i < STREAMS; i++) {
		assert_int_equal(superblock_read(disk[i], scratch, &sb[i]), 0);
		if ((sb[i].features & FEATURE_BEGUN) || sb[i].cluster != sb[0].cluster)
			return 0;
		assert_true(sb[i].fingerprint == superblock_shape(&sb[i]));
	}
	return sb[0].cluster;
}

/* Counts the groups whose latest configuration has only this node. */
static uint32_t single_voter_groups(void)
{
	uint32_t count = 0;

	for (uint16_t i = 0; i < STREAMS; i++)
		for (uint16_t g = 0; g <= SURVIVOR_VIEW; g++)
			count += g == SURVIVOR_VIEW ? survivor_has_state(&survivor) && i == 0
						    : survivor.stream[i].group[g].voters == 2;
	return count;
}

static void check_done(uint32_t groups)
{
	const struct membership_state *state = &survivor.state;

	read_logs();
	assert_true(startup_cluster() != 0 && startup_cluster() != OLD_CLUSTER);
	assert_true(survivor.stream[0].sb.before == OLD_CLUSTER);
	assert_true(survivor_is_done(&survivor));
	assert_int_equal(single_voter_groups(), groups);
	assert_int_equal(state->members, 1u << NODE);
	assert_int_equal(state->unsafe, 1);
	assert_int_equal(state->epoch, LAST + 1);
	assert_int_equal(state->copies_min, 1);
	assert_int_equal(state->node[NODE].flags,
			 MEMBER_UNCOUNTED); /* they grow with the cluster */
	assert_true(state->node[0].want == WANT_NONE && state->node[0].floor > 4);
	assert_int_equal(survivor.stream[0].group[SURVIVOR_VIEW].last, LAST + 1);
}

/* Interrupts recovery at this write to this disk. The write may be torn. */
static bool interrupt(uint32_t stream, uint64_t write)
{
	int rc;

	sim_disk_fail_write(disk[stream], write, -EIO);
	rc = survivor_recover(&survivor);
	for (uint16_t i = 0; i < STREAMS; i++)
		sim_disk_crash(disk[i]);
	assert_true(rc == 0 || rc == -EIO);
	return rc != 0;
}

/* Checks the logs after an interruption. Returns true if they are unchanged. */
static bool check_interrupted(uint32_t groups)
{
	uint64_t cluster = startup_cluster();

	read_logs();
	if (cluster == OLD_CLUSTER) {
		assert_int_equal(single_voter_groups(), 0);
		assert_int_equal(survivor.state.members, 7);
	} else if (cluster != 0) {
		assert_true(survivor_is_done(&survivor));
		assert_int_equal(single_voter_groups(), groups);
	}
	return cluster == OLD_CLUSTER;
}

/* Interrupts recovery at each write, and then the resumed recovery at each write. */
static void at_each_write(uint8_t engine, uint32_t groups)
{
	uint32_t untouched = 0, begun = 0;

	for (uint32_t at = 0; at < 2 * STREAMS * WRITES; at++) {
		for (uint32_t again = 0; again < STREAMS * WRITES; again++) {
			bool first;

			format(at * 100 + again, engine);
			read_logs();
			assert_false(survivor_is_done(&survivor));
			assert_true(survivor_fits(&survivor));
			first = interrupt(at % STREAMS, 1 + at / STREAMS % WRITES);
			untouched += check_interrupted(groups);
			begun += startup_cluster() == 0;
			if (!survivor_is_done(&survivor)) {
				assert_true(first);
				(void)interrupt(again % STREAMS, 1 + again / STREAMS);
				(void)check_interrupted(groups);
			}
			if (!survivor_is_done(&survivor))
				assert_int_equal(survivor_recover(&survivor), 0);
			check_done(groups);
			end();
		}
	}
	assert_true(untouched != 0 && begun != 0);
}

static void raft_at_each_write(void **state)
{
	(void)state;
	at_each_write(ENGINE_RAFT, SHARDS + 1);
}

static void hermes_at_each_write(void **state)
{
	(void)state;
	at_each_write(ENGINE_HERMES, 1);
}

/*
 * Plans with the reports of this node and node 2, which is ahead in every third shard and in the
 * view service's log. Returns the planned state.
 */
static struct plan join(struct report reports[2])
{
	struct plan plan;
	uint32_t at;

	assert_int_equal(plan_make(reports, 2, &plan, &at), PLAN_MADE);
	assert_int_equal(survivor_adopt_plan(&survivor, &plan), 0);
	return plan;
}

static void make_reports(struct report reports[2])
{
	read_logs();
	survivor_report(&survivor, &reports[0]);
	reports[1] = reports[0];
	reports[1].node = NODE + 1;
	reports[1].disk_id = 99;
	reports[1].view_last += 7;
	for (uint16_t s = 0; s < SHARDS; s += 3)
		reports[1].shard[s].last++;
}

/* Two nodes that recover together choose one source per shard, and the same state. */
static void together(void **state)
{
	struct report reports[2];
	struct plan plan;

	(void)state;
	for (uint32_t at = 0; at < STREAMS * WRITES; at++) {
		format(at, ENGINE_RAFT);
		make_reports(reports);
		plan = join(reports);
		(void)interrupt(at % STREAMS, 1 + at / STREAMS);
		read_logs();
		if (!survivor_is_done(&survivor)) {
			assert_true(survivor_needs_plan(&survivor) == survivor.begun);
			(void)join(reports);
			assert_int_equal(survivor_recover(&survivor), 0);
			read_logs();
		}
		assert_true(survivor_is_done(&survivor) && startup_cluster() == plan.cluster);
		assert_int_equal(survivor.nodes, 6);
		assert_int_equal(survivor.state.members, 6);
		assert_int_equal(survivor.state.unsafe, 1);
		assert_int_equal(survivor.state.epoch, LAST + 8);
		assert_int_equal(survivor.state.node[NODE].incarnation, 4);
		for (uint16_t s = 0; s < SHARDS; s++)
			assert_int_equal(survivor.stream[s % STREAMS].group[s].voters,
					 s % 3 != 0 ? 2 : 4);
		end();
	}
}

/* An interrupted recovery can be resumed only with the same reports. */
static void other_reports(void **state)
{
	struct report reports[2];
	struct plan plan;
	uint32_t at;

	(void)state;
	format(1, ENGINE_RAFT);
	make_reports(reports);
	(void)join(reports);
	assert_true(interrupt(0, WRITES_BEGIN + 1));
	read_logs();
	assert_true(survivor.begun && survivor_needs_plan(&survivor));
	reports[1].generation++;
	assert_int_equal(plan_make(reports, 2, &plan, &at), PLAN_MADE);
	assert_int_equal(survivor_adopt_plan(&survivor, &plan), -ESTALE);
	end();
}

/* Simulates a start that reaches no peer or, given a state, one that reaches a majority. */
static void simulate_start(const struct membership_state *state)
{
	uint8_t data[MEMBERSHIP_STATE_BYTES];
	struct survivor_stream *at = &survivor.stream[0];
	struct raft_record hard = { .kind = RAFT_RECORD_HARD, .term = 99, .vote = NODE };
	struct raft_record entry = { .entry = { .term = 99,
						.kind = RAFT_ENTRY_DATA,
						.data = data,
						.bytes = sizeof(data) } };

	read_logs();
	assert_int_equal(superblock_advance(disk[0], scratch, &at->sb, 0), 0);
	wal_go_on(at->wal, &at->sb);
	put(at->wal, RECORD_SHARD_VIEW, &hard);
	if (state) {
		entry.entry.index = at->group[SURVIVOR_VIEW].last + 1;
		entry.entry.bytes = membership_state_encode(data, state);
		put(at->wal, RECORD_SHARD_VIEW, &entry);
	}
	write_all(at->wal, disk[0]);
	read_logs();
}

/*
 * The operator repeats the command because another node was not ready. If this node has started
 * without serving, the command succeeds as before. If it has served, the command changes nothing.
 * Starting over would replace the copy of the logs from before the disaster.
 */
static void repeated_command(void **state)
{
	struct report reports[2];
	struct membership_state next;
	struct plan plan;

	(void)state;
	for (uint32_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		format(1, (uint8_t)engine);
		make_reports(reports);
		plan = join(reports);
		assert_int_equal(survivor_recover(&survivor), 0);
		simulate_start(NULL);
		(void)join(reports);
		assert_true(survivor_is_done(&survivor) && startup_cluster() == plan.cluster);
		assert_int_equal(survivor.state.epoch, LAST + 8);
		next = survivor.state;
		next.epoch++;
		simulate_start(&next);
		assert_int_equal(survivor_adopt_plan(&survivor, &plan), -EALREADY);
		end();
	}
}

/* A removal raises the node's floor above its incarnation, and no view admits a node below it. */
static void survivor_starts_above_its_floor(void **state)
{
	const uint32_t floor = 40;
	struct membership_state logged;

	(void)state;
	format(1, ENGINE_HERMES);
	initial_state(&logged, ENGINE_HERMES);
	logged.revision++;
	logged.members &= (uint8_t) ~(1u << NODE);
	logged.node[NODE] = (struct membership_node) { .want = WANT_NONE, .floor = floor };
	simulate_start(&logged);
	assert_int_equal(survivor.state.node[NODE].floor, floor);
	assert_int_equal(survivor_recover(&survivor), 0);
	read_logs();
	for (uint16_t i = 0; i < STREAMS; i++)
		assert_true(survivor.stream[i].sb.incarnation > floor);
	end();
}

/*
 * Two nodes recover together, and one is lost before both have served. The other can recover alone,
 * even if interrupted, and issues no version that the lost node may have issued.
 */
static void other_is_lost(void **state)
{
	struct report reports[2];
	struct plan plan;
	uint32_t at;

	(void)state;
	for (uint32_t write = 0; write < STREAMS * WRITES; write++) {
		format(1, ENGINE_RAFT);
		make_reports(reports);
		(void)join(reports);
		assert_int_equal(survivor_recover(&survivor), 0);
		read_logs();
		assert_true(survivor_is_done(&survivor) && survivor_needs_plan(&survivor));
		(void)join(reports);
		assert_true(survivor_is_done(&survivor));

		read_logs();
		survivor_report(&survivor, &reports[0]);
		assert_int_equal(plan_make(reports, 1, &plan, &at), PLAN_MADE);
		read_logs();
		assert_int_equal(survivor_adopt_plan(&survivor, &plan), 0);
		assert_true(!survivor_is_done(&survivor) && survivor_fits(&survivor));
		(void)interrupt(write % STREAMS, 1 + write / STREAMS);
		read_logs();
		assert_int_equal(survivor_adopt_plan(&survivor, &plan), 0);
		if (!survivor_is_done(&survivor))
			assert_int_equal(survivor_recover(&survivor), 0);
		read_logs();
		assert_true(survivor_is_done(&survivor) && !survivor_needs_plan(&survivor));
		assert_true(startup_cluster() == plan.cluster);
		assert_int_equal(single_voter_groups(), SHARDS + 1);
		assert_int_equal(survivor.state.members, 1u << NODE);
		assert_int_equal(survivor.state.unsafe, 2);
		for (uint16_t s = 0; s < SHARDS; s += 3) /* which the other one has led */
			assert_true(survivor.stream[s % STREAMS].group[s].last >
				    reports[1].shard[s].last + (1ull << 40) + 1000000);
		end();
	}
}

/*
 * A log that started empty is no source for a shard until its first state transfer is complete,
 * because it has only some of the keys.
 */
static void partial_state_transfer(void **state)
{
	const struct raft_record begun[] = {
		{ .kind = RAFT_RECORD_HARD, .term = TERM, .vote = RAFT_NODE_NONE },
		{ .kind = RAFT_RECORD_USER, .entry = { .term = RAFT_SHARD_RECORD_BEGIN } },
		{ .kind = RAFT_RECORD_SNAPSHOT, .entry = { .index = 1000, .term = TERM } },
	};
	struct report reports[2];
	struct record record;
	struct plan plan;
	uint32_t at;

	(void)state;
	format(1, ENGINE_RAFT);
	make_reports(reports);
	for (uint32_t records = 0; records <= ARRAY_LEN(begun); records++) {
		read_logs();
		survivor.stream[0].sb.flags |= SUPERBLOCK_JOINING;
		survivor.stream[0].group[4] = (struct survivor_group) { 0 };
		for (uint32_t i = 0; i < records; i++) {
			record_of_raft(&record, 4, &begun[i]);
			survivor_add_record(&survivor, 0, &record, 1);
		}
		survivor_end_log(&survivor, 0);
		assert_true(survivor_is_partial(&survivor, 4) &&
			    !survivor_is_partial(&survivor, 3));
		survivor_report(&survivor, &reports[0]);
		assert_int_equal(plan_make(reports, 1, &plan, &at), PLAN_PARTIAL_SHARD);
		assert_int_equal(at, 4);
		(void)join(reports);
		assert_int_equal(survivor.from[4], NODE + 1);
		assert_int_equal(survivor.from[5], NODE);
	}
	end();
}

/* Repeated interruptions do not increase the space that recovery needs. */
static void retries_need_no_more_space(void **state)
{
	uint64_t used;

	(void)state;
	format(1, ENGINE_RAFT);
	read_logs();
	assert_int_equal(survivor_recover(&survivor), 0);
	read_logs();
	used = wal_used_bytes(survivor.stream[0].wal) + wal_used_bytes(survivor.stream[1].wal);
	end();
	format(1, ENGINE_RAFT);
	for (uint32_t i = 0; i < 100; i++) {
		read_logs();
		assert_true(interrupt(1, WRITES_BEGIN + 1));
	}
	read_logs();
	assert_true(survivor.begun && survivor_fits(&survivor));
	assert_int_equal(survivor_recover(&survivor), 0);
	check_done(SHARDS + 1);
	assert_true(wal_used_bytes(survivor.stream[0].wal) +
			    wal_used_bytes(survivor.stream[1].wal) ==
		    used);
	end();
}

/* A full log is detected before anything is written. */
static void full(void **state)
{
	struct wal *w;

	(void)state;
	format(1, ENGINE_RAFT);
	read_logs();
	w = survivor.stream[1].wal;
	assert_true(survivor_fits(&survivor));
	while (wal_can_begin(w, 1)) {
		wal_begin(w, 1);
		write_all(w, disk[1]);
	}
	while (wal_can_append(w, 1)) {
		put_group(w, 1, NULL);
		write_all(w, disk[1]);
	}
	read_logs();
	assert_false(survivor_fits(&survivor));
	assert_true(startup_cluster() == OLD_CLUSTER);
	end();
}

/* A log of another node or cluster is rejected. */
static void foreign_logs_are_rejected(void **state)
{
	struct superblock sb;

	(void)state;
	for (uint32_t what = 0; what < 3; what++) {
		format(1, ENGINE_RAFT);
		assert_int_equal(superblock_read(disk[1], scratch, &sb), 0);
		sb.node = what == 0 ? NODE + 1 : NODE;
		sb.cluster += what == 1;
		sb.stream = what == 2 ? 0 : 1;
		sb.fingerprint = superblock_shape(&sb);
		assert_int_equal(superblock_advance(disk[1], scratch, &sb, 0), 0);
		survivor = (struct survivor) { 0 };
		assert_int_equal(survivor_read(&survivor, 0, disk[0], memory[0]), 0);
		assert_int_equal(survivor_read(&survivor, 1, disk[1], memory[1]), -ESTALE);
		end();
	}
}

/* A log that starts at a snapshot counts only when the snapshot's keys have arrived. */
static void snapshot_without_keys(void **state)
{
	static struct survivor node = {
		.stream[0].sb = { .engine = ENGINE_RAFT, .shard_count = 1, .stream_count = 1 }
	};
	const struct record records[] = {
		{ .kind = RECORD_RAFT_USER, .ts = { 100, RAFT_SHARD_RECORD_EFFECTS } },
		{ .kind = RECORD_RAFT_SNAPSHOT, .ts = { 1000, 5 } },
		{ .kind = RECORD_RAFT_USER, .ts = { 1000, RAFT_SHARD_RECORD_END } },
	};
	const struct report_shard complete = { .log_term = 4, .last = 900 };
	struct report found;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(records); i++) {
		survivor_add_record(&node, 0, &records[i], 1);
		survivor_report(&node, &found);
		assert_int_equal(plan_ends_before(&found.shard[0], &complete), i < 2);
	}
	survivor_end_log(&node, 0);
}

/* Each log begins at entry 10, within a suffix of term 5 that starts at entry 8. */
static void end_of_a_compacted_log(void **state)
{
	static const struct {
		uint32_t end[2], entries[7][2]; /* index and term */
	} logs[] = {
		{ { 8, 4 }, { { 10, 5 }, { 8, 4 } } },
		{ { 8, 4 }, { { 10, 5 }, { 8, 5 }, { 9, 5 }, { 10, 5 }, { 8, 4 } } },
		{ { 10, 5 }, { { 10, 5 }, { 7, 4 }, { 8, 5 }, { 9, 5 }, { 10, 5 }, { 7, 4 } } },
	};
	static struct survivor node;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(logs); i++) {
		memset(&node, 0, sizeof(node));
		for (size_t k = 0; logs[i].entries[k][0] != 0; k++) {
			const struct raft_record raft = { .kind = RAFT_RECORD_ENTRY,
							  .entry.index = logs[i].entries[k][0],
							  .entry.term = logs[i].entries[k][1],
							  .entry.kind = RAFT_ENTRY_NOOP };
			struct record record;

			record_of_raft(&record, 0, &raft);
			survivor_add_record(&node, 0, &record, 2);
		}
		survivor_end_log(&node, 0);
		assert_int_equal(node.stream[0].group[0].log.terms.last, logs[i].end[0]);
		assert_int_equal(node.stream[0].group[0].log.terms.last_term, logs[i].end[1]);
	}
}

/* Adds an entry to shard 0. It is a configuration unless `voters` is 0. */
static void add_entry(struct survivor *node, uint64_t index, uint32_t term, uint8_t voters)
{
	uint8_t data[RAFT_CONF_BYTES];
	const struct raft_record raft = {
		.kind = RAFT_RECORD_ENTRY,
		.entry = { .index = index,
			   .term = term,
			   .kind = voters ? RAFT_ENTRY_CONF : RAFT_ENTRY_NOOP,
			   .data = data,
			   .bytes = voters ? sizeof(data) : 0 },
	};
	struct record record;

	raft_conf_encode(data, &(struct raft_conf) { .voters = voters });
	record_of_raft(&record, 0, &raft);
	survivor_add_record(node, 0, &record, 1);
}

/* An entry of an old term replaces any number of failed terms, and the configurations in them. */
static void end_after_failed_terms(void **state)
{
	static struct survivor node;
	const struct survivor_group *g = &node.stream[0].group[0];

	(void)state;
	for (uint32_t terms = 1; terms < 5000; terms *= 3) {
		memset(&node, 0, sizeof(node));
		add_entry(&node, 1, 1, 7);
		for (uint32_t i = 0; i < terms; i++)
			add_entry(&node, 2 + i, 3 + i, i == 0 ? 3 : 0);
		add_entry(&node, 2, 2, 0);
		assert_int_equal(g->log.terms.last, 2);
		assert_int_equal(g->log.terms.last_term, 2);
		assert_int_equal(g->conf.voters, 7);
		/* A resumed recovery must recognise the configuration that it has appended. */
		add_entry(&node, 3, 2, 1);
		assert_int_equal(g->voters, 1);
		survivor_end_log(&node, 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(snapshot_without_keys),
		cmocka_unit_test(end_of_a_compacted_log),
		cmocka_unit_test(end_after_failed_terms),
		cmocka_unit_test(raft_at_each_write),
		cmocka_unit_test(hermes_at_each_write),
		cmocka_unit_test(retries_need_no_more_space),
		cmocka_unit_test(full),
		cmocka_unit_test(foreign_logs_are_rejected),
		cmocka_unit_test(together),
		cmocka_unit_test(other_reports),
		cmocka_unit_test(repeated_command),
		cmocka_unit_test(survivor_starts_above_its_floor),
		cmocka_unit_test(other_is_lost),
		cmocka_unit_test(partial_state_transfer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
