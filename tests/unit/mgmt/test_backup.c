/* SPDX-License-Identifier: Apache-2.0 */
/* test_backup.c: backup files: round trips, cut at every byte, damaged at every byte. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/backup/file/format.h"
#include "mgmt/backup/file/versions.h"
#include "mgmt/backup/take/backup_spool.h"
#include "replication/core/base.h"
#include "replication/core/crc.h"
#include "replication/core/wire/wire.h"

#define RECORDS 40u

static const struct backup_head head = { 0xc0ffee, 11, 7, 1234, 9, true, false };
static uint8_t large[BACKUP_VALUE_MAX];

static struct backup_record record_of(uint32_t i, uint32_t largest)
{
	static char key[32];
	bool value = i % 3 == 0;

	snprintf(key, sizeof(key), "key-%u", i);
	return (struct backup_record) { .kind = (enum backup_kind)(1 + i % 3),
					.key = (const uint8_t *)key,
					.key_bytes = (uint16_t)strlen(key),
					.value = large + i,
					.value_bytes = value ? i * largest / RECORDS : 5,
					.version = 100 + i,
					.writer = i,
					.value_crc = 77 * i };
}

/* write_file: a descriptor of a whole backup, at its beginning. */
static int write_file(uint32_t largest, uint64_t *ret_bytes)
{
	struct backup_writer w = { 0 };
	int fd = memfd_create("backup", MFD_CLOEXEC);
	FILE *out = fdopen(dup(fd), "w");

	assert_non_null(out);
	assert_int_equal(backup_begin(&w, out, &head), 0);
	for (uint32_t i = 0; i < RECORDS; i++) {
		struct backup_record r = record_of(i, largest);

		assert_int_equal(backup_add(&w, &r), 0);
	}
	assert_int_equal(backup_finish(&w, 5678), 0);
	fclose(out);
	assert_int_equal(lseek(fd, 0, SEEK_END), w.written);
	*ret_bytes = w.written;
	backup_writer_free(&w);
	return fd;
}

/* read_file: what it ends with; ret_records: how many came before that, all of them true. */
static int read_file(int fd, uint32_t largest, struct backup_reader *r, uint32_t *ret_records)
{
	struct backup_record in;
	int rc;

	*r = (struct backup_reader) { 0 };
	*ret_records = 0;
	assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
	rc = backup_open(r, fd);
	while (rc == 0 && (rc = backup_next(r, &in)) == 1) {
		struct backup_record out = record_of((*ret_records)++, largest);

		assert_int_equal(in.kind, out.kind);
		assert_int_equal(in.key_bytes, out.key_bytes);
		assert_memory_equal(in.key, out.key, out.key_bytes);
		assert_int_equal(in.value_bytes, out.value_bytes);
		assert_true(in.version == out.version && in.writer == out.writer);
		assert_true(in.value_crc == out.value_crc && in.expires_ms == 0);
		if (in.kind == BACKUP_VALUE)
			assert_memory_equal(in.value, out.value, out.value_bytes);
		rc = 0;
	}
	backup_reader_free(r);
	return rc;
}

static void round_trip(void **state)
{
	struct backup_reader r;
	uint64_t bytes;
	uint32_t records;
	int fd = write_file(BACKUP_VALUE_MAX, &bytes);

	(void)state;
	assert_int_equal(read_file(fd, BACKUP_VALUE_MAX, &r, &records), 0);
	assert_int_equal(records, RECORDS);
	assert_memory_equal(&r.head, &head, offsetof(struct backup_head, is_delta));
	assert_int_equal(r.end.values, 14);
	assert_int_equal(r.end.unchanged, 13);
	assert_int_equal(r.end.deleted, 13);
	assert_int_equal(r.end.version_max, 100 + RECORDS - 1);
	assert_int_equal(r.end.ended_ms, 5678);
	close(fd);
}

/* What a cluster that takes it must begin above: that, and room for what came after it. */
/* drip: the file through a pipe, a byte at a time, and so many bytes behind it: how reading ends.
 */
static int drip(uint32_t behind)
{
	struct backup_reader r = { 0 };
	struct backup_record record;
	uint8_t data[8192] = { 0 };
	uint32_t records = 0;
	uint64_t bytes;
	int ends[2], rc, fd = write_file(100, &bytes);

	assert_int_equal(pread(fd, data, sizeof(data) - behind, 0), bytes);
	assert_int_equal(pipe(ends), 0);
	assert_int_equal(write(ends[1], data, BACKUP_HEAD_BYTES), BACKUP_HEAD_BYTES);
	assert_int_equal(backup_open(&r, ends[0]), 0);
	r.nonblocking = true;
	for (uint64_t i = BACKUP_HEAD_BYTES; i < bytes + behind; i++) {
		while ((rc = backup_next(&r, &record)) == 1)
			assert_int_equal(record.version, 100 + records++);
		assert_int_equal(rc, -EAGAIN);
		assert_int_equal(write(ends[1], data + i, 1), 1);
	}
	assert_int_equal(records, RECORDS);
	close(ends[1]);
	rc = backup_next(&r, &record);
	backup_reader_free(&r);
	close(ends[0]);
	close(fd);
	return rc;
}

static void a_pipe_is_not_waited_for(void **state)
{
	(void)state;
	assert_int_equal(drip(0), 0);
	assert_int_equal(drip(1), -EBADMSG);
}

#define MONDAY_MS 1800000000000ull

/* Each cluster serves for a minute and consumes five million versions a second. */
static void every_restore_starts_above_all_predecessors(void **state)
{
	const uint64_t minute = 60000, used = 5000 * minute;
	uint64_t floor[5] = { 0 };

	(void)state;
	floor[1] = backup_version_floor(100, MONDAY_MS, MONDAY_MS + minute, 0);
	floor[2] = backup_version_floor(100, MONDAY_MS, MONDAY_MS + 2 * minute, 0);
	/* Restore a backup of that cluster, then the first backup again. */
	floor[3] = backup_version_floor(floor[2] + 9, MONDAY_MS + 2 * minute + 1,
					MONDAY_MS + 3 * minute, 0);
	floor[4] = backup_version_floor(100, MONDAY_MS, MONDAY_MS + 4 * minute, 0);
	for (uint32_t i = 1; i < ARRAY_LEN(floor); i++) {
		assert_true(floor[i] > floor[i - 1] + used);
		assert_int_not_equal(wire_origin(floor[i]), wire_origin(floor[i - 1]));
	}
	assert_int_equal(wire_origin((1ull << 40) + 100), 2);
}

static void the_floor_exceeds_the_backup_whatever_the_clocks(void **state)
{
	const uint64_t times[] = { 0, MONDAY_MS, MONDAY_MS + 1, UINT64_MAX }, high = 1ull << 54;

	(void)state;
	for (uint32_t i = 0; i < 16; i++) {
		assert_in_range(backup_version_floor(high, times[i / 4], times[i % 4], i),
				high + (1ull << 40), VERSIONS_ABOVE_MAX);
		assert_int_equal(
			backup_version_floor(VERSIONS_ABOVE_MAX, times[i / 4], times[i % 4], i), 0);
	}
	assert_true(backup_version_floor(1, MONDAY_MS, 0, 1) !=
		    backup_version_floor(1, MONDAY_MS, 0, 2));
}

/* Whatever is missing, the file is void; whatever is wrong, it is found before it is handed out. */
static void cut_and_damaged(void **state)
{
	struct backup_reader r;
	uint64_t bytes;
	uint32_t records;
	int fd = write_file(90, &bytes);

	(void)state;
	for (uint64_t at = 0; at < bytes; at++) {
		uint8_t was, wrong;
		int rc;

		assert_int_equal(pread(fd, &was, 1, (off_t)at), 1);
		wrong = was ^ (uint8_t)(1u << at % 8);
		assert_int_equal(pwrite(fd, &wrong, 1, (off_t)at), 1);
		rc = read_file(fd, 90, &r, &records);
		assert_true(rc == -EBADMSG || rc == -ENODATA || rc == -EPROTONOSUPPORT);
		assert_int_equal(pwrite(fd, &was, 1, (off_t)at), 1);
	}
	assert_int_equal(read_file(fd, 90, &r, &records), 0);
	assert_int_equal(pwrite(fd, "x", 1, (off_t)bytes), 1);
	assert_int_equal(read_file(fd, 90, &r, &records), -EBADMSG);
	while (bytes-- > 0) {
		int rc;

		assert_int_equal(ftruncate(fd, (off_t)bytes), 0);
		rc = read_file(fd, 90, &r, &records);
		assert_int_equal(rc, bytes < BACKUP_HEAD_BYTES ? -EBADMSG : -ENODATA);
	}
	close(fd);
}

/* Chunks that are whole, but not where they were: of another file, or in another order. */
static void chunks_stay_in_order(void **state)
{
	uint8_t chunk[2][BACKUP_CHUNK_HEAD + BACKUP_CHUNK_BYTES + 1024];
	struct backup_writer w = { 0 };
	struct backup_record r = record_of(0, 0);
	struct backup_reader reader = { 0 };
	int fd = memfd_create("backup", MFD_CLOEXEC);
	FILE *out = fdopen(dup(fd), "w");
	uint64_t first, second;

	(void)state;
	assert_int_equal(backup_begin(&w, out, &head), 0);
	r.value_bytes = 800;
	for (first = w.written; w.written == first;)
		assert_int_equal(backup_add(&w, &r), 0);
	for (second = w.written; w.written == second;)
		assert_int_equal(backup_add(&w, &r), 0);
	fclose(out);
	assert_int_equal(second - first, w.written - second);
	assert_int_equal(pread(fd, chunk[0], second - first, (off_t)first), second - first);
	assert_int_equal(pread(fd, chunk[1], second - first, (off_t)second), second - first);
	assert_int_equal(pwrite(fd, chunk[1], second - first, (off_t)first), second - first);
	assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
	assert_int_equal(backup_open(&reader, fd), 0);
	assert_int_equal(backup_next(&reader, &r), -EBADMSG);
	assert_int_equal(reader.offset, first);
	backup_reader_free(&reader);
	backup_writer_free(&w);
	close(fd);
}

/* Each key gets values that grow and shrink, until the spool is full. */
static void the_spool_returns_the_latest_record_once(void **state)
{
	struct backup_spool s = { 0 };

	(void)state;
	assert_int_equal(backup_spool_open(&s, NULL, 0), 0);
	s.bytes_max = 3 << 20;
	for (uint32_t pass = 0; pass < 2; pass++) {
		uint32_t latest[RECORDS] = { 0 }, flags, count = 0;
		struct backup_record r;
		bool fits = true;

		for (uint32_t i = 1; fits; i++) {
			const uint8_t key = (uint8_t)(i * 7 % RECORDS);
			const uint32_t bytes = i * 7919 % (i * 100);

			r = (struct backup_record) { BACKUP_VALUE,
						     1,
						     bytes,
						     .version = i,
						     .value_crc = crc32c(large + key, bytes),
						     .key = &key,
						     .value = large + key };
			fits = backup_spool_put(&s, &r, i % 2);
			latest[key] = fits ? i : 0;
			if (i % 3 == 0)
				backup_spool_note_written(&s, &r);
		}
		assert_in_range(s.bytes, s.bytes_max / 2, s.bytes_max);
		for (; backup_spool_next(&s, &r, &flags) == 1; count++) {
			assert_int_equal(r.version, latest[r.key[0]]);
			assert_int_equal(flags,
					 r.version % 2 | (r.version % 3 ? 0 : SPOOL_WRITTEN));
			assert_memory_equal(r.value, large + r.key[0], r.value_bytes);
			latest[r.key[0]] = 0;
		}
		assert_int_equal(count, RECORDS - 1);
		assert_int_equal(s.bytes, 0);
	}
	backup_spool_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trip),
		cmocka_unit_test(the_spool_returns_the_latest_record_once),
		cmocka_unit_test(cut_and_damaged),
		cmocka_unit_test(chunks_stay_in_order),
		cmocka_unit_test(a_pipe_is_not_waited_for),
		cmocka_unit_test(every_restore_starts_above_all_predecessors),
		cmocka_unit_test(the_floor_exceeds_the_backup_whatever_the_clocks),
	};

	for (size_t i = 0; i < sizeof(large); i++)
		large[i] = (uint8_t)(i * 7 + i / 251);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
