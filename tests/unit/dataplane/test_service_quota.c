/* SPDX-License-Identifier: Apache-2.0 */
/* The quota: nodes of different sizes, overwrites in a full cluster, and shards in one store. */
#include "dataplane/client/core/core.h"
#include "dataplane/worker_priv.h"
#include "replication/core/space/reserve.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/service_rig.h"

#define SMALL	    2
#define SMALL_KEYS  100u
#define QUOTA_KEYS  90u /* the rig reserves 10% */
#define LARGE_KEYS  400u
#define VALUE_BYTES (512u << 10) /* the largest value for the rig's logs */

/* Returns a distinct key of the shard for each number. */
static const char *key(uint16_t shard, uint32_t number)
{
	static char text[32];

	for (uint32_t tag = 0;; tag++) {
		int bytes = snprintf(text, sizeof(text), "{%u}%u", tag, number);

		if (slot_shard_of_key((const uint8_t *)text, (uint16_t)bytes, SHARDS) == shard)
			return text;
	}
}

static struct worker *worker_of(uint8_t n)
{
	return rig.node[n].worker[0];
}

static uint32_t keys_at(uint8_t n)
{
	return store_usage(worker_store(worker_of(n))).keys;
}

static void set_keys_max(uint8_t n, uint32_t keys)
{
	struct worker_config *c = &rig.node[n].config;

	c->store.keys_max = keys;
	if (rig.engine == ENGINE_RAFT)
		quota_add_overdraft(&c->store, SHARDS, c->raft.entries_max);
}

static void start_cluster(uint8_t engine, uint32_t small_keys, uint32_t other_keys)
{
	make_rig_of(engine, 3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++)
		set_keys_max(n, n == SMALL ? small_keys : other_keys);
	start_all(3);
	await(0x7);
	turn(100 * MS);
}

/* Retries through view changes and elections. */
static uint8_t update(uint8_t n, enum wire_type type, const char *name, const char *value)
{
	for (uint32_t tries = 0; tries < 100; tries++) {
		uint8_t status = call(n, type, name, value);

		if (status == STATUS_OK || status == STATUS_NO_SPACE || status == STATUS_NOT_FOUND)
			return status;
		turn(5 * MS);
	}
	fail_msg("node %u does not decide on %s", n, name);
	return NO_ANSWER;
}

/* Creates keys of shard 0 only, so a fixed share for each shard would refuse them early. */
static uint32_t fill_up(uint8_t n, uint32_t count_max)
{
	uint32_t count = 0;

	while (count < count_max && update(n, WIRE_PUT, key(0, count), "12345678") == STATUS_OK)
		count++;
	return count;
}

static void absent_node_limits(uint8_t engine)
{
	uint32_t count;

	start_cluster(engine, SMALL_KEYS, LARGE_KEYS);
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	start(0, 0);
	start(1, 0);
	turn(500 * MS);
	count = fill_up(0, LARGE_KEYS);
	assert_in_range(count, QUOTA_KEYS, QUOTA_KEYS + 1);
	assert_int_equal(worker_of(0)->base.extra.quota.node[RESOURCE_KEYS], SMALL);
	assert_int_equal(worker_of(0)->base.extra.quota.limit.of[RESOURCE_KEYS], QUOTA_KEYS);

	start(SMALL, 0);
	turn(500 * MS);
	await(0x7);
	assert_int_equal(keys_at(SMALL), count);
	assert_int_equal(worker_of(SMALL)->shards.failed_allocations, 0);

	stop(SMALL);
	set_keys_max(SMALL, LARGE_KEYS);
	start(SMALL, 0);
	turn(500 * MS);
	assert_int_equal(fill_up(0, 2 * SMALL_KEYS), 2 * SMALL_KEYS);
	end_rig();
}

static void hermes_absent_node_limits(void **state)
{
	(void)state;
	absent_node_limits(ENGINE_HERMES);
}

static void raft_absent_node_limits(void **state)
{
	(void)state;
	absent_node_limits(ENGINE_RAFT);
}

/* A node that cannot hold the data stays out, and does not make the cluster full. */
static void too_small_node_is_ignored(void **state)
{
	(void)state;
	start_cluster(ENGINE_HERMES, LARGE_KEYS, LARGE_KEYS);
	stop(SMALL);
	await(0x3);
	assert_int_equal(fill_up(0, 2 * SMALL_KEYS), 2 * SMALL_KEYS);
	set_keys_max(SMALL, SMALL_KEYS);
	start(SMALL, 0);
	for (uint32_t turns = 0; !worker_of(SMALL)->base.failed; turns++, turn(TURN_NS))
		assert_true(turns < 1000 * MS / TURN_NS);
	stop(SMALL);
	await(0x3);
	assert_int_equal(membership_state(service(0))->capacity[SMALL].of[RESOURCE_KEYS],
			 SMALL_KEYS);
	assert_int_equal(fill_up(0, 3 * SMALL_KEYS), 3 * SMALL_KEYS);
	end_rig();
}

/* Node 1 is down, so node 0 needs the vote of the node that fails in order to exclude it. */
static void too_small_node_keeps_voting(void **state)
{
	uint32_t restarts;

	(void)state;
	start_cluster(ENGINE_HERMES, LARGE_KEYS, LARGE_KEYS);
	stop(SMALL);
	await(0x3);
	assert_int_equal(fill_up(0, 2 * SMALL_KEYS), 2 * SMALL_KEYS);
	stop(1);
	set_keys_max(SMALL, SMALL_KEYS);
	start(SMALL, 0);
	for (uint32_t turns = 0; !worker_of(SMALL)->base.failed; turns++, turn(TURN_NS))
		assert_true(turns < 1000 * MS / TURN_NS);
	restarts = rig.node[SMALL].restarts;
	turn(200 * MS);
	assert_true(rig.node[SMALL].restarts > restarts);
	assert_int_equal(update(0, WIRE_PUT, key(0, 0), "abcdefgh"), STATUS_OK);
	end_rig();
}

/* Only a larger node can end the read-only view, in which the member's tombstones remain. */
static void tombstones_of_a_read_only_view_fail_the_join(void **state)
{
	(void)state;
	make_rig_of(ENGINE_HERMES, 3, 0, 1, false);
	rig.first.copies_min = 2;
	withhold_quota();
	rig.node[0].config.sweep_ns = 20000000 * MS;
	set_keys_max(SMALL, SMALL_KEYS);
	start_all(3);
	await(0x7);
	stop(SMALL);
	await(0x3);
	assert_int_equal(fill_up(0, 2 * SMALL_KEYS), 2 * SMALL_KEYS);
	for (uint32_t i = 0; i < 2 * SMALL_KEYS; i++)
		if (i % 4 != 0)
			assert_int_equal(update(0, WIRE_DEL, key(0, i), ""), STATUS_OK);
	stop(1);
	turn(100 * MS);
	start(SMALL, 0); /* its vote excludes node 1 */
	turn(200 * MS);
	stop(SMALL);
	assert_true(keys_at(0) > SMALL_KEYS);
	start(SMALL, 0);
	for (uint32_t turns = 0; !worker_of(SMALL)->base.failed; turns++, turn(TURN_NS))
		assert_true(turns < 1000 * MS / TURN_NS);
	assert_true(replica_view(worker_replica(worker_of(0), 0))->read_only);
	turn(50 * MS); /* half of the hold-down period */
	assert_true(worker_of(SMALL)->base.failed);
	stop(SMALL);
	set_keys_max(SMALL, LARGE_KEYS);
	start(SMALL, 0);
	await(0x5);
	assert_int_equal(update(0, WIRE_PUT, key(0, 0), "v"), STATUS_OK);
	end_rig();
}

/* A node with a worker for each shard has only half of its capacity for the keys of one shard. */
static void worker_counts_divide_the_quota(void **state)
{
	struct capacity nodes[NODES_MAX] = { 0 };
	struct shards *s;

	(void)state;
	start_cluster(ENGINE_HERMES, SMALL_KEYS, SMALL_KEYS);
	assert_int_equal(fill_up(0, 30), 30);
	s = &worker_of(0)->shards;
	assert_int_equal(quota_usage(s).keys, 30);
	nodes[1] = s->quota.own;
	nodes[1].workers = SHARDS;
	quota_set_nodes(s, nodes);
	assert_int_equal(quota_usage(s).keys, 60);
	assert_int_equal(quota_usage(s).keys_max, SMALL_KEYS);
	end_rig();
}

static void expect_overwrites(void)
{
	for (uint8_t n = 0; n < 3; n++) {
		assert_int_equal(update(n, WIRE_PUT, key(0, n), "abcdefgh"), STATUS_OK);
		assert_int_equal(update(n, WIRE_PUT, key(0, n), "a value that needs more space"),
				 STATUS_NO_SPACE);
		assert_int_equal(update(n, WIRE_PUT, key(1, n), ""), STATUS_NO_SPACE);
		assert_int_equal(update(n, WIRE_GET, key(0, n), ""), STATUS_OK);
		assert_string_equal(rig.value, "abcdefgh");
	}
}

static void full_cluster_overwrites(uint8_t engine)
{
	uint32_t count;

	start_cluster(engine, SMALL_KEYS, SMALL_KEYS);
	count = fill_up(0, LARGE_KEYS);
	turn(10 * MS);
	expect_overwrites();
	for (uint8_t n = 0; n < 3; n++) /* the value is the increment */
		assert_int_equal(update(n, WIRE_INCR, key(0, 10), "\1\1\1\1\1\1\1\1"), STATUS_OK);

	/* With no free key at all, the reserve admits nothing. */
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	for (uint8_t n = 0; n < 3; n++) {
		set_keys_max(n, count);
		start(n, 0);
	}
	turn(500 * MS);
	await(0x7);
	expect_overwrites();
	end_rig();
}

/*
 * To refuse a PUT because its key is new is to read that key. A node that is cut off cannot confirm
 * such a read, and the other nodes may have created the key in the meantime.
 */
static void isolated_node_refuses_no_key(void **state)
{
	static struct confirm_board boards[3];

	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		uint8_t isolated = 0;

		memset(boards, 0, sizeof(boards));
		make_rig_of(engine, 3, 0, 1, false);
		for (uint8_t n = 0; n < 3; n++) {
			set_keys_max(n, SMALL_KEYS);
			rig.node[n].config.confirm = &boards[n];
		}
		start_all(3);
		await(0x7);
		turn(100 * MS);
		if (engine == ENGINE_RAFT)
			isolated = raft_leader(replica_raft(worker_replica(worker_of(0), 0)));

		const uint32_t count = fill_up(isolated, LARGE_KEYS);

		turn(10 * MS);
		assert_int_equal(call(isolated, WIRE_PUT, key(0, count), "new"), STATUS_NO_SPACE);
		for (uint8_t n = 0; n < 3; n++)
			rig.node[n].cut = (uint8_t)(n == isolated ? 7 & ~(1 << n) : 1 << isolated);
		assert_int_not_equal(call(isolated, WIRE_PUT, key(0, count), "new"),
				     STATUS_NO_SPACE);
		end_rig();
	}
}

static void hermes_full_cluster_overwrites(void **state)
{
	(void)state;
	full_cluster_overwrites(ENGINE_HERMES);
}

static void raft_full_cluster_overwrites(void **state)
{
	(void)state;
	full_cluster_overwrites(ENGINE_RAFT);
}

/* The follower replays more deletes than its store has keys, and its sweep is too slow to help. */
static void lagging_follower_reclaims_tombstones(void **state)
{
	const uint32_t keys_max = 16, count = 50;

	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++)
		set_keys_max(n, keys_max);
	rig.node[SMALL].config.sweep_ns = 200000 * MS;
	start_all(3);
	await(0x7);
	rig.node[SMALL].cut = 0x7;
	turn(100 * MS);
	for (uint32_t i = 0; i < count; i++) {
		for (uint16_t shard = 0; shard < SHARDS; shard++) {
			assert_int_equal(update(0, WIRE_PUT, key(shard, i), "v"), STATUS_OK);
			assert_int_equal(update(0, WIRE_DEL, key(shard, i), ""), STATUS_OK);
		}
		turn(10 * MS);
	}
	assert_true(SHARDS * count > store_usage(worker_store(worker_of(SMALL))).keys_max);
	rig.node[SMALL].cut = 0;
	turn(100 * MS);
	assert_int_equal(worker_of(SMALL)->shards.failed_allocations, 0);
	for (uint16_t shard = 0; shard < SHARDS; shard++) {
		const struct replica *r = worker_replica(worker_of(SMALL), shard);

		assert_int_equal(replica_counters(r)->joins, 0); /* it needed no snapshot */
		assert_int_equal(raft_shard_applied(r),
				 raft_shard_applied(worker_replica(worker_of(0), shard)));
	}
	end_rig();
}

/* The live keys fit the follower, but not together with the tombstones that its leader keeps. */
static void leader_collects_for_a_full_follower(void **state)
{
	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, 1, false);
	withhold_quota();
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].config.store.keys_max = n == SMALL ? SMALL_KEYS : 4 * LARGE_KEYS;
	start_all(3);
	await(0x7);
	turn(100 * MS);
	stop(SMALL);
	assert_int_equal(fill_up(0, 2 * SMALL_KEYS), 2 * SMALL_KEYS);
	for (uint32_t i = SMALL_KEYS / 2; i < 2 * SMALL_KEYS; i++)
		assert_int_equal(update(0, WIRE_DEL, key(0, i), ""), STATUS_OK);
	rig.node[SMALL].config.sweep_ns = 200000 * MS; /* a pass ends before it notices them */
	start(SMALL, 0);
	turn(500 * MS);
	assert_true(worker_joined(worker_of(SMALL)));
	assert_int_equal(update(SMALL, WIRE_PUT, key(0, LARGE_KEYS), "v"), STATUS_OK);
	end_rig();
}

static void retained_tombstones_are_reported_as_available(void **state)
{
	(void)state;
	start_cluster(ENGINE_RAFT, SMALL_KEYS, SMALL_KEYS);
	assert_int_equal(fill_up(0, 10), 10);
	for (uint32_t i = 3; i < 10; i++)
		assert_int_equal(update(0, WIRE_DEL, key(0, i), ""), STATUS_OK);
	turn(200 * MS);
	assert_int_equal(keys_at(0), 10);
	assert_int_equal(worker_of(0)->base.extra.quota.used.of[RESOURCE_KEYS], 3);
	end_rig();
}

/* ---- Raft shards that share a store ---------------------------------------------------------- */

static uint8_t leaders[SHARDS];

static void find_leaders(void)
{
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		leaders[shard] = raft_leader(replica_raft(worker_replica(worker_of(0), shard)));
	assert_int_not_equal(leaders[0], leaders[1]);
}

/* Each leader receives no entries of the other shard, although it hears all nodes. */
static bool hides_other_shard(uint8_t to, const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct raft_message m;
	struct wire_header h;

	if (buf->bytes < FRAME_HEADERS_BYTES || wire_header_decode(payload, bytes, &h) != WIRE_OK ||
	    h.kind != WIRE_RAFT || h.shard >= SHARDS || to != leaders[1 - h.shard])
		return false;
	while (offset < bytes && raft_message_decode(payload, bytes, &offset, &m) == WIRE_OK)
		if (m.type == RAFT_APPEND || m.type == RAFT_SNAPSHOT)
			return true;
	return false;
}

/* Gives both leaders more keys than the store holds, and expects the cluster to recover. */
static void overfill_at_both_leaders(uint8_t data_nodes, uint32_t keys_max)
{
	uint32_t created[SHARDS] = { 0 };

	for (uint32_t i = 0, refused = 0; i < 2 * SMALL_KEYS && refused < 4; i++) {
		uint16_t shard = i % SHARDS;

		ask(leaders[shard], WIRE_PUT, key(shard, created[shard]), "v");
		for (uint32_t ms = 0; ms < 300 && rig.status == NO_ANSWER; ms++)
			turn(MS);
		if (rig.status == STATUS_OK)
			created[shard]++;
		else
			refused++;
	}
	assert_in_range(created[0] + created[1], QUOTA_KEYS, keys_max);
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		assert_int_equal(keys_at(leaders[shard]), created[shard]);
	rig.drops = NULL;
	rig.loses = 0;
	turn(500 * MS);
	for (uint8_t n = 0; n < data_nodes; n++) {
		assert_int_equal(worker_of(n)->shards.failed_allocations, 0);
		assert_int_equal(update(n, WIRE_PUT, key(0, LARGE_KEYS), "v"), STATUS_NO_SPACE);
	}
	for (uint32_t i = 0; i < created[0]; i++)
		assert_int_equal(update(0, WIRE_DEL, key(0, i), ""), STATUS_OK);
	turn(200 * MS);
	assert_int_equal(update(0, WIRE_PUT, key(0, LARGE_KEYS), "v"), STATUS_OK);
	end_rig();
}

/* Only the third node stores both shards, and only its acknowledgements reach the leaders. */
static void acknowledgements_stop_lagging_leaders(void **state)
{
	(void)state;
	start_cluster(ENGINE_RAFT, SMALL_KEYS, SMALL_KEYS);
	turn(500 * MS);
	find_leaders();
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		assert_int_equal(update(leaders[shard], WIRE_DEL, key(shard, 0), ""),
				 STATUS_NOT_FOUND);
	rig.drops = hides_other_shard;
	rig.loses = WIRE_HELLO;
	overfill_at_both_leaders(3, SMALL_KEYS);
}

static bool hides_shard_1(uint8_t to, const struct netdev_buf *buf)
{
	struct wire_header h;

	return buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.shard == 1 && to == SMALL;
}

static void follower_waits_for_the_shard_with_obsolete_keys(void **state)
{
	const uint32_t old_keys = QUOTA_KEYS - 5, new_keys = 20;

	(void)state;
	start_cluster(ENGINE_RAFT, SMALL_KEYS, SMALL_KEYS);
	for (uint32_t i = 0; i < old_keys; i++)
		assert_int_equal(update(0, WIRE_PUT, key(1, i), "v"), STATUS_OK);
	turn(100 * MS);
	stop(SMALL);
	for (uint32_t i = 0; i < old_keys; i++)
		assert_int_equal(update(0, WIRE_DEL, key(1, i), ""), STATUS_OK);
	turn(1000 * MS);
	assert_int_equal(fill_up(0, new_keys), new_keys);
	rig.node[SMALL].config.store.overdraft_keys = 0; /* it is negligible in a large store */
	rig.drops = hides_shard_1;
	start(SMALL, 0);
	for (uint64_t end_ns = rig.now_ns + 15000 * MS; rig.now_ns < end_ns; turn(1))
		rig.now_ns += MS / 5; /* fewer polls keep the test fast */
	assert_int_equal(keys_at(SMALL), SMALL_KEYS);
	assert_false(replica_status(worker_replica(worker_of(SMALL), 0)).failed);
	rig.drops = NULL;
	turn(1000 * MS);
	await(0x7);
	assert_int_equal(keys_at(SMALL), new_keys);
	end_rig();
}

/* Each leader commits with the witness alone, so no node stores both shards. */
static void announcements_stop_lagging_leaders(void **state)
{
	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0x4, 1, false);
	for (uint8_t n = 0; n < 2; n++)
		set_keys_max(n, SMALL_KEYS);
	start_all(3);
	await(0x3);
	turn(500 * MS);
	find_leaders();
	rig.drops = hides_other_shard;
	overfill_at_both_leaders(2, SMALL_KEYS + SMALL_KEYS / 4);
}

/* ---- large values in small logs -------------------------------------------------------------- */

static struct client_core *core;
static uint8_t large[VALUE_BYTES];

static void to_core(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

static void submit(uint8_t n, uint32_t number)
{
	const char *name = key(number % SHARDS, number);
	const struct client_op op = { .type = WIRE_PUT,
				      .server = n,
				      .key = (const uint8_t *)name,
				      .key_bytes = (uint32_t)strlen(name),
				      .body = large,
				      .body_bytes = sizeof(large) };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

static enum status complete(void)
{
	struct client_completion done;

	while (!client_core_complete(core, &done)) {
		uint8_t frame[NETDEV_FRAME_MAX], n;
		uint16_t shard;
		uint32_t bytes;

		client_core_tick(core, rig.now_ns);
		while ((bytes = client_core_output(core, frame + FRAME_HEADERS_BYTES, &n, &shard,
						   rig.now_ns)) != 0)
			from_client(n, shard, frame, bytes);
		turn(TURN_NS);
	}
	return done.status;
}

static uint64_t commits_resume_ns;

static bool delays_commits(uint8_t to, const struct netdev_buf *buf)
{
	struct wire_header h;

	(void)to;
	return rig.now_ns < commits_resume_ns && buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.kind == WIRE_RAFT && h.shard == 0;
}

static void submit_long_key(uint8_t n, uint32_t number, uint32_t value_bytes)
{
	char name[KEY_BYTES_MAX] = { 0 };
	struct client_op op = {
		.type = WIRE_PUT, .server = n, .key = (uint8_t *)name, .key_bytes = sizeof(name)
	};

	snprintf(name, sizeof(name), "%s", key(0, number));
	if (value_bytes > VALUE_BYTES_MAX) {
		op.body = large;
		op.body_bytes = value_bytes;
	} else {
		op.value = large;
		op.value_bytes = value_bytes;
	}
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

/* A worker with one shard has no overdraft. */
static void uploads_leave_memory_for_unapplied_entries(void **state)
{
	const struct client_core_config config = { .seed = 5,
						   .cluster = CLUSTER,
						   .retransmit_ns = 5 * MS,
						   .timeout_ns = 500 * MS,
						   .ops_max = 64,
						   .server_count = 3,
						   .shard_count = SHARDS };
	void *mem = aligned_alloc(64, round_up(client_core_size(&config), 64));
	const uint32_t entries = 30, uploads = 2;
	uint32_t count = 0;
	uint8_t at;

	(void)state;
	make_rig_of(ENGINE_RAFT, 3, 0, SHARDS, false);
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.store.blob_bytes = 256 << 10;
		rig.node[n].config.session_window = 64;
	}
	start_all(3);
	await(0x7);
	turn(500 * MS);
	at = raft_leader(replica_raft(worker_replica(worker_of(0), 0)));
	core = client_core_init(mem, &config);
	rig.to_client = to_core;
	while (store_usage(worker_store(worker_of(at))).blob_used < 208 << 10) {
		submit_long_key(at, count++, VALUE_BYTES_MAX);
		assert_int_equal(complete(), STATUS_OK);
	}
	commits_resume_ns = rig.now_ns + 4 * MS;
	rig.drops = delays_commits;
	rig.loses = WIRE_PIECE; /* the uploads keep their memory while the followers fetch them */
	for (uint32_t i = 0; i < entries + uploads; i++)
		submit_long_key(at, count++, i < entries ? VALUE_BYTES_MAX : 15000);
	for (uint32_t i = 0; i < entries + uploads; i++) {
		enum status status = complete();

		assert_true(status == STATUS_OK || status == STATUS_NO_SPACE);
		if (rig.now_ns > commits_resume_ns)
			rig.loses = 0;
	}
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(worker_of(n)->shards.failed_allocations, 0);
	free(mem);
	end_rig();
}

static char longest[VALUE_BYTES_MAX];

/* Fills the logs of five nodes, mostly with large values. Returns the memory of the client. */
static void *fill_logs(uint8_t engine, bool restores)
{
	const struct client_core_config config = { .seed = 5,
						   .cluster = CLUSTER,
						   .retransmit_ns = 5 * MS,
						   .timeout_ns = 5000 * MS,
						   .ops_max = 8,
						   .server_count = NODES,
						   .shard_count = SHARDS };
	void *mem = aligned_alloc(64, round_up(client_core_size(&config), 64));
	uint32_t count = 0;

	make_rig_of(engine, NODES, 0, 1, false);
	rig.first.closed = rig.restores = restores;
	rig.first.versions_above = restores ? 1000 : 0;
	for (uint8_t n = 0; n < NODES; n++) {
		rig.node[n].config.store.blob_bytes = 2 * DISK_BYTES;
		rig.node[n].config.store.keys_max = 2000;
	}
	start_all(NODES);
	await(0x1f);
	turn(100 * MS);
	core = client_core_init(mem, &config);
	if (restores)
		client_core_restores(core);
	rig.to_client = to_core;
	for (submit(0, 0); complete() == STATUS_OK; submit((uint8_t)(count % NODES), count))
		count++;
	assert_true((count + 1) * body_log_bytes(VALUE_BYTES) >
		    log_usable(&worker_of(0)->log) * 82 / 100);

	rig.to_client = NULL;
	memset(longest, 'v', sizeof(longest) - 1);
	for (uint32_t i = 0; worker_of(0)->base.count.space == SPACE_OK; i++)
		update(0, WIRE_PUT, key(i % SHARDS, 1000 + i), longest);
	return mem;
}

/* The log is too small for one value in flight from each of the five nodes. */
static void expect_large_overwrites(void)
{
	rig.to_client = to_core;
	for (uint8_t n = 0; n < NODES; n++)
		submit(n, n);
	for (uint8_t n = 0; n < NODES; n++)
		assert_int_equal(complete(), STATUS_OK);
	assert_true(settled(0x1f));
	for (uint8_t n = 0; n < NODES; n++)
		assert_int_equal(rig.node[n].restarts, 0);
}

static void large_values_take_turns(uint8_t engine)
{
	void *mem = fill_logs(engine, false);

	expect_large_overwrites();
	free(mem);
	end_rig();
}

static void hermes_large_values_take_turns(void **state)
{
	(void)state;
	large_values_take_turns(ENGINE_HERMES);
}

static void raft_large_values_take_turns(void **state)
{
	(void)state;
	large_values_take_turns(ENGINE_RAFT);
}

/*
 * No client can make a log overfull. A restore fills it to 97%, where a log that has been overfull
 * still counts as such, so the test sets that state.
 */
static void overfull_log_overwrites(uint8_t engine)
{
	void *mem = fill_logs(engine, true);

	turn(10 * MS);
	for (uint8_t n = 0; n < NODES; n++)
		worker_of(n)->log.fill = LOG_OVERFULL;
	turn(10 * MS);
	for (uint8_t n = 0; n < NODES; n++) {
		assert_int_equal(worker_of(n)->log.fill, LOG_OVERFULL);
		assert_int_equal(reserve_level(worker_replica(worker_of(n), 0)), RESERVE_NONE);
		assert_int_equal(update(n, WIRE_PUT, key(n % SHARDS, 1000 + n), longest),
				 STATUS_OK);
		assert_int_equal(update(n, WIRE_PUT, key(0, 999), ""), STATUS_NO_SPACE);
	}
	expect_large_overwrites();
	assert_int_equal(worker_of(0)->log.fill, LOG_OVERFULL);
	free(mem);
	end_rig();
}

static void hermes_overfull_log_overwrites(void **state)
{
	(void)state;
	overfull_log_overwrites(ENGINE_HERMES);
}

static void raft_overfull_log_overwrites(void **state)
{
	(void)state;
	overfull_log_overwrites(ENGINE_RAFT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hermes_absent_node_limits),
		cmocka_unit_test(raft_absent_node_limits),
		cmocka_unit_test(too_small_node_is_ignored),
		cmocka_unit_test(too_small_node_keeps_voting),
		cmocka_unit_test(tombstones_of_a_read_only_view_fail_the_join),
		cmocka_unit_test(worker_counts_divide_the_quota),
		cmocka_unit_test(isolated_node_refuses_no_key),
		cmocka_unit_test(hermes_full_cluster_overwrites),
		cmocka_unit_test(raft_full_cluster_overwrites),
		cmocka_unit_test(lagging_follower_reclaims_tombstones),
		cmocka_unit_test(leader_collects_for_a_full_follower),
		cmocka_unit_test(acknowledgements_stop_lagging_leaders),
		cmocka_unit_test(retained_tombstones_are_reported_as_available),
		cmocka_unit_test(follower_waits_for_the_shard_with_obsolete_keys),
		cmocka_unit_test(announcements_stop_lagging_leaders),
		cmocka_unit_test(hermes_large_values_take_turns),
		cmocka_unit_test(raft_large_values_take_turns),
		cmocka_unit_test(uploads_leave_memory_for_unapplied_entries),
		cmocka_unit_test(hermes_overfull_log_overwrites),
		cmocka_unit_test(raft_overfull_log_overwrites),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
