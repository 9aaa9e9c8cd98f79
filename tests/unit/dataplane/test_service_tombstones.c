/* SPDX-License-Identifier: Apache-2.0 */
/* More keys than the store holds are deleted or expire while a node is down or catching up. */
#include "replication/core/edit.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/service_rig.h"

#define AWAY	    2
#define KEYS_MAX    600u
#define BULK	    150u
#define VALUE_BYTES 800u
#define DELETE_GAP  40u /* one bulk key is deleted per this many short-lived keys */
#define TTL_MS	    5u
#define TODAY_MS    1800000000000ull

static char value[VALUE_BYTES + 1];
static uint32_t churned;

static const char *key(const char *prefix, uint32_t i)
{
	static char text[KEY_BYTES_MAX];

	snprintf(text, sizeof(text), "%s%u", prefix, i);
	return text;
}

static struct store *store_of(uint8_t n)
{
	return worker_store(rig.node[n].worker[0]);
}

static const struct replica *shard(uint8_t n, uint16_t index)
{
	return worker_replica(rig.node[n].worker[0], index);
}

/* Retries through view changes and elections, but never accepts NO_SPACE. */
static void update(enum wire_type type, const char *name, const char *text)
{
	for (uint32_t tries = 0; call(0, type, name, text) != STATUS_OK; tries++) {
		if (tries != 0 && rig.status == STATUS_NOT_FOUND)
			return;
		assert_int_not_equal(rig.status, STATUS_NO_SPACE);
		assert_true(tries < 100);
		turn(5 * MS);
	}
}

static void churn(void)
{
	update(WIRE_PUT, key("short", churned), "v");
	update(WIRE_DEL, key("short", churned), "");
	if (churned % DELETE_GAP == 0 && churned / DELETE_GAP < BULK / 2)
		update(WIRE_DEL, key("bulk", churned / DELETE_GAP), "");
	churned++;
}

static void churn_keys(uint32_t count)
{
	while (count-- > 0)
		churn();
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return TODAY_MS + rig.now_ns / MS;
}

static void put_expiring(const char *name)
{
	const struct edit edit = { .change = EDIT_PUT,
				   .timing = EDIT_IN,
				   .deadline.due_ms = TTL_MS };
	uint8_t encoded[EDIT_HEAD_BYTES + 1] = { 0 };
	const struct wire_message m = { .type = WIRE_EDIT,
					.key = (const uint8_t *)name,
					.key_bytes = (uint16_t)strlen(name),
					.value = encoded,
					.value_bytes = sizeof(encoded) };

	edit_encode(encoded, &edit);
	for (uint32_t tries = 0; call_with(0, m) != STATUS_OK; tries++) {
		assert_int_not_equal(rig.status, STATUS_NO_SPACE);
		assert_true(tries < 100);
		turn(5 * MS);
	}
}

static void start_cluster(uint8_t engine, uint8_t copies_min)
{
	churned = 0;
	make_rig_of(engine, 3, 0, 1, false);
	if (copies_min != 0)
		rig.first.copies_min = copies_min;
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.store.keys_max = KEYS_MAX;
		rig.node[n].config.sweep_ns = 2000 * MS;
		rig.node[n].config.join_bytes_per_s = BULK * VALUE_BYTES;
		rig.node[n].config.wall_ms = wall_ms;
	}
	start_all(3);
	await(0x7);
	for (uint32_t i = 0; i < BULK; i++)
		update(WIRE_PUT, key("bulk", i), "old");
	turn(10 * MS);
}

/* AWAY misses new values for all bulk keys, and `missed` deletes. Its catch-up takes a second. */
static void fall_behind(uint8_t engine, uint32_t missed)
{
	memset(value, 'v', VALUE_BYTES);
	start_cluster(engine, 0);
	stop(AWAY);
	for (uint32_t i = 0; i < 4 * BULK; i++)
		update(WIRE_PUT, key("bulk", i % BULK), value);
	churn_keys(missed);
	start(AWAY, 0);
}

static bool has_caught_up(void)
{
	for (uint16_t i = 0; i < SHARDS; i++)
		if (rig.engine == ENGINE_RAFT && !replica_status(shard(AWAY, i)).joined)
			return false;
	return replica_view(shard(AWAY, 0))->members & 1u << AWAY &&
	       replica_status(shard(AWAY, 0)).linked;
}

static void assert_contained(uint8_t part, uint8_t whole)
{
	struct store *store = store_of(whole);

	for (uint32_t i = 0; i < store_usage(store_of(part)).keys_end; i++) {
		const struct entry *e = store_entry(store_of(part), i), *other;

		if (!e || !entry_exists(e))
			continue;
		other = store_find(store, store_hash(store, e->blob, e->key_bytes), e->blob,
				   e->key_bytes);
		assert_non_null(other);
		assert_int_equal(other->version, e->version);
	}
}

static void assert_equal_stores(void)
{
	turn(50 * MS);
	assert_contained(AWAY, 0);
	assert_contained(0, AWAY);
}

/* The catch-up ends under load, and its result survives a restart. */
static void finish(void)
{
	for (uint32_t before = churned; !has_caught_up(); churn())
		assert_true(churned - before < 20 * KEYS_MAX);
	assert_equal_stores();
	assert_int_equal(rig.node[AWAY].restarts, 0);
	stop(AWAY);
	start(AWAY, 0);
	for (uint32_t ms = 0; !has_caught_up(); ms++, turn(MS))
		assert_true(ms < 3000);
	assert_equal_stores();
	end_rig();
}

static void churn_during_catch_up(uint8_t engine, uint32_t missed)
{
	fall_behind(engine, missed);
	churn_keys(KEYS_MAX);
	assert_false(has_caught_up());
}

static void hermes_shadow_collects(void **state)
{
	(void)state;
	churn_during_catch_up(ENGINE_HERMES, KEYS_MAX);
	finish();
}

static void raft_full_pass_collects(void **state)
{
	(void)state;
	churn_during_catch_up(ENGINE_RAFT, KEYS_MAX);
	assert_int_equal(replica_counters(shard(AWAY, 0))->resets, 1);
	finish();
}

/* No later pass has to fetch all keys again. */
static void raft_incremental_pass_collects(void **state)
{
	(void)state;
	churn_during_catch_up(ENGINE_RAFT, 0);
	while (!has_caught_up() && churned < 20 * KEYS_MAX)
		churn();
	for (uint16_t i = 0; i < SHARDS; i++)
		assert_int_equal(replica_counters(shard(AWAY, i))->resets, 0);
	finish();
}

static void raft_receiver_restarts_after_collecting(void **state)
{
	(void)state;
	churn_during_catch_up(ENGINE_RAFT, 0);
	assert_int_equal(raft_shard_applied(shard(AWAY, 0)), 0);
	stop(AWAY);
	start(AWAY, 0);
	finish();
}

static void expire_during_catch_up(uint8_t engine)
{
	fall_behind(engine, 0);
	for (; !has_caught_up(); churned++) {
		assert_true(churned < 20 * KEYS_MAX);
		put_expiring(key("timed", churned));
		turn(MS / 5);
	}
	assert_true(churned > KEYS_MAX);
	turn(100 * MS);
	assert_int_equal(call(0, WIRE_GET, key("timed", 0), ""), STATUS_NOT_FOUND);
	finish();
}

static void hermes_collects_expired_keys(void **state)
{
	(void)state;
	expire_during_catch_up(ENGINE_HERMES);
}

static void raft_collects_expired_keys(void **state)
{
	(void)state;
	expire_during_catch_up(ENGINE_RAFT);
}

/* A standby returns, and its reconciliation cannot end while the digests are lost. */
static void new_keys_wait_for_a_long_reconciliation(void **state)
{
	(void)state;
	start_cluster(ENGINE_HERMES, 3);
	stop(AWAY);
	await(0x3);
	rig.loses = WIRE_DIGEST;
	start(AWAY, 0);
	update(WIRE_PUT, key("bulk", 0), "new");
	for (; call(0, WIRE_PUT, key("short", churned), "v") == STATUS_OK; churned++) {
		update(WIRE_DEL, key("short", churned), "");
		assert_true(churned < KEYS_MAX);
	}
	assert_int_equal(rig.status, STATUS_BUSY);
	assert_in_range(churned, (KEYS_MAX - BULK) / 5, (KEYS_MAX - BULK) / 2);
	assert_true(replica_status(shard(AWAY, 0)).unverified);
	assert_int_equal(call(0, WIRE_PUT, key("bulk", 1), "new"), STATUS_OK);
	assert_int_equal(call(1, WIRE_DEL, key("bulk", 2), ""), STATUS_OK);
	assert_int_equal(call(1, WIRE_PUT, "other", "v"), STATUS_BUSY);
	rig.loses = 0;
	churn_keys(KEYS_MAX);
	assert_true(has_caught_up());
	assert_equal_stores();
	end_rig();
}

/* Adds a Raft learner with the smallest table and a slow sweep, then disconnects it. */
static struct node *add_small_learner(uint64_t sweep_ns)
{
	const uint8_t learner = 3;
	struct node *node = &rig.node[learner];
	struct membership_command add = { .verb = VERB_ADD,
					  .node = learner,
					  .want = WANT_DATA,
					  .member_flags = MEMBER_LEARNER,
					  .ip = 0x0a000003,
					  .name = "new" };

	make_rig_of(ENGINE_RAFT, 3, 0, 1, true);
	withhold_quota();
	node->config.store.keys_max = 32;
	node->config.sweep_ns = sweep_ns;
	start_all(3);
	await(0x7);
	start(learner, 0);
	(void)control_command(&rig.node[0].control, &add);
	turn(100 * MS);
	assert_true(worker_joined(node->worker[0]));
	assert_int_equal(replica_view(shard(learner, 0))->shadows, 1u << learner);
	node->cut = 0x7;
	return node;
}

/* The learner replays more deletes than its table holds, while the members report free space. */
static void raft_shadow_waits_for_the_sweep(void **state)
{
	struct node *node = add_small_learner(4000000 * MS); /* one entry in 20 ms */
	bool was_full = false;

	(void)state;
	churned = BULK * DELETE_GAP; /* there are no bulk keys to delete */
	churn_keys(40);
	node->cut = 0;
	for (uint32_t ms = 0; ms < 30; ms++, turn(MS))
		was_full |= store_usage(worker_store(node->worker[0])).keys >= 31;
	assert_true(was_full);
	turn(200 * MS);
	assert_int_not_equal(node->stats[0].state, DATAPLANE_DISK_FAILED);
	assert_true(worker_joined(node->worker[0]));
	assert_int_equal(node->restarts, 0);
	end_rig();
}

/* Long values spread the replay over many polls, during which tombstones fill the whole table. */
static void raft_shadow_survives_a_table_full_of_tombstones(void **state)
{
	struct node *node = add_small_learner(4000000 * MS);
	bool was_full = false;

	(void)state;
	memset(value, 'v', VALUE_BYTES);
	for (uint32_t i = 0; i < 100; i++) {
		update(WIRE_PUT, key("{short}", i), value);
		update(WIRE_DEL, key("{short}", i), "");
	}
	node->cut = 0;
	for (uint32_t turns = 0; !was_full || !worker_joined(node->worker[0]); turns++) {
		struct store_usage u = store_usage(worker_store(node->worker[0]));

		was_full |= u.keys == u.keys_max && !worker_joined(node->worker[0]);
		assert_true(turns < 20000);
		turn(MS / 100);
	}
	turn(200 * MS);
	assert_int_not_equal(node->stats[0].state, DATAPLANE_DISK_FAILED);
	assert_int_equal(node->restarts, 0);
	end_rig();
}

/* In one shard, the learner misses 100 writes to `keys` keys, and then some deletes. */
static struct node *replay_peak(uint32_t keys, uint32_t deleted)
{
	struct node *node = add_small_learner(200000 * MS);

	memset(value, 'v', VALUE_BYTES);
	for (uint32_t i = 0; i < 100; i++)
		update(WIRE_PUT, key("{peak}", i % keys), value);
	for (uint32_t i = 0; i < deleted; i++)
		update(WIRE_DEL, key("{peak}", i), "");
	node->cut = 0;
	turn(30 * MS);
	for (uint32_t ms = 0; !worker_joined(node->worker[0]); ms++, turn(MS)) {
		if (node->stats[0].state == DATAPLANE_DISK_FAILED)
			break;
		assert_true(ms < 5000);
	}
	return node;
}

static void raft_shadow_survives_a_past_peak(void **state)
{
	struct node *node = replay_peak(31, 20);

	(void)state;
	assert_int_not_equal(node->stats[0].state, DATAPLANE_DISK_FAILED);
	assert_int_equal(node->restarts, 0);
	end_rig();
}

static void raft_shadow_fails_if_current_data_does_not_fit(void **state)
{
	struct node *node = replay_peak(40, 0);

	(void)state;
	assert_int_equal(node->stats[0].state, DATAPLANE_DISK_FAILED);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hermes_shadow_collects),
		cmocka_unit_test(raft_full_pass_collects),
		cmocka_unit_test(raft_incremental_pass_collects),
		cmocka_unit_test(raft_receiver_restarts_after_collecting),
		cmocka_unit_test(hermes_collects_expired_keys),
		cmocka_unit_test(raft_collects_expired_keys),
		cmocka_unit_test(new_keys_wait_for_a_long_reconciliation),
		cmocka_unit_test(raft_shadow_waits_for_the_sweep),
		cmocka_unit_test(raft_shadow_survives_a_table_full_of_tombstones),
		cmocka_unit_test(raft_shadow_survives_a_past_peak),
		cmocka_unit_test(raft_shadow_fails_if_current_data_does_not_fit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
