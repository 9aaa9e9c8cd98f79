/* SPDX-License-Identifier: Apache-2.0 */
/* The continuous backup's ownership, its stored deltas, and the ends of the logs in a cut. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/backup/file/merge.h"
#include "mgmt/backup/restore/log_end.h"
#include "mgmt/backup/take/recording.h"

static void a_standby_takes_over_before_a_newcomer(void **state)
{
	struct recording r = {
		.history = 1, .stored = 5, .current = 7, .owner = 1, .heartbeats = 1
	};

	(void)state;
	recording_step(&r, &(struct recording_member) { 2, 6, RECORDING_TAKEOVER_MS - 1, false });
	recording_step(&r, &(struct recording_member) { 3, 8, RECORDING_RESTART_MS - 1, false });
	assert_true(r.owner == 1 && r.wanted == 8);
	recording_step(&r, &(struct recording_member) { 3, 8, RECORDING_RESTART_MS, false });
	assert_true(r.owner == 3 && r.mode == RECORDING_RESTARTS);
	recording_step(&r, &(struct recording_member) { 2, 6, 0, false });
	recording_publish(&r, 3, &(struct recording_cut) { 9, 8, 10, .is_first = true });
	assert_true(r.owner == 2 && r.history == 1);
	recording_step(&r, &(struct recording_member) { 2, UINT64_MAX, 0, false });
	assert_int_equal(r.owner, 0);
}

static void a_failing_owner_yields_only_to_a_working_standby(void **state)
{
	struct recording r = { .history = 1, .current = 7, .owner = 1, .heartbeats = 1 };

	(void)state;
	recording_step(&r, &(struct recording_member) { 1, 7, 0, true });
	recording_step(&r, &(struct recording_member) { 2, 6, 0, true });
	recording_step(&r, &(struct recording_member) { 3, 8, 0, false });
	assert_int_equal(r.owner, 1);
	recording_step(&r, &(struct recording_member) { 2, 6, 0, false });
	assert_true(r.owner == 2 && r.mode == RECORDING_UPLOADS);
}

static void only_a_covering_cut_extends_the_chain(void **state)
{
	struct recording r = { .history = 1, .stored = 5, .current = 7 };

	(void)state;
	recording_publish(&r, 1, &(struct recording_cut) { 1, 8, .to = 9 });
	recording_publish(&r, 1, &(struct recording_cut) { 2, 7, .to = 9 });
	recording_publish(&r, 1, &(struct recording_cut) { 1, 5, .to = 6 });
	assert_int_equal(r.current, 7);
	recording_publish(&r, 1, &(struct recording_cut) { 1, 7, 9, .is_empty = true });
	assert_true(r.stored == 5 && r.current == 9);
	recording_publish(&r, 1, &(struct recording_cut) { 1, 8, .to = 10 });
	assert_true(r.stored == 10 && r.current == 10);
}

static int print_record(void *out, const struct backup_record *r)
{
	fprintf(out, "%.*s%c%.*s ", r->key_bytes, r->key, r->kind == BACKUP_VALUE ? '=' : '-',
		(int)r->value_bytes, r->value);
	return 0;
}

static void a_delta_of_0_5_0_is_readable(void **state)
{
	int fd = open(SOURCE_ROOT "/tests/upgrade/fixtures/0.5.0.delta", O_RDONLY | O_CLOEXEC);
	char text[64] = "";
	FILE *out = fmemopen(text, sizeof(text), "w");
	struct backup_head head;

	(void)state;
	assert_int_equal(backup_open(&(struct backup_reader) { 0 }, fd), -ENOMSG);
	assert_int_equal(backup_merge_read(fd, print_record, out, &head), 0);
	fclose(out);
	close(fd);
	assert_string_equal(text, "kept=value gone- ");
	assert_true(head.base == 7 && head.after == 9 && head.begun_ms == 1800000000000);
}

static void any_truncation_or_changed_byte_is_detected(void **state)
{
	int fixture = open(SOURCE_ROOT "/tests/upgrade/fixtures/0.5.0.delta", O_RDONLY | O_CLOEXEC);
	int fd = memfd_create("delta", MFD_CLOEXEC);
	uint8_t data[512];
	ssize_t bytes = read(fixture, data, sizeof(data));

	(void)state;
	assert_true(bytes > 0);
	for (ssize_t at = 0; at < bytes; at++) {
		data[at] ^= 1;
		assert_int_equal(pwrite(fd, data, (size_t)bytes, 0), bytes);
		assert_int_not_equal(backup_merge_read(fd, NULL, NULL, NULL), 0);
		assert_int_equal(ftruncate(fd, at), 0);
		assert_int_not_equal(backup_merge_read(fd, NULL, NULL, NULL), 0);
		data[at] ^= 1;
	}
	close(fixture);
	close(fd);
}

/* Entry 4 has a record of 4 bytes, and entries 5 and 6 share one of 12. */
static struct cairn_bytes load_entry(void *missing, struct clog_key key)
{
	static const struct {
		struct clog_part part;
		uint32_t words[2];
	} entries[] = { { { 100, 0, 0 }, { 4 } },
			{ { 104, 0, 1 }, { 12 } },
			{ { 104, 1, 0 }, { 0 } } };

	if (key.number == *(uint64_t *)missing)
		return (struct cairn_bytes) { 0 };
	return (struct cairn_bytes) { &entries[key.number - 4], sizeof(entries[0]) };
}

static void a_log_ends_with_its_last_complete_group(void **state)
{
	static const struct clog_place ends[] = { { 4, 100 }, { 5, 104 }, { 5, 104 }, { 7, 116 } };

	(void)state;
	for (uint64_t missing = 4; missing < 8; missing++) {
		struct clog_head h = { CLOG_MAGIC, CLOG_OPEN, .token = 3, .last = { 3, 2 },
				       .committed = { 4, 100 } };

		log_end_close(&h, load_entry, &missing);
		assert_memory_equal(&h.committed, &ends[missing - 4], sizeof(h.committed));
		assert_true(h.phase == CLOG_CLOSED && h.previous.id == 3 && h.last.id == 0);
	}
}

static struct backup_record next_value(struct backup_reader *reader, const char *key)
{
	struct backup_record r;

	assert_int_equal(backup_next(reader, &r), 1);
	assert_true(r.kind == BACKUP_VALUE && r.key_bytes == strlen(key));
	assert_memory_equal(r.key, key, r.key_bytes);
	return r;
}

static struct cairn_bytes load_only_entry(void *record, struct clog_key key)
{
	const struct backup_record *r = record;

	if (key.token != 0x22 || key.number != 0)
		return (struct cairn_bytes) { 0 };
	return (struct cairn_bytes) { r->value, r->value_bytes };
}

/* The log has one record of 5 bytes, which its open head does not count yet. */
static void a_backup_of_0_5_0_with_an_open_log_is_readable(void **state)
{
	int fd = open(SOURCE_ROOT "/tests/upgrade/fixtures/0.5.0.backup", O_RDONLY | O_CLOEXEC);
	struct backup_reader reader = { 0 };
	const struct backup_head *head = &reader.head;
	struct backup_record r;
	struct clog_head log;

	(void)state;
	assert_int_equal(backup_open(&reader, fd), 0);
	assert_true(head->has_open_logs && head->base == 0 && head->begun_ms == 1800000000000);
	assert_true(head->cluster == 0xc0ffee && head->id == 11 && head->after == 10);
	r = next_value(&reader, "kept");
	assert_true(r.version == 3 && r.writer == 2 && r.expires_ms == 1800000060000);
	assert_int_equal(r.value_bytes, 5);
	assert_memory_equal(r.value, "value", 5);
	r = next_value(&reader, ".redis/log/l/head");
	assert_int_equal(r.value_bytes, sizeof(log));
	memcpy(&log, r.value, sizeof(log));
	assert_true(log.phase == CLOG_OPEN && log.committed.entry == 0);
	r = next_value(&reader, ".redis/log/l/e/22/0");
	log_end_close(&log, load_only_entry, &r);
	assert_true(log.committed.entry == 1 && log.committed.position == 5);
	assert_int_equal(backup_next(&reader, &r), 0);
	assert_true(reader.end.values == 3 && reader.end.ended_ms == 1800000001000);
	backup_reader_free(&reader);
	close(fd);
}

/* continuity_read() copies the stored value into the structure in the same way. */
static void a_recording_of_0_5_0_is_readable(void **state)
{
	static const uint64_t stored[] = { 0x11, 5, 7, 1800000000000, 0xabcd, 8, 0x22, 1, 40 };
	struct recording r;

	(void)state;
	assert_string_equal(RECORDING_KEY, ".redis/restore/cuts/recording");
	assert_true(RECORDING_UPLOADS == 0 && RECORDING_RESTARTS == 2);
	assert_int_equal(sizeof(r), sizeof(stored));
	memcpy(&r, stored, sizeof(r));
	assert_true(r.history == 0x11 && r.stored == 5 && r.current == 7);
	assert_true(r.current_ms == 1800000000000 && r.keys_crc == 0xabcd && r.wanted == 8);
	assert_true(r.owner == 0x22 && r.mode == RECORDING_YIELDS && r.heartbeats == 40);
	assert_true(recording_accepts(&r, &(struct recording_cut) { 0x11, 7, .to = 9 }));
}

/* The recorder and the writer of a backup assert these limits, so readers must check them. */
static void an_impossible_recording_is_invalid(void **state)
{
	(void)state;
	assert_true(recording_is_valid(&(struct recording) { 0 }));
	assert_true(recording_is_valid(&(struct recording) { INT64_MAX, 7, .current = 7 }));
	assert_false(recording_is_valid(&(struct recording) { 0x11, 8, .current = 7 }));
	assert_false(recording_is_valid(&(struct recording) { 1ull << 63, 5, .current = 7 }));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_standby_takes_over_before_a_newcomer),
		cmocka_unit_test(a_failing_owner_yields_only_to_a_working_standby),
		cmocka_unit_test(only_a_covering_cut_extends_the_chain),
		cmocka_unit_test(a_delta_of_0_5_0_is_readable),
		cmocka_unit_test(any_truncation_or_changed_byte_is_detected),
		cmocka_unit_test(a_log_ends_with_its_last_complete_group),
		cmocka_unit_test(a_backup_of_0_5_0_with_an_open_log_is_readable),
		cmocka_unit_test(a_recording_of_0_5_0_is_readable),
		cmocka_unit_test(an_impossible_recording_is_invalid),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
