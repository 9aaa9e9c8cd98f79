/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_rot.c [PLACES]: a bit of one node's log is flipped while it is down, each time in
 * another place that counts: a record, a batch's head, a segment's first batch. The node is a
 * member again by itself each time, and never has a wrong value.
 */
#include "tests/unit/dataplane/service_rig.h"

#include <errno.h>

#include "replication/replica.h"

#define ROTTEN	    1u
#define BATCHES_MAX 4096u

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static uint32_t places = 60;
static uint64_t random_state;

struct place {
	uint64_t offset;
	uint32_t bytes;
	bool first; /* of its segment */
};

static uint64_t rnd(uint64_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (random_state >> 33) % below;
}

/* batches_of: adds those of the segment that begins at `at`, as far as it was written. */
static uint32_t batches_of(const uint8_t *image, const struct superblock *sb, uint64_t at,
			   struct place *ret)
{
	uint64_t end = at + sb->segment_bytes, sequence = load_u64(image + at + 24);
	uint32_t count = 0;

	while (at < end && load_u64(image + at + 8) == sb->disk_id &&
	       load_u64(image + at + 16) == at && load_u64(image + at + 24) == sequence + count) {
		uint32_t bytes = BATCH_HEAD_BYTES + load_u32(image + at + 48);

		ret[count] = (struct place) { at, bytes, count == 0 };
		at += round_up(bytes, BLOCK_BYTES);
		count++;
	}
	return count;
}

/* flip: a bit of what the log needs, from segment `oldest` on. */
static void flip(struct blockdev *disk, uint64_t oldest)
{
	static struct place batch[BATCHES_MAX];
	uint8_t *image = sim_disk_image(disk);
	struct superblock sb;
	uint32_t count = 0, kind = (uint32_t)rnd(3);
	const struct place *p;

	assert_int_equal(superblock_read(disk, scratch, &sb), 0);
	for (uint64_t at = LOG_OFFSET; at + sb.segment_bytes <= sb.device_bytes;
	     at += sb.segment_bytes) {
		/* Its first record says which one it is. */
		if (load_u64(image + at + BATCH_HEAD_BYTES + 8) >= oldest)
			count += batches_of(image, &sb, at, batch + count);
		assert_true(count < BATCHES_MAX - sb.segment_bytes / BLOCK_BYTES);
	}
	assert_int_not_equal(count, 0);
	do
		p = &batch[rnd(count)];
	while (kind == 0 && !p->first);
	image[p->offset + rnd(kind == 1 ? BATCH_HEAD_BYTES : p->bytes)] ^= (uint8_t)(1u << rnd(8));
}

/* is_readable: as a start finds out. */
static bool is_readable(uint8_t n)
{
	struct node *node = &rig.node[n];
	struct worker_config config = node->config;
	struct superblock sb;
	uint64_t offset;
	void *mem;
	int rc;

	assert_int_equal(superblock_read(node->disk[0], scratch, &sb), 0);
	sb.incarnation++;
	config.board = &node->board;
	config.control = &node->control;
	mem = aligned_alloc(BLOCK_BYTES, round_up(worker_size(&config, &sb), BLOCK_BYTES));
	assert_non_null(mem);
	rc = worker_recover(
		worker_init(mem, &config, &sb, &node->net[0], node->disk[0], &node->stats[0]),
		UINT32_MAX, &offset);
	free(mem);
	assert_true(rc == 0 || rc == -EBADMSG);
	return rc == 0;
}

/* abandon: an empty log takes the damaged one's place, as node_log_abandon has it. */
static void abandon(uint8_t n)
{
	struct node *node = &rig.node[n];
	struct superblock sb;
	uint32_t incarnation;

	assert_int_equal(superblock_read(node->disk[0], scratch, &sb), 0);
	incarnation = sb.incarnation + 1;
	sb.forgot = true;
	sb.flags |= SUPERBLOCK_JOINING;
	sim_disk_destroy(node->disk[0]);
	node->disk[0] = sim_disk_create(DISK_BYTES, 1u + n, NULL);
	assert_int_equal(superblock_format(node->disk[0], scratch, &sb), 0);
	assert_int_equal(superblock_read(node->disk[0], scratch, &sb), 0);
	assert_int_equal(superblock_advance(node->disk[0], scratch, &sb, incarnation), 0);
	node->config.first = NULL;
}

static void comes_back_each_time(uint8_t engine)
{
	uint32_t abandoned = 0;
	char value[16] = "first";

	random_state = 18 + engine;
	make_rig_of(engine, 3, 0, 1, false);
	start_all(3);
	await(0x7);
	turn(60 * MS);
	fill(0, value);
	for (uint32_t i = 0; i < places; i++) {
		uint64_t oldest = wal_first(worker_wal(rig.node[ROTTEN].worker[0]));

		stop(ROTTEN);
		flip(rig.node[ROTTEN].disk[0], oldest);
		turn(60 * MS);
		snprintf(value, sizeof(value), "value%u", i);
		fill(0, value);
		if (!is_readable(ROTTEN)) {
			abandon(ROTTEN);
			abandoned++;
		}
		start(ROTTEN, 0);
		await(0x7);
		turn(20 * MS);
		expect_all(ROTTEN, value);
		fill(2, value);
	}
	printf("%s: %u places, %u times all was copied\n", engine ? "raft" : "hermes", places,
	       abandoned);
	assert_true(abandoned > places / 2);
	end_rig();
}

static void hermes(void **state)
{
	(void)state;
	comes_back_each_time(ENGINE_HERMES);
}

static void raft(void **state)
{
	(void)state;
	comes_back_each_time(ENGINE_RAFT);
}

/* No shard may report the disk as intact while a restart would find any of its logs marked. */
static void shards_report_a_stale_disk_until_it_is_cleared(void **state)
{
	struct node *node = &rig.node[ROTTEN];
	uint64_t end_ns;

	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, WORKERS, false);
	start_all(3);
	await(7);
	stop(ROTTEN);
	node->forgot = true;
	start(ROTTEN, 0);
	turn(2 * TURN_NS);
	for (end_ns = rig.now_ns + 3000 * MS;
	     replica_limits(worker_replica(node->worker[0], 0))->stale_disk &&
	     replica_limits(worker_replica(node->worker[1], 1))->stale_disk;
	     turn(TURN_NS))
		assert_true(rig.now_ns < end_ns);
	stop(ROTTEN);
	for (uint8_t w = 0; w < WORKERS; w++) {
		struct superblock sb;

		assert_int_equal(superblock_read(node->disk[w], scratch, &sb), 0);
		assert_false(sb.forgot);
	}
	end_rig();
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shards_report_a_stale_disk_until_it_is_cleared),
		cmocka_unit_test(hermes),
		cmocka_unit_test(raft),
	};

	if (argc > 1)
		places = (uint32_t)strtoul(argv[1], NULL, 10);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
