/* SPDX-License-Identifier: Apache-2.0 */
/* The cost of a Hermes rejoin follows what the node missed, not what the cluster stores. */
#include "replication/hermes/hermes_priv.h"
#include "replication/replica_storage.h"
#include "tests/unit/dataplane/service_rig.h"

#define ALL	0x7u
#define KEYS	50000u
#define MISSED	10u
#define CLIENTS 6000u

static const char *key(uint32_t i)
{
	static char text[32];

	snprintf(text, sizeof(text), "key%013u", i);
	return text;
}

static struct replica *shard_of(uint8_t n, uint16_t shard)
{
	return (struct replica *)worker_replica(rig.node[n].worker[0], shard);
}

/* Starts a node as if its log held these keys, in an order of its own. */
static void start_with_keys(uint8_t n, uint32_t keys)
{
	struct store *store;

	start(n, 0);
	store = worker_store(rig.node[n].worker[0]);
	for (uint32_t i = 0; i < keys; i++) {
		const uint8_t *name = (const uint8_t *)key((i + n * 777u) % keys);
		struct entry *e = store_insert(store, store_hash(store, name, 16), name, 16, 3);

		assert_non_null(e);
		entry_set_value(e, (const uint8_t *)"old", 3, 0);
		e->version = 2;
		e->writer = writer_make(0, 1);
		e->state = HERMES_INVALID;
		store_seal(store, e);
	}
}

static void start_and_lose_node_2(uint32_t keys)
{
	make_rig(3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->join_delta = true;
		c->join_streams = FETCH_STREAMS_MAX;
		c->clients_max = 8192;
		c->session_window = 64;
		c->store.keys_max += keys + keys / 4;
		c->store.blob_bytes += 64ull * keys;
		start_with_keys(n, keys);
	}
	await(ALL);
	stop(2);
	await(0x3);
}

static void miss_updates(void)
{
	start_and_lose_node_2(KEYS);
	for (uint32_t i = 0; i < MISSED; i++)
		assert_int_equal(call(1, i % 2 ? WIRE_DEL : WIRE_PUT, key(i), i % 2 ? "" : "new"),
				 STATUS_OK);
	turn(100 * MS);
	rig.node[2].peer_bytes = 0;
	start_with_keys(2, KEYS);
}

static void expect_caught_up(void)
{
	for (uint32_t i = 0; i < MISSED; i++) {
		assert_int_equal(call(2, WIRE_GET, key(i), ""),
				 i % 2 ? STATUS_NOT_FOUND : STATUS_OK);
		assert_string_equal(rig.value, i % 2 ? "" : "new");
	}
	assert_int_equal(call(2, WIRE_GET, key(KEYS - 1), ""), STATUS_OK);
	assert_string_equal(rig.value, "old");
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		assert_int_equal(shard_of(2, shard)->counters.replays, 0);
}

/* A stub for every key would take 72 bytes per key. */
static void traffic_follows_the_missed_updates(void **state)
{
	(void)state;
	miss_updates();
	await(ALL);
	assert_in_range(rig.node[2].peer_bytes, 1, 2 * KEYS);
	expect_caught_up();
	end_rig();
}

static void concurrent_writes_do_not_spoil_the_digests(void **state)
{
	uint32_t writes = 0, differing = 0;

	(void)state;
	miss_updates();
	for (uint32_t i = 0; shard_of(0, 0)->view.shadows == 0; i++) {
		assert_true(i < 20000);
		turn(TURN_NS);
	}
	for (; !settled(ALL); writes++) {
		assert_true(writes < 20000);
		ask(writes % 2, WIRE_PUT, key(MISSED + writes * 7919 % (KEYS - MISSED - 1)), "w");
		turn(TURN_NS);
	}
	for (uint16_t shard = 0; shard < SHARDS; shard++) {
		const struct compare *c = &hermes_of(shard_of(2, shard))->join.compare;

		assert_int_equal(c->phase, COMPARE_DONE);
		differing += c->differing;
	}
	assert_true(writes > 300);
	turn(10 * MS);
	assert_in_range(differing, 1, MISSED + 10);
	expect_caught_up();
	end_rig();
}

/* Every 500th client has a shared window, which takes several packs. */
static uint64_t requests_of(uint64_t client)
{
	return client % 500 == 0 ? 60 : 1;
}

static void return_to_many_sessions(void)
{
	struct session_outcome *outcome;
	struct session_table *table;

	start_and_lose_node_2(0);
	table = &shard_of(0, 0)->sessions;
	for (struct request_id id = { 1, 1 }; id.client <= CLIENTS; id.client++)
		for (id.request = 1; id.request <= requests_of(id.client); id.request++)
			session_seen(table, &id, 1, (struct op_ts) { id.client, 1 }, OUTCOME_TOOK,
				     rig.now_ns, &outcome);
	start(2, 0);
}

static void expect_all_sessions(void)
{
	struct session_table *table = &shard_of(2, 0)->sessions;

	for (uint64_t client = 1; client <= CLIENTS; client++) {
		const struct session *s = session_of(table, client);

		assert_non_null(s);
		assert_int_equal(s->floor, 0);
		for (uint64_t request = 1; request <= requests_of(client); request++)
			assert_int_equal(session_outcome_of(table, s, request)->request, request);
	}
}

static void sessions_transfer_in_bulk(void **state)
{
	(void)state;
	return_to_many_sessions();
	await(ALL);
	expect_all_sessions();
	assert_in_range(hermes_of(shard_of(2, 0))->join.streams.chunk, 1, CLIENTS / 16);
	end_rig();
}

static void shards_share_the_limit_on_sessions_in_flight(void **state)
{
	uint32_t before;
	struct replica *r;

	(void)state;
	return_to_many_sessions();
	r = shard_of(2, 0);
	r->config.shard_count = SHARDS_MAX;
	for (uint32_t i = 0; r->sessions.filled < CLIENTS / 4; i++) {
		assert_true(i < 40000);
		turn(TURN_NS);
	}
	before = r->sessions.filled;
	replica_log_tell(r, LOG_DEFERS_COPY, rig.now_ns + 10 * MS);
	turn(5 * MS);
	assert_in_range((r->sessions.filled - before) * SHARDS_MAX, 0, 384);
	await(ALL);
	expect_all_sessions();
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(traffic_follows_the_missed_updates),
		cmocka_unit_test(concurrent_writes_do_not_spoil_the_digests),
		cmocka_unit_test(sessions_transfer_in_bulk),
		cmocka_unit_test(shards_share_the_limit_on_sessions_in_flight),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
