/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions on whole workers: in a full cluster, at a small MTU and with 0.1.0 clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/locked_reads.h"
#include "dataplane/client/core/txn/txn.h"
#include "dataplane/worker_priv.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_client.h"
#include "tests/unit/txn/rivals.h"

#define MS	 1000000ull
#define MIB	 (1u << 20)
#define JOBS_MAX 48u
#define KEYS_MAX 64u
#define UPLOADS	 64u
#define OPS_MAX	 256u

/* A transaction that is started again until it fails or the load stops. */
struct job {
	struct txn txn;
	struct txn_key keys[KEYS_MAX];
	char names[KEYS_MAX][16];
	bool running;
};

static struct load {
	uint32_t jobs, keys, value_bytes;
	const char *hot; /* the only key, or NULL for new keys in every transaction */
	uint32_t running, commits, next_key;
	uint32_t deletes; /* the first keys of each transaction are deleted */
	bool stops;
	struct job job[JOBS_MAX];
} load;

static struct client_core *core;
static struct txn_client *coordinator;
static bool is_paused; /* the coordinator does not run */

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

static enum status decide(struct txn *t)
{
	static const uint8_t value[1 << 16];

	for (uint32_t i = 0; i < t->key_count; i++)
		t->keys[i].write =
			(struct txn_write) { TXN_PUT, EDIT_CLEAR, load.value_bytes, value, 0 };
	for (uint32_t i = 0; i < load.deletes; i++)
		t->keys[i].write.change = TXN_DELETE;
	return STATUS_OK;
}

static void done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	load.job[tag].running = false;
	load.running--;
	load.commits += t->status == STATUS_OK;
}

static void start_job(uint32_t index)
{
	struct job *j = &load.job[index];

	for (uint32_t i = 0; i < load.keys; i++) {
		const char *name = load.hot ? load.hot : j->names[i];

		snprintf(j->names[i], sizeof(j->names[i]), "%u", load.next_key++);
		j->keys[i] = (struct txn_key) { .key = (const uint8_t *)name,
						.key_bytes = (uint16_t)strlen(name),
						.access = TXN_WRITE };
	}
	j->txn = (struct txn) { .keys = j->keys, .key_count = load.keys, .decide = decide };
	j->running = true;
	load.running++;
	assert_int_equal(
		txn_start(coordinator, &j->txn, index, (uint8_t)(index % RIG_NODES), rig.now_ns),
		STATUS_OK);
	if (load.hot)
		make_rivals(coordinator);
}

static void turn(void)
{
	uint8_t data[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(core, rig.now_ns);
	if (!is_paused)
		txn_client_poll(coordinator, rig.now_ns);
	for (uint32_t i = 0; i < load.jobs && !load.stops; i++)
		if (!load.job[i].running && load.job[i].txn.status == STATUS_OK)
			start_job(i);
	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
}

static uint64_t wall_ms(void *now_ns)
{
	return 1800000000000ull + *(uint64_t *)now_ns / MS;
}

/* Starts the nodes of rig_make and a coordinator. */
static void start(void)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 2 * MS,
					     .timeout_ns = 200 * MS,
					     .ops_max = OPS_MAX + UPLOADS,
					     .server_count = RIG_NODES };

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig.node[n].config.wall_ms = wall_ms;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100 * MS);
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	coordinator = txn_client_create(
		&(struct txn_client_config) { .core = core, .ops_max = OPS_MAX, .done = done });
	rig.to_client = receive;
}

/* No resolver runs, so the coordinator must have unlocked every key. */
static void finish(enum status last)
{
	load.stops = true;
	while (!txn_client_is_idle(coordinator))
		turn();
	rig_turn(10 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct store *store = worker_store(rig.node[n].worker);

		assert_int_not_equal(rig.node[n].stats.state, DATAPLANE_DISK_FAILED);
		for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
			const struct entry *e = store_entry(store, i);

			assert_false(e && entry_is_locked(e) &&
				     !lock_is_record(e->blob, e->key_bytes));
		}
	}
	for (struct job *j = load.job; j < load.job + load.jobs; j++)
		assert_int_equal(j->txn.status, last);
	txn_client_destroy(coordinator);
	free(core);
	rig_end();
}

struct fill {
	uint32_t keys_max, memory; /* of node 2 */
	uint32_t factor;	   /* the other nodes have this many times its memory */
	uint32_t keys, value_bytes;
	uint32_t stored_min; /* keys that must fit */
};

static void fill(void **state)
{
	const struct fill *f = *state;

	rig_make(RIG_NODES, 3);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->store.keys_max = f->keys_max;
		c->store.blob_bytes = (uint64_t)f->memory * (n == 2 ? 1 : f->factor);
		c->space_low_permille = 50;
		c->hello_ns = 50 * MS;
	}
	start();
	load = (struct load) { .jobs = JOBS_MAX, .keys = f->keys, .value_bytes = f->value_bytes };
	do
		turn();
	while (load.running != 0);
	assert_in_range(load.commits * f->keys, f->stored_min, f->keys_max);
	finish(STATUS_NO_SPACE);
}

/* Runs one transaction on consecutive keys. */
static enum status run_one(uint32_t first, uint32_t keys, uint32_t deletes, uint32_t value_bytes)
{
	load = (struct load) {
		.keys = keys, .value_bytes = value_bytes, .next_key = first, .deletes = deletes
	};
	start_job(0);
	while (load.running != 0)
		turn();
	return load.job[0].txn.status;
}

static void start_with_quota(uint32_t keys_max, uint32_t memory, uint32_t disk_bytes)
{
	struct view view;

	rig_make(RIG_NODES, 3);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = keys_max;
		rig.node[n].config.store.blob_bytes = memory;
		rig.node[n].config.space_low_permille = 200;
		rig_format(n, 3, disk_bytes);
	}
	start();
	view = *replica_view(worker_replica(rig.node[0].worker, 0));
	view.epoch++;
	view.version = RELEASE_CURRENT;
	rig_install(&view);
	rig_turn(100 * MS);
}

/* Creates keys from `end` on until the cluster is full, and returns the first absent one. */
static uint32_t fill_from(uint32_t end, uint32_t bytes)
{
	for (uint32_t keys = 32; keys != 0; keys /= 2) {
		while (run_one(end, keys, 0, bytes) == STATUS_OK)
			end += keys;
		rig_turn(100 * MS);
	}
	return end;
}

static void overwrite_when_full(uint32_t keys_max, uint32_t memory, uint32_t bytes)
{
	const uint32_t first = 1000;
	uint32_t end;

	start_with_quota(keys_max, memory, RIG_DISK_BYTES);
	end = fill_from(first, bytes);
	/* The tombstones of these records would exhaust the reserve of the small key table. */
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(run_one(first + i, 2, 0, bytes), STATUS_OK);
	assert_int_equal(run_one(first, 2, 0, bytes + 8), STATUS_NO_SPACE);
	if (end - first > keys_max / 2) /* otherwise there is still space for a shorter record */
		assert_int_equal(run_one(end - 1, 2, 0, bytes / 4), STATUS_NO_SPACE);
	assert_int_equal(run_one(end - 1, 2, 1, bytes), STATUS_OK); /* a rename */
	assert_int_equal(run_one(first, 8, 8, 0), STATUS_OK);
	finish(STATUS_OK);
}

static void full_cluster_admits_neutral_transactions(void **state)
{
	(void)state;
	overwrite_when_full(400, 2 * MIB, 100);
	overwrite_when_full(20000, MIB, 800);
	overwrite_when_full(20000, 16 * MIB, 3000);
}

/* After NO_SPACE, unlike BUSY, the Redis gateway deletes the keys one at a time. */
static void live_keys_in_the_reserve_end_the_wait(void **state)
{
	enum status status = STATUS_BUSY;

	(void)state;
	start_with_quota(400, 2 * MIB, RIG_DISK_BYTES);
	fill_from(1000, 8);
	for (uint32_t i = 0; i < 20; i++)
		rig_turn(100 * MS);
	/* A third of the reserve remains, as after a reduction of the quota. */
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct shards *s = &rig.node[n].worker->shards;

		s->low_keys = 3 * (quota_usage(s).keys_max - quota_usage(s).keys);
	}
	assert_int_equal(run_one(1000, 2, 2, 0), STATUS_BUSY);
	for (uint32_t i = 0; i < 10 && status == STATUS_BUSY; i++)
		status = run_one(1000, 2, 2, 0);
	assert_int_equal(status, STATUS_NO_SPACE);
	finish(STATUS_OK);
}

static void large_neutral_transaction_lacks_space(void **state)
{
	const uint32_t bytes = MIB / KEYS_MAX + 8;

	(void)state;
	start_with_quota(400, 32 * MIB, 32 * MIB);
	for (uint32_t i = 0; i < KEYS_MAX; i++)
		assert_int_equal(run_one(1000 + i, 1, 0, bytes), STATUS_OK);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].worker->shards.low_blob = 32 * MIB;
	rig_turn(100 * MS);
	assert_int_equal(run_one(1000, KEYS_MAX, 0, bytes), STATUS_NO_SPACE);
	finish(STATUS_OK);
}

/* The store's reserve is larger than the promise, but it cannot make up for log space. */
static void promised_log_space_is_kept(void **state)
{
	struct shards *s;

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].config.store.blob_bytes = 32 * MIB;
	start();
	load = (struct load) { 0 };
	s = &rig.node[0].worker->shards;
	s->log->other_record_bytes = log_usable(s->log) / 2;
	admission_refresh(s);
	assert_in_range((uint64_t)s->in_flight_max * RIG_NODES * RECORD_BYTES_MAX, 1,
			log_usable(s->log) - s->promised);
	finish(STATUS_OK);
}

static void upload(void)
{
	static const uint8_t value[16000];
	const struct client_op op = { .type = WIRE_PUT,
				      .key = (const uint8_t *)"large",
				      .key_bytes = 5,
				      .body = (void *)value,
				      .body_bytes = sizeof(value) };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

static void uploads_do_not_starve_commits(void **state)
{
	struct client_completion put;

	(void)state;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].config.store.blob_bytes = 16 * MIB;
	start();
	load = (struct load) { .keys = 1, .value_bytes = 10, .hot = "small" };
	for (uint32_t i = 0; i < UPLOADS; i++)
		upload();
	for (uint32_t puts = 0; puts < 500; turn()) {
		for (; client_core_complete(core, &put); puts++) {
			assert_int_equal(put.status, STATUS_OK);
			upload();
		}
		load.jobs = puts >= UPLOADS;
	}
	assert_in_range(load.commits, 10, UINT32_MAX);
	finish(STATUS_OK);
}

/* No time passes once memory is short, so the periodic collection cannot free the body first. */
static void replaced_bodies_are_evicted_before_space_is_low(void **state)
{
	struct client_completion put;
	struct shards *s;

	(void)state;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].config.store.blob_bytes = 16 * MIB;
	start();
	load = (struct load) { 0 };
	for (uint32_t i = 0; i < 2; i++) {
		upload();
		while (!client_core_complete(core, &put))
			turn();
		assert_int_equal(put.status, STATUS_OK);
	}
	rig_turn(100 * MS);
	s = &rig.node[0].worker->shards;
	s->low_blob = quota_usage(s).blob_bytes - quota_usage(s).blob_used;
	admission_refresh(s);
	assert_int_not_equal(s->log->bodies->loose_bytes, 0);
	s->low_blob++; /* the replaced body now occupies one byte of the reserve */
	admission_refresh(s);
	assert_int_equal(s->base->count.space, SPACE_OK);
	assert_int_equal(s->log->bodies->loose_bytes, 0);
	finish(STATUS_OK);
}

static void largest_entry_is_locked_at_small_mtu(void **state)
{
	char key[KEY_BYTES_MAX + 1] = "";

	(void)state;
	memset(key, 'k', KEY_BYTES_MAX);
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].net.link.mtu = 1460;
	start();
	rig.loss_percent = 5;
	load = (struct load) { .jobs = 1, .keys = 1, .value_bytes = VALUE_BYTES_MAX, .hot = key };
	do
		turn();
	while (load.running != 0 && load.commits < 20);
	rig.loss_percent = 0;
	finish(STATUS_OK);
}

#define HOLDER 0x1238u

static struct client_completion result;

static enum status request(struct client_op op, const void *key, uint32_t key_bytes)
{
	op.key = key;
	op.key_bytes = key_bytes;
	op.timeout_ns = 30 * MS;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(core, &result))
		turn();
	return result.status;
}

static enum status put(const char *key, const char *value)
{
	return request((struct client_op) { WIRE_PUT, .value = (const uint8_t *)value,
					    .value_bytes = (uint32_t)strlen(value) },
		       key, (uint32_t)strlen(key));
}

static enum status get(const char *key)
{
	return request((struct client_op) { .type = WIRE_GET }, key, (uint32_t)strlen(key));
}

static void assert_value(const char *key, const char *value)
{
	assert_int_equal(get(key), STATUS_OK);
	assert_int_equal(result.value_bytes, strlen(value));
	assert_memory_equal(result.value, value, strlen(value));
}

/* Commits the transaction of abandon(), which writes "new" to both keys. */
static enum status commit_abandoned(void)
{
	static const uint8_t record[] = { 1, 0, 2,   0,	  TXN_PUT, EDIT_CLEAR, 1,	0,	 3,
					  0, 0, 0,   0,	  0,	   0,	       0,	0,	 0,
					  0, 0, 'a', 'n', 'e',	   'w',	       TXN_PUT, EDIT_IN, 1,
					  0, 3, 0,   0,	  0,	   99,	       0,	0,	 0,
					  0, 0, 0,   0,	  'b',	   'n',	       'e',	'w' };
	const struct client_op op = { WIRE_EDIT, .value = record, .value_bytes = sizeof(record),
				      .edit = { .guard = EDIT_IF_PENDING,
						.change = EDIT_RECORD,
						.timing = EDIT_CLEAR,
						.number = HOLDER } };
	uint8_t name[LOCK_RECORD_KEY_BYTES];

	lock_record_key(name, HOLDER, LOCK_RECORD_MAIN);
	return request(op, name, sizeof(name));
}

/* Locks the keys "a" and "b", of which only "a" exists. */
static void abandon(bool commits)
{
	struct client_op op = { WIRE_EDIT, .edit = { .change = EDIT_LOCK_WRITE,
						     .timing = EDIT_CLEAR,
						     .number = HOLDER } };
	uint8_t name[LOCK_RECORD_KEY_BYTES];

	rig_make(RIG_NODES, 3);
	start();
	load = (struct load) { 0 };
	locked_reads_of(core)->consults = true;
	lock_record_key(name, HOLDER, LOCK_RECORD_MAIN);
	assert_int_equal(put("a", "old"), STATUS_OK);
	assert_int_equal(request(op, name, sizeof(name)), STATUS_OK);
	assert_int_equal(request(op, "a", 1), STATUS_OK);
	assert_int_equal(request(op, "b", 1), STATUS_OK);
	if (commits)
		assert_int_equal(commit_abandoned(), STATUS_OK);
}

static void make_read_only(void)
{
	struct view view = *replica_view(rig.node[0].worker->base.replica[0]);

	view.epoch++;
	view.read_only = true;
	rig_install(&view);
	rig_turn(10 * MS);
}

static void end_with_locks(void)
{
	txn_client_destroy(coordinator);
	free(core);
	rig_end();
}

static void read_passes_pending_transaction(void **state)
{
	(void)state;
	abandon(false);
	assert_value("a", "old");
	assert_int_not_equal(result.ts.writer, LOCK_PROVISIONAL_WRITER);
	assert_int_equal(get("b"), STATUS_NOT_FOUND);
	locked_reads_of(core)->for_backup = true;
	assert_int_equal(get("a"), STATUS_BUSY);
	make_read_only();
	assert_value("a", "old");
	end_with_locks();
}

/* No resolver runs, so the writes are never applied. */
static void read_never_misses_a_commit(void **state)
{
	(void)state;
	abandon(true);
	assert_int_equal(get("a"), STATUS_BUSY);
	make_read_only();
	assert_value("a", "new");
	assert_int_equal(result.ts.writer, LOCK_PROVISIONAL_WRITER);
	assert_value("b", "new");
	assert_int_equal(result.number, 99);
	end_with_locks();
}

static void provisional_version_matches_nothing(void **state)
{
	const struct client_op cas = { WIRE_CAS, .expected = { 1, LOCK_PROVISIONAL_WRITER } };

	(void)state;
	abandon(false);
	assert_int_equal(request(cas, "absent", 6), STATUS_CONFLICT);
	end_with_locks();
}

static struct absence watched;
static uint32_t decisions;
static bool stayed_absent;

static enum status decide_if_absent(struct txn *t)
{
	if (decisions++ == 0)
		watched = t->keys[0].absence;
	stayed_absent = absence_lasted(&watched, &t->keys[0].absence);
	t->keys[1].write.change = stayed_absent ? TXN_PUT : TXN_UNCHANGED;
	t->keys[1].write.timing = EDIT_CLEAR;
	t->keys[1].write.value = (const uint8_t *)"";
	return STATUS_OK;
}

/* A transaction proves that "k" is absent, and then pauses before it commits (T-ABSENT). */
static void absence_is_proved_under_the_lock(void **state)
{
	struct job *j = &load.job[0];

	(void)state;
	rig_make(RIG_NODES, 3);
	start();
	txn_client_destroy(coordinator);
	coordinator = txn_client_create(&(struct txn_client_config) {
		.core = core, .ops_max = OPS_MAX, .sequenced = true, .done = done });
	for (uint32_t i = 0; i < 2 * RIG_NODES; i++) {
		bool is_created = i % 2 != 0;

		load = (struct load) { .running = 1 };
		j->keys[0] = (struct txn_key) { (const uint8_t *)"k", 1, .access = TXN_STAT };
		j->keys[1] = (struct txn_key) { (const uint8_t *)"a", 1, .access = TXN_WRITE };
		j->txn = (struct txn) { j->keys, 2, .decide = decide_if_absent,
					.proves_absence = true };
		decisions = 0;
		rig_turn(150 * MS); /* so that it opens no record in advance */
		assert_int_equal(txn_start(coordinator, &j->txn, 0, (uint8_t)(i / 2), rig.now_ns),
				 STATUS_OK);
		while (decisions == 0)
			turn();
		is_paused = true; /* it has sent at most the request that opens its record */
		if (is_created) {
			assert_int_equal(put("k", "1"), STATUS_OK);
			assert_int_equal(request((struct client_op) { .type = WIRE_DEL }, "k", 1),
					 STATUS_OK);
		}
		is_paused = false;
		while (!txn_client_is_idle(coordinator))
			turn();
		assert_int_equal(j->txn.status, STATUS_OK);
		assert_int_equal(stayed_absent, !is_created);
	}
	end_with_locks();
}

static void only_backups_read_undecided_writes(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	rig_stop(2);
	assert_int_equal(put("c", "new"), STATUS_UNKNOWN);
	make_read_only();
	assert_int_equal(get("c"), STATUS_NOT_SERVING);
	assert_int_equal(result.number, CLIENT_UNDECIDED);
	locked_reads_of(core)->for_backup = true;
	assert_value("c", "new");
	end_with_locks();
}

static enum status get_undecided(const char *key, enum client_undecided mode)
{
	return request((struct client_op) { WIRE_GET, .undecided = (uint8_t)mode }, key,
		       (uint32_t)strlen(key));
}

static enum status decide_nothing(struct txn *t)
{
	(void)t;
	return STATUS_OK;
}

/* Reads "b" and an undecided key, with and without waiting for the timeout. */
static void assert_snapshots_fail(const char *key, enum status status)
{
	struct job *j = &load.job[0];

	for (uint32_t reports = 0; reports <= 1; reports++) {
		const uint64_t began_ns = rig.now_ns;

		load = (struct load) { .running = 1 };
		j->keys[0] = (struct txn_key) { (const uint8_t *)key, 1, .access = TXN_READ };
		j->keys[1] = (struct txn_key) { (const uint8_t *)"b", 1, .access = TXN_READ };
		j->txn =
			(struct txn) { j->keys, 2, .timeout_ns = 400 * MS, .decide = decide_nothing,
				       .reports_undecided = reports != 0 };
		assert_int_equal(txn_start(coordinator, &j->txn, 0, 0, rig.now_ns), STATUS_OK);
		while (load.running != 0)
			turn();
		assert_int_equal(j->txn.status, status);
		assert_true(j->txn.is_undecided);
		assert_int_equal(rig.now_ns - began_ns < 200 * MS, reports);
	}
}

/* Reads of an undecided key must not use up the operations that reads of other keys need. */
static void undecided_key_affects_no_other(void **state)
{
	uint64_t began_ns;

	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	rig_stop(2);
	assert_int_equal(put("c", "new"), STATUS_UNKNOWN);
	make_read_only();
	for (uint32_t i = 0; i <= rig.node[0].config.ops_max; i++) {
		began_ns = rig.now_ns;
		assert_int_equal(get_undecided("c", UNDECIDED_REPORT), STATUS_NOT_SERVING);
		assert_int_equal(result.number, CLIENT_UNDECIDED);
		assert_true(rig.now_ns - began_ns < MS);
	}
	assert_int_equal(get("absent"), STATUS_NOT_FOUND);
	assert_value("a", "old");
	assert_int_equal(get_undecided("c", UNDECIDED_ACCEPT), STATUS_OK);
	assert_memory_equal(result.value, "new", 3);
	assert_snapshots_fail("c", STATUS_NOT_SERVING);
	rig_turn(200 * MS);
	assert_int_equal(rig.node[0].worker->base.extra.undecided_keys, 1);
	end_with_locks();
}

/* The keys of a transaction are undecided if its commit was in flight. */
static void undecided_commit_is_reported(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	rig_stop(2);
	assert_int_equal(commit_abandoned(), STATUS_UNKNOWN);
	make_read_only();
	assert_int_equal(get_undecided("a", UNDECIDED_REPORT), STATUS_BUSY);
	assert_int_equal(result.number, CLIENT_UNDECIDED);
	assert_int_equal(get("a"), STATUS_BUSY);
	assert_int_equal(result.number, CLIENT_UNDECIDED);
	assert_snapshots_fail("a", STATUS_BUSY);
	assert_int_equal(get_undecided("a", UNDECIDED_ACCEPT), STATUS_OK);
	assert_memory_equal(result.value, "new", 3);
	end_with_locks();
}

static void interrupt_release(const char *key)
{
	const struct client_op release = { WIRE_EDIT, .edit = { .guard = EDIT_IF_HOLDER,
								.change = EDIT_RELEASE,
								.timing = EDIT_CLEAR,
								.number = HOLDER } };

	rig_stop(2);
	assert_int_equal(request(release, key, 1), STATUS_UNKNOWN);
	make_read_only();
}

static void reads_pass_a_release_in_flight(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	interrupt_release("a");
	assert_value("a", "old");
	end_with_locks();
}

static void put_expiring(const char *key, uint8_t timing, uint64_t ms)
{
	const struct client_op op = {
		WIRE_EDIT, .value = (const uint8_t *)"old", .value_bytes = 3,
		.edit = { .change = EDIT_PUT, .timing = timing, .deadline.due_ms = ms }
	};

	assert_int_equal(request(op, key, 1), STATUS_OK);
}

static void lock_key(const char *key)
{
	const struct client_op op = { WIRE_EDIT, .edit = { .change = EDIT_LOCK_WRITE,
							   .timing = EDIT_CLEAR,
							   .number = HOLDER } };

	assert_int_equal(request(op, key, 1), STATUS_OK);
}

/* The key is neither current nor absent, but a scan or a backup still gets it. */
static void assert_overdue(const char *key, enum status status)
{
	assert_int_equal(get(key), status);
	assert_int_equal(result.number, CLIENT_UNDECIDED);
	assert_int_equal(get_undecided(key, UNDECIDED_ACCEPT), STATUS_OK);
	assert_memory_equal(result.value, "old", 3);
	assert_int_equal(result.number, 1);
}

static void overdue_key_outlives_a_release_in_flight(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	put_expiring("c", EDIT_IN, 20);
	lock_key("c");
	interrupt_release("c");
	assert_overdue("c", STATUS_NOT_SERVING);
	end_with_locks();
}

static void read_only_cluster_refuses_overdue_keys(void **state)
{
	struct view view;

	(void)state;
	abandon(false);
	put_expiring("t", EDIT_IN, 100);
	put_expiring("d", EDIT_AT, wall_ms(&rig.now_ns) + 100);
	put_expiring("l", EDIT_IN, 100);
	lock_key("l");
	put_expiring("y", EDIT_IN, 100000);
	put_expiring("m", EDIT_AT, lease_mark(1));
	make_read_only();
	assert_value("t", "old");
	rig_turn(100 * MS);
	assert_overdue("t", STATUS_NOT_SERVING);
	assert_overdue("d", STATUS_NOT_SERVING);
	assert_overdue("l", STATUS_BUSY);
	assert_snapshots_fail("t", STATUS_NOT_SERVING);
	assert_value("y", "old");
	assert_value("m", "old");

	view = *replica_view(rig.node[0].worker->base.replica[0]);
	view.epoch++;
	view.read_only = false;
	rig_install(&view);
	assert_int_equal(get("t"), STATUS_NOT_FOUND);
	assert_int_equal(get("d"), STATUS_NOT_FOUND);
	end_with_locks();
}

static void date_passes_without_a_majority_of_clocks(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	put_expiring("d", EDIT_AT, wall_ms(&rig.now_ns) + 2000);
	rig_stop(1);
	rig_stop(2);
	make_read_only();
	rig_turn(1500 * MS);
	assert_value("d", "old");
	rig_turn(500 * MS);
	assert_overdue("d", STATUS_NOT_SERVING);
	assert_snapshots_fail("d", STATUS_NOT_SERVING);
	end_with_locks();
}

static void date_passes_at_a_sole_writable_member(void **state)
{
	struct view view;

	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	put_expiring("d", EDIT_AT, wall_ms(&rig.now_ns) + 2000);
	put_expiring("m", EDIT_AT, lease_mark(1));
	rig_stop(1);
	rig_stop(2);
	view = *replica_view(rig.node[0].worker->base.replica[0]);
	view.epoch++;
	view.homes = view.members;
	view.members = 1;
	view.recovered &= view.members;
	rig_install(&view);
	rig_turn(1500 * MS);
	assert_value("d", "old");
	rig_turn(500 * MS);
	assert_overdue("d", STATUS_NOT_SERVING);
	assert_snapshots_fail("d", STATUS_NOT_SERVING);
	assert_value("m", "old");
	put_expiring("d", EDIT_AT, wall_ms(&rig.now_ns) + 2000);
	assert_value("d", "old");
	end_with_locks();
}

static bool drops_val(const struct netdev_buf *buf)
{
	struct frame_info info;

	return frame_is_udp(buf->data, buf->bytes, &info) &&
	       info.payload_bytes > WIRE_HEADER_BYTES && info.payload[WIRE_KIND_AT] == WIRE_PEER &&
	       info.payload[WIRE_HEADER_BYTES] == WIRE_VAL;
}

static void a_member_confirms_a_committed_write(void **state)
{
	(void)state;
	rig_engine = ENGINE_HERMES;
	abandon(false);
	rig.drops = drops_val;
	assert_int_equal(put("c", "new"), STATUS_OK);
	make_read_only();
	rig.drops = NULL;
	assert_int_equal(request((struct client_op) { .type = WIRE_GET, .server = 1 }, "c", 1),
			 STATUS_OK);
	end_with_locks();
}

/* A Raft view keeps its failed members, so it does not show that the cluster is read-only. */
static void raft_reads_pass_a_commit_without_a_view(void **state)
{
	struct view view;

	(void)state;
	rig_engine = ENGINE_RAFT;
	abandon(true);
	view = *replica_view(rig.node[0].worker->base.replica[0]);
	view.epoch++;
	view.copies_min = RIG_NODES;
	rig_install(&view);
	rig_stop(2);
	rig_turn(500 * MS);
	assert_value("a", "new");
	assert_int_equal(result.ts.writer, LOCK_PROVISIONAL_WRITER);
	assert_true(rig.node[0].worker->shards.locks.passed);
	rig_start(2);
	rig_install(&view);
	rig_turn(100 * MS);
	assert_false(rig.node[0].worker->shards.locks.passed);
	end_with_locks();
}

/* With Raft, lock requests that are already in the log still come first. */
static void locks_do_not_starve_updates(void **state)
{
	uint32_t passed = 0;

	(void)state;
	rig_make(RIG_NODES, 1);
	start();
	load = (struct load) { .jobs = JOBS_MAX, .keys = 1, .hot = "hot" };
	while (load.commits < 20)
		turn();
	for (uint32_t i = 0; i < 30; i++) {
		uint32_t before = load.commits;
		struct client_op op = { WIRE_PUT, .server = (uint8_t)(i % RIG_NODES) };

		assert_int_equal(request(op, "hot", 3), STATUS_OK);
		passed += load.commits - before;
		for (before = load.commits; load.commits < before + 2;)
			turn();
	}
	assert_in_range(passed, 0, rig_engine == ENGINE_HERMES ? 30 : 120);
	finish(STATUS_OK);
}

#define FILL(name, ...)                                \
	{                                              \
		name, fill, NULL, NULL, &(struct fill) \
		{                                      \
			__VA_ARGS__                    \
		}                                      \
	}

int main(void)
{
	const struct CMUnitTest both[] = {
		FILL("out_of_keys", 400, 2 * MIB, 1, 2, 100, 100),
		FILL("out_of_memory", 20000, MIB, 1, 1, 800, 1100),
		FILL("out_of_memory_with_large_records", 20000, 2 * MIB, 1, 32, 800, 1400),
		FILL("one_node_out_of_memory", 20000, MIB, 8, 16, 800, 700),
		FILL("out_of_log", 20000, 16 * MIB, 1, 2, 15000, 150),
		cmocka_unit_test(full_cluster_admits_neutral_transactions),
		cmocka_unit_test(live_keys_in_the_reserve_end_the_wait),
		cmocka_unit_test(large_neutral_transaction_lacks_space),
		cmocka_unit_test(uploads_do_not_starve_commits),
		cmocka_unit_test(replaced_bodies_are_evicted_before_space_is_low),
		cmocka_unit_test(largest_entry_is_locked_at_small_mtu),
		cmocka_unit_test(read_passes_pending_transaction),
		cmocka_unit_test(read_never_misses_a_commit),
		cmocka_unit_test(provisional_version_matches_nothing),
		cmocka_unit_test(absence_is_proved_under_the_lock),
		cmocka_unit_test(locks_do_not_starve_updates),
		cmocka_unit_test(read_only_cluster_refuses_overdue_keys),
	};
	const struct CMUnitTest once[] = {
		cmocka_unit_test(promised_log_space_is_kept),
		cmocka_unit_test(only_backups_read_undecided_writes),
		cmocka_unit_test(undecided_key_affects_no_other),
		cmocka_unit_test(undecided_commit_is_reported),
		cmocka_unit_test(reads_pass_a_release_in_flight),
		cmocka_unit_test(overdue_key_outlives_a_release_in_flight),
		cmocka_unit_test(date_passes_without_a_majority_of_clocks),
		cmocka_unit_test(date_passes_at_a_sole_writable_member),
		cmocka_unit_test(a_member_confirms_a_committed_write),
		cmocka_unit_test(raft_reads_pass_a_commit_without_a_view),
	};
	int failed = 0;

	for (rig_engine = ENGINE_HERMES; rig_engine <= ENGINE_RAFT; rig_engine++)
		failed += cmocka_run_group_tests(both, NULL, NULL);
	return failed + cmocka_run_group_tests(once, NULL, NULL);
}
