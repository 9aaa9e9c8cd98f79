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

#define CASE(test) cmocka_unit_test_setup_teardown(test, log_rig_setup, log_rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_gradual_append_stays_within_the_buffer_and_delays_a_release),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
