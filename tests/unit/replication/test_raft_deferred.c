/* SPDX-License-Identifier: Apache-2.0 */
/* A leader whose store admits one update at a time shares its log with the followers' clients. */
#include "replication/core/txn/replica_group.h"
#include "replication/raft_shard/proposal.h"
#include "tests/unit/replication/raft_shard_rig.h"

#define CLIENTS 60u
#define DISK_US 1000u
#define UPDATES 20u

/* Each update waits for at most this many entries of other clients. */
#define ENTRIES_AHEAD_MAX 8u

static void many_sessions(struct replica_config *c)
{
	c->sessions_max = 128;
	c->ops_max = 256;
}

static uint64_t committed(void)
{
	return raft_commit(replica_raft(rig.node[rig_leader()].r));
}

/* Starts clients that keep one node busy. That node is the leader or its successor by ID. */
static void begin_with_clients_at(int offset)
{
	rig_adjust = many_sessions;
	rig_begin(3, 7, 0);
	rig.clients = 0;
	rig.in_order = true;
	rig.disk_us = DISK_US;
	rig_run(500);
	assert_true(rig_leader() >= 0);
	rig.asked = (uint8_t)(1u << (rig_leader() + offset) % 3);
	rig.room = 1;
	rig.clients = CLIENTS;
	rig.hand = CLIENTS;
	rig_run(50);
}

/* Sends updates to the node one after another, and returns the entries that committed meanwhile. */
static uint64_t entries_during_updates(uint8_t node, uint64_t entries_max)
{
	const uint64_t from = committed();

	for (uint32_t id = 1; id <= UPDATES; id++) {
		rig_request(node, WIRE_PUT, RIG_KEYS - 1, id, "value", (struct op_ts) { 0 });
		for (uint32_t ms = 0; rig.results < id; ms++) {
			assert_true(ms < 10000 && committed() - from <= entries_max);
			rig_run(1);
		}
		assert_int_equal(rig.result.status, STATUS_OK);
	}
	return committed() - from;
}

static void a_follower_is_served_beside_a_busy_leader(void **state)
{
	const uint64_t entries_max = (uint64_t)UPDATES * (ENTRIES_AHEAD_MAX + 1);
	uint8_t follower;

	(void)state;
	begin_with_clients_at(0);
	follower = (uint8_t)((rig_leader() + 1) % 3);
	assert_in_range(entries_during_updates(follower, entries_max), 2 * UPDATES, entries_max);
	rig_end();
}

static void the_leader_is_served_beside_a_busy_follower(void **state)
{
	const uint64_t entries_max = (uint64_t)UPDATES * CLIENTS;

	(void)state;
	begin_with_clients_at(1);
	assert_in_range(entries_during_updates((uint8_t)rig_leader(), entries_max), UPDATES,
			entries_max);
	rig_end();
}

static void the_queue_drains_once_there_is_space(void **state)
{
	const struct raft_shard *leader;

	(void)state;
	begin_with_clients_at(1);
	leader = raft_shard_of(rig.node[rig_leader()].r);
	assert_int_not_equal(leader->deferred.count, 0);
	rig.room = 10000;
	rig_run(50);
	assert_int_equal(leader->deferred.count, 0);
	rig_finish();
	rig_end();
}

/* Returns an idle leader whose store has no space for another entry. */
static struct replica *begin_crowded(void)
{
	rig_adjust = NULL;
	rig_begin(3, 7, 0);
	rig_run(500);
	assert_true(rig_leader() >= 0);
	raft_shard_set_room(rig.node[rig_leader()].r, 0);
	return rig.node[rig_leader()].r;
}

/* Delivers a follower's command for one key. Returns whether the leader has appended an entry. */
static bool forward(struct replica *leader, struct command c)
{
	static struct actions actions;
	static uint64_t request;
	const uint64_t last = raft_last(replica_raft(leader));
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
	struct raft_message m = { .type = RAFT_SHARD_FORWARD, .payload = data };
	const struct event ev = { .kind = EVENT_RAFT, .raft = &m };

	c.request_id = (struct request_id) { 1, ++request };
	c.key = (const uint8_t *)"A";
	c.key_bytes = 1;
	m.payload_bytes = (uint16_t)shard_apply_encode(data, &c);
	assert_true(shard_apply_decode(data, m.payload_bytes, &c));
	actions.count = 0;
	proposal_on_forward(leader, &ev, &actions);
	return raft_last(replica_raft(leader)) != last;
}

static void an_update_with_a_large_value_is_not_queued(void **state)
{
	const struct reference payload = { .name = { 1, 1 }, .bytes = 100000 };
	struct replica *leader = begin_crowded();
	uint8_t value[META_REFERENCE_BYTES];

	(void)state;
	reference_encode(value, &payload);
	assert_false(forward(leader, (struct command) { .type = WIRE_PUT,
							.flags = RAFT_SHARD_META,
							.value = value,
							.value_bytes = sizeof(value) }));
	assert_int_equal(raft_shard_of(leader)->deferred.count, 0);
	rig_end();
}

static void only_an_expiry_or_a_delete_passes_the_queue(void **state)
{
	const struct command put = { .type = WIRE_PUT };
	struct replica *leader = begin_crowded();

	(void)state;
	assert_false(forward(leader, put));
	raft_shard_set_room(leader, 100);
	assert_false(forward(leader, put));
	assert_int_equal(replica_group_terms(leader).entries_max, 0);
	assert_true(forward(leader, (struct command) { .type = WIRE_EXPIRE, .expected = 1 }));
	assert_true(forward(leader, (struct command) { .type = WIRE_DEL }));
	assert_int_equal(raft_shard_of(leader)->deferred.count, 1);
	assert_int_equal(replica_deadline_ns(leader), 0);
	rig_end();
}

static void an_idle_leader_proposes_the_whole_queue(void **state)
{
	struct replica *leader = begin_crowded();
	const uint64_t last = raft_last(replica_raft(leader));

	(void)state;
	for (uint32_t i = 0; i < DEFERRED_UPDATES_MAX; i++)
		assert_false(forward(leader, (struct command) { .type = WIRE_PUT }));
	raft_shard_set_room(leader, 100);
	rig_run((uint32_t)(pending_interval_ns(leader) / 1000000) + 3);
	assert_int_equal(raft_last(replica_raft(leader)), last + DEFERRED_UPDATES_MAX);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_follower_is_served_beside_a_busy_leader),
		cmocka_unit_test(the_leader_is_served_beside_a_busy_follower),
		cmocka_unit_test(the_queue_drains_once_there_is_space),
		cmocka_unit_test(an_update_with_a_large_value_is_not_queued),
		cmocka_unit_test(only_an_expiry_or_a_delete_passes_the_queue),
		cmocka_unit_test(an_idle_leader_proposes_the_whole_queue),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
