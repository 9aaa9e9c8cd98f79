/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions whose writes are in lists (replication/core/txn/record.h), on whole workers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/locked_reads.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "dataplane/worker_priv.h"
#include "replication/core/time_units.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_client.h"

#define KEYS	   1500u
#define LIST_ITEMS 400u
#define OPS_MAX	   64u
#define NAME_BYTES 8u

static struct client_core *core;
static struct txn_client *coordinator;
static struct client_completion result;
static struct txn txn;
static struct txn_key keys[KEYS];
static uint8_t names[KEYS][NAME_BYTES + 1];
static enum txn_change change;
static bool is_done;

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

static void done(void *context, struct txn *t, uint64_t tag)
{
	(void)context, (void)t, (void)tag;
	is_done = true;
}

static void start_client(uint64_t seed)
{
	struct client_core_config config = { .seed = seed,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 2 * NSEC_PER_MSEC,
					     .timeout_ns = NSEC_PER_SEC,
					     .ops_max = OPS_MAX + 1,
					     .server_count = RIG_NODES };

	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	locked_reads_of(core)->consults = true;
	coordinator = txn_client_create(&(struct txn_client_config) {
		.core = core, .ops_max = OPS_MAX, .list_items = LIST_ITEMS, .done = done });
	rig.to_client = receive;
}

static void stop_client(void)
{
	txn_client_destroy(coordinator);
	free(core);
	rig.to_client = NULL;
}

static void turn(void)
{
	uint8_t data[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(core, rig.now_ns);
	txn_client_poll(coordinator, rig.now_ns);
	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
}

static void settle(void)
{
	while (!txn_client_is_idle(coordinator))
		turn();
	rig_turn(10 * NSEC_PER_MSEC);
}

static void change_view(uint8_t version, bool read_only)
{
	struct view view = *replica_view(worker_replica(rig.node[0].worker, 0));

	view.epoch++;
	view.version = version;
	view.read_only = read_only;
	rig_install(&view);
	rig_turn(20 * NSEC_PER_MSEC);
}

static int set_up(void **state)
{
	(void)state;
	rig_make(RIG_NODES, 2);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = 16384;
		rig.node[n].config.store.blob_bytes = 4u << 20;
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100 * NSEC_PER_MSEC);
	change_view(RELEASE_CURRENT, false);
	start_client(1);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	stop_client();
	rig_end();
	return 0;
}

static bool is_written(uint32_t i)
{
	return i % 7 != 3;
}

/* The value of a key is the end of its name, and may be empty. */
static uint32_t value_bytes(uint32_t i)
{
	return i % NAME_BYTES;
}

static const uint8_t *value_of(uint32_t i)
{
	return names[i] + NAME_BYTES - value_bytes(i);
}

static enum status decide(struct txn *t)
{
	for (uint32_t i = 0; i < t->key_count; i++)
		if (is_written(i))
			t->keys[i].write = (struct txn_write) { (uint8_t)change, EDIT_CLEAR,
								value_bytes(i), value_of(i), 0 };
	return STATUS_OK;
}

/* Returns as soon as the result is known, which is before the first unlock. */
static enum status transact(enum txn_change what)
{
	for (uint32_t i = 0; i < KEYS; i++) {
		snprintf((char *)names[i], sizeof(names[i]), "key%05u", i);
		keys[i] = (struct txn_key) { names[i], NAME_BYTES, .access = TXN_WRITE };
	}
	txn = (struct txn) { keys, KEYS, .decide = decide, .is_bulk = true,
			     .skips_versions = true };
	change = what;
	is_done = false;
	assert_int_equal(txn_start(coordinator, &txn, 0, 0, rig.now_ns), STATUS_OK);
	while (!is_done)
		turn();
	return txn.status;
}

static enum status request(struct client_op op, const uint8_t *key, uint32_t key_bytes)
{
	op.key = key;
	op.key_bytes = key_bytes;
	op.timeout_ns = 30 * NSEC_PER_MSEC;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(core, &result))
		turn();
	return result.status;
}

static void assert_keys(bool exist, uint32_t step)
{
	for (uint32_t i = 0; i < KEYS; i += step) {
		enum status status =
			request((struct client_op) { .type = WIRE_GET }, names[i], NAME_BYTES);

		assert_int_equal(status, exist && is_written(i) ? STATUS_OK : STATUS_NOT_FOUND);
		if (status != STATUS_OK)
			continue;
		assert_int_equal(result.value_bytes, value_bytes(i));
		assert_memory_equal(result.value, value_of(i), value_bytes(i));
	}
}

static uint32_t count_locks(bool of_records)
{
	struct store *store = worker_store(rig.node[0].worker);
	uint32_t count = 0;

	for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
		const struct entry *e = store_entry(store, i);

		count += e && entry_is_locked(e) &&
			 lock_is_record(e->blob, e->key_bytes) == of_records;
	}
	return count;
}

/* The coordinator ends after its commit and its first few unlocks. */
static void abandon(void)
{
	assert_int_equal(transact(TXN_PUT), STATUS_OK);
	stop_client();
	rig_turn(10 * NSEC_PER_MSEC);
	assert_in_range(count_locks(false), KEYS - OPS_MAX, KEYS);
	assert_int_equal(count_locks(true), 1 + 1 + 4); /* main, values and lists */
	start_client(2);
}

static void all_writes_take_effect(void **state)
{
	(void)state;
	assert_int_equal(transact(TXN_PUT), STATUS_OK);
	settle();
	assert_int_equal(count_locks(false) + count_locks(true), 0);
	assert_keys(true, 13);
}

static void a_resolver_applies_every_list(void **state)
{
	struct abandoned_lock lock = { .key_bytes = NAME_BYTES };

	(void)state;
	abandon();
	memcpy(lock.key, names[KEYS - 1], NAME_BYTES);
	lock.holder = value_lock(value_of_entry(find(0, (const char *)names[KEYS - 1]))).holder;
	txn_resolve(coordinator, &lock, 1, rig.now_ns);
	settle();
	assert_int_equal(count_locks(true), 0);
	assert_keys(true, 1);
}

static void a_read_only_cluster_serves_the_committed_writes(void **state)
{
	(void)state;
	abandon();
	change_view(RELEASE_CURRENT, true);
	assert_keys(true, 11);
	assert_int_equal(result.ts.writer, LOCK_PROVISIONAL_WRITER);
}

/* T-LISTS */
static void no_list_is_stored_during_an_upgrade(void **state)
{
	(void)state;
	change_view(RELEASE_0_7_0, false);
	assert_int_equal(transact(TXN_PUT), STATUS_OLD_RELEASE);
	settle();
	assert_int_equal(count_locks(false) + count_locks(true), 0);
	assert_keys(false, 13);
}

static void a_full_cluster_accepts_deletes(void **state)
{
	static const uint8_t value[800];
	const struct client_op put = { WIRE_PUT, .value = value, .value_bytes = sizeof(value) };
	uint32_t count = 0;

	(void)state;
	assert_int_equal(transact(TXN_PUT), STATUS_OK);
	settle();
	while (request(put, (const uint8_t *)&count, sizeof(count)) == STATUS_OK)
		count++;
	assert_int_equal(result.status, STATUS_NO_SPACE);
	assert_int_equal(transact(TXN_DELETE), STATUS_OK);
	settle();
	assert_keys(false, 13);
}

static void load(struct txn_buffer *buffer, const char *stored, size_t bytes)
{
	assert_true(txn_buffer_resize(buffer, (uint32_t)bytes));
	memcpy(buffer->data, stored, bytes);
}

/* Logs hold these bytes, so they must never change: a PUT of a=xy with a TTL, and a delete of bc.
 */
static void the_stored_form_of_lists_is_decoded(void **state)
{
	static const char lists[] =
		"\1\0\0\0\x21\0\0\0"
		"\1\2\1\0\2\0\0\0\x09\0\0\0\0\0\0\0\x20\0\0\0\0\0\0\0a"
		"\1\0\0\0\x22\0\0\0"
		"\2\0\2\0\0\0\0\0\0\0\0\0\0\0\0\0\x20\0\0\0\2\0\0\0bc";
	struct txn_job j = { 0 };

	(void)state;
	load(&j.record[LOCK_RECORD_MAIN], "\2\1\2\0", 4);
	load(&j.record[LOCK_RECORD_VALUES], "xy", 2);
	load(&j.lists, lists, sizeof(lists) - 1);
	txn_record_count(&j);
	assert_int_equal(j.split, 1);
	assert_int_equal(j.list_count, 2);
	assert_int_equal(txn_record_decode(&j), STATUS_OK);
	assert_int_equal(j.count, 2);
	assert_int_equal(j.items[0].write.change, TXN_PUT);
	assert_int_equal(j.items[0].write.timing, EDIT_IN);
	assert_int_equal(j.items[0].write.ms, 9);
	assert_memory_equal(j.items[0].key, "a", 1);
	assert_memory_equal(j.items[0].write.value, "xy", 2);
	assert_int_equal(j.items[1].write.change, TXN_DELETE);
	assert_memory_equal(j.items[1].key, "bc", 2);
	free(j.items);
	free(j.lists.data);
	free(j.record[LOCK_RECORD_MAIN].data);
	free(j.record[LOCK_RECORD_VALUES].data);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(all_writes_take_effect),
		TEST(a_resolver_applies_every_list),
		TEST(a_read_only_cluster_serves_the_committed_writes),
		TEST(no_list_is_stored_during_an_upgrade),
		TEST(a_full_cluster_accepts_deletes),
		cmocka_unit_test(the_stored_form_of_lists_is_decoded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
