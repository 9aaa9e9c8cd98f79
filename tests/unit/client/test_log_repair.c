/* SPDX-License-Identifier: Apache-2.0 */
/* The repair of a replicated log that has lost entries (rule L10 of docs/design/logs.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/kv/log/log_segments.h"
#include "tests/unit/client/log_rig.h"

#define status(process) log_rig_status(process)

static const struct cairn_log_options nowhere = { .from = CAIRN_LOG_FROM_NOWHERE };

static void a_missing_entry_is_reported_and_can_be_cut_off(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_commit(a, "two");
	log_rig_commit(a, "three");
	const uint64_t token = a->log->claim.token;

	clog_set_note(a->log, cairn_text("note"));
	AWAIT(status(a).note_bytes == 4);
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK);
	log_rig_lose_entry(token, 1);
	log_rig_open(b, (struct cairn_log_options) { 0 }, CLOG_FOR_APPLICATION);
	log_rig_expect_stop(b, CAIRN_LOG_DAMAGED);
	log_rig_open(b, (struct cairn_log_options) { 0 }, CLOG_FOR_REPAIR);
	log_rig_expect_stop(b, CAIRN_LOG_REPLACED);
	assert_true(clog_is_repaired(b->log));
	assert_int_equal(b->log->view.head.note_bytes, 4);
	assert_memory_equal(b->log->view.head.note, "note", 4);
	log_rig_expect_stop(a, CAIRN_LOG_REPLACED);
	log_rig_take_over(c);
	log_rig_commit(c, "four");
	log_rig_follow(a);
	assert_string_equal(a->text, "one four ");
}

/* Commits the text as a new writer, which stays active. Returns its token. */
static uint64_t new_writer(const char *text)
{
	log_rig_follow(a);
	log_rig_take_over(a);
	log_rig_commit(a, text);
	return a->log->claim.token;
}

/* Adds two writers, and loses the link from the first of them to the earlier ones. */
static void lose_next_link(void)
{
	uint64_t token = new_writer("lost"), number = a->log->view.head.last.first;

	new_writer("end");
	log_rig_await_trim(a);
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK);
	log_rig_lose_entry(token, number);
}

/* Stores the record "bad" as a fenced writer would. */
static void write_late(uint64_t token, struct clog_place place, const struct clog_segment *link)
{
	const struct clog_key entry = { CLOG_KEY_ENTRY, .token = token, .number = place.entry };
	uint8_t key[CLOG_KEY_BYTES], value[64] = { 0 };
	uint32_t bytes = sizeof(struct clog_part) + (link ? sizeof(*link) : 0);
	const struct client_op op = { .type = WIRE_PUT,
				      .key = key,
				      .key_bytes = clog_key_write(LOG_NAME, entry, key),
				      .value = value,
				      .value_bytes = bytes + CLOG_LENGTH_BYTES + 3 };

	store_u64(value, place.position);
	if (link)
		memcpy(value + sizeof(struct clog_part), link, sizeof(*link));
	store_u32(value + bytes, 3);
	memcpy(value + bytes + CLOG_LENGTH_BYTES, "bad", 4);
	assert_int_equal(log_rig_call(op), STATUS_OK);
}

/* Repairs the log like cairnctl, appends "new" and lets c read it. */
static void repair_and_read(void)
{
	struct log_segments segments = { a->log->view.head.snapshot, .read = log_rig_read };
	struct clog_key keys[16];

	log_rig_run(5 * MS); /* for the other replicas */
	uint32_t count = log_rig_list(CLOG_KEY_ENTRY, keys, ARRAY_LEN(keys));

	assert_true(count <= ARRAY_LEN(keys));
	for (uint32_t i = 0; i < count; i++)
		assert_true(log_segments_add(&segments, keys[i]));
	assert_true(log_segments_find(&segments));
	log_rig_open(b, (struct cairn_log_options) { 0 }, CLOG_FOR_REPAIR);
	clog_assume_segments(b->log, segments.found, segments.count);
	log_rig_expect_stop(b, CAIRN_LOG_REPLACED);
	assert_true(clog_is_repaired(b->log));
	log_rig_open(b, nowhere, CLOG_FOR_APPLICATION);
	log_segments_free(&segments);
	new_writer("new");
	log_rig_follow(c);
}

static void a_repair_keeps_the_writers_before_the_first_missing_link(void **state)
{
	(void)state;
	uint64_t first = new_writer("one");

	new_writer("two");
	uint64_t third = new_writer("three");

	new_writer("four");
	lose_next_link();
	log_rig_lose_entry(third, 2);
	repair_and_read();
	assert_string_equal(c->text, "one two new ");
	lose_next_link();
	log_rig_lose_entry(first, 0);
	repair_and_read();
	assert_string_equal(c->text, "new ");
}

static void l10_a_repair_keeps_no_entry_that_has_a_rival(void **state)
{
	(void)state;
	const struct clog_segment first = { new_writer("one"), 0 };
	const struct clog_segment second = { new_writer("two"), 1 };

	new_writer("six");
	lose_next_link();
	/* The links refute the first two, but nothing proves which writer followed the second. */
	write_late(first.id, (struct clog_place) { 1, 3 }, NULL);
	write_late(1ull << 63, (struct clog_place) { 1, 3 }, &first);
	write_late(UINT64_MAX, (struct clog_place) { 2, 6 }, &second);
	repair_and_read();
	assert_string_equal(c->text, "one two new ");
}

static void l10_a_repair_ends_a_segment_where_a_later_one_started(void **state)
{
	(void)state;
	uint64_t first = new_writer("one"), second = new_writer("two");

	log_rig_commit(a, "six");
	lose_next_link();
	log_rig_lose_entry(second, 1);
	write_late(first, (struct clog_place) { 1, 3 }, NULL);
	repair_and_read();
	assert_string_equal(c->text, "one new ");
}

static void l10_a_repair_continues_a_snapshot_only_with_its_own_history(void **state)
{
	(void)state;
	uint64_t first = new_writer("one"), second = new_writer("two");

	log_rig_snapshot(a, 10);
	log_rig_commit(a, "six");
	lose_next_link();
	log_rig_lose_entry(second, 2);
	write_late(first, (struct clog_place) { 2, 6 }, NULL);
	repair_and_read();
	assert_string_equal(c->text, "new ");
}

/* The fenced writer started at the same entry as the one whose record the snapshot divides. */
static void l10_a_repair_does_not_complete_a_record_with_that_of_a_rival(void **state)
{
	(void)state;
	const struct clog_segment first = { new_writer("one"), 0 };
	uint64_t second = new_writer("twosix");

	log_rig_upload(a, 4, 10);
	AWAIT(clog_snapshot_publish(a->log) == CAIRN_OK);
	lose_next_link();
	log_rig_lose_entry(second, 1);
	write_late(1ull << 63, (struct clog_place) { 1, 3 }, &first);
	repair_and_read();
	assert_int_equal(c->start.position, 4);
	assert_string_equal(c->text, "new ");
}

/* The segment's first entry is trimmed, and the next starts like a link and a shorter record. */
static void a_repair_does_not_mistake_a_record_for_a_link(void **state)
{
	static uint8_t record[2 * CLOG_ENTRY_BYTES_MAX] = { [3] = 0x80 };

	(void)state;
	for (uint32_t bytes = 100; bytes <= sizeof(record); bytes += sizeof(record) - 100) {
		new_writer("one");
		log_rig_snapshot(a, 10);
		store_u32(record + 12, bytes - 16);
		assert_int_equal(clog_append(a->log, (struct cairn_bytes) { record, bytes }, NULL),
				 CAIRN_OK);
		log_rig_commit(a, NULL);
		lose_next_link();
		repair_and_read();
		assert_int_equal(c->record_bytes, bytes + 3);
	}
}

static void a_repair_keeps_a_snapshot_that_ends_inside_the_lost_entry(void **state)
{
	(void)state;
	uint64_t token = new_writer("onetwo");

	log_rig_upload(a, 3, 10);
	AWAIT(clog_snapshot_publish(a->log) == CAIRN_OK);
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK);
	log_rig_lose_entry(token, 0);
	repair_and_read();
	assert_int_equal(c->start.position, 3);
	assert_int_equal(c->snapshot_bytes, 10);
	assert_string_equal(c->text, "new ");
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, log_rig_setup, log_rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_missing_entry_is_reported_and_can_be_cut_off),
		CASE(a_repair_keeps_the_writers_before_the_first_missing_link),
		CASE(l10_a_repair_keeps_no_entry_that_has_a_rival),
		CASE(l10_a_repair_ends_a_segment_where_a_later_one_started),
		CASE(l10_a_repair_continues_a_snapshot_only_with_its_own_history),
		CASE(l10_a_repair_does_not_complete_a_record_with_that_of_a_rival),
		CASE(a_repair_does_not_mistake_a_record_for_a_link),
		CASE(a_repair_keeps_a_snapshot_that_ends_inside_the_lost_entry),
	};
	int failed = 0;

	for (rig_engine = ENGINE_HERMES; rig_engine <= ENGINE_RAFT; rig_engine++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed;
}
