/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_wal_unreadable.c: the log on a disk that cannot read some blocks. One of them does what the
 * same block would do if it held garbage; and where that could cost what was acknowledged, the
 * owner is told. The disk here takes a write as good drives do: the block can be read again.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "storage/wal_priv.h"

#define BLOCKS_MAX    8192u
#define SEGMENT_BYTES (64u << 10)
#define SEGMENTS      8u
#define DISK_BYTES    (LOG_OFFSET + SEGMENTS * SEGMENT_BYTES)
#define LONG_SEGMENT  (4u << 20)
#define GARBAGE	      0xa5

struct blockdev {
	uint8_t *image;
	uint64_t bytes;
	bool bad[BLOCKS_MAX];
	struct blockdev_completion done[BLOCKDEV_DEPTH];
	uint32_t count;
};

uint64_t blockdev_bytes(const struct blockdev *dev)
{
	return dev->bytes;
}

bool blockdev_cached(const struct blockdev *dev)
{
	(void)dev;
	return false;
}

static void end_transfer(struct blockdev *dev, uint64_t token, int32_t result)
{
	must(dev->count < BLOCKDEV_DEPTH);
	dev->done[dev->count++] = (struct blockdev_completion) { token, result };
}

int blockdev_write(struct blockdev *dev, uint64_t token, const void *data, uint32_t bytes,
		   uint64_t offset)
{
	must(offset + bytes <= dev->bytes);
	memcpy(dev->image + offset, data, bytes);
	memset(dev->bad + offset / BLOCK_BYTES, 0, bytes / BLOCK_BYTES);
	end_transfer(dev, token, (int32_t)bytes);
	return 0;
}

int blockdev_read(struct blockdev *dev, uint64_t token, void *data, uint32_t bytes, uint64_t offset)
{
	bool bad = false;

	must(offset + bytes <= dev->bytes);
	for (uint64_t at = offset; at < offset + bytes; at += BLOCK_BYTES)
		bad |= dev->bad[at / BLOCK_BYTES];
	memcpy(data, dev->image + offset, bytes);
	if (bad) /* whatever came so far is worth nothing */
		memset(data, GARBAGE, bytes);
	end_transfer(dev, token, bad ? -EIO : (int32_t)bytes);
	return 0;
}

uint32_t blockdev_poll(struct blockdev *dev, struct blockdev_completion *out, uint32_t max)
{
	uint32_t n = min_u32(dev->count, max);

	memcpy(out, dev->done, n * sizeof(*out));
	dev->count -= n;
	memmove(dev->done, dev->done + n, dev->count * sizeof(*out));
	return n;
}

void blockdev_wait(struct blockdev *dev)
{
	must(dev->count > 0);
}

/* A log of one key: what counts is its newest version. */
struct log {
	struct blockdev dev;
	struct superblock sb;
	struct wal *wal;
	void *mem;
	uint64_t now_ns, version, found, offset;
};

static const struct wal_config config = { 4 * BLOCK_BYTES, 4, 1000000, 0 };
static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

/* start: a new life; found: the newest version it has read. */
static int start(struct log *l)
{
	struct record record;
	int rc;

	l->found = 0;
	must(superblock_read(&l->dev, scratch, &l->sb) == 0);
	must(superblock_advance(&l->dev, scratch, &l->sb, 0) == 0);
	l->wal = wal_init(l->mem, &config, &l->dev, &l->sb);
	while ((rc = wal_recover_next(l->wal, &record, &l->offset)) == 1)
		l->found = record.ts.version;
	return rc;
}

static void make(struct log *l, uint32_t segment_bytes)
{
	struct superblock sb = { .cluster = 1,
				 .disk_id = 77,
				 .device_bytes = LOG_OFFSET + (uint64_t)SEGMENTS * segment_bytes,
				 .segment_bytes = segment_bytes,
				 .shard_count = 1,
				 .stream_count = 1,
				 .node_count = 3 };

	memset(l, 0, sizeof(*l));
	must(sb.device_bytes / BLOCK_BYTES <= BLOCKS_MAX + LOG_OFFSET);
	l->dev.bytes = sb.device_bytes;
	l->dev.image = calloc(1, sb.device_bytes);
	l->mem = aligned_alloc(BLOCK_BYTES, round_up(wal_size(&config), BLOCK_BYTES));
	must(l->dev.image != NULL && l->mem != NULL);
	must(superblock_format(&l->dev, scratch, &sb) == 0);
	must(start(l) == 0);
}

static void end(struct log *l)
{
	free(l->dev.image);
	free(l->mem);
}

static void submit(struct log *l)
{
	must(wal_submit(l->wal, l->now_ns += 100000) == 0);
	(void)wal_poll(l->wal);
}

/* put: a batch of its own, durable and acknowledged. Only the newest segment is needed. */
static void put(struct log *l, uint32_t value_bytes)
{
	static const uint8_t value[VALUE_BYTES_MAX];
	struct record record = { .key = value,
				 .value = value,
				 .ts = { ++l->version, 1 },
				 .key_bytes = 1,
				 .value_bytes = (uint16_t)value_bytes };

	if (!wal_can_append(l->wal, 8))
		wal_begin(l->wal, wal_segment(l->wal) == 0 ? 1 : wal_segment(l->wal));
	for (uint32_t i = 0; i < 1 + l->version % 7; i++) /* of one to three blocks */
		wal_append(l->wal, &record);
	while (wal_busy(l->wal))
		submit(l);
}

static void seal(struct log *l)
{
	while (wal_deadline_ns(l->wal) != UINT64_MAX)
		submit(l);
}

static void copy(struct log *to, const struct log *from)
{
	memcpy(to->dev.image, from->dev.image, from->dev.bytes);
	memset(to->dev.bad, 0, sizeof(to->dev.bad));
}

struct tally {
	uint32_t rot, fine, doubts, lost;
};

/* try_block: one block of the log is gone: as garbage, and as a place that cannot be read. */
static void try_block(const struct log *l, struct log *other, uint64_t at, struct tally *tally)
{
	uint64_t found, doubt;
	int rc;

	copy(other, l);
	memset(other->dev.image + at, GARBAGE, BLOCK_BYTES);
	rc = start(other);
	found = other->found;
	copy(other, l);
	other->dev.bad[at / BLOCK_BYTES] = true;
	assert_int_equal(start(other), rc);
	assert_true(rc == 0 || rc == -EBADMSG);
	tally->rot += rc != 0;
	if (rc != 0)
		return;
	assert_int_equal(other->found, found);
	doubt = wal_recovered_doubt(other->wal);
	assert_true(doubt == 0 || doubt == at);
	assert_true(found == l->version || doubt != 0);
	tally->fine += doubt == 0;
	tally->doubts += doubt != 0;
	tally->lost += found != l->version;
}

/* A block that cannot be read is a damaged one; and no loss goes unnoticed. */
static void like_a_damaged_block(void **state)
{
	struct tally tally = { 0 };
	struct log l, other;

	(void)state;
	make(&l, SEGMENT_BYTES);
	make(&other, SEGMENT_BYTES);
	while (wal_segment(l.wal) < 2 * SEGMENTS + 3) {
		put(&l, 848 - (uint32_t)l.version % 50);
		if (l.version % 3 == 0)
			seal(&l);
		for (uint64_t at = LOG_OFFSET; l.version % 4 == 0 && at < DISK_BYTES;
		     at += BLOCK_BYTES)
			try_block(&l, &other, at, &tally);
	}
	print_message("%u times rot, %u without a doubt, %u with one, %u times something lost\n",
		      tally.rot, tally.fine, tally.doubts, tally.lost);
	assert_true(tally.rot > 100 && tally.fine > 1000);
	assert_true(tally.lost > 5 && tally.doubts > tally.lost);
	end(&l);
	end(&other);
}

/* heads: where the batches of the newest segment begin. */
static uint32_t heads(const struct log *l, uint64_t ret[SEGMENT_BYTES / BLOCK_BYTES])
{
	uint64_t at = wal_priv_offset(l->wal, l->wal->ring.place);
	struct batch_head head;
	uint32_t count = 0;

	while (at < l->wal->offset_next) {
		must(batch_head_decode(l->dev.image + at, &head) == RECORD_OK);
		ret[count++] = at;
		at += wal_priv_span(&head);
	}
	return count;
}

/*
 * A batch is lost, in a way that does not show, and no head behind it can be read that would prove
 * that it was durable: what is missing then is not taken for a torn tail without a word.
 */
static void a_hidden_proof(void **state)
{
	uint64_t head[SEGMENT_BYTES / BLOCK_BYTES];
	struct log l, other;
	uint32_t tries = 0;

	(void)state;
	make(&l, SEGMENT_BYTES);
	make(&other, SEGMENT_BYTES);
	while (wal_segment(l.wal) < SEGMENTS + 2) {
		uint32_t count;

		put(&l, 848);
		count = heads(&l, head);
		for (uint32_t b = 1; b + 1 < count; b++, tries++) {
			copy(&other, &l);
			memset(other.dev.image + head[b], 0, BLOCK_BYTES);
			assert_int_equal(start(&other), -EBADMSG);
			copy(&other, &l);
			memset(other.dev.image + head[b], 0, BLOCK_BYTES);
			for (uint32_t i = b + 1; i < count; i++)
				other.dev.bad[head[i] / BLOCK_BYTES] = true;
			assert_int_equal(start(&other), 0);
			assert_int_equal(wal_recovered_doubt(other.wal), head[b + 1]);
		}
	}
	assert_true(tries > 50);
	end(&l);
	end(&other);
}

static uint64_t doubt_with(struct log *l, uint64_t at)
{
	memset(l->dev.bad, 0, sizeof(l->dev.bad));
	l->dev.bad[at / BLOCK_BYTES] = true;
	assert_int_equal(start(l), 0);
	assert_int_equal(l->found, l->version);
	return wal_recovered_doubt(l->wal);
}

/* Where no batch can lie that came after the last one, nothing is in doubt. */
static void out_of_reach(void **state)
{
	struct log l;
	uint64_t here, reach, next;

	(void)state;
	make(&l, LONG_SEGMENT);
	for (uint32_t i = 0; i < 5; i++)
		put(&l, 100);
	seal(&l);
	here = l.wal->offset_next;
	next = wal_priv_offset(l.wal, l.wal->ring.next_place);
	reach = here + BLOCKDEV_TRANSFER_MAX;
	assert_int_equal(doubt_with(&l, here), here);
	assert_int_equal(doubt_with(&l, reach), reach);
	assert_int_equal(doubt_with(&l, reach + BLOCK_BYTES), 0);
	assert_int_equal(doubt_with(&l, next), next);
	assert_int_equal(doubt_with(&l, next + BLOCK_BYTES), 0);
	/* In a place that nobody is to write to soon. */
	assert_int_equal(doubt_with(&l, next + LONG_SEGMENT), 0);
	end(&l);
}

/* The log is written on over such blocks; the next start reads all, and has no doubt. */
static void goes_on(void **state)
{
	struct log l;

	(void)state;
	make(&l, SEGMENT_BYTES);
	for (uint32_t i = 0; i < 5; i++)
		put(&l, 100);
	seal(&l);
	for (uint32_t i = 0; i < 3; i++)
		l.dev.bad[l.wal->offset_next / BLOCK_BYTES + i] = true;
	assert_int_equal(start(&l), 0);
	assert_int_equal(l.found, 5);
	assert_int_not_equal(wal_recovered_doubt(l.wal), 0);
	for (uint32_t i = 0; i < 3; i++)
		put(&l, 848);
	seal(&l);
	assert_int_equal(start(&l), 0);
	assert_int_equal(l.found, 8);
	assert_int_equal(wal_recovered_doubt(l.wal), 0);
	end(&l);
}

/* A disk that cannot read anything there is broken: that is no torn tail. */
static void a_broken_disk(void **state)
{
	struct log l;

	(void)state;
	make(&l, LONG_SEGMENT);
	put(&l, 100);
	memset(l.dev.bad + l.wal->offset_next / BLOCK_BYTES, true, 200);
	assert_int_equal(start(&l), -EIO);
	assert_int_equal(wal_failed(l.wal), -EIO);
	end(&l);
}

/* One copy of the superblock is enough, and a start writes both. */
static void one_superblock(void **state)
{
	struct log l;

	(void)state;
	make(&l, SEGMENT_BYTES);
	put(&l, 100);
	for (int copy = 0; copy < (int)SUPERBLOCK_COPIES; copy++) {
		uint32_t incarnation = l.sb.incarnation;

		l.dev.bad[copy] = true;
		assert_int_equal(superblock_damaged_copy(&l.dev, scratch), copy);
		assert_int_equal(start(&l), 0);
		assert_int_equal(l.found, 1);
		assert_int_equal(l.sb.incarnation, incarnation + 1);
		assert_int_equal(superblock_damaged_copy(&l.dev, scratch), -ENOENT);
	}
	l.dev.bad[0] = l.dev.bad[1] = true;
	assert_int_equal(superblock_read(&l.dev, scratch, &l.sb), -EIO);
	end(&l);
}

/* Recovery cannot read the header of a torn first batch. A later torn write completes its body. */
static void unreadable_first_batch_is_superseded(void **state)
{
	uint64_t at, version;
	struct log l;

	(void)state;
	make(&l, SEGMENT_BYTES);
	put(&l, 100);
	wal_begin(l.wal, 1);
	at = l.wal->offset_next;
	put(&l, 100);
	l.dev.image[at + BATCH_HEAD_BYTES] ^= 1;
	l.dev.bad[at / BLOCK_BYTES] = true;
	assert_int_equal(start(&l), 0);
	assert_int_equal(l.found, 1);
	put(&l, 100);
	version = l.version;
	assert_int_equal(wal_segment(l.wal), 1);

	l.dev.bad[at / BLOCK_BYTES] = false;
	l.dev.image[at + BATCH_HEAD_BYTES] ^= 1;
	assert_int_equal(start(&l), 0);
	assert_int_equal(l.found, version);
	end(&l);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(like_a_damaged_block),
		cmocka_unit_test(a_hidden_proof),
		cmocka_unit_test(out_of_reach),
		cmocka_unit_test(goes_on),
		cmocka_unit_test(a_broken_disk),
		cmocka_unit_test(one_superblock),
		cmocka_unit_test(unreadable_first_batch_is_superseded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
