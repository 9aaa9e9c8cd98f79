/* SPDX-License-Identifier: Apache-2.0 */
/* Every form of read on whole nodes whose clocks stop, with both engines. */
#include "dataplane/base/key_board.h"
#include "replication/core/txn/get_many.h"
#include "replication/core/wire/range.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/service_rig.h"

#define KEY "k"

enum form { FORM_GET, FORM_MERGED, FORM_SNAPSHOT, FORM_RANGE, FORMS };

static struct responses {
	uint32_t frames, with_old, refusals;
} seen;

static struct latency_worker stages[NODES];
static struct latency_ops times[NODES];
static struct key_board *keys_of_nodes; /* NULL: they have no key file */

static void to_client(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	(void)from;
	seen.frames++;
	seen.with_old += memmem(payload, bytes, "old-value", 9) != NULL;
	while (offset < bytes) {
		assert_int_equal(wire_message_decode(payload, bytes, WIRE_REPLY, &offset, &m),
				 WIRE_OK);
		seen.refusals += m.type == WIRE_RESULT && m.status == STATUS_NOT_SERVING;
	}
}

/* Sends the request, and returns the responses that arrive within 10 ms. */
static struct responses read_as(uint8_t node, enum form form)
{
	static const uint8_t keys[] = { 1, 0, 'k' };
	static const uint8_t range[RANGE_HEAD_BYTES] = { 0, 0, 1, 0, RANGE_VALUES };
	struct wire_message m = { .type = WIRE_GET, .key = (const uint8_t *)KEY, .key_bytes = 1 };

	if (form == FORM_RANGE) {
		m.type = WIRE_SCAN;
		m.flags = WIRE_RANGE;
		m.value = range;
		m.value_bytes = sizeof(range);
	} else if (form != FORM_GET) {
		m.type = WIRE_GET_MANY;
		m.flags = form == FORM_MERGED ? GET_MANY_MERGED : 0;
		m.value = keys;
		m.value_bytes = sizeof(keys);
	}
	seen = (struct responses) { 0 };
	rig.to_client = to_client;
	call_with(node, m);
	rig.to_client = NULL;
	return seen;
}

static const struct replica *replica_of(uint8_t node)
{
	uint16_t shard = slot_shard_of_key((const uint8_t *)KEY, 1, SHARDS);

	return worker_replica(rig.node[node].worker[shard % rig.workers], shard);
}

/* Returns a node that reads the key locally, and has a session. */
static uint8_t start_cluster(uint8_t engine, uint8_t founders, bool has_joiner)
{
	uint8_t node = 0;

	make_rig_of(engine, founders, 0, WORKERS, has_joiner);
	for (uint8_t n = 0; n < rig.count; n++) {
		rig.node[n].config.confirm = &rig.node[n].confirm;
		rig.node[n].config.latency = &stages[n];
		rig.node[n].config.latency_ops = &times[n];
		rig.node[n].config.keys = keys_of_nodes;
		rig.node[n].config.key_seed[0] = n;
	}
	start_all(founders);
	await((uint8_t)((1u << founders) - 1));
	turn(300 * MS);
	if (engine == ENGINE_RAFT)
		node = raft_leader(replica_raft(replica_of(0)));
	assert_int_equal(call(node, WIRE_PUT, KEY, "old-value"), STATUS_OK);
	turn(MS);
	return node;
}

static void isolate(uint8_t node, bool is_cut)
{
	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].cut = !is_cut ? 0 : n == node ? UINT8_MAX : (uint8_t)(1u << node);
}

/* The machine stops, and the other nodes replace the value. It resumes with its lease intact. */
static void pause_during_write(uint8_t node)
{
	uint8_t other = (uint8_t)((node + 1) % rig.count);

	isolate(node, true);
	rig.node[node].is_paused = true;
	turn(200 * MS);
	assert_int_equal(call(other, WIRE_PUT, KEY, "new-value"), STATUS_OK);
	rig.node[node].is_paused = false;
	assert_true(node_clock_ns(node) < replica_local_reads_end_ns(replica_of(node)));
}

static void a_paused_node_returns_no_stale_value(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 2 * FORMS; i++) {
		uint8_t node = start_cluster(i % 2 ? ENGINE_RAFT : ENGINE_HERMES, 3, false);
		struct responses healthy = read_as(node, i / 2);

		/* One request suffices, so the read has kept its fast path. */
		assert_int_equal(healthy.frames, 1);
		assert_int_equal(healthy.with_old, 1);
		pause_during_write(node);
		assert_int_equal(read_as(node, i / 2).with_old, 0);

		/* The client is told to read elsewhere. */
		rig.to_client = to_client;
		turn(30 * MS);
		assert_int_equal(seen.frames, 1);
		assert_int_equal(seen.with_old, 0);
		assert_int_equal(seen.refusals, i / 2 != FORM_MERGED);
		end_rig();
	}
}

static void the_latency_includes_the_confirmation(void **state)
{
	uint8_t node = start_cluster(ENGINE_HERMES, 3, false);
	const struct latency *gets = &times[node].op[latency_op_of(WIRE_GET)];

	(void)state;
	turn(100 * MS);
	memset(times, 0, sizeof(times));
	assert_int_equal(read_as(node, FORM_GET).with_old, 1);
	assert_int_equal(latency_count(gets), 1);
	assert_true(latency_mean_us(gets) > TURN_NS / 2000);
	end_rig();
}

static void one_or_two_voters_read_locally(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		uint8_t node =
			start_cluster(i % 2 ? ENGINE_RAFT : ENGINE_HERMES, i < 2 ? 1 : 2, false);

		assert_false(replica_confirms_reads(replica_of(node)));
		isolate(node, true);
		assert_int_equal(read_as(node, FORM_GET).with_old, 1);
		end_rig();
	}
}

static void a_third_voter_ends_local_reads(void **state)
{
	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		uint8_t node = start_cluster(engine, 2, true);
		struct membership_command add = {
			.id = 1, .verb = VERB_ADD, .node = 2, .want = WANT_DATA, .ip = 0x0a000002u
		};

		start(2, 0);
		assert_true(control_command(&rig.node[node].control, &add) != 0);
		await(0x7);
		turn(500 * MS);
		if (engine == ENGINE_RAFT)
			node = raft_leader(replica_raft(replica_of(0)));
		assert_int_equal(call(node, WIRE_GET, KEY, ""), STATUS_OK);
		pause_during_write(node);
		assert_int_equal(read_as(node, FORM_GET).with_old, 0);
		end_rig();
	}
}

static void a_fenced_node_gets_no_confirmation(void **state)
{
	static struct key_exchange exchange = { .current_until_ns = UINT64_MAX };
	static struct key_board board = { .exchange = &exchange };
	static struct keyring keys = { .nodes_required = true, .node.credential.secret_count = 1 };

	(void)state;
	board.cipher = crypto_fastest();
	keyring_finish(&keys);
	key_board_post(&board, &keys);
	keys_of_nodes = &board;
	uint8_t node = start_cluster(ENGINE_HERMES, 3, false);

	keys_of_nodes = NULL;
	assert_int_equal(read_as(node, FORM_GET).with_old, 1);
	exchange.fenced_peers = (uint8_t)(1u << node);
	turn(2 * MS);
	assert_int_equal(read_as(node, FORM_GET).with_old, 0);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_paused_node_returns_no_stale_value),
		cmocka_unit_test(the_latency_includes_the_confirmation),
		cmocka_unit_test(one_or_two_voters_read_locally),
		cmocka_unit_test(a_third_voter_ends_local_reads),
		cmocka_unit_test(a_fenced_node_gets_no_confirmation),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
