/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot's session table is that of one log index, although the donor keeps serving. */
#include "tests/unit/replication/raft_shard_rig.h"

#define CLIENTS 60u

/* The table is large enough to need several responses. */
static void many_sessions(struct replica_config *c)
{
	c->sessions_max = 128;
	c->ops_max = 256;
}

/* Returns the number of outcomes that the node has received, all of which precede the start. */
static uint32_t check_received_outcomes(const struct raft_shard *rs)
{
	uint32_t count = 0;

	for (uint32_t slot = 0; slot < rs->stage.count; slot++) {
		const struct session *s = &rs->stage.list[slot];

		for (uint32_t i = 0; s->client != 0 && i < rs->stage.window; i++) {
			assert_true(s->window[i].ts.version <= rs->receive.start);
			count += s->window[i].ts.version != 0;
		}
	}
	return count;
}

static void later_outcomes_are_not_sent(void **state)
{
	uint32_t outcomes = 0, late_outcomes = 0;
	const struct raft_shard *rs;
	uint8_t leader, away;

	(void)state;
	rig_adjust = many_sessions;
	rig_begin(3, 4, 0);
	rig.clients = CLIENTS;
	rig_run(500);
	leader = (uint8_t)rig_leader();
	away = (uint8_t)((leader + 1) % 3);
	rig_crash(away);
	rig.asked = (uint8_t)(1u << leader);
	rig_run(2000);

	rig.in_order = true;
	rig.delay_max_us = 2000;
	rig_start(away, 0);
	rs = raft_shard_of(rig.node[away].r);
	for (uint32_t ms = 0; !rs->receive.active || rs->receive.phase == RECEIVE_SESSIONS; ms++) {
		const uint32_t before = outcomes;
		const bool has_moved_on =
			rs->receive.start != 0 &&
			raft_shard_applied(rig.node[leader].r) > rs->receive.start;

		assert_true(ms < 5000);
		rig_run(1);
		outcomes = check_received_outcomes(rs);
		if (has_moved_on && outcomes > before)
			late_outcomes += outcomes - before;
	}
	assert_int_not_equal(late_outcomes, 0);
	rig_finish();
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(later_outcomes_are_not_sent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
