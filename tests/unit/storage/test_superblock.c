/* SPDX-License-Identifier: Apache-2.0 */
/* test_superblock.c: layout, every bit flip, crashes and failures at every write of an advance. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/crc.h"
#include "storage/superblock.h"
#include "tests/sim/sim_disk.h"

#define DISK_BYTES (LOG_OFFSET + SEGMENTS_MIN * SEGMENT_BYTES_MIN)

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];

static const struct superblock sample = {
	.format = SUPERBLOCK_FORMAT,
	.cluster = 0x0123456789abcdefull,
	.disk_id = 0xfeedface12345678ull,
	.fingerprint = 42,
	.device_bytes = DISK_BYTES,
	.shard_count = 4,
	.stream = 1,
	.stream_count = 2,
	.node = 2,
	.node_count = 3,
	.engine = 1,
	.flags = SUPERBLOCK_JOINING | SUPERBLOCK_WITNESS,
	.forgot = true,
	.segment_bytes = SEGMENT_BYTES_MIN,
	.versions_above = 99,
	.moved = 7,
	.before = 0xc0ffee,
};

static struct blockdev *formatted(uint64_t seed)
{
	struct blockdev *dev = sim_disk_create(DISK_BYTES, seed, NULL);

	assert_int_equal(superblock_format(dev, scratch, &sample), 0);
	return dev;
}

static void layout_and_flips(void **state)
{
	static uint8_t block[BLOCK_BYTES], again[BLOCK_BYTES];
	struct superblock sb = sample, got;

	(void)state;
	sb.generation = 7;
	sb.incarnation = 5;
	superblock_encode(block, &sb);
	assert_memory_equal(block, "CAIRNSUP", 8);
	assert_int_equal(load_u32(block + 8), 4);
	assert_int_equal(load_u64(block + 16), 7);
	assert_true(load_u64(block + 24) == sb.cluster && load_u64(block + 32) == sb.disk_id);
	assert_true(load_u64(block + 40) == 42 && load_u64(block + 48) == DISK_BYTES);
	assert_true(load_u32(block + 56) == 5 && load_u16(block + 60) == 4);
	assert_true(block[62] == 2 && block[63] == 3);
	assert_true(load_u16(block + 64) == 1 && load_u16(block + 66) == 2);
	assert_true(block[68] == 1 && block[69] == 3 && block[70] == 1);
	assert_true(load_u64(block + 72) == 0 && load_u32(block + 84) == 0);
	assert_true(load_u32(block + 80) == SEGMENT_BYTES_MIN && load_u64(block + 88) == 99);
	assert_true(superblock_decode(block, &got));
	assert_true(got.forgot);
	assert_true(superblock_shape(&got) != superblock_fingerprint(sb.cluster, 3, 4));
	got.engine = 0;
	assert_true(superblock_shape(&got) == superblock_fingerprint(sb.cluster, 3, 4));
	got.engine = 1;
	superblock_encode(again, &got);
	assert_memory_equal(again, block, BLOCK_BYTES);
	for (uint32_t bit = 0; bit < SUPERBLOCK_BYTES * 8; bit++) {
		block[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_false(superblock_decode(block, &got));
		block[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	sb.forgot = false; /* as releases without this byte leave it */
	superblock_encode(block, &sb);
	assert_int_equal(block[70], 0);
	assert_true(superblock_decode(block, &got));
	assert_false(got.forgot);
}

static void fresh_blank_foreign(void **state)
{
	struct blockdev *dev = sim_disk_create(DISK_BYTES, 1, NULL);
	uint8_t *image = sim_disk_image(dev);
	struct superblock sb = { 0 };

	(void)state;
	assert_int_equal(superblock_read(dev, scratch, &sb), -ENODATA);
	memset(image, 0x5a, 2 * BLOCK_BYTES);
	assert_int_equal(superblock_read(dev, scratch, &sb), -EBADMSG);
	assert_int_equal(superblock_format(dev, scratch, &sample), 0);
	assert_int_equal(superblock_read(dev, scratch, &sb), 0);
	assert_int_equal(sb.generation, 2);
	assert_int_equal(sb.incarnation, 0);
	sim_disk_destroy(dev);
}

/* set_format: makes the copy one of another format, intact. */
static void set_format(uint8_t *block, uint32_t format)
{
	uint32_t crc;

	store_u32(block + 8, format);
	crc = crc32c_update(~0u, block + 8, 4);
	store_u32(block + 12, ~crc32c_update(crc, block + 16, 112));
}

/* Older and newer formats are named, so that the cure can be; damage is not mistaken for one. */
static void other_formats_and_shrunk_device(void **state)
{
	struct blockdev *dev = formatted(1);
	uint8_t *image = sim_disk_image(dev);
	struct superblock sb = sample, got;

	(void)state;
	for (uint32_t format = 0; format < 6; format++) {
		if (format == SUPERBLOCK_FORMAT_GROW)
			continue;
		for (uint32_t copies = 1; copies < 4; copies++) {
			for (uint32_t i = 0; i < 2; i++)
				set_format(image + i * BLOCK_BYTES,
					   copies & 1u << i ? format : SUPERBLOCK_FORMAT);
			got = sample;
			assert_int_equal(superblock_read(dev, scratch, &got),
					 format == SUPERBLOCK_FORMAT ? 0 : -EPROTONOSUPPORT);
			assert_int_equal(got.format, format);
			assert_true(got.generation == (format == SUPERBLOCK_FORMAT ? 2 : 0));
		}
	}
	set_format(image, 1);
	image[12] ^= 1;
	assert_int_equal(superblock_read(dev, scratch, &sb), -EPROTONOSUPPORT);
	set_format(image + BLOCK_BYTES, SUPERBLOCK_FORMAT);
	assert_int_equal(superblock_read(dev, scratch, &sb), 0);
	assert_int_equal(sb.generation, 1);
	sb.device_bytes = 2 * DISK_BYTES - LOG_OFFSET;
	sb.generation = 3;
	superblock_encode(image + BLOCK_BYTES, &sb);
	memset(image, 0, BLOCK_BYTES);
	assert_int_equal(superblock_read(dev, scratch, &sb), -ENXIO);
	sim_disk_destroy(dev);
}

/* To releases that know no features it is a newer format; unknown ones are refused here, too. */
static void features(void **state)
{
	static uint8_t block[BLOCK_BYTES];
	struct superblock sb = sample, got;

	(void)state;
	sb.generation = 1;
	sb.features = FEATURE_BODIES;
	superblock_encode(block, &sb);
	assert_int_equal(load_u32(block + 8), 5);
	assert_int_equal(load_u32(block + 84), 1);
	assert_int_equal(superblock_parse(block, &got), 0);
	assert_int_equal(got.format, SUPERBLOCK_FORMAT);
	assert_int_equal(got.features, FEATURE_BODIES);
	sb.features |= FEATURES_KNOWN + 1;
	superblock_encode(block, &sb);
	assert_int_equal(superblock_parse(block, &got), -EPROTONOSUPPORT);
	assert_int_equal(got.format, 5);
}

/* The format before is still read: a log in one piece, whose rest is blank from some place on. */
static void log_that_only_grew(void **state)
{
	static uint8_t block[BLOCK_BYTES];
	struct superblock sb = sample, got;
	struct blockdev *dev;

	(void)state;
	sb.format = SUPERBLOCK_FORMAT_GROW;
	sb.generation = 3;
	sb.segment_bytes = 0;
	sb.versions_above = sb.moved = 0;
	sb.blank_from = 3 * BLOCK_BYTES;
	superblock_encode(block, &sb);
	assert_int_equal(superblock_parse(block, &got), 0);
	assert_int_equal(got.format, SUPERBLOCK_FORMAT_GROW);
	assert_int_equal(got.blank_from, 3 * BLOCK_BYTES);

	dev = sim_disk_create(DISK_BYTES, 4, NULL);
	memcpy(sim_disk_image(dev) + BLOCK_BYTES, block, BLOCK_BYTES);
	sb.generation = 2;
	superblock_encode(sim_disk_image(dev), &sb);
	assert_int_equal(superblock_read(dev, scratch, &got), 0);
	assert_int_equal(got.blank_from, 3 * BLOCK_BYTES);
	sim_disk_rot(dev, 20); /* it may have been the newer one, with a later mark */
	assert_int_equal(superblock_read(dev, scratch, &got), 0);
	assert_int_equal(got.blank_from, 0);
	sim_disk_destroy(dev);
}

/* Segments are many, and none is too long to look through at a start. */
static void segments_of_any_log(void **state)
{
	(void)state;
	for (uint64_t bytes = 8u << 20; bytes <= 1ull << 44; bytes *= 2) {
		struct superblock sb = { .device_bytes = bytes };

		sb.segment_bytes = superblock_segment_bytes(bytes);
		assert_in_range(superblock_segments(&sb), 15, SEGMENTS_MAX / 2);
		assert_true(sb.segment_bytes <= 128u << 20 || bytes > 1ull << 37);
		assert_int_equal(sb.segment_bytes % BLOCK_BYTES, 0);
	}
}

/* Whatever single byte is lost afterwards, the next incarnation is a new one. */
static void rot_never_repeats_an_incarnation(void **state)
{
	(void)state;
	for (uint32_t at = 0; at < 2 * BLOCK_BYTES; at += at % BLOCK_BYTES < 160 ? 1 : 101) {
		struct blockdev *dev = formatted(at);
		struct superblock sb = { 0 };

		for (uint32_t life = 1; life <= 3; life++) {
			assert_int_equal(superblock_read(dev, scratch, &sb), 0);
			assert_int_equal(sb.incarnation, life - 1);
			assert_int_equal(superblock_advance(dev, scratch, &sb, 0), 0);
			assert_int_equal(sb.incarnation, life);
			sim_disk_rot(dev, at);
		}
		sim_disk_destroy(dev);
	}
}

static void crash_in_advance(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 400; seed++) {
		struct blockdev *dev = formatted(seed);
		struct superblock sb = { 0 };

		assert_int_equal(superblock_read(dev, scratch, &sb), 0);
		assert_int_equal(superblock_advance(dev, scratch, &sb, 0), 0);
		/*
		 * The next advance gets as far as its first or second write, then the power goes.
		 */
		sb.incarnation++;
		for (uint64_t i = 0; i <= seed % 2; i++) {
			struct blockdev_completion c;

			sb.generation++;
			superblock_encode(scratch, &sb);
			assert_int_equal(blockdev_write(dev, 0, scratch, BLOCK_BYTES,
							sb.generation % 2 * BLOCK_BYTES),
					 0);
			if (i == seed % 2)
				break;
			blockdev_wait(dev);
			assert_int_equal(blockdev_poll(dev, &c, 1), 1);
		}
		sim_disk_crash(dev);
		assert_int_equal(superblock_read(dev, scratch, &sb), 0);
		assert_true(sb.incarnation == 1 || sb.incarnation == 2);
		assert_int_equal(superblock_advance(dev, scratch, &sb, 0), 0);
		assert_true(sb.incarnation >= 2);
		sim_disk_destroy(dev);
	}
}

/* At least what the view service asked for, and never less than the next. */
static void incarnations_have_a_floor(void **state)
{
	struct blockdev *dev = formatted(9);
	struct superblock sb = { 0 };

	(void)state;
	assert_int_equal(superblock_read(dev, scratch, &sb), 0);
	assert_int_equal(superblock_advance(dev, scratch, &sb, 20), 0);
	assert_int_equal(sb.incarnation, 20);
	assert_int_equal(superblock_advance(dev, scratch, &sb, 20), 0);
	assert_int_equal(sb.incarnation, 21);
	assert_int_equal(superblock_read(dev, scratch, &sb), 0);
	assert_int_equal(superblock_advance(dev, scratch, &sb, 5), 0);
	assert_int_equal(sb.incarnation, 22);
	sim_disk_destroy(dev);
}

static void errors_and_end_of_incarnations(void **state)
{
	struct superblock sb = { 0 };

	(void)state;
	for (uint64_t n = 1; n <= 2; n++) {
		struct blockdev *dev = formatted(n);

		assert_int_equal(superblock_read(dev, scratch, &sb), 0);
		sim_disk_fail_write(dev, n, -EIO);
		assert_int_equal(superblock_advance(dev, scratch, &sb, 0), -EIO);
		assert_int_equal(sb.incarnation, 0);
		assert_int_equal(superblock_read(dev, scratch, &sb), 0);
		assert_int_equal(superblock_advance(dev, scratch, &sb, INCARNATION_MAX + 1),
				 -EOVERFLOW);
		sb.incarnation = INCARNATION_MAX;
		assert_int_equal(superblock_advance(dev, scratch, &sb, 0), -EOVERFLOW);
		sim_disk_destroy(dev);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(layout_and_flips),
		cmocka_unit_test(fresh_blank_foreign),
		cmocka_unit_test(other_formats_and_shrunk_device),
		cmocka_unit_test(features),
		cmocka_unit_test(log_that_only_grew),
		cmocka_unit_test(segments_of_any_log),
		cmocka_unit_test(rot_never_repeats_an_incarnation),
		cmocka_unit_test(crash_in_advance),
		cmocka_unit_test(incarnations_have_a_floor),
		cmocka_unit_test(errors_and_end_of_incarnations),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
