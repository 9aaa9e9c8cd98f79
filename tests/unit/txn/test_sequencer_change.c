/* SPDX-License-Identifier: Apache-2.0 */
/* The sequencer's safety rules while another node takes over or the view changes. */
#include "dataplane/sequencer/sequencer_priv.h"
#include "dataplane/shards/sequence_board.h"
#include "dataplane/worker_priv.h"
#include "replication/core/replica_common.h"
#include "replication/hermes/hermes_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/txn/sequencer_jobs.h"

static void ignore(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	(void)from;
	(void)payload;
	(void)bytes;
}

/* Q-ONCE */
static void a_retry_at_the_successor_gets_the_first_result(void **state)
{
	void (*receive)(uint8_t, const uint8_t *, uint32_t) = rig.to_client;

	(void)state;
	rig.to_client = ignore;
	begin(0, add(A), add(B), 0);
	run_for(2 * MS);
	stop(0);
	rig.to_client = receive;
	finish();
	assert_int_equal(results[0].status, CAIRN_OK);
	assert_int_equal(results[0].items[1].number, 2);
	assert_int_equal(get(2, B), 2);
}

/* Q-NO-RERUN */
static void a_lost_response_is_an_unknown_outcome(void **state)
{
	(void)state;
	rig.to_client = ignore;
	begin(0, add(A), add(B), 3 * MS);
	finish();
	assert_int_equal(results[0].status, CAIRN_UNKNOWN);
}

/* Q-BARRIER: only node 2 has the last record when node 1 takes over. */
static void the_successor_completes_a_record_that_it_lacks(void **state)
{
	(void)state;
	run_for(10 * MS); /* the idle sequencer empties the record */
	rig.node[1].cut = 1;
	begin(0, add(A), add(B), 2 * MS);
	await_pending(2, B);
	rig.loses = WIRE_INV;
	stop(0);
	finish();
	(void)await(0x06);
	begin(1, add(C), add(C), 0);
	run_for(20 * MS);
	rig.node[1].cut = 0x05;
	rig.loses = 0;
	run_for(8 * MS);
	rig.node[1].cut = 0;
	finish();
	assert_int_equal(results[1].status, CAIRN_OK);
	for (uint8_t n = 1; n < rig.count; n++)
		assert_int_equal(get(n, A) + get(n, B), 4);
}

static bool drops_ack(uint8_t to, const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;

	(void)to;
	return buf->bytes > FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES &&
	       payload[WIRE_KIND_AT] == WIRE_PEER && payload[WIRE_HEADER_BYTES] == WIRE_ACK;
}

/* Q-PIN: node 1's barrier loses to node 2's record, and neither of them is committed yet. */
static void a_barrier_that_loses_releases_no_tombstone(void **state)
{
	const struct sequencer *q = rig.node[1].worker[0]->sequencer;
	uint64_t pinned;

	(void)state;
	leave_a_record();
	run_for(MS);
	pinned = q->board->pinned;
	assert_int_not_equal(pinned, UINT64_MAX);
	rig.node[1].cut = 1;
	begin(0, add(A), add(B), 2 * MS);
	await_pending(2, B);
	rig.loses = WIRE_INV;
	stop(0);
	finish();
	(void)await(0x06);
	run_for(5 * MS);
	assert_int_equal(q->record.parts, 0);
	rig.loses = 0;
	rig.drops = drops_ack;
	await_pending(1, B);
	assert_int_equal(q->board->pinned, pinned);
}

static const struct view *view_of_sequencer(void)
{
	return replica_view(worker_replica(rig.node[0].worker[0], 0));
}

/* Q-EPOCH: node 2 becomes a member while the batch waits for worker 1. */
static void a_batch_of_an_earlier_view_starts_again(void **state)
{
	const struct entry *record = sequencer_rig_entry(0, SEQUENCE_KEY, SEQUENCE_KEY_BYTES);
	uint64_t before;

	(void)state;
	stop(2);
	(void)await(0x03);
	for (uint32_t w = 0; w < WORKERS; w++) /* so that the fence outlasts the view change */
		rig.node[0].worker[w]->base.config.retransmit_ns = 32 * MS;
	rig.loses = WIRE_FETCH;
	start(2, 0);
	while (view_of_sequencer()->shadows == 0)
		sequencer_rig_turn();
	begin(0, add(A), add(B), 0);
	finish();
	rig.loses = 0;
	while (!worker_joined(rig.node[2].worker[0]) || !worker_joined(rig.node[2].worker[1]))
		sequencer_rig_turn();
	rig.node[0].frozen[1] = true;
	before = record->version;
	begin(0, add(A), add(B), 0);
	while (view_of_sequencer()->members != ALL_NODES)
		sequencer_rig_turn();
	assert_true(rig.node[0].worker[0]->shards.fence.guards);
	rig.node[0].frozen[1] = false;
	await_pending(0, A);
	assert_int_equal(record->version, before + STEP_RMW + STEP_EXCLUSIVE); /* a barrier first */
	finish();
	expect_both(3);
}

static bool drops_inv_to_sequencer(uint8_t to, const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;

	return to == 0 && buf->bytes > FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES &&
	       payload[WIRE_KIND_AT] == WIRE_PEER && payload[WIRE_HEADER_BYTES] == WIRE_INV;
}

/* The client gives up on its requests for A, but they keep their operations at the node. */
static void fill_operations(uint8_t node)
{
	struct client_op op = { WIRE_INCR, node, .key = (const uint8_t *)A, .key_bytes = 1,
				.timeout_ns = MS / 5 };
	struct client_completion done;

	for (uint32_t wave = 0; op_room(worker_replica(rig.node[node].worker[0], 0)); wave++) {
		assert_true(wave < 20);
		for (uint32_t i = 0; i < 32; i++, op.type = WIRE_GET)
			assert_int_equal(client_core_submit(client.core, &op, rig.now_ns),
					 STATUS_OK);
		run_for(MS / 2);
		while (client_core_complete(client.core, &done))
			assert_int_not_equal(done.status, STATUS_OK);
	}
}

static void the_record_is_replayed_although_all_operations_wait_for_it(void **state)
{
	(void)state;
	run_for(10 * MS); /* the idle sequencer empties the record */
	rig.drops = drops_inv_to_sequencer;
	fill_operations(1);
	fill_operations(2);
	begin(0, add(A), add(B), 2 * MS);
	await_pending(1, A);
	await_pending(2, A);
	stop(0);
	finish();
	(void)await(0x06);
	assert_int_equal(get(1, B), 2);
}

static uint32_t attempts;

static enum status count_attempt(struct txn *t)
{
	attempts++;
	t->keys[0].write = (struct txn_write) { TXN_PUT, EDIT_CLEAR, 1, (const uint8_t *)"2", 0 };
	return STATUS_OK;
}

/* A transaction that reads nothing has no read request that could take the pause. */
static void a_blind_write_pauses_between_attempts(void **state)
{
	const struct membership_command drain = { .verb = VERB_DRAIN, .node = 0 };
	const uint32_t timeout_ms = 50; /* a pause lasts at least 1 ms */
	struct txn_key key = { (const uint8_t *)A, 1, .access = TXN_WRITE };
	struct txn txn = { &key, 1, .timeout_ns = timeout_ms * MS, .decide = count_attempt };

	(void)state;
	sequencer_rig_set_failover(0);
	control_command(&rig.node[0].control, &drain);
	await(0x6);
	submit(0, WIRE_GET, A); /* the client learns that the node has ended its session */
	run_for(timeout_ms * MS);
	running++;
	assert_int_equal(txn_start(client.txns, &txn, 0, 0, rig.now_ns), STATUS_OK);
	finish();
	assert_in_range(attempts, 2, timeout_ms);
	assert_int_equal(txn.status, STATUS_NOT_SERVING);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_record_is_replayed_although_all_operations_wait_for_it),
		TEST(a_retry_at_the_successor_gets_the_first_result),
		TEST(a_lost_response_is_an_unknown_outcome),
		TEST(the_successor_completes_a_record_that_it_lacks),
		TEST(a_barrier_that_loses_releases_no_tombstone),
		TEST(a_batch_of_an_earlier_view_starts_again),
		TEST(a_blind_write_pauses_between_attempts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
