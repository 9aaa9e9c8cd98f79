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

#include "mgmt/backup/format.h"
#include "replication/core/base.h"

#define RECORDS 40u

static const struct backup_head head = { 0xc0ffee, 11, 7, 1234, 9 };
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
	assert_memory_equal(&r.head, &head, sizeof(head));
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
	r.brisk = true;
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

static void versions_go_on(void **state)
{
	struct backup_reader r = { 0 };
	uint64_t bytes, above = 0;
	int fd = write_file(90, &bytes);

	(void)state;
	assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
	assert_int_equal(backup_open(&r, fd), 0);
	assert_int_equal(backup_versions(&r, &above), 0);
	assert_int_equal(above, 100 + RECORDS - 1 + BACKUP_VERSIONS_SINCE);
	backup_reader_free(&r);
	assert_int_equal(ftruncate(fd, (off_t)bytes - 1), 0);
	assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
	r = (struct backup_reader) { 0 };
	assert_int_equal(backup_open(&r, fd), 0);
	assert_int_equal(backup_versions(&r, &above), -ENODATA);
	backup_reader_free(&r);
	close(fd);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trip),		cmocka_unit_test(cut_and_damaged),
		cmocka_unit_test(chunks_stay_in_order), cmocka_unit_test(a_pipe_is_not_waited_for),
		cmocka_unit_test(versions_go_on),
	};

	for (size_t i = 0; i < sizeof(large); i++)
		large[i] = (uint8_t)(i * 7 + i / 251);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
