/* SPDX-License-Identifier: Apache-2.0 */
/* Replicated logs on whole workers. The first cases test the rules of docs/design/logs.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/crc.h"
#include "tests/unit/client/log_rig.h"

#define status(process) log_rig_status(process)

static const struct cairn_log_options pinning = { .create = 1, .pin_ns = 3000 * MS };
static const struct cairn_log_options nowhere = { .from = CAIRN_LOG_FROM_NOWHERE };

static void expect_records(struct process *p, const char *text)
{
	uint64_t synced = p->synced;

	clog_sync(p->log);
	AWAIT(p->synced > synced || clog_failure(p->log));
	assert_int_equal(status(p).stop, CAIRN_LOG_RUNNING);
	assert_string_equal(p->text, text);
}

/* Submits what the process has to do, and pauses it before any request is sent. */
static void pause_after_poll(struct process *p)
{
	clog_client_poll(p->client, rig.now_ns);
	p->paused = true;
}

static uint32_t append_large(struct process *p, uint32_t bytes)
{
	uint8_t *data = malloc(bytes);
	uint32_t crc;

	for (uint32_t i = 0; i < bytes; i++)
		data[i] = (uint8_t)(i + i / 253);
	crc = crc32c(data, bytes);
	assert_int_equal(clog_append(p->log, (struct cairn_bytes) { data, bytes }, NULL), CAIRN_OK);
	free(data);
	return crc;
}

/* ---- the rules ------------------------------------------------------------------------------- */

static void l1_a_fenced_writer_commits_and_confirms_nothing(void **state)
{
	uint64_t ticket;

	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->paused = true;
	log_rig_take_over(b);
	log_rig_append(a, "lost");
	ticket = clog_confirm(a->log);
	pause_after_poll(a);
	log_rig_run(10 * MS);
	a->paused = false;
	log_rig_expect_stop(a, CAIRN_LOG_FENCED);
	assert_int_equal(status(a).committed, 3);
	assert_true(status(a).confirmed < ticket);
}

/* The request for the head must start after the entry is stored, and not merely end after that. */
static void l1_an_earlier_read_of_the_head_commits_nothing(void **state)
{
	(void)state;
	log_rig_take_over(a);
	AWAIT(!status(a).trimming && !a->log->view.busy);
	clog_confirm(a->log);
	clog_client_poll(a->client, rig.now_ns);
	log_rig_append(a, "lost");
	a->loses = CLOG_KEY_ENTRY;
	a->paused = true;
	log_rig_run(5 * MS);
	log_rig_take_over(b);
	/* The response to the read is processed only after that to the entry. */
	struct op_list read = a->core->owner_done[CLIENT_OWNER_LOG];

	assert_int_not_equal(read.head, NONE);
	a->core->owner_done[CLIENT_OWNER_LOG] = (struct op_list) { NONE, NONE };
	a->loses = CLOG_KEY_OTHER;
	a->paused = false;
	AWAIT(a->log->writer.stored.entry == 1);
	a->core->owner_done[CLIENT_OWNER_LOG] = read;
	clog_client_poll(a->client, rig.now_ns);
	assert_int_equal(status(a).committed, 0);
	log_rig_expect_stop(a, CAIRN_LOG_FENCED);
}

static void l2_a_late_write_does_not_replace_the_entry_of_a_successor(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->paused = true;
	log_rig_take_over(b);
	log_rig_commit(b, "two");
	log_rig_append(a, "bad");
	pause_after_poll(a);
	log_rig_run(10 * MS);
	log_rig_follow(c);
	assert_string_equal(c->text, "one two ");
	log_rig_await_trim(b);
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 2);
}

static void l2_an_entry_with_an_unknown_outcome_is_repeated_unchanged(void **state)
{
	(void)state;
	log_rig_take_over(a);
	a->loses = CLOG_KEY_ENTRY;
	log_rig_append(a, "one");
	AWAIT(status(a).error != CAIRN_OK);
	log_rig_append(a, "two");
	assert_int_equal(status(a).committed, 0);
	a->loses = CLOG_KEY_OTHER;
	log_rig_commit(a, NULL);
	log_rig_follow(b);
	assert_string_equal(b->text, "one two ");
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 2);
}

static void l3_a_claimant_keeps_records_that_it_has_not_seen(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_follow(b);
	AWAIT(!b->log->view.busy && b->log->reader.round.count == 0 && status(b).caught_up &&
	      status(b).heartbeats == status(a).heartbeats);
	b->paused = true;
	log_rig_commit(a, "one");
	a->paused = true;
	clog_claim(b->log, 0);
	b->paused = false;
	log_rig_take_over(b);
	assert_string_equal(b->text, "one ");
}

static void l3_a_takeover_discards_an_incomplete_record(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->loses = CLOG_KEY_ENTRY;
	a->spared = 2;
	append_large(a, 30000);
	AWAIT(log_rig_keys(CLOG_KEY_ENTRY) == 3);
	log_rig_take_over(b);
	log_rig_commit(b, "two");
	log_rig_follow(c);
	assert_string_equal(c->text, "one two ");
	assert_int_equal(c->records, 2);
}

static void l4_a_follower_does_not_deliver_the_entry_of_a_fenced_writer(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_follow(c);
	AWAIT(!c->log->view.busy && c->log->reader.round.count == 0);
	a->paused = c->paused = true;
	log_rig_take_over(b);
	AWAIT(!status(b).trimming);
	log_rig_append(a, "bad");
	pause_after_poll(a);
	log_rig_run(10 * MS);
	c->loses = CLOG_KEY_HEAD;
	c->paused = false;
	log_rig_run(30 * MS);
	c->loses = CLOG_KEY_OTHER;
	log_rig_commit(b, "two");
	expect_records(c, "one two ");
}

static void l4_a_follower_waits_while_the_log_is_claimed(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_follow(b);
	a->paused = true;
	clog_claim(b->log, 0);
	AWAIT(b->log->view.head.phase == CLOG_CLAIMED && b->log->reader.round.barrier != 0);
	b->paused = true; /* it has found the end, but not recorded it */
	log_rig_append(a, "bad");
	pause_after_poll(a);
	log_rig_open(c, (struct cairn_log_options) { 0 }, CLOG_FOR_APPLICATION);
	log_rig_run(30 * MS);
	b->paused = false;
	AWAIT(status(b).role == CAIRN_LOG_WRITER);
	log_rig_commit(b, "two");
	expect_records(c, "one two ");
}

static void l5_a_follower_does_not_mistake_trimmed_entries_for_the_end(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_follow(b);
	AWAIT(!b->log->view.busy && b->log->reader.round.count == 0);
	b->paused = true;
	log_rig_commit(a, "one");
	log_rig_snapshot(a, 100);
	log_rig_await_trim(a);
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 0);
	clog_sync(b->log);
	b->paused = false;
	log_rig_expect_stop(b, CAIRN_LOG_TRIMMED);
	assert_int_equal(b->synced, 1);
}

static void l6_a_snapshot_waits_for_its_position_to_commit(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->loses = CLOG_KEY_ENTRY;
	log_rig_append(a, "lost");
	log_rig_upload(a, status(a).position, 0);
	assert_int_equal(clog_snapshot_publish(a->log), CAIRN_BUSY);
	log_rig_run(50 * MS);
	assert_int_equal(clog_snapshot_publish(a->log), CAIRN_BUSY);
	log_rig_take_over(b);
	assert_string_equal(b->text, "one ");
	assert_false(status(b).has_snapshot);
}

static void l6_trimming_stays_below_the_snapshot_which_only_advances(void **state)
{
	uint32_t crc;

	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_commit(a, "two");
	log_rig_commit(a, "three");
	log_rig_commit(a, "four");
	crc = log_rig_upload(a, 8, 1000); /* inside "three" */
	AWAIT(clog_snapshot_publish(a->log) == CAIRN_OK);
	assert_int_equal(clog_snapshot_begin(a->log, 3, 0), CAIRN_BAD_REQUEST);
	log_rig_await_trim(a);
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 2);
	log_rig_follow(b);
	assert_int_equal(b->snapshot_crc, crc);
	assert_string_equal(b->text, "ree four ");
}

static void l7_a_pin_keeps_the_snapshot_that_is_being_loaded(void **state)
{
	uint32_t crc;

	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	crc = log_rig_snapshot(a, 400000);
	log_rig_open(b, pinning, CLOG_FOR_APPLICATION);
	b->reading = false;
	AWAIT(b->log->reader.stage == STAGE_SNAPSHOT);
	log_rig_commit(a, "two");
	log_rig_snapshot(a, 10);
	log_rig_await_trim(a);
	b->reading = true;
	expect_records(b, "two ");
	assert_int_equal(b->snapshot_crc, crc);
	AWAIT(log_rig_keys(CLOG_KEY_CHUNK) == 1 && log_rig_keys(CLOG_KEY_ENTRY) == 0);
}

static void l7_a_reader_pins_before_it_chooses_its_snapshot(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_snapshot(a, 400000);
	log_rig_open(b, pinning, CLOG_FOR_APPLICATION);
	b->loses = CLOG_KEY_PIN;
	b->reading = false;
	AWAIT(status(b).known);
	log_rig_commit(a, "two");
	log_rig_snapshot(a, 10);
	log_rig_await_trim(a);
	b->loses = CLOG_KEY_OTHER;
	b->reading = true;
	expect_records(b, "");
	assert_int_equal(b->snapshot_bytes, 10);
}

static void l7_a_sweep_keeps_a_pin_that_precedes_the_log(void **state)
{
	(void)state;
	log_rig_open(b, pinning, CLOG_FOR_APPLICATION);
	AWAIT(b->synced && status(b).pinned);
	log_rig_run(5 * MS); /* for the other replicas */
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	log_rig_await_trim(c);
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	expect_records(b, "one ");
	b->paused = true;
	log_rig_commit(a, "two");
	log_rig_snapshot(a, 0);
	log_rig_await_trim(a);
	b->paused = false;
	expect_records(b, "one two ");
}

static void l8_a_log_stops_when_its_handle_moves_to_a_recovered_cluster(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	client_core_reset_identity(a->core, 7, false, rig.now_ns);
	clog_append(a->log, cairn_text("two"), NULL);
	log_rig_run(20 * MS);
	assert_int_equal(status(a).stop, CAIRN_LOG_REPLACED);
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 1);
}

/* ---- speed, in virtual time ------------------------------------------------------------------ */

static void small_records_share_entries(void **state)
{
	(void)state;
	log_rig_take_over(a);
	for (uint32_t i = 0; i < 20000; i++)
		log_rig_append(a, "0123456789");
	log_rig_commit(a, NULL);
	assert_in_range(log_rig_keys(CLOG_KEY_ENTRY), 30, 31);
	log_rig_follow(b);
	assert_int_equal(b->records, 20000);
}

static void an_idle_follower_is_woken_and_sends_few_requests(void **state)
{
	uint64_t sent, start_ns;

	(void)state;
	log_rig_take_over(a);
	log_rig_follow(b);
	log_rig_run(50 * MS);
	sent = client_core_counters(b->core)->requests_sent;
	log_rig_run(500 * MS);
	assert_in_range(client_core_counters(b->core)->requests_sent - sent, 1, 60);
	for (uint64_t i = 1; i <= 8; i++) {
		log_rig_run(13 * MS);
		start_ns = rig.now_ns;
		log_rig_append(a, "x");
		AWAIT(b->records == i);
		assert_in_range(rig.now_ns - start_ns, 0, 8 * MS);
	}
}

static void a_candidate_waits_for_silence_but_not_after_a_release(void **state)
{
	uint64_t start_ns;

	(void)state;
	log_rig_take_over(a);
	clog_set_note(a->log, cairn_text("note"));
	log_rig_follow(b);
	log_rig_follow(c);
	clog_claim(b->log, 300 * MS);
	clog_claim(c->log, 300 * MS);
	log_rig_run(700 * MS);
	assert_int_equal(status(a).role, CAIRN_LOG_WRITER);
	assert_memory_equal(status(b).note, "note", status(b).note_bytes + 1);
	log_rig_append(a, "one");
	start_ns = rig.now_ns;
	AWAIT(clog_release(a->log, "c") == CAIRN_OK);
	AWAIT(status(c).role == CAIRN_LOG_WRITER);
	assert_in_range(rig.now_ns - start_ns, 0, 15 * MS);
	a->record_bytes = 3; /* its own */
	log_rig_commit(c, "two");
	expect_records(a, "two ");
	c->paused = true;
	start_ns = rig.now_ns;
	AWAIT(status(b).role == CAIRN_LOG_WRITER);
	assert_in_range(rig.now_ns - start_ns, 200 * MS, 315 * MS);
	assert_string_equal(b->text, "one two ");
}

/* ---- sizes and space ------------------------------------------------------------------------- */

static void large_records_and_snapshots_fit_a_store_with_small_values(void **state)
{
	uint32_t record_crc, snapshot_crc;

	(void)state;
	log_rig_resize(120u << 10, 256);
	log_rig_take_over(a);
	assert_int_equal(a->log->claim.value_bytes, 4096);
	log_rig_commit(a, "one");
	snapshot_crc = log_rig_snapshot(a, 20000);
	record_crc = append_large(a, 20000);
	log_rig_commit(a, NULL);
	log_rig_follow(b);
	assert_int_equal(b->snapshot_crc, snapshot_crc);
	assert_int_equal(b->record_crc, record_crc);
}

static void a_snapshot_streams_through_a_smaller_buffer(void **state)
{
	uint32_t crc;

	(void)state;
	log_rig_take_over(a);
	crc = log_rig_snapshot(a, 1500001);
	log_rig_follow(b);
	assert_int_equal(b->snapshot_bytes, 1500001);
	assert_int_equal(b->snapshot_crc, crc);
}

static void chunks_outlast_a_short_timeout_of_the_handle(void **state)
{
	(void)state;
	a->core->config.timeout_ns = MS / 2;
	log_rig_take_over(a);
	log_rig_snapshot(a, CLOG_CHUNK_BYTES_MAX);
}

static void any_number_of_writers_can_follow_each_other(void **state)
{
	char expected[256] = "";

	(void)state;
	for (size_t i = 0; i < 40; i++) {
		const char record[] = { (char)('A' + i), '\0' };

		log_rig_open(
			a,
			(struct cairn_log_options) { .from = CAIRN_LOG_FROM_RECENT, .create = 1 },
			CLOG_FOR_APPLICATION);
		log_rig_take_over(a);
		log_rig_commit(a, record);
		snprintf(expected + 2 * i, 3, "%s ", record);
	}
	log_rig_follow(b);
	assert_string_equal(b->text, expected);
	log_rig_open(b,
		     (struct cairn_log_options) { .from = CAIRN_LOG_FROM_POSITION, .position = 7 },
		     CLOG_FOR_APPLICATION);
	expect_records(b, expected + 14);
}

static void claim_trim_and_delete_work_in_a_full_store(void **state)
{
	(void)state;
	log_rig_resize(4u << 20, 200);
	log_rig_take_over(a);
	append_large(a, 200000);
	log_rig_commit(a, NULL);
	log_rig_fill_store();
	append_large(a, 40000);
	AWAIT(status(a).error == CAIRN_NO_SPACE);
	log_rig_open(b, pinning, CLOG_FOR_APPLICATION);
	log_rig_take_over(b);
	assert_int_equal(b->records, 1);
	log_rig_upload(b, status(b).position, 1000);
	AWAIT(clog_snapshot_publish(b->log) != CAIRN_BUSY);
	assert_int_equal(clog_snapshot_publish(b->log), CAIRN_NO_SPACE);
	log_rig_append(b, "waits");
	log_rig_upload(b, 200000, 0);
	AWAIT(clog_snapshot_publish(b->log) == CAIRN_OK);
	log_rig_commit(b, NULL); /* in the space that the trimming has freed */
	log_rig_fill_store();
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	log_rig_expect_stop(b, CAIRN_LOG_REPLACED);
	AWAIT(log_rig_keys(CLOG_KEY_ENTRY) + log_rig_keys(CLOG_KEY_HEAD) == 0);
}

static void leave_an_untrimmed_log(void)
{
	log_rig_take_over(a);
	log_rig_open(b, pinning, CLOG_FOR_APPLICATION);
	AWAIT(status(b).pinned);
	b->paused = true; /* its pin keeps the writer from trimming */
	log_rig_commit(a, "one");
	log_rig_snapshot(a, 1);
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK && !status(a).trimming);
}

static void a_trim_needs_no_reserve(void **state)
{
	(void)state;
	log_rig_resize(4u << 20, 64); /* too small for a reserve of keys */
	leave_an_untrimmed_log();
	log_rig_fill_store();
	log_rig_run(50 * MS);
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_trim(c->log, CAIRN_LOG_IGNORE_PINS) == CAIRN_OK);
	assert_int_equal(status(c).error, CAIRN_OK);
	assert_int_equal(status(c).trimmed, 3);
}

static void a_trim_reports_no_space_while_the_head_is_refused(void **state)
{
	(void)state;
	leave_an_untrimmed_log();
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	c->head_lacks_space = true;
	assert_int_equal(clog_trim(c->log, CAIRN_LOG_IGNORE_PINS), CAIRN_BUSY);
	AWAIT(c->log->trim.sweep);
	assert_int_equal(status(c).error, CAIRN_OK); /* the first sweep may free the space */
	AWAIT(status(c).error == CAIRN_NO_SPACE);
	/* cairnctl gives up only if the error persists. */
	for (uint64_t end_ns = rig.now_ns + 100 * MS; rig.now_ns < end_ns; log_rig_turn())
		assert_int_equal(status(c).error, CAIRN_NO_SPACE);
	c->head_lacks_space = false;
	AWAIT(clog_trim(c->log, CAIRN_LOG_IGNORE_PINS) == CAIRN_OK);
	assert_int_equal(status(c).error, CAIRN_OK);
	assert_int_equal(status(c).trimmed, 3);
}

/* ---- leaks ----------------------------------------------------------------------------------- */

static void abandoned_snapshots_are_deleted(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_upload(a, 3, 2 * CLOG_CHUNK_BYTES_MAX);
	AWAIT(log_rig_keys(CLOG_KEY_CHUNK) == 2);
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	log_rig_await_trim(c);
	log_rig_await_trim(a);
	assert_int_equal(log_rig_keys(CLOG_KEY_CHUNK), 2); /* it is still being written */
	clog_snapshot_abort(a->log);
	AWAIT(log_rig_keys(CLOG_KEY_CHUNK) == 0);
	log_rig_upload(a, 3, 2 * CLOG_CHUNK_BYTES_MAX);
	AWAIT(log_rig_keys(CLOG_KEY_CHUNK) == 2);
	a->paused = true;
	log_rig_take_over(b);
	AWAIT(log_rig_keys(CLOG_KEY_CHUNK) == 0);
}

static void the_next_writer_finishes_an_interrupted_trim(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->loses = CLOG_KEY_ENTRY;
	log_rig_snapshot(a, 10);
	AWAIT(status(a).trimmed == 3);
	a->paused = true;
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY), 1);
	log_rig_take_over(b);
	AWAIT(log_rig_keys(CLOG_KEY_ENTRY) == 0);
}

static void a_writer_deletes_what_it_wrote_after_the_deletion(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_follow(b);
	a->paused = true;
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	log_rig_expect_stop(b, CAIRN_LOG_REPLACED);
	log_rig_append(a, "late");
	pause_after_poll(a);
	AWAIT(log_rig_keys(CLOG_KEY_ENTRY) == 1);
	a->paused = false;
	log_rig_expect_stop(a, CAIRN_LOG_REPLACED);
	clog_close(a->log);
	a->log = NULL;
	AWAIT(log_rig_keys(CLOG_KEY_ENTRY) == 0);
}

static void a_paused_deletion_spares_a_log_that_was_created_again(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	a->paused = true;
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(c->log) == CAIRN_BUSY && c->log->trim.sweep && !c->log->view.busy);
	c->paused = true;
	log_rig_take_over(b);
	log_rig_commit(b, "new");
	log_rig_run(5 * MS);
	c->loses = CLOG_KEY_HEAD; /* it lists the new keys while it knows only the old head */
	c->paused = false;
	log_rig_run(30 * MS);
	c->loses = CLOG_KEY_OTHER;
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	log_rig_follow(c);
	assert_string_equal(c->text, "new ");
}

static void l9_a_pending_deletion_spares_a_later_log(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(status(c).exists && !c->log->view.busy);
	c->paused = true;
	log_rig_open(a, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(a->log) == CAIRN_OK);
	log_rig_take_over(b);
	log_rig_commit(b, "new");
	clog_barrier(c->log); /* the new head arrives before the deletion's own read */
	pause_after_poll(c);
	assert_int_equal(clog_delete(c->log), CAIRN_BUSY);
	c->paused = false;
	AWAIT(clog_delete(c->log) == CAIRN_CONFLICT);
	log_rig_follow(c);
	assert_string_equal(c->text, "new ");
}

static void a_pin_expires_or_is_ignored(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_open(b, (struct cairn_log_options) { .pin_ns = 300 * MS }, CLOG_FOR_APPLICATION);
	log_rig_open(c, pinning, CLOG_FOR_APPLICATION);
	AWAIT(b->synced && c->synced);
	b->paused = true;
	log_rig_commit(a, "one");
	log_rig_snapshot(a, 0);
	log_rig_await_trim(a);
	assert_int_equal(status(a).trimmed, 0);
	AWAIT(status(a).trimmed == 3);
	c->paused = true;
	log_rig_commit(a, "two");
	log_rig_snapshot(a, 0);
	log_rig_await_trim(a);
	assert_int_equal(status(a).trimmed, 3);
	AWAIT(clog_trim(a->log, CAIRN_LOG_IGNORE_PINS) == CAIRN_OK);
	assert_int_equal(status(a).trimmed, 6);
	clog_close(c->log);
	c->log = NULL;
	c->paused = false;
	log_rig_run(10 * MS);
	assert_int_equal(log_rig_keys(CLOG_KEY_PIN), 0);
}

/* ---- other states ---------------------------------------------------------------------------- */

static void a_reset_stops_followers_and_a_foreign_claim_fails(void **state)
{
	size_t bytes;

	(void)state;
	log_rig_take_over(a);
	log_rig_follow(b);
	assert_int_equal(clog_snapshot_begin(a->log, 0, CAIRN_LOG_RESET), CAIRN_OK);
	assert_int_equal(clog_snapshot_write(a->log, cairn_text("state"), &bytes), CAIRN_OK);
	AWAIT(clog_snapshot_publish(a->log) == CAIRN_OK);
	log_rig_expect_stop(b, CAIRN_LOG_REPLACED);
	log_rig_open(b, (struct cairn_log_options) { .application = "other" },
		     CLOG_FOR_APPLICATION);
	clog_claim(b->log, 0);
	log_rig_expect_stop(b, CAIRN_LOG_FOREIGN);
	log_rig_commit(a, "one");
}

static void a_backup_covers_committed_records_although_the_claimant_has_died(void **state)
{
	(void)state;
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_snapshot(a, 10);
	log_rig_follow(b);
	log_rig_commit(a, "two");
	a->paused = true;
	clog_claim(b->log, 0);
	AWAIT(status(b).role == CAIRN_LOG_CLAIMANT);
	b->paused = true;
	log_rig_open(c, (struct cairn_log_options) { .from = CAIRN_LOG_FROM_RECENT },
		     CLOG_FOR_BACKUP);
	AWAIT(c->synced);
	assert_int_equal(clog_range(c->log)->head.committed.position, 6);
	assert_int_equal(clog_range_keys(clog_range(c->log)), 2);
}

/* Releases from 0.3.0 on must read these keys and this head. */
static void the_stored_format_is_stable(void **state)
{
	static const uint64_t words[] = { 0x31676f6c6e726163,
					  3,
					  0x11,
					  2,
					  0x22,
					  9,
					  0x22,
					  5,
					  0x21,
					  0,
					  7,
					  700,
					  3,
					  300,
					  0x21,
					  1,
					  410,
					  70000,
					  65536,
					  4,
					  400,
					  0 };
	uint8_t value[432] = { [176] = 'w', [240] = 'x' }, text[CLOG_KEY_BYTES];
	char name[CLOG_NAME_BYTES];
	struct clog_head h;
	struct clog_key key;

	(void)state;
	memcpy(value, words, sizeof(words));
	assert_true(clog_head_parse(value, sizeof(value), &h));
	assert_true(h.phase == CLOG_OPEN && h.last.first == 5 && h.previous.id == 0x21 &&
		    h.committed.position == 700 && h.trimmed.entry == 3 &&
		    h.snapshot.place.entry == 4 && h.writer[0] == 'w' && h.application[0] == 'x');
	assert_memory_equal(text, ".redis/log/l/s/19a/21/1/1",
			    clog_key_write("l", clog_chunk_key(&h.snapshot, 1), text));
	assert_true(clog_key_parse(cairn_text(".redis/log/a.b/e/22/f"), name, &key));
	assert_true(key.kind == CLOG_KEY_ENTRY && key.token == 0x22 && key.number == 15);
	assert_true(clog_key_parse(cairn_text(".redis/log/a.b/e/22/0f"), name, &key));
	assert_int_equal(key.kind, CLOG_KEY_OTHER);
	assert_false(clog_key_parse(cairn_text(".redis/log/a b/head"), name, &key));
	assert_false(clog_head_parse(value, sizeof(value) - 1, &h));
	store_u64(value + offsetof(struct clog_head, snapshot.chunk_bytes), 0);
	assert_false(clog_head_parse(value, sizeof(value), &h));
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, log_rig_setup, log_rig_teardown)

/* With --sample, only the Hermes engine runs. */
int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		CASE(l1_a_fenced_writer_commits_and_confirms_nothing),
		CASE(l1_an_earlier_read_of_the_head_commits_nothing),
		CASE(l2_a_late_write_does_not_replace_the_entry_of_a_successor),
		CASE(l2_an_entry_with_an_unknown_outcome_is_repeated_unchanged),
		CASE(l3_a_claimant_keeps_records_that_it_has_not_seen),
		CASE(l3_a_takeover_discards_an_incomplete_record),
		CASE(l4_a_follower_does_not_deliver_the_entry_of_a_fenced_writer),
		CASE(l4_a_follower_waits_while_the_log_is_claimed),
		CASE(l5_a_follower_does_not_mistake_trimmed_entries_for_the_end),
		CASE(l6_a_snapshot_waits_for_its_position_to_commit),
		CASE(l6_trimming_stays_below_the_snapshot_which_only_advances),
		CASE(l7_a_pin_keeps_the_snapshot_that_is_being_loaded),
		CASE(l7_a_reader_pins_before_it_chooses_its_snapshot),
		CASE(l7_a_sweep_keeps_a_pin_that_precedes_the_log),
		CASE(l8_a_log_stops_when_its_handle_moves_to_a_recovered_cluster),
		CASE(small_records_share_entries),
		CASE(an_idle_follower_is_woken_and_sends_few_requests),
		CASE(a_candidate_waits_for_silence_but_not_after_a_release),
		CASE(large_records_and_snapshots_fit_a_store_with_small_values),
		CASE(a_snapshot_streams_through_a_smaller_buffer),
		CASE(chunks_outlast_a_short_timeout_of_the_handle),
		CASE(any_number_of_writers_can_follow_each_other),
		CASE(claim_trim_and_delete_work_in_a_full_store),
		CASE(a_trim_needs_no_reserve),
		CASE(a_trim_reports_no_space_while_the_head_is_refused),
		CASE(abandoned_snapshots_are_deleted),
		CASE(the_next_writer_finishes_an_interrupted_trim),
		CASE(a_writer_deletes_what_it_wrote_after_the_deletion),
		CASE(a_paused_deletion_spares_a_log_that_was_created_again),
		CASE(l9_a_pending_deletion_spares_a_later_log),
		CASE(a_pin_expires_or_is_ignored),
		CASE(a_reset_stops_followers_and_a_foreign_claim_fails),
		CASE(a_backup_covers_committed_records_although_the_claimant_has_died),
		cmocka_unit_test(the_stored_format_is_stable),
	};
	bool is_sample = argc == 2 && strcmp(argv[1], "--sample") == 0;
	int failed = 0;

	for (rig_engine = ENGINE_HERMES; rig_engine <= (is_sample ? ENGINE_HERMES : ENGINE_RAFT);
	     rig_engine++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed;
}
