/* SPDX-License-Identifier: Apache-2.0 */
/* Rounds that confirm a node's membership without relying on a clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/confirmation.h"
#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND	(1000 * RIG_MS)
#define STEP_NS (RIG_MS / 10)

static uint64_t next_round(const struct rig *r, uint8_t node)
{
	return confirmation_started(r->node[node].service) + 1;
}

static bool is_done(const struct rig *r, uint8_t node, uint64_t round)
{
	return confirmation_done(r->node[node].service) >= round;
}

/* Acts as a worker whose reads wait for the round. Returns whether it is confirmed in time. */
static bool await(struct rig *r, uint8_t node, uint64_t round, uint64_t limit_ns)
{
	for (uint64_t end_ns = r->now_ns + limit_ns; r->now_ns < end_ns; rig_run(r, STEP_NS)) {
		if (confirmation_due_ns(r->node[node].service, round) <= r->now_ns)
			rig_confirm(r, node);
		if (is_done(r, node, round))
			return true;
	}
	return false;
}

static bool confirms(struct rig *r, uint8_t node)
{
	return await(r, node, next_round(r, node), 20 * RIG_MS);
}

/* Starts a round at node 0, and returns the bitmap of the nodes that it asks. */
static uint8_t recipients(struct rig *r)
{
	uint32_t first = r->packets;
	uint8_t to = 0;

	rig_confirm(r, 0);
	for (uint32_t i = first; i < r->packets; i++) {
		assert_int_equal(r->packet[i].data[0], MEMBERSHIP_CONFIRM);
		assert_int_equal(r->packet[i].bytes, 48);
		to |= membership_bit(r->packet[i].to);
	}
	return to;
}

static void members_are_confirmed(void **state)
{
	(void)state;
	for (uint32_t nodes = 1; nodes <= 5; nodes++) {
		struct rig *r = rig_served(nodes, 0);

		for (uint8_t n = 0; n < nodes; n++)
			assert_true(confirms(r, n));
		rig_destroy(r);
	}
}

static void only_the_nearest_majority_is_asked(void **state)
{
	struct rig *r = rig_served(5, 0);

	(void)state;
	r->slow_ns[1] = r->slow_ns[3] = RIG_MS;
	assert_int_equal(recipients(r), 0x1e);
	rig_run(r, 5 * RIG_MS);
	assert_int_equal(recipients(r), 0x14);

	/* After a timeout, the round goes to the other voters, long before a peer is excluded. */
	rig_run(r, 5 * RIG_MS);
	rig_cut(r, 0, 2, true);
	assert_true(await(r, 0, next_round(r, 0), 6 * RIG_MS));
	assert_int_equal(recipients(r) & 0x04, 0);

	/* A peer that has become nearer is found again. */
	rig_cut(r, 0, 2, false);
	rig_run(r, 200 * RIG_MS);
	assert_true(confirms(r, 0));
	assert_int_equal(recipients(r), 0x14);
	rig_destroy(r);
}

static void several_rounds_are_in_flight(void **state)
{
	struct rig *r = rig_served(3, 0);
	const struct membership *m = r->node[0].service;

	(void)state;
	assert_true(confirms(r, 0));
	for (uint32_t i = 0; i < CONFIRMATION_ROUNDS_MAX; i++) {
		assert_int_equal(confirmation_due_ns(m, next_round(r, 0)), 0);
		rig_confirm(r, 0);
		assert_true(confirmation_due_ns(m, confirmation_started(m)) > r->now_ns);
	}
	assert_true(confirmation_due_ns(m, next_round(r, 0)) > r->now_ns);
	assert_true(confirms(r, 0));
	assert_int_equal(confirmation_due_ns(m, confirmation_done(m)), UINT64_MAX);
	rig_destroy(r);
}

/* The node has missed its exclusion, and asks before any other message reaches it. */
static void an_excluded_node_is_not_confirmed(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = rig_served(3, 0);
		uint32_t incarnation = r->node[node].incarnation;
		uint64_t round = next_round(r, node);

		rig_isolate(r, node, true);
		assert_true(rig_until(r, rig_members, 7u & ~(1u << node), SECOND));
		rig_isolate(r, node, false);
		rig_confirm(r, node);
		while (r->node[node].up && r->node[node].incarnation == incarnation) {
			assert_false(is_done(r, node, round));
			rig_run(r, STEP_NS);
		}
		rig_destroy(r);
	}
}

static void old_responses_confirm_nothing(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct rig_packet response;

	(void)state;
	for (uint32_t i = 0; i < 3; i++)
		assert_true(confirms(r, 0));
	response = rig_last_packet(r, __builtin_ctz(r->node[0].service->confirmation.nearest) & 7,
				   MEMBERSHIP_CONFIRMED);
	const uint64_t old_round = load_u64(response.data + 32);

	/* The next process starts to count again, and reaches the same number. */
	rig_kill(r, 0);
	rig_start(r, 0);
	assert_true(rig_until(r, rig_members, 6, SECOND));
	assert_true(rig_until(r, rig_members, 7, SECOND));
	r->cut[0][1] = r->cut[0][2] = true;
	while (next_round(r, 0) <= old_round)
		rig_confirm(r, 0);
	rig_inject(r, response);
	rig_run(r, RIG_MS);
	assert_false(is_done(r, 0, old_round));
	rig_destroy(r);
}

/* The voter has just learnt that its disk is stale, and has not restarted yet. */
static void a_stale_disk_confirms_and_grants_nothing(void **state)
{
	struct rig *r = rig_served(3, 0);
	const struct membership_counters *counters = membership_counters(r->node[1].service);

	(void)state;
	rig_cut(r, 0, 2, true);
	assert_true(confirms(r, 0));
	r->node[1].service->self.forgot = true;
	r->node[1].stale_disk = true;
	assert_true(
		confirms(r, 0)); /* an earlier process found that, and Raft has its vote again */
	r->node[1].service->restart_told = true;
	const uint64_t grants = counters->grants_sent;

	assert_false(await(r, 0, next_round(r, 0), 3 * r->config.heartbeat_ns));
	assert_int_equal(counters->grants_sent, grants);
	rig_destroy(r);
}

static void reports_confirm_during_an_upgrade(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	(void)state;
	r->config.release = RELEASE_0_7_0;
	rig_found(r);
	assert_true(rig_until(r, rig_leased, 7, SECOND));
	rig_confirm(r, 0);
	assert_int_equal(r->packet[r->packets - 1].data[0], MEMBERSHIP_REPORT);
	assert_true(confirms(r, 0));
	rig_isolate(r, 0, true);
	assert_false(confirms(r, 0));
	rig_destroy(r);
}

static void small_groups_require_each_voter(void **state)
{
	(void)state;
	assert_true(raft_conf_requires(&(struct raft_conf) { .voters = 1 }, 0));
	assert_true(raft_conf_requires(&(struct raft_conf) { .voters = 3 }, 0));
	assert_true(raft_conf_requires(&(struct raft_conf) { .voters = 3, .voters_old = 1 }, 0));
	assert_false(raft_conf_requires(&(struct raft_conf) { .voters = 2, .learners = 1 }, 0));
	assert_false(raft_conf_requires(&(struct raft_conf) { .voters = 7 }, 0));
	assert_false(raft_conf_requires(&(struct raft_conf) { .voters = 7, .voters_old = 3 }, 0));
	assert_false(raft_conf_requires(&(struct raft_conf) { .voters = 3, .voters_old = 7 }, 0));
}

/* The worker would otherwise spin, because a round stays wanted after its reads have timed out. */
static void a_stopped_node_has_no_round_due(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership *m = r->node[0].service;

	(void)state;
	assert_int_equal(confirmation_due_ns(m, next_round(r, 0)), 0);
	m->evidence.is_final = true;
	assert_false(confirms(r, 0));
	assert_int_equal(confirmation_due_ns(m, next_round(r, 0)), UINT64_MAX);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_are_confirmed),
		cmocka_unit_test(only_the_nearest_majority_is_asked),
		cmocka_unit_test(several_rounds_are_in_flight),
		cmocka_unit_test(an_excluded_node_is_not_confirmed),
		cmocka_unit_test(old_responses_confirm_nothing),
		cmocka_unit_test(a_stale_disk_confirms_and_grants_nothing),
		cmocka_unit_test(reports_confirm_during_an_upgrade),
		cmocka_unit_test(small_groups_require_each_voter),
		cmocka_unit_test(a_stopped_node_has_no_round_due),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
