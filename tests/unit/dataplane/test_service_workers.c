/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_workers.c: nodes that go on with another number of workers: each of these reads all
 * logs there were, and writes one of its own.
 */
#include "replication/membership/membership_priv.h"
#include "tests/unit/dataplane/service_rig.h"

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static void make_worker(uint8_t n, uint8_t w, uint8_t before, uint8_t after,
			const struct superblock *old)
{
	struct node *node = &rig.node[n];
	struct worker_config config = node->config;
	struct superblock first = old[0];
	uint64_t bytes, offset;

	first.incarnation++;
	config.worker_index = w;
	config.worker_count = after;
	config.old_count = before;
	config.board = &node->board;
	config.control = w == 0 ? &node->control : NULL;
	config.membership.disk_id = worker_disk_id(&first);
	node->net[w].link = node->net[0].link;
	bytes = round_up(worker_size(&config, &first), BLOCK_BYTES);
	node->mem[w] = aligned_alloc(BLOCK_BYTES, bytes);
	assert_non_null(node->mem[w]);
	memset(node->mem[w], 0xa5, bytes);
	node->worker[w] = worker_init(node->mem[w], &config, &first, &node->net[w], node->disk[0],
				      &node->stats[w]);
	for (uint8_t i = 0; i < before; i++) {
		if (i != 0)
			worker_next_log(node->worker[w], &old[i], node->disk[i]);
		assert_int_equal(worker_recover(node->worker[w], UINT32_MAX, &offset), 0);
	}
}

/* change: a node that is down starts with `after` workers; its logs are of `before`. */
static void change(uint8_t n, uint8_t before, uint8_t after)
{
	struct node *node = &rig.node[n];
	struct blockdev *disk[WORKERS] = { NULL };
	struct superblock old[WORKERS];

	view_board_init(&node->board);
	control_init(&node->control, CLUSTER, rig.now_ns);
	for (uint8_t w = 0; w < before; w++)
		assert_int_equal(superblock_read(node->disk[w], scratch, &old[w]), 0);
	for (uint8_t w = 0; w < after; w++) {
		struct superblock *sb = &node->sb[w];

		make_worker(n, w, before, after, old);
		*sb = old[0];
		sb->stream = w;
		sb->stream_count = after;
		sb->disk_id += w;
		disk[w] = sim_disk_create(DISK_BYTES, 1u + n, NULL);
		assert_int_equal(superblock_format(disk[w], scratch, sb), 0);
		assert_int_equal(superblock_read(disk[w], scratch, sb), 0);
		assert_int_equal(worker_move_log(node->worker[w], sb, disk[w]), 0);
		assert_int_equal(sb->incarnation, old[0].incarnation + 1);
	}
	for (uint8_t w = 0; w < WORKERS; w++) {
		if (w < before)
			sim_disk_destroy(node->disk[w]);
		node->disk[w] = disk[w];
	}
	node->config.worker_count = after;
}

/* What the other nodes remember of one's disk. */
struct known {
	uint64_t extent;
	uint32_t wrote;
};

static struct known known_of(uint8_t n, uint8_t workers)
{
	struct known m = { .wrote = wal_last_incarnation(worker_wal(rig.node[n].worker[0])) };

	for (uint8_t w = 0; w < workers; w++)
		m.extent += wal_extent(worker_wal(rig.node[n].worker[w]));
	return m;
}

static void expect_known(uint8_t n, uint8_t workers, const struct known *m)
{
	struct known now = known_of(n, workers);

	assert_int_equal(now.extent, m->extent);
	assert_int_equal(now.wrote, m->wrote);
}

/*
 * change_all: to the other nodes the disk is what it was: also if its node is killed before it has
 * said a word, and starts once more.
 */
static void change_all(uint8_t after)
{
	uint8_t before = rig.workers;

	for (uint8_t n = 0; n < rig.count; n++)
		stop(n);
	for (uint8_t n = 0; n < rig.count; n++) {
		struct known m;

		rig.workers = before;
		start(n, 0);
		m = known_of(n, before);
		assert_true(m.extent != 0 && m.wrote != 0);
		stop(n);
		change(n, before, after);
		expect_known(n, after, &m);
		rig.workers = after;
		stop(n);
		start(n, 0);
		expect_known(n, after, &m);
	}
	await((uint8_t)((1u << rig.count) - 1));
	turn(60 * MS);
}

static void nothing_is_lost(uint8_t engine)
{
	make_rig_of(engine, 3, 0, 1, false);
	start_all(3);
	await(0x7);
	turn(60 * MS);
	fill(0, "one");
	change_all(2);
	expect_all(1, "one");
	fill(1, "two");
	for (uint8_t n = 0; n < 3; n++)
		expect_all(n, "two");
	stop(2);
	turn(60 * MS);
	fill(0, "three");
	start(2, 0);
	await(0x7);
	turn(60 * MS);
	expect_all(2, "three");
	change_all(1);
	for (uint8_t n = 0; n < 3; n++)
		expect_all(n, "three");
	fill(2, "four");
	expect_all(0, "four");
	end_rig();
}

static void shards_go_to_other_workers(void **state)
{
	(void)state;
	nothing_is_lost(ENGINE_HERMES);
	nothing_is_lost(ENGINE_RAFT);
}

/* Who has only heard that there is no quorum yet founds its shards all the same, later. */
static void founders_that_never_served(uint8_t engine, uint64_t alone_ns)
{
	make_rig_of(engine, 3, 0, 1, false);
	for (uint8_t n = 0; n < 3 && alone_ns != 0; n++) {
		start(n, 0);
		turn(alone_ns);
		stop(n);
	}
	for (uint8_t n = 0; n < 3; n++) {
		change(n, 1, 2);
		rig.workers = 2;
		stop(n);
		start(n, 0);
		rig.workers = 1;
	}
	rig.workers = 2;
	await(0x7);
	turn(60 * MS);
	fill(0, "first");
	expect_all(1, "first");
	end_rig();
}

static void a_cluster_is_founded_later(void **state)
{
	(void)state;
	founders_that_never_served(ENGINE_HERMES, 0);
	founders_that_never_served(ENGINE_HERMES, 50 * MS);
	founders_that_never_served(ENGINE_RAFT, 0);
	founders_that_never_served(ENGINE_RAFT, 50 * MS);
}

/* Give the next process of node n an instance ID. Peers check its disk only if it has one. */
static void next_instance(uint8_t n)
{
	struct membership_config *c = &rig.node[n].config.membership;

	c->previous_life = c->life;
	c->life = c->life == 0 ? MEMBERSHIP_LIFE_MIN + n : c->life + NODES;
}

/* The longest log of node n that another node has been told of. */
static uint64_t highest_mark(uint8_t n)
{
	uint64_t mark = 0;

	for (uint8_t peer = 0; peer < rig.count; peer++)
		mark = max_u64(mark, service(peer)->life[n].mark);
	return mark;
}

/*
 * Every new worker reads all old logs, but their length must be counted once. Otherwise the peers
 * expect a longer log than the node has, and treat its disk as an old copy at the next start.
 * Worker 1 of node 0 is held back, so its report from before the first poll reaches the peers.
 */
static void check_reported_length(uint8_t engine)
{
	make_rig_of(engine, 3, 0, 1, false);
	start_all(3);
	await(0x7);
	turn(60 * MS);
	fill(0, "one");
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	for (uint8_t n = 0; n < 3; n++) {
		next_instance(n);
		change(n, 1, 2);
	}
	rig.workers = 2;
	rig.node[0].frozen[1] = true;
	for (uint32_t i = 0; i < 1000 && highest_mark(0) == 0; i++)
		turn(MS);
	assert_in_range(highest_mark(0), 1, known_of(0, 2).extent);
	rig.node[0].frozen[1] = false;
	await(0x7);
	turn(60 * MS);
	for (uint8_t n = 0; n < 3; n++)
		assert_in_range(highest_mark(n), 1, known_of(n, 2).extent);
	stop(0);
	next_instance(0);
	start(0, 0);
	await(0x7);
	assert_false(rig.node[0].forgot);
	expect_all(0, "one");
	end_rig();
}

static void old_logs_are_counted_once(void **state)
{
	(void)state;
	check_reported_length(ENGINE_HERMES);
	check_reported_length(ENGINE_RAFT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shards_go_to_other_workers),
		cmocka_unit_test(a_cluster_is_founded_later),
		cmocka_unit_test(old_logs_are_counted_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
