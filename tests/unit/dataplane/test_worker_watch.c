/* SPDX-License-Identifier: Apache-2.0 */
/* Watches on whole workers: full tables, expiry, and a cluster that is created again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/watch/watch_cut.h"
#include "dataplane/worker_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS	 1000000ull
#define STEP_NS	 (MS / 5)
#define SLOTS	 256u
#define TOPICS	 60u /* per node */
#define TTL_KEYS 40u

static struct client_core *core;
static struct watch_client *client;
static struct frame_addr sender;

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

/* Like an application, the client runs only after input or at the core's deadline. */
static void turn(bool called)
{
	uint8_t data[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	if (called || client_core_deadline_ns(core) <= rig.now_ns) {
		client_core_tick(core, rig.now_ns);
		watch_client_poll(client, rig.now_ns);
	}
	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		buf.bytes = frame_udp_finish(data, bytes, &sender, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
	rig.now_ns += STEP_NS;
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1800000000000 + rig.now_ns / MS;
}

static void start_cluster(uint64_t seed)
{
	uint64_t now_ns = rig.now_ns;

	rig_make(RIG_NODES, 1);
	rig.now_ns += now_ns;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig.node[n].config.seed += seed;
		rig.node[n].config.store.seed += seed;
		rig.node[n].config.sweep_ns = 3600000 * MS; /* it never reaches a key */
		rig.node[n].config.wall_ms = wall_ms;
		rig_start(n);
	}
	rig_serve();
	rig_turn(50 * MS);
	rig.to_client = receive;
}

static void start_client(void)
{
	const struct client_core_config config = { .seed = rig.now_ns,
						   .retransmit_ns = 20 * MS,
						   .failover_ns = 100 * MS,
						   .timeout_ns = 1000 * MS,
						   .ops_max = 2 * SLOTS + 1,
						   .server_count = RIG_NODES };

	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	client = watch_client_create(core, SLOTS);
}

static void stop_client(void)
{
	watch_client_destroy(client);
	free(core);
}

static int setup(void **state)
{
	(void)state;
	sender = rig_client;
	start_cluster(0);
	start_client();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	stop_client();
	rig_end();
	return 0;
}

static void put(const char *key, const char *value, uint64_t ttl_ms)
{
	struct client_op op = { .type = WIRE_EDIT,
				.key = (const uint8_t *)key,
				.key_bytes = (uint32_t)strlen(key),
				.value = (const uint8_t *)value,
				.value_bytes = (uint32_t)strlen(value),
				.edit = { .change = EDIT_PUT,
					  .timing = ttl_ms ? EDIT_IN : EDIT_CLEAR,
					  .deadline.due_ms = ttl_ms } };
	struct client_completion done;

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(core, &done))
		turn(true);
	assert_int_equal(done.status, STATUS_OK);
}

/* Writes the key with another client, while the watches do not run. */
static void put_unseen(const char *key, const char *value)
{
	struct watch_client *paused = client;
	struct client_core *own = core;

	rig_turn(MS);
	start_client();
	put(key, value, 0);
	stop_client();
	core = own;
	client = paused;
}

static struct watch *open_watch(const char *key, uint8_t kind)
{
	return watch_open(client, &(struct watch_config) { .key = (const uint8_t *)key,
							   .key_bytes = (uint16_t)strlen(key),
							   .kind = kind });
}

/* Waits for the next event or error, and returns NOT_FOUND if there is none in 5 seconds. */
static enum status next(struct watch *w, const struct watch_event **ret_event)
{
	uint64_t end_ns = rig.now_ns + 5000 * MS;

	if (!watch_is_ready(w))
		turn(true);
	while (!watch_is_ready(w) && rig.now_ns < end_ns)
		turn(false);
	return watch_next(w, ret_event);
}

static const struct cairn_event *expect_event(struct watch *w, enum cairn_event_kind kind)
{
	const struct watch_event *e = NULL;

	assert_int_equal(next(w, &e), STATUS_OK);
	assert_int_equal(e->event.kind, kind);
	return &e->event;
}

static bool ignores_nothing(struct cairn_bytes key)
{
	(void)key;
	return false;
}

/* The feed has named the update before the mark, but a later cut may still lack it. */
static void a_mark_keeps_the_names_of_updates_in_flight(void **state)
{
	const struct watch_config config = { .kind = CHANGES_LOCKS,
					     .cut_names_max = 100,
					     .cut_ignores = ignores_nothing };
	struct view view = *replica_view(rig.node[0].worker->base.own[0]);
	struct store *store = worker_store(rig.node[0].worker);
	const uint8_t key[] = { 'b' };

	(void)state;
	if (rig_engine == ENGINE_RAFT) /* it names only committed updates */
		return;
	view.epoch++;
	view.version = RELEASE_CURRENT;
	rig_install(&view);
	rig_turn(50 * MS);
	struct watch *w = watch_open(client, &config);

	expect_event(w, CAIRN_EVENT_SYNCED);
	put("a", "1", 0);
	put("b", "1", 0);
	watch_sync(w);
	expect_event(w, CAIRN_EVENT_SYNCED);
	struct entry *e = store_find(store, store_hash(store, key, 1), key, 1);

	e->state = HERMES_INVALID;
	watch_cut_mark(w);
	expect_event(w, CAIRN_EVENT_SYNCED);
	e->state = HERMES_VALID;
	assert_true(watch_cut_stored(w, watch_cut_from(w) + 1));
	assert_false(watch_is_stale(w, (struct cairn_bytes) { "a", 1 }));
	assert_true(watch_is_stale(w, (struct cairn_bytes) { "b", 1 }));
}

static void a_client_cannot_pause_writes_indefinitely(void **state)
{
	uint8_t value[CHANGES_PAUSE_BYTES];
	struct write_pause p = { 0 };
	uint32_t paused_ms = 0;

	(void)state;
	store_u32(value + 4, UINT32_MAX);
	for (uint32_t ms = 1; ms <= 100000; ms++) {
		store_u32(value, ms);
		write_pause_set(&p, value, ms * MS);
		paused_ms += ms * MS < p.end_ns;
	}
	assert_in_range(paused_ms, 10000, 14000);
}

/* Both clusters give the key the same version, at nodes with the same incarnation. */
static void a_new_cluster_with_another_value_ends_the_watch(void **state)
{
	struct watch *w = open_watch("k", *state ? CHANGES_KEY : 0);
	const struct watch_event *e;

	put_unseen("k", "old");
	expect_event(w, CAIRN_EVENT_PUT);
	expect_event(w, CAIRN_EVENT_SYNCED);
	rig_end();
	start_cluster(100);
	put_unseen("k", "new");
	assert_int_equal(next(w, &e), STATUS_CONFLICT);
}

static void a_new_cluster_with_a_lower_version_ends_the_watch(void **state)
{
	struct watch *w = open_watch("k", 0);
	const struct watch_event *e;

	(void)state;
	for (uint32_t i = 0; i < 3; i++)
		put_unseen("k", "same");
	expect_event(w, CAIRN_EVENT_PUT);
	expect_event(w, CAIRN_EVENT_SYNCED);
	rig_end();
	start_cluster(100);
	put_unseen("k", "same");
	assert_int_equal(next(w, &e), STATUS_CONFLICT);
}

static void expiry_does_not_wait_for_the_sweep(void **state)
{
	struct watch *w = open_watch("k", 0);
	uint64_t due_ns[TTL_KEYS];
	char key[3] = "k";

	(void)state;
	expect_event(w, CAIRN_EVENT_SYNCED);
	/* The second pass replaces every timer with an earlier or a later one. */
	for (uint32_t i = 0; i < 2 * TTL_KEYS; i++) {
		uint64_t ttl_ms = 400 + i * 7919 % 600;

		key[1] = (char)(1 + i % TTL_KEYS);
		due_ns[i % TTL_KEYS] = rig.now_ns + ttl_ms * MS;
		put(key, "v", ttl_ms);
		expect_event(w, CAIRN_EVENT_PUT);
	}
	for (uint32_t i = 0; i < TTL_KEYS; i++) {
		const uint8_t *name = expect_event(w, CAIRN_EVENT_DELETE)->key.data;

		assert_in_range(rig.now_ns, due_ns[name[1] - 1], due_ns[name[1] - 1] + 50 * MS);
	}
}

static void set_read_only(bool read_only)
{
	struct view view = *replica_view(rig.node[0].worker->base.replica[0]);

	view.epoch++;
	view.read_only = read_only;
	rig_install(&view);
}

static void an_overdue_key_does_not_stall_a_watch(void **state)
{
	struct watch *w;

	(void)state;
	put("k", "v", 50);
	set_read_only(true);
	rig_turn(100 * MS);
	w = open_watch("k", 0);
	expect_event(w, CAIRN_EVENT_PUT);
	expect_event(w, CAIRN_EVENT_SYNCED);
	set_read_only(false);
	expect_event(w, CAIRN_EVENT_DELETE);
}

static void watches_use_the_tables_of_all_nodes(void **state)
{
	struct watch *all[RIG_NODES * TOPICS], *extra;
	const struct watch_event *e;
	char key[16];

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(all); i++) {
		snprintf(key, sizeof(key), "%u", i);
		all[i] = open_watch(key, CHANGES_KEY);
	}
	for (uint32_t i = 0; i < ARRAY_LEN(all); i++)
		expect_event(all[i], CAIRN_EVENT_SYNCED);
	extra = open_watch("extra", CHANGES_KEY);
	assert_int_equal(next(extra, &e), STATUS_NOT_SERVING);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_true(rig.node[n].worker->base.extra.watch_refused_ns + 1500 * MS >
			    rig.now_ns);
	/* Another host displaces a topic whose request is being held. */
	stop_client();
	start_client();
	sender.ip++;
	expect_event(open_watch("other", CHANGES_KEY), CAIRN_EVENT_SYNCED);
}

/* A move to another node would show as a gap, and cost a scan. */
static void watches_that_cannot_wait_stay_at_their_node(void **state)
{
	struct watch *w = open_watch("k", 0);
	uint32_t gaps;

	(void)state;
	for (uint8_t n = 0; n < RIG_NODES; n++) /* as if other watches held all slots */
		TAILQ_INIT(&rig.node[n].worker->shards.watchers.free);
	expect_event(w, CAIRN_EVENT_SYNCED);
	gaps = watch_gaps(w);
	for (uint64_t end_ns = rig.now_ns + 2000 * MS; rig.now_ns < end_ns;)
		turn(true);
	put("k", "v", 0);
	expect_event(w, CAIRN_EVENT_PUT);
	assert_int_equal(watch_gaps(w), gaps);
}

static uint64_t idle_requests(uint64_t ms)
{
	const uint64_t before = client_core_counters(core)->requests_sent;

	for (uint64_t end_ns = rig.now_ns + ms * MS; rig.now_ns < end_ns;)
		turn(false);
	return client_core_counters(core)->requests_sent - before;
}

static void open_idle_watches(struct watch **all, uint32_t count)
{
	char key[16];

	for (uint32_t i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%02u", i);
		all[i] = open_watch(key, i % 2 ? CHANGES_KEY : 0);
	}
	for (uint32_t i = 0; i < count; i++)
		expect_event(all[i], CAIRN_EVENT_SYNCED);
	idle_requests(500);
}

/* Each watch would otherwise send five requests per second. */
static void idle_watches_share_their_requests(void **state)
{
	struct watch *all[50];

	(void)state;
	open_idle_watches(all, ARRAY_LEN(all));
	assert_in_range(idle_requests(3000), 3, 3 * 15);
	put("07", "v", 0);
	expect_event(all[7], CAIRN_EVENT_PUT);
}

static void a_renewed_watch_recovers_from_a_lost_response(void **state)
{
	struct watch *all[10];

	(void)state;
	open_idle_watches(all, ARRAY_LEN(all));
	put_unseen("08", "v"); /* the other client receives the response */
	const uint64_t lost_ns = rig.now_ns;

	expect_event(all[8], CAIRN_EVENT_PUT);
	assert_in_range(rig.now_ns - lost_ns, 100 * MS, 300 * MS);
}

/* The node keeps holding the poll if the request that ends the hold is lost. */
static void a_sync_ends_although_other_polls_are_renewed(void **state)
{
	struct watch *all[10];
	uint8_t lost[NETDEV_FRAME_MAX], node;
	uint16_t shard;

	(void)state;
	open_idle_watches(all, ARRAY_LEN(all));
	for (uint32_t i = 0; i < 100; i++) {
		idle_requests(7);
		const uint64_t began_ns = rig.now_ns;

		watch_sync(all[9]);
		while (client_core_output(core, lost, &node, &shard, rig.now_ns) != 0)
			;
		expect_event(all[9], CAIRN_EVENT_SYNCED);
		assert_in_range(rig.now_ns - began_ns, 0, 100 * MS);
	}
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_new_cluster_with_another_value_ends_the_watch),
		cmocka_unit_test_prestate_setup_teardown(
			a_new_cluster_with_another_value_ends_the_watch, setup, teardown, &sender),
		CASE(a_new_cluster_with_a_lower_version_ends_the_watch),
		CASE(a_mark_keeps_the_names_of_updates_in_flight),
		cmocka_unit_test(a_client_cannot_pause_writes_indefinitely),
		CASE(expiry_does_not_wait_for_the_sweep),
		CASE(an_overdue_key_does_not_stall_a_watch),
		CASE(watches_use_the_tables_of_all_nodes),
		CASE(watches_that_cannot_wait_stay_at_their_node),
		CASE(idle_watches_share_their_requests),
		CASE(a_sync_ends_although_other_polls_are_renewed),
		CASE(a_renewed_watch_recovers_from_a_lost_response),
	};
	int failed = 0;

	for (rig_engine = ENGINE_HERMES; rig_engine <= ENGINE_RAFT; rig_engine++)
		failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed;
}
