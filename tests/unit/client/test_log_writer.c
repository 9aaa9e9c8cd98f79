/* SPDX-License-Identifier: Apache-2.0 */
/* What a log offers only to Cairn's own writers (dataplane/client/handle/direct_log.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/crc.h"
#include "tests/unit/client/log_rig.h"

#define status(process) log_rig_status(process)

static void a_gradual_append_stays_within_the_buffer_and_delays_a_release(void **state)
{
	static uint8_t data[300001];
	const struct cairn_bytes record = { data, sizeof(data) };
	const uint32_t buffer_bytes = 3 * CLOG_ENTRY_BYTES_MAX;

	(void)state;
	for (uint32_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i + i / 253);
	log_rig_open(a, (struct cairn_log_options) { .create = 1, .buffer_bytes = buffer_bytes },
		     CLOG_FOR_APPLICATION);
	log_rig_take_over(a);
	assert_int_equal(clog_append_gradually(a->log, record), CAIRN_BUSY);
	assert_int_equal(a->log->writer.buffered_bytes, buffer_bytes);
	assert_int_equal(clog_release(a->log, NULL), CAIRN_BUSY);
	log_rig_run(300 * MS);
	assert_int_equal(status(a).role, CAIRN_LOG_WRITER);
	assert_int_equal(status(a).committed, 0);
	AWAIT(clog_append_gradually(a->log, record) == CAIRN_OK);
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK);
	log_rig_follow(b);
	assert_int_equal(b->records, 1);
	assert_int_equal(b->record_crc, crc32c(data, sizeof(data)));
}

#define LEASE_MS 750u

static const struct cairn_log_options nowhere = { .from = CAIRN_LOG_FROM_NOWHERE };

static bool is_leased(const struct process *p)
{
	return clog_is_leased(p->log, rig.now_ns);
}

static void start_leased_writer(void)
{
	log_rig_follow(a);
	clog_set_lease(a->log, LEASE_MS);
	log_rig_take_over(a);
	log_rig_commit(a, "one");
	log_rig_run(2 * MS * LEASE_MS);
	assert_true(is_leased(a));
}

static void l11_a_lease_counts_from_the_sending_of_a_heartbeat(void **state)
{
	(void)state;
	start_leased_writer();
	uint64_t heartbeats = a->log->view.sent.heartbeats;

	AWAIT(a->log->view.sent.heartbeats != heartbeats);
	assert_true(a->log->view.busy);
	a->paused = true;
	log_rig_run(LEASE_MS * MS);
	clog_client_poll(a->client, rig.now_ns);
	assert_int_equal(a->log->view.head.heartbeats, heartbeats + 1);
	assert_false(is_leased(a));
}

static void l11_immediate_claims_wait_for_the_lease(void **state)
{
	(void)state;
	start_leased_writer();
	a->paused = true;
	log_rig_follow(b);
	clog_claim(b->log, 0);
	AWAIT(status(b).role >= CAIRN_LOG_CLAIMANT);
	log_rig_take_over(c);
	assert_false(is_leased(a));
}

static void l11_a_deletion_waits_for_the_lease(void **state)
{
	(void)state;
	start_leased_writer();
	a->paused = true;
	log_rig_open(b, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(b->log) == CAIRN_OK);
	assert_false(is_leased(a));
}

/* Process b is killed directly after it has changed the head. */
static void interrupt_deletion(void)
{
	start_leased_writer();
	a->paused = true;
	log_rig_open(b, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(b->log) == CAIRN_BUSY && status(b).known && !status(b).has_writer);
	b->paused = true;
	assert_true(is_leased(a));
}

static void l11_an_interrupted_deletion_admits_no_writer_during_the_lease(void **state)
{
	(void)state;
	interrupt_deletion();
	log_rig_open(c, (struct cairn_log_options) { .create = 1 }, CLOG_FOR_APPLICATION);
	clog_claim(c->log, 0);
	AWAIT(status(c).role == CAIRN_LOG_WRITER || !is_leased(a));
	assert_false(is_leased(a));
}

static void l11_a_repeated_deletion_waits_for_the_lease(void **state)
{
	(void)state;
	interrupt_deletion();
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	assert_false(is_leased(a));
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY) + log_rig_keys(CLOG_KEY_HEAD), 0);
}

static void concurrent_deletions_stop_a_writer_that_renews_its_lease(void **state)
{
	(void)state;
	start_leased_writer();
	log_rig_open(b, nowhere, CLOG_FOR_APPLICATION);
	log_rig_open(c, nowhere, CLOG_FOR_APPLICATION);
	AWAIT(status(b).known && status(c).known);
	assert_int_equal(clog_delete(c->log), CAIRN_BUSY);
	AWAIT(clog_delete(b->log) == CAIRN_OK);
	AWAIT(clog_delete(c->log) == CAIRN_OK);
	assert_int_equal(status(a).stop, CAIRN_LOG_REPLACED);
	assert_int_equal(log_rig_keys(CLOG_KEY_ENTRY) + log_rig_keys(CLOG_KEY_HEAD), 0);
}

static void l11_a_candidate_waits_after_a_restore_by_release_0_3_0(void **state)
{
	const struct cairn_log_options hosted = { .name = "hosted.l", .create = 1 };
	const struct clog_key head_key = { .kind = CLOG_KEY_HEAD };
	struct clog_head head = { CLOG_MAGIC, CLOG_CLOSED, .history = 1 };
	uint8_t key[CLOG_KEY_BYTES];
	struct client_op put = { .type = WIRE_PUT, .key = key };

	(void)state;
	log_rig_open(a, hosted, CLOG_FOR_APPLICATION);
	clog_set_lease(a->log, CLOG_HOSTED_LEASE_MS);
	log_rig_take_over(a);
	AWAIT(is_leased(a));
	a->paused = true;
	put.key_bytes = clog_key_write(hosted.name, head_key, key);
	clog_set_value(&put, &head, sizeof(head));
	assert_int_equal(log_rig_call(put), STATUS_OK);
	log_rig_open(b, hosted, CLOG_FOR_APPLICATION);
	log_rig_take_over(b);
	assert_false(is_leased(a));
}

static void a_writer_starts_a_lease_during_its_term(void **state)
{
	(void)state;
	log_rig_take_over(a);
	clog_set_lease(a->log, LEASE_MS);
	assert_false(is_leased(a));
	AWAIT(is_leased(a));
	a->paused = true;
	log_rig_take_over(b);
	assert_false(is_leased(a));
}

static void l11_a_repair_passes_the_lease_on(void **state)
{
	(void)state;
	start_leased_writer();
	a->paused = true;
	log_rig_lose_entry(a->log->claim.token, 0);
	log_rig_open(b, (struct cairn_log_options) { 0 }, CLOG_FOR_REPAIR);
	AWAIT(clog_is_repaired(b->log));
	log_rig_take_over(c);
	assert_false(is_leased(a));
}

static void l11_a_release_ends_the_lease_and_delays_no_successor(void **state)
{
	(void)state;
	start_leased_writer();
	log_rig_follow(b);
	uint64_t began_ns = rig.now_ns;

	assert_int_equal(clog_release(a->log, NULL), CAIRN_BUSY);
	assert_false(is_leased(a));
	AWAIT(clog_release(a->log, NULL) == CAIRN_OK);
	log_rig_take_over(b);
	assert_true(rig.now_ns - began_ns < 100 * MS);
}

static void a_lease_does_not_delay_a_takeover_by_timeout(void **state)
{
	(void)state;
	start_leased_writer();
	log_rig_follow(b);
	clog_claim(b->log, 1000 * MS);
	a->paused = true;
	uint64_t began_ns = rig.now_ns;

	AWAIT(status(b).role == CAIRN_LOG_WRITER);
	assert_true(rig.now_ns - began_ns < 1100 * MS);
}

static void suspend_writer(void)
{
	start_leased_writer();
	clog_suspend(a->log, true);
	log_rig_run(200 * MS);
}

static void a_suspended_writer_records_only_changes_and_loses_its_lease(void **state)
{
	(void)state;
	suspend_writer();
	uint64_t heartbeats = status(a).heartbeats;

	log_rig_run(2 * MS * LEASE_MS);
	assert_int_equal(status(a).heartbeats, heartbeats);
	assert_false(is_leased(a));
	log_rig_commit(a, "two");
	log_rig_run(2 * MS * LEASE_MS);
	assert_int_equal(status(a).heartbeats, heartbeats + 1);
	assert_int_equal(a->log->view.head.committed.position, status(a).committed);
	clog_suspend(a->log, false);
	log_rig_run(50 * MS);
	assert_true(is_leased(a));
}

static void other_signs_of_life_postpone_a_claim_that_still_fences(void **state)
{
	(void)state;
	suspend_writer();
	log_rig_follow(b);
	clog_claim(b->log, 1000 * MS);
	for (uint32_t i = 0; i < 30; i++) {
		log_rig_run(100 * MS);
		clog_heard(b->log, rig.now_ns);
	}
	assert_int_equal(status(b).role, CAIRN_LOG_CANDIDATE);
	uint64_t began_ns = rig.now_ns;

	a->paused = true;
	AWAIT(status(b).role == CAIRN_LOG_WRITER);
	assert_in_range(rig.now_ns - began_ns, 1000 * MS, 1100 * MS);
	assert_false(is_leased(a));
	uint64_t ticket = clog_confirm(a->log);

	a->paused = false;
	AWAIT(status(a).stop == CAIRN_LOG_FENCED);
	assert_true(status(a).confirmed < ticket);
}

static void a_suspended_reader_drops_its_pin_until_it_resumes(void **state)
{
	(void)state;
	suspend_writer();
	log_rig_open(b, (struct cairn_log_options) { .pin_ns = 3000 * MS }, CLOG_FOR_APPLICATION);
	AWAIT(status(b).pinned);
	clog_suspend(b->log, true);
	log_rig_run(50 * MS);
	assert_false(status(b).pinned);
	clog_suspend(b->log, false);
	log_rig_run(50 * MS);
	assert_true(status(b).pinned);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, log_rig_setup, log_rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_gradual_append_stays_within_the_buffer_and_delays_a_release),
		CASE(l11_a_lease_counts_from_the_sending_of_a_heartbeat),
		CASE(l11_immediate_claims_wait_for_the_lease),
		CASE(l11_a_deletion_waits_for_the_lease),
		CASE(l11_an_interrupted_deletion_admits_no_writer_during_the_lease),
		CASE(l11_a_repeated_deletion_waits_for_the_lease),
		CASE(concurrent_deletions_stop_a_writer_that_renews_its_lease),
		CASE(l11_a_candidate_waits_after_a_restore_by_release_0_3_0),
		CASE(a_writer_starts_a_lease_during_its_term),
		CASE(l11_a_repair_passes_the_lease_on),
		CASE(l11_a_release_ends_the_lease_and_delays_no_successor),
		CASE(a_lease_does_not_delay_a_takeover_by_timeout),
		CASE(a_suspended_writer_records_only_changes_and_loses_its_lease),
		CASE(other_signs_of_life_postpone_a_claim_that_still_fences),
		CASE(a_suspended_reader_drops_its_pin_until_it_resumes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
