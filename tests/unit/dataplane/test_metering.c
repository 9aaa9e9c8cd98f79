/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's counters and slow requests by user, with either engine. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/telemetry/usage.h"
#include "tests/unit/dataplane/worker_client.h"

static struct activity_slot slot;

static void start(bool is_raft)
{
	rig_engine = is_raft ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(3, 1);
	rig_engine = ENGINE_HERMES;
	memset(&slot, 0, sizeof(slot));
	rig.node[0].config.activity = &slot;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_start(n);
	rig_serve();
	rig_turn(100 * NSEC_PER_MSEC);
}

static struct activity_user *row_of(const char *name)
{
	for (uint32_t i = 0; i < slot.user_count; i++)
		if (strcmp(slot.user[i].name, name) == 0)
			return &slot.user[i];
	fail_msg("no row for %s", name);
	return NULL;
}

static void put(uint64_t session, uint64_t id, const char *key)
{
	struct wire_message m = message(WIRE_PUT, id, key, "value");

	expect_status(0, session, &m, STATUS_OK);
}

static void commands_are_counted_by_user(void **state)
{
	start(*state);
	const uint64_t application = open_session(0, 7, 1);
	const uint64_t gateway = open_with_role(0, 8, WIRE_ROLE_GATEWAY);
	const uint64_t hosted = open_with_role(0, 9, WIRE_ROLE_HOSTED);
	const struct activity_counts *count = &row_of(ACTIVITY_ANONYMOUS)->count;
	const uint64_t opened_bytes = count->bytes_out;
	const struct wire_message incr = { .type = WIRE_INCR,
					   .id = 2,
					   .key = (const uint8_t *)"key",
					   .key_bytes = 3,
					   .value = (const uint8_t[8]) { 1 },
					   .value_bytes = 8 };
	const struct wire_message reads[] = { message(WIRE_GET, 3, "key", ""),
					      message(WIRE_GET, 4, "absent", "") };

	put(application, 1, "key");
	assert_int_equal(count->bytes_in, WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES + 8);
	assert_int_equal(count->bytes_out - opened_bytes, WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES);
	expect_status(0, application, &incr, STATUS_NOT_A_NUMBER);
	ask(0, application, reads, ARRAY_LEN(reads));
	rig_turn(20 * NSEC_PER_MSEC);
	expect_get(0, application, "key", "value");
	put(gateway, 1, "a");
	put(hosted, 1, "b");
	assert_int_equal(count->commands, 5);
	assert_int_equal(count->errors, 1);
	assert_int_equal(latency_count(&count->latency), 5);
	assert_int_equal(count->slow, 0);
	assert_int_equal(row_of(USAGE_OWN)->count.commands, 2);
	assert_int_equal(slot.user_count, 2);
	rig_end();
}

static void a_guessed_session_is_not_counted(void **state)
{
	const struct wire_message get = message(WIRE_GET, 1, "key", "");

	(void)state;
	start(false);
	expect_status(0, open_session(0, 7, 1) ^ 1u << 20, &get, STATUS_NO_SESSION);
	assert_int_equal(row_of(ACTIVITY_ANONYMOUS)->count.commands, 0);
	rig_end();
}

/* Both users wait at the same time, and the application retransmits meanwhile. */
static void a_slow_request_is_recorded(void **state)
{
	const struct wire_message own = message(WIRE_PUT, 1, "own", "value");
	const struct wire_message slow = message(WIRE_PUT, 1, "order:7", "value");
	struct activity_record r;
	uint32_t seq;

	(void)state;
	start(false);
	const uint64_t application = open_session(0, 7, 1);
	const uint64_t gateway = open_with_role(0, 8, WIRE_ROLE_GATEWAY);
	struct activity_user *row = row_of(ACTIVITY_ANONYMOUS);

	rig.node[2].net.down = true;
	ask(0, gateway, &own, 1);
	for (uint32_t i = 0; i < 3; i++) {
		ask(0, application, &slow, 1);
		rig_turn(ACTIVITY_SLOW_NS / 2);
	}
	rig.node[2].net.down = false;
	rig_turn(NSEC_PER_SEC);
	assert_int_equal(row->count.commands, 1);
	assert_int_equal(row->count.slow, 1);
	assert_true(seqlock_read(&row->seq, row->slowest, &r, sizeof(r), &seq));
	assert_in_range(r.lasted_ns, 3 * ACTIVITY_SLOW_NS / 2, NSEC_PER_SEC);
	assert_string_equal(r.user, ACTIVITY_ANONYMOUS);
	assert_string_equal(r.command, "put");
	assert_int_equal(r.key_bytes, slow.key_bytes);
	assert_memory_equal(r.key, "order:7", slow.key_bytes + 1);
	assert_int_equal(ntohl(inet_addr(r.address)), rig_client.ip);
	assert_true(latency_mean_us(&row_of(USAGE_OWN)->count.latency) * NSEC_PER_USEC >
		    ACTIVITY_SLOW_NS);
	assert_int_equal(row_of(USAGE_OWN)->count.slow, 0);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(commands_are_counted_by_user),
		cmocka_unit_test_prestate(commands_are_counted_by_user, &rig),
		cmocka_unit_test(a_guessed_session_is_not_counted),
		cmocka_unit_test(a_slow_request_is_recorded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
