/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_wal_ring.c: the log as a ring, with an owner that does what the worker does: it knows the
 * newest record of each key, and appends it again before the segment that holds it goes. At every
 * moment of several rounds the machine may stop, with any part of the writes under way on the disk:
 * each image must give back, of each key, at least what was acknowledged.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "storage/wal_priv.h"
#include "tests/sim/sim_disk.h"

#define SEGMENT_BYTES (64u << 10)
#define SEGMENTS      8u
#define DISK_BYTES    (LOG_OFFSET + SEGMENTS * SEGMENT_BYTES)
#define KEYS	      60u
#define SPARE	      3u

struct ring_key {
	uint64_t version, acked; /* newest; newest that surely is durable */
	uint64_t seq;		 /* of the newest record */
	uint32_t segment;	 /* of that */
	uint16_t bytes;
};

struct ring {
	struct blockdev *dev;
	struct superblock sb;
	struct wal *wal;
	void *mem;
	struct ring_key key[KEYS];
	uint64_t random, now_ns, written;
};

static const struct wal_config config = { 4 * BLOCK_BYTES, 4, 1000000, 0 };
static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static uint32_t rnd(struct ring *r, uint32_t below)
{
	r->random = r->random * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(r->random >> 33) % below;
}

static void format(struct ring *r, uint64_t seed)
{
	*r = (struct ring) { .random = seed, .dev = sim_disk_create(DISK_BYTES, seed, NULL) };
	struct superblock sb = { .cluster = 1,
				 .disk_id = 77,
				 .device_bytes = DISK_BYTES,
				 .segment_bytes = SEGMENT_BYTES,
				 .shard_count = 1,
				 .stream_count = 1,
				 .node_count = 3 };
	must(superblock_format(r->dev, scratch, &sb) == 0);
	r->mem = aligned_alloc(BLOCK_BYTES, round_up(wal_size(&config), BLOCK_BYTES));
	must(r->mem != NULL);
}

static void end(struct ring *r)
{
	sim_disk_destroy(r->dev);
	free(r->mem);
}

/* start: a new life. 0, or the error of recovery. found: the newest version of each key. */
static int start(struct ring *r, uint64_t found[KEYS])
{
	struct record record;
	uint64_t offset;
	int rc;

	memset(found, 0, KEYS * sizeof(*found));
	for (uint32_t k = 0; k < KEYS; k++)
		r->key[k] = (struct ring_key) { .acked = r->key[k].acked };
	must(superblock_read(r->dev, scratch, &r->sb) == 0);
	must(superblock_advance(r->dev, scratch, &r->sb, 0) == 0);
	r->wal = wal_init(r->mem, &config, r->dev, &r->sb);
	while ((rc = wal_recover_next(r->wal, &record, &offset)) == 1) {
		uint32_t k = record.key[0];

		must(k < KEYS && record.key_bytes == 1);
		/* In the order of the log: what is written again is never older. */
		must(record.ts.version >= found[k]);
		for (uint32_t i = 0; i < record.value_bytes; i++)
			must(record.value[i] == (uint8_t)(k + record.ts.version));
		found[k] = record.ts.version;
		r->key[k].segment = wal_segment(r->wal);
		r->key[k].version = record.ts.version;
		r->key[k].bytes = record.value_bytes;
		r->key[k].seq = 0;
	}
	return rc;
}

static void put(struct ring *r, uint32_t k)
{
	struct ring_key *key = &r->key[k];
	uint8_t name = (uint8_t)k, value[VALUE_BYTES_MAX];
	struct record record = { .key = &name,
				 .value = value,
				 .ts = { key->version, 1 },
				 .key_bytes = 1,
				 .value_bytes = key->bytes };

	memset(value, (int)(k + key->version), key->bytes);
	key->segment = wal_segment(r->wal);
	key->seq = wal_append(r->wal, &record);
}

static uint32_t oldest(const struct ring *r)
{
	uint32_t segment = wal_segment(r->wal) + 1;

	for (uint32_t k = 0; k < KEYS; k++)
		if (r->key[k].version != 0)
			segment = min_u32(segment, r->key[k].segment);
	return max_u32(min_u32(segment, wal_segment(r->wal)), wal_first(r->wal));
}

/* make_room: the next segment is begun when this one is full; old ones are emptied before. */
static bool make_room(struct ring *r)
{
	if (wal_can_append(r->wal, 2))
		return true;
	if (wal_segment(r->wal) == 0) {
		wal_begin(r->wal, 1);
		return wal_can_append(r->wal, 2);
	}
	if (wal_room(r->wal) >= 5 * BLOCK_BYTES || !wal_can_begin(r->wal, oldest(r)))
		return false;
	wal_begin(r->wal, oldest(r));
	return wal_can_append(r->wal, 2);
}

static void reclaim(struct ring *r)
{
	uint32_t first = oldest(r);

	for (uint32_t k = 0; k < KEYS && wal_spare_segments(r->wal) < SPARE; k++)
		if (r->key[k].version != 0 && r->key[k].segment == first &&
		    first != wal_segment(r->wal) && make_room(r)) {
			put(r, k);
			return;
		}
}

static void turn(struct ring *r)
{
	uint64_t durable;

	for (uint32_t n = rnd(r, 6); n > 0 && make_room(r); n--) {
		uint32_t k = rnd(r, 4) ? rnd(r, KEYS / 4) : rnd(r, KEYS);

		r->key[k].version++;
		r->key[k].bytes = (uint16_t)rnd(r, 400);
		put(r, k);
		r->written++;
		reclaim(r);
	}
	must(wal_submit(r->wal, r->now_ns) == 0);
	r->now_ns += rnd(r, 3) * 15000;
	sim_disk_advance(r->dev, r->now_ns);
	durable = wal_poll(r->wal);
	for (uint32_t k = 0; k < KEYS; k++)
		if (r->key[k].seq <= durable)
			r->key[k].acked = r->key[k].version;
}

/*
 * tear: what the disk may hold if the machine stops now: of each write under way none, all, or a
 * part of its sectors.
 */
static void tear(struct ring *r, uint8_t *image, uint32_t kind)
{
	for (uint64_t seq = r->wal->durable_batch + 1; seq <= r->wal->submitted; seq++) {
		const struct wal_batch *b = wal_priv_batch(r->wal, seq);
		uint64_t place = seq - r->wal->durable_batch - 1;

		for (uint32_t at = 0; at < b->write_bytes; at += SIM_SECTOR_BYTES) {
			bool there = kind < 16 ? (kind >> place & 1) != 0 : rnd(r, 4) != kind % 4;

			if (there)
				memcpy(image + b->offset + at, b->data + at, SIM_SECTOR_BYTES);
		}
	}
}

struct tally {
	uint64_t images, lost_tails;
};

static void try_images(struct ring *r, struct ring *other, struct tally *tally)
{
	uint32_t under_way = (uint32_t)(r->wal->submitted - r->wal->durable_batch);

	for (uint32_t kind = 0; kind < 24; kind++) {
		uint64_t found[KEYS];

		if (kind < 16 && kind >> under_way != 0)
			continue;
		memcpy(sim_disk_image(other->dev), sim_disk_image(r->dev), DISK_BYTES);
		tear(r, sim_disk_image(other->dev), kind);
		assert_int_equal(start(other, found), 0);
		for (uint32_t k = 0; k < KEYS; k++) {
			assert_true(found[k] >= r->key[k].acked);
			assert_true(found[k] <= r->key[k].version);
		}
		tally->images++;
		tally->lost_tails += wal_recovered_torn(other->wal) != 0;
	}
}

/* Three rounds of the ring, and at each step every way in which the machine may stop. */
static void stops_at_every_moment(void **state)
{
	struct tally tally = { 0 };
	struct ring r, other;
	uint64_t found[KEYS];

	(void)state;
	format(&r, 1);
	format(&other, 2);
	assert_int_equal(start(&r, found), 0);
	while (wal_segment(r.wal) < 3 * SEGMENTS) {
		turn(&r);
		try_images(&r, &other, &tally);
	}
	print_message("%llu updates, %llu images, %llu with a torn tail\n",
		      (unsigned long long)r.written, (unsigned long long)tally.images,
		      (unsigned long long)tally.lost_tails);
	assert_true(tally.images > 2000 && tally.lost_tails > 200);
	end(&r);
	end(&other);
}

/* Lives end at any moment and the next one goes on from there, for many rounds. */
static void many_lives(void **state)
{
	uint64_t found[KEYS];
	struct ring r;

	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++) {
		uint32_t lives = 0;

		format(&r, seed);
		assert_int_equal(start(&r, found), 0);
		while (wal_segment(r.wal) < 4 * SEGMENTS) {
			for (uint32_t i = rnd(&r, 60); i > 0; i--)
				turn(&r);
			sim_disk_crash(r.dev);
			assert_int_equal(start(&r, found), 0);
			lives++;
			for (uint32_t k = 0; k < KEYS; k++) {
				assert_true(found[k] >= r.key[k].acked);
				r.key[k].acked = found[k];
			}
		}
		assert_true(lives > 20);
		end(&r);
	}
}

/*
 * A flipped bit anywhere in what a start reads: it is noticed, or nothing is missing. Only in the
 * last batch, which no later one vouches for, it may cost that.
 */
static void rot_in_a_ring(void **state)
{
	static uint8_t clean[DISK_BYTES];
	uint64_t found[KEYS], refused = 0;
	struct ring r;

	(void)state;
	format(&r, 3);
	assert_int_equal(start(&r, found), 0);
	while (wal_segment(r.wal) < 2 * SEGMENTS + 3)
		turn(&r);
	while (wal_busy(r.wal) || wal_deadline_ns(r.wal) != UINT64_MAX) {
		must(wal_submit(r.wal, r.now_ns += 100000) == 0);
		sim_disk_advance(r.dev, r.now_ns);
		(void)wal_poll(r.wal);
	}
	memcpy(clean, sim_disk_image(r.dev), DISK_BYTES);
	for (uint64_t at = LOG_OFFSET; at < DISK_BYTES; at += 97) {
		int rc;

		memcpy(sim_disk_image(r.dev), clean, DISK_BYTES);
		sim_disk_rot(r.dev, at);
		rc = start(&r, found);
		refused += rc == -EBADMSG;
		for (uint32_t k = 0; k < KEYS && rc == 0; k++)
			assert_true(found[k] == r.key[k].version);
	}
	assert_in_range(refused, 200, DISK_BYTES / 97 / 2);
	end(&r);
}

/* A ring whose records all count takes no more; what becomes free is used again. */
static void full_of_what_counts(void **state)
{
	uint64_t found[KEYS];
	struct ring r;
	uint32_t begun = 1;

	(void)state;
	format(&r, 4);
	assert_int_equal(start(&r, found), 0);
	assert_false(wal_can_append(r.wal, 1));
	wal_begin(r.wal, 1);
	for (; wal_can_begin(r.wal, 1); begun++) {
		assert_int_equal(wal_spare_segments(r.wal), SEGMENTS - 1 - begun);
		wal_begin(r.wal, 1);
		must(wal_submit(r.wal, r.now_ns += 100000) == 0);
		sim_disk_advance(r.dev, r.now_ns += 1000000);
		(void)wal_poll(r.wal);
	}
	assert_int_equal(begun, SEGMENTS - 1);
	assert_true(wal_can_begin(r.wal, 2));
	wal_begin(r.wal, 2);
	assert_false(wal_can_begin(r.wal, 2));
	assert_int_equal(wal_first(r.wal), 2);
	end(&r);
}

static void drain(struct ring *r)
{
	while (wal_busy(r->wal)) {
		must(wal_submit(r->wal, r->now_ns += 100000) == 0);
		sim_disk_advance(r->dev, r->now_ns += 1000000);
		(void)wal_poll(r->wal);
	}
}

/* Who only began a segment has written nothing: the others need not have known that life. */
static void a_bare_segment_tells_of_no_life(void **state)
{
	uint64_t found[KEYS];
	struct ring r;

	(void)state;
	format(&r, 5);
	assert_int_equal(start(&r, found), 0);
	wal_begin(r.wal, 1);
	drain(&r);
	assert_int_equal(start(&r, found), 0);
	assert_int_equal(wal_last_incarnation(r.wal), 0);
	put(&r, 1);
	drain(&r);
	assert_int_equal(start(&r, found), 0);
	assert_int_equal(wal_last_incarnation(r.wal), 2);
	end(&r);
}

/* A later torn write with the same records may complete the body of a torn first batch. */
static void a_torn_first_batch_stays_dead(void **state)
{
	uint64_t found[KEYS], offset;
	uint8_t whole[BLOCK_BYTES], *block;
	struct ring r;

	(void)state;
	format(&r, 6);
	assert_int_equal(start(&r, found), 0);
	wal_begin(r.wal, 1);
	drain(&r);
	offset = wal_priv_offset(r.wal, r.wal->ring.next_place);
	wal_begin(r.wal, 1);
	r.key[1] = (struct ring_key) { .version = 1, .bytes = 800 };
	put(&r, 1);
	drain(&r);
	block = sim_disk_image(r.dev) + offset;
	memcpy(whole, block, BLOCK_BYTES);
	memset(block + 512, 0, 512);

	assert_int_equal(start(&r, found), 0);
	assert_int_equal(found[1], 0);
	r.key[2].version = 1;
	assert_true(make_room(&r));
	put(&r, 2);
	drain(&r);
	assert_memory_not_equal(block, whole, BATCH_HEAD_BYTES);
	assert_int_equal(start(&r, found), 0);
	assert_int_equal(found[2], 1);
	end(&r);
}

static uint64_t write_key(struct ring *r, uint32_t k)
{
	uint64_t offset = r->wal->offset_next;

	r->key[k] = (struct ring_key) { .version = 1, .bytes = 800 };
	put(r, k);
	drain(r);
	return offset;
}

/*
 * Writes key 0 to segment 1, and key 1 in the first batch of segment 2. That batch is torn, but the
 * next start does not see its header and continues in segment 1. Returns the batch's block.
 */
static uint8_t *overlook_first_batch(struct ring *r, uint32_t oldest_live, uint8_t *ret_batch)
{
	uint64_t found[KEYS];
	uint8_t *block;

	format(r, 7);
	assert_int_equal(start(r, found), 0);
	wal_begin(r->wal, 1);
	write_key(r, 0);
	wal_begin(r->wal, oldest_live);
	block = sim_disk_image(r->dev) + write_key(r, 1);
	memcpy(ret_batch, block, BLOCK_BYTES);
	memset(block, 0, BLOCK_BYTES);
	assert_int_equal(start(r, found), 0);
	assert_int_equal(wal_segment(r->wal), 1);
	return block;
}

/* Releases before 0.7.0 appended to a segment whose successor had a torn first batch. */
static void outdated_first_batch_is_ignored(void **state)
{
	(void)state;
	for (uint32_t oldest_live = 1; oldest_live <= 2; oldest_live++) {
		uint8_t batch[BLOCK_BYTES];
		uint64_t found[KEYS];
		struct ring r;
		uint8_t *block = overlook_first_batch(&r, oldest_live, batch);

		write_key(&r, 2);
		memcpy(block, batch, SIM_SECTOR_BYTES);
		assert_int_equal(start(&r, found), 0);
		write_key(&r, 3);
		memcpy(block, batch, BLOCK_BYTES); /* another torn write completes the body */
		assert_int_equal(start(&r, found), 0);
		assert_true(found[0] && !found[1] && found[2] && found[3]);
		wal_begin(r.wal, 1);
		write_key(&r, 4);
		assert_int_equal(start(&r, found), 0);
		assert_true(found[0] && !found[1] && found[2] && found[3] && found[4]);
		end(&r);
	}
}

/* The outdated batch must not pass for the continuation of a segment that is cut short. */
static void outdated_first_batch_hides_no_damage(void **state)
{
	(void)state;
	for (uint32_t byte = 0; byte <= BATCH_HEAD_BYTES; byte += BATCH_HEAD_BYTES) {
		uint8_t batch[BLOCK_BYTES];
		uint64_t found[KEYS];
		struct ring r;
		uint8_t *block = overlook_first_batch(&r, 1, batch);
		uint64_t offset = write_key(&r, 2);

		write_key(&r, 3);
		memcpy(block, batch, BLOCK_BYTES);
		sim_disk_rot(r.dev, offset + byte);
		assert_int_equal(start(&r, found), -EBADMSG);
		end(&r);
	}
}

/* A torn batch supersedes nothing: a release before 0.8.0 may have continued without it. */
static void torn_batch_outdates_no_segment(void **state)
{
	uint8_t batch[BLOCK_BYTES];
	uint64_t found[KEYS];
	struct ring r;
	uint8_t *block = overlook_first_batch(&r, 1, batch);

	(void)state;
	sim_disk_rot(r.dev, write_key(&r, 2) + BATCH_HEAD_BYTES);
	memcpy(block, batch, BLOCK_BYTES);
	assert_int_equal(start(&r, found), 0);
	assert_true(found[1] && !found[2]);
	end(&r);
}

/* The disk has lost the durable batch that replaced the outdated one. */
static void outdated_first_batch_hides_no_lost_write(void **state)
{
	uint8_t batch[BLOCK_BYTES];
	uint64_t found[KEYS];
	struct ring r;
	uint8_t *block = overlook_first_batch(&r, 1, batch);

	(void)state;
	write_key(&r, 2);
	wal_begin(r.wal, 1);
	write_key(&r, 3);
	write_key(&r, 4);
	memcpy(block, batch, BLOCK_BYTES);
	assert_int_equal(start(&r, found), -EBADMSG);
	end(&r);
}

/* Segment 3 reuses the slot of segment 1, and only its second batch reaches the disk. */
static void reused_slot_outdates_no_segment(void **state)
{
	uint8_t batch[BLOCK_BYTES], *block;
	uint64_t found[KEYS];
	struct ring r;

	(void)state;
	format(&r, 8);
	assert_int_equal(start(&r, found), 0);
	wal_begin(r.wal, 1);
	block = sim_disk_image(r.dev) + write_key(&r, 0);
	memcpy(batch, block, BLOCK_BYTES);
	wal_begin(r.wal, 2);
	write_key(&r, 1);
	assert_int_equal(start(&r, found), 0);
	wal_begin(r.wal, 2);
	assert_ptr_equal(sim_disk_image(r.dev) + r.wal->offset_next, block);
	must(wal_submit(r.wal, r.now_ns += 100000) == 0);
	write_key(&r, 2);
	memcpy(block, batch, BLOCK_BYTES);
	assert_int_equal(start(&r, found), 0);
	assert_true(!found[0] && found[1] && !found[2]);
	end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stops_at_every_moment),
		cmocka_unit_test(many_lives),
		cmocka_unit_test(rot_in_a_ring),
		cmocka_unit_test(full_of_what_counts),
		cmocka_unit_test(a_bare_segment_tells_of_no_life),
		cmocka_unit_test(a_torn_first_batch_stays_dead),
		cmocka_unit_test(outdated_first_batch_is_ignored),
		cmocka_unit_test(outdated_first_batch_hides_no_damage),
		cmocka_unit_test(outdated_first_batch_hides_no_lost_write),
		cmocka_unit_test(torn_batch_outdates_no_segment),
		cmocka_unit_test(reused_slot_outdates_no_segment),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
