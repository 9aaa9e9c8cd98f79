/* SPDX-License-Identifier: Apache-2.0 */
/* Where operations start (dataplane/client/core/route.c), against servers that the test plays. */
#include "tests/unit/client/client_rig.h"

#include <stdlib.h>

#define FAILOVER (7 * RETRANSMIT)

static int setup(void **state)
{
	struct rig *r = malloc(sizeof(*r));

	rig_make(r, 64, 1, FAILOVER);
	r->any = true;
	*state = r;
	return 0;
}

/* Runs one operation, and returns the server that received it. */
static uint8_t run(struct rig *r, enum wire_type type)
{
	uint8_t server;

	assert_int_equal(submit(r, type, "k", 1), STATUS_OK);
	assert_true(next_request(r, RETRANSMIT));
	server = r->server;
	say(r, server, r->seen[0].id, STATUS_OK);
	expect(r, 1, STATUS_OK);
	assert_false(next_request(r, 0));
	return server;
}

static void follow(struct rig *r, uint8_t server)
{
	r->leader_hint = r->node[server] + 1;
	run(r, WIRE_GET); /* brings the hint */
	run(r, WIRE_GET); /* opens the session */
	assert_int_equal(run(r, WIRE_GET), server);
}

/* Returns how long it takes until the request in flight at `server` is sent to another one. */
static uint64_t time_to_leave(struct rig *r, uint8_t server)
{
	uint64_t start_ns = r->now_ns;

	do
		assert_true(next_request(r, TIMEOUT));
	while (r->server == server);
	return r->now_ns - start_ns;
}

static void requests_follow_the_leader(void **state)
{
	struct rig *r = *state;

	follow(r, 2);
	assert_int_equal(run(r, WIRE_PUT), 2);
	r->begin = CLIENT_SPREAD;
	assert_int_equal(run(r, WIRE_CAS), 2);
	r->begin = 0;
	follow(r, 1);
	r->leader_hint = 0; /* release 0.3.0 says nothing */
	assert_int_equal(run(r, WIRE_GET), 1);
	assert_int_equal(run(r, WIRE_GET), 1);
	r->leader_hint = WIRE_LEADER_UNKNOWN;
	assert_int_equal(run(r, WIRE_GET), 1);
	assert_int_equal(run(r, WIRE_GET), 0);
}

static void a_chosen_server_is_kept(void **state)
{
	struct client_op op = { .type = WIRE_GET,
				.any = true,
				.starts_there = true,
				.key = (const uint8_t *)"k",
				.key_bytes = 1 };
	struct rig *r = *state;

	follow(r, 2);
	r->any = false;
	assert_int_equal(run(r, WIRE_GET), 0);
	assert_int_equal(client_core_submit(r->core, &op, r->now_ns), STATUS_OK);
	assert_true(next_request(r, 0));
	assert_int_equal(r->server, 0);
}

static void no_leader_is_followed_without_failover(void **state)
{
	struct rig *r = *state;

	free(r->mem);
	rig_make(r, 64, 1, 0);
	r->any = true;
	r->leader_hint = 3;
	for (uint32_t i = 0; i < 4; i++)
		assert_int_equal(run(r, WIRE_PUT), 0);
}

static void endpoints_may_be_in_any_order(void **state)
{
	struct rig *r = *state;

	r->node[1] = 2;
	r->node[2] = 1;
	follow(r, 1);
}

static void an_unreachable_leader_delays_nothing(void **state)
{
	struct rig *r = *state;

	r->leader_hint = 3;
	r->dead = 1u << 2;
	for (uint32_t i = 0; i < 100; i++) {
		uint64_t start_ns = r->now_ns;

		assert_int_equal(run(r, WIRE_PUT), 0);
		assert_true(r->now_ns - start_ns < RETRANSMIT);
		tick(r, RETRANSMIT);
	}
	assert_true(counters(r)->opens_sent < 30);
	r->dead = 0;
	tick(r, 8 * FAILOVER);
	follow(r, 2);
}

static void leave_silent_leader(struct rig *r, enum wire_type type)
{
	follow(r, 2);
	r->dead = 1u << 2;
	submit(r, type, "k", 1);
	assert_true(next_request(r, 0));
	assert_in_range(time_to_leave(r, 2), RETRANSMIT, RETRANSMIT * 3 / 2);
	assert_int_equal(r->seen[0].prior, type == WIRE_PUT ? writer_make(2, 3) : 0);
	say(r, r->server, r->seen[0].id, STATUS_OK);
	expect(r, 1, STATUS_OK);
	assert_int_equal(run(r, type), 0);
}

static void a_read_leaves_a_silent_leader_early(void **state)
{
	leave_silent_leader(*state, WIRE_GET);
}

static void an_update_leaves_a_silent_leader_early(void **state)
{
	leave_silent_leader(*state, WIRE_PUT);
}

/* A slow leader keeps its update while it responds to probes, but not after it has stepped down. */
static void an_update_leaves_a_deposed_leader(void **state)
{
	struct rig *r = *state;
	uint64_t start_ns;

	follow(r, 2);
	submit(r, WIRE_PUT, "k", 1);
	for (start_ns = r->now_ns; r->now_ns < start_ns + 2 * FAILOVER;) {
		assert_true(next_request(r, TIMEOUT));
		assert_int_equal(r->server, 2);
	}
	r->leader_hint = WIRE_LEADER_UNKNOWN;
	assert_true(time_to_leave(r, 2) <= 2 * RETRANSMIT);
}

static void spread_batches_take_turns(void **state)
{
	struct rig *r = *state;
	uint32_t batches[SERVERS] = { 0 }, changes = 0;
	uint8_t last = 0;

	r->begin = CLIENT_SPREAD;
	for (uint32_t i = 0; i < 60; i++) { /* each takes a quarter of a turn */
		uint8_t server = run(r, WIRE_PUT);

		batches[server]++;
		changes += server != last;
		last = server;
	}
	assert_true(batches[0] == 20 && batches[1] == 20 && batches[2] == 20 && changes == 15);
}

static void a_server_that_refuses_gets_no_turn(void **state)
{
	struct rig *r = *state;
	uint8_t refusing;

	r->begin = CLIENT_SPREAD;
	submit(r, WIRE_GET, "k", 1);
	assert_true(next_request(r, 0));
	refusing = r->server;
	say(r, refusing, r->seen[0].id, STATUS_NOT_SERVING);
	assert_true(next_request(r, 0));
	say(r, r->server, r->seen[0].id, STATUS_OK);
	expect(r, 1, STATUS_OK);
	for (uint32_t i = 0; i < 60; i++)
		assert_int_not_equal(run(r, WIRE_GET), refusing);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(spread_batches_take_turns),
		TEST(a_server_that_refuses_gets_no_turn),
		TEST(requests_follow_the_leader),
		TEST(a_chosen_server_is_kept),
		TEST(no_leader_is_followed_without_failover),
		TEST(endpoints_may_be_in_any_order),
		TEST(an_unreachable_leader_delays_nothing),
		TEST(a_read_leaves_a_silent_leader_early),
		TEST(an_update_leaves_a_silent_leader_early),
		TEST(an_update_leaves_a_deposed_leader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
