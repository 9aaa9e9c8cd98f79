/* SPDX-License-Identifier: Apache-2.0 */
/* A returning node lacks the space for an update or a copied value, and must still catch up. */
#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "replication/core/space/prune.h"
#include "replication/core/value_meta.h"
#include "replication/hermes/hermes_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/service_rig.h"

#define SLOW_NS	       (50 * MS) /* until a node that blocks updates is excluded */
#define SMALL_BYTES    8u
#define INLINE_BYTES   800u
#define LARGE_BYTES    (6 * PIECE_BYTES)
#define STORE_BYTES    (1u << 20)
#define MAX_BYTES      (48 * PIECE_BYTES) /* just below the limit of such a store */
#define HALF_MIB_BYTES (385 * PIECE_BYTES)

static uint8_t away; /* the node that becomes the shadow */
static bool hides_low_space, loses_values;
static uint8_t value[BODY_BYTES_MAX];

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

static const struct view *view(void)
{
	return replica_view(worker_replica(rig.node[0].worker[0], 0));
}

/* Sends the fragments of a request's value to node 0. */
static void push(uint16_t shard, uint64_t request, uint32_t bytes)
{
	const struct wire_header h = { .kind = WIRE_REQUEST,
				       .cluster = rig.cluster,
				       .session = rig.session[0][shard],
				       .to_incarnation = rig.node[0].sb[0].incarnation,
				       .from = WIRE_NODE_CLIENT,
				       .shard = shard };

	for (uint32_t offset = 0; offset < bytes; offset += PIECE_BYTES) {
		uint8_t frame[NETDEV_FRAME_MAX], *payload = frame + FRAME_HEADERS_BYTES;
		const struct wire_message m = { .type = WIRE_PIECE,
						.id = offset,
						.ts = { request, 0 },
						.value = value + offset,
						.value_bytes = PIECE_BYTES };
		uint32_t length = WIRE_HEADER_BYTES + wire_message_bytes(&m);

		wire_header_encode(payload, &h);
		wire_message_encode(payload + WIRE_HEADER_BYTES, &m);
		wire_seal(payload, length);
		from_client(0, shard, frame, length);
	}
}

static uint8_t try_put(const char *name, uint32_t bytes)
{
	uint8_t meta[META_REFERENCE_BYTES];
	struct wire_message m = { .type = WIRE_PUT,
				  .key = (const uint8_t *)name,
				  .key_bytes = (uint16_t)strlen(name),
				  .value = value,
				  .value_bytes = (uint16_t)bytes };
	uint16_t shard = slot_shard_of_key(m.key, m.key_bytes, SHARDS);

	if (bytes > VALUE_BYTES_MAX) {
		reference_encode(
			meta, &(struct reference) { .bytes = bytes, .crc = crc32c(value, bytes) });
		m.flags = WIRE_META;
		m.value = meta;
		m.value_bytes = sizeof(meta);
	}
	if (bytes == LARGE_BYTES)
		push(shard, rig.asked + 1, bytes);
	(void)call_with(0, m);
	for (uint32_t i = 0; i < 100 && rig.status == NO_ANSWER && bytes > LARGE_BYTES; i++) {
		push(shard, rig.asked, bytes); /* node 0 has requested the fragments by now */
		turn(5 * MS);
	}
	return rig.status;
}

static void put_keys(const char *prefix, uint32_t count, uint32_t bytes)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(try_put(key(prefix, i), bytes), STATUS_OK);
}

static bool is_lost(uint8_t to, const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;
	bool lost = false;

	(void)to;
	if (buf->bytes < FRAME_HEADERS_BYTES || wire_header_decode(payload, bytes, &h) != WIRE_OK ||
	    h.kind != WIRE_PEER)
		return false;
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK) {
		lost |= hides_low_space && m.type == WIRE_HELLO && m.value[8] != SPACE_OK;
		lost |= loses_values && m.type == WIRE_COPY && !(m.flags & WIRE_STUB);
	}
	return lost;
}

/* The last data node becomes the shadow. The others have much more space. */
static void make_cluster_of(uint8_t engine, uint8_t nodes, uint8_t witnesses)
{
	make_rig_of(engine, nodes, witnesses, 1, false);
	rig.drops = is_lost;
	hides_low_space = loses_values = false;
	away = (uint8_t)(nodes - 1 - __builtin_popcount(witnesses));
	for (uint8_t n = 0; n < nodes; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->store.keys_max = 2000;
		c->store.blob_bytes = 16 << 20;
		c->membership.slow_ns = SLOW_NS;
		c->join_delta = true;
		c->join_bytes_per_s = 8000;
		c->sweep_ns = 2000 * MS;
	}
}

static void make_cluster(uint8_t nodes, uint8_t witnesses)
{
	make_cluster_of(ENGINE_HERMES, nodes, witnesses);
}

/* The shadow misses the deletes of `count` keys, and new values of `changed` other keys. */
static void fall_behind(uint32_t count, uint32_t bytes, uint32_t changed, uint32_t new_bytes)
{
	uint8_t members = (uint8_t)((2u << away) - 1);

	start_all(rig.count);
	await(members);
	put_keys("kept", 12, SMALL_BYTES); /* opens both sessions */
	put_keys("changed", changed, bytes);
	put_keys("obsolete", count, bytes);
	stop(away);
	await(members >> 1);
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(call(0, WIRE_DEL, key("obsolete", i), ""), STATUS_OK);
	put_keys("changed", changed, new_bytes);
	turn(200 * MS);
}

/*
 * Writes new keys until the shadow cannot store one. The members do not learn in time that it is
 * low on space, so its reserve is used up as it would be by many concurrent updates.
 */
static void block_an_update(uint32_t bytes)
{
	hides_low_space = true;
	start(away, 0);
	for (uint32_t ms = 0; view()->shadows == 0; ms++, turn(MS))
		assert_true(ms < 1000);
	turn(MS);
	for (uint32_t i = 0; rig.status != NO_ANSWER; i++) {
		assert_true(i < 1400);
		if (try_put(key("new", i), bytes) != NO_ANSWER)
			assert_int_equal(rig.status, STATUS_OK);
	}
	hides_low_space = false;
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

/* The update waits for longer than the members otherwise allow, and then commits with the shadow.
 */
static void await_update(void)
{
	uint64_t start_ns = rig.now_ns;

	while (rig.status == NO_ANSWER) {
		turn(MS);
		assert_int_not_equal(view()->shadows, 0);
		assert_true(rig.now_ns - start_ns < 10000 * MS);
	}
	assert_int_equal(rig.status, STATUS_OK);
	assert_true(rig.now_ns - start_ns > 2 * SLOW_NS);
}

static void await_join(void)
{
	for (uint16_t i = 0; i < SHARDS; i++) /* only the first walk needs to be slow */
		((struct replica *)worker_replica(rig.node[away].worker[0], i))
			->config.join_bytes_per_s = 0;
	for (uint32_t ms = 0; !(view()->members & 1u << away); ms++, turn(MS))
		assert_true(ms < 10000);
	assert_int_equal(rig.node[away].restarts, 0);
	assert_contained(away, 0);
	assert_contained(0, away);
	end_rig();
}

static void fill_key_table(uint8_t nodes, uint8_t witnesses)
{
	make_cluster(nodes, witnesses);
	rig.node[away].config.store.keys_max = 100;
	if (nodes == 5)
		rig.first.copies_min = 3;
	fall_behind(70, SMALL_BYTES, 0, 0);
}

static void full_key_table(void **state)
{
	(void)state;
	fill_key_table(3, 0);
	block_an_update(SMALL_BYTES);
	await_update();
	await_join();
}

static void single_member(void **state)
{
	(void)state;
	fill_key_table(3, 0x4);
	block_an_update(SMALL_BYTES);
	assert_int_equal(view()->members, 0x1);
	await_update();
	await_join();
}

/* Node 2 returns as a standby, and cannot reconcile while the digests are lost. */
static void unverified_member(void **state)
{
	(void)state;
	fill_key_table(5, 0x10);
	stop(2);
	await(0x3);
	rig.loses = WIRE_DIGEST;
	start(2, 0);
	turn(200 * MS);
	block_an_update(SMALL_BYTES);
	await_update();
	assert_true(replica_status(worker_replica(rig.node[2].worker[0], 0)).unverified);
	rig.loses = 0;
	await_join();
}

/* Neither the update nor the new values of the changed keys fit before the sweep. */
static void fill_memory(uint32_t bytes)
{
	make_cluster(3, 0);
	rig.node[away].config.store.blob_bytes = 1 << 20;
	fall_behind(60, LARGE_BYTES, 20, bytes);
	rig.loses = WIRE_FETCH;
	block_an_update(bytes);
	store_bodies(store_of(away))->pool->spare = 0; /* as if the values exceeded it */
	rig.loses = 0;
	await_update();
	await_join();
}

static void no_memory_for_a_body(void **state)
{
	(void)state;
	fill_memory(LARGE_BYTES);
}

static void no_memory_for_an_inline_value(void **state)
{
	(void)state;
	fill_memory(INLINE_BYTES);
}

static uint64_t free_bytes(uint8_t n)
{
	struct store_usage u = store_usage(store_of(n));

	return u.blob_bytes - u.blob_used;
}

/*
 * Stops the future shadow with two maximum-size values and no space for a third. It has too much
 * free space to count as full. Returns that space.
 */
static uint64_t stop_nearly_full(void)
{
	uint64_t bytes;

	make_cluster(3, 0);
	withhold_quota();
	rig.node[away].config.store.blob_bytes = STORE_BYTES;
	rig.node[away].config.space_low_permille = 50;
	rig.node[away].config.join_bytes_per_s = 0;
	start_all(rig.count);
	await(0x7);
	put_keys("kept", 12, SMALL_BYTES);
	for (uint32_t i = 0; free_bytes(away) > 3 * MAX_BYTES - LARGE_BYTES; i++)
		assert_int_equal(try_put(key("filler", i), LARGE_BYTES), STATUS_OK);
	hides_low_space = true;
	put_keys("big", 2, MAX_BYTES);
	hides_low_space = false;
	bytes = free_bytes(away);
	assert_in_range(bytes, rig.node[away].worker[0]->shards.low_blob / 2, MAX_BYTES);
	stop(away);
	await(0x3);
	return bytes;
}

static void values_do_not_fit_beside_their_old_versions(void **state)
{
	uint64_t before = stop_nearly_full();

	(void)state;
	put_keys("big", 2, MAX_BYTES);
	start(away, 0);
	await(0x7);
	turn(20 * MS);
	assert_int_equal(free_bytes(away), before);

	/* Recovery also holds both versions for a while. */
	stop(away);
	await(0x3);
	start(away, 0);
	assert_int_equal(free_bytes(away), before);
	await_join();
}

static void value_that_can_never_fit_fails_the_join(void **state)
{
	(void)state;
	(void)stop_nearly_full();
	put_keys("new", 1, MAX_BYTES);
	start(away, 0);
	for (uint32_t ms = 0; !rig.node[away].worker[0]->base.failed; ms++, turn(MS))
		assert_true(ms < 1000);
	end_rig();
}

/* Returns a key of the given shard. */
static const char *key_in(uint16_t shard, const char *prefix, uint32_t number)
{
	for (uint32_t i = 0;; i++) {
		const char *name = key(prefix, i);

		if (slot_shard_of_key((const uint8_t *)name, (uint32_t)strlen(name), SHARDS) ==
			    shard &&
		    number-- == 0)
			return name;
	}
}

static void start_cluster(void)
{
	start_all(rig.count);
	await(0x7);
	turn(100 * MS);
	put_keys("kept", 12, SMALL_BYTES);
}

static void start_with_stores(uint8_t engine, uint64_t peer_bytes, uint64_t away_bytes)
{
	make_cluster_of(engine, 3, 0);
	if (away_bytes < peer_bytes)
		withhold_quota();
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.store.blob_bytes = n == away ? away_bytes : peer_bytes;
		rig.node[n].config.space_low_permille = 50;
		rig.node[n].config.join_bytes_per_s = 0;
	}
	start_cluster();
}

static void leave(void)
{
	turn(20 * MS);
	stop(away);
	turn(300 * MS);
}

/* Raft: pushes the entries that the absent node needs out of the leaders' memory. */
static void force_snapshots(void)
{
	for (uint32_t i = 0; i < 300 * SHARDS; i++)
		assert_int_equal(try_put(key_in(i % SHARDS, "kept", 0), SMALL_BYTES), STATUS_OK);
}

static bool has_caught_up(void)
{
	for (uint16_t i = 0; i < SHARDS && rig.engine == ENGINE_RAFT; i++)
		if (raft_shard_applied(worker_replica(rig.node[away].worker[0], i)) !=
		    raft_shard_applied(worker_replica(rig.node[0].worker[0], i)))
			return false;
	return settled(0x7);
}

static void await_catch_up(void)
{
	for (uint32_t ms = 0; !has_caught_up(); ms++, turn(MS))
		assert_true(ms < 2000);
}

static void return_and_fail(void)
{
	start(away, 0);
	for (uint32_t ms = 0; !rig.node[away].worker[0]->base.failed; ms++, turn(MS))
		assert_true(ms < 2000);
	end_rig();
}

/* The node must also be able to recover the log that it has written meanwhile. */
static void return_and_catch_up(void)
{
	for (uint32_t starts = 0; starts < 2; starts++) {
		start(away, 0);
		await_catch_up();
		assert_contained(away, 0);
		assert_contained(0, away);
		leave();
	}
	end_rig();
}

/* Fills the stores with maximum-size values of one shard. Returns their number. */
static uint32_t fill_stores(uint16_t shard, const char *prefix)
{
	uint32_t count = 0;

	while (try_put(key_in(shard, prefix, count), MAX_BYTES) == STATUS_OK)
		count++;
	assert_int_equal(rig.status, STATUS_NO_SPACE);
	return count;
}

static void delete_keys(uint16_t shard, const char *prefix, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(call(0, WIRE_DEL, key_in(shard, prefix, i), ""), STATUS_OK);
	turn(20 * MS);
}

/* All nodes have the same store. The others replace its contents with values of the same size. */
static void replace_values(const char *prefix)
{
	uint32_t count;

	start_with_stores(ENGINE_RAFT, STORE_BYTES, STORE_BYTES);
	count = fill_stores(0, "old");
	leave();
	delete_keys(0, "old", count);
	force_snapshots();
	assert_int_equal(fill_stores(0, prefix), count);
	return_and_catch_up();
}

static void snapshot_values_replace_their_old_versions(void **state)
{
	(void)state;
	replace_values("old");
}

static void snapshot_value_does_not_fit_beside_obsolete_keys(void **state)
{
	(void)state;
	replace_values("new");
}

/* The follower's next entry overwrites a value. Only a larger store could hold both versions. */
static void entry_does_not_fit_beside_its_old_version(void **state)
{
	(void)state;
	start_with_stores(ENGINE_RAFT, 16 * STORE_BYTES, STORE_BYTES);
	(void)fill_stores(0, "old");
	assert_true(free_bytes(away) < MAX_BYTES);
	leave();
	assert_int_equal(try_put(key_in(0, "old", 0), MAX_BYTES), STATUS_OK);
	return_and_catch_up();
}

/* The value exceeds the absent node's limit, and its free memory, which does not count as low. */
static void fail_on_oversized_value(uint8_t engine)
{
	start_with_stores(engine, 16 * STORE_BYTES, 16 * STORE_BYTES);
	leave();
	rig.node[away].config.store.blob_bytes = STORE_BYTES / 4;
	assert_int_equal(try_put("huge", 4 * MAX_BYTES), STATUS_OK);
	return_and_fail();
}

static void oversized_value_fails_the_join(void **state)
{
	(void)state;
	fail_on_oversized_value(ENGINE_HERMES);
}

static void oversized_value_fails_the_follower(void **state)
{
	(void)state;
	fail_on_oversized_value(ENGINE_RAFT);
}

static void enlarge_log(uint8_t n)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct blockdev **disk = &rig.node[n].disk[0];
	struct superblock sb;

	assert_int_equal(superblock_read(*disk, scratch, &sb), 0);
	sim_disk_destroy(*disk);
	sb.device_bytes *= 2;
	*disk = sim_disk_create(sb.device_bytes, 1, NULL);
	assert_int_equal(superblock_format(*disk, scratch, &sb), 0);
}

static void fill_log(uint32_t bytes)
{
	make_cluster(3, 0x4);
	withhold_quota();
	enlarge_log(0);
	rig.node[away].config.join_bytes_per_s = 20000;
	fall_behind(480, LARGE_BYTES, 0, 0);
	block_an_update(bytes);
	assert_int_equal(rig.node[away].worker[0]->log.fill, LOG_OVERFULL);
	assert_int_equal(store_bodies(store_of(away))->loose_bytes, 0); /* none was fetched */
	await_update();
	await_join();
}

static void no_log_space_for_a_body(void **state)
{
	(void)state;
	fill_log(LARGE_BYTES);
}

static void no_log_space_for_an_inline_value(void **state)
{
	(void)state;
	fill_log(INLINE_BYTES);
}

/* Writes `count` values to a cluster in which the last node has a quarter of the others' log. */
static void start_with_small_log(uint8_t engine, uint32_t count, uint32_t bytes)
{
	make_cluster_of(engine, 3, 0);
	withhold_quota();
	for (uint8_t n = 0; n < away; n++) {
		enlarge_log(n);
		enlarge_log(n);
	}
	rig.node[away].config.join_bytes_per_s = 0;
	start_cluster();
	leave();
	put_keys("big", count, bytes);
	start(away, 0);
	await_catch_up();
}

/* The log can hold one new value beside the old ones, but not the first halves of all of them. */
static void concurrent_copies_do_not_fit_the_log(void **state)
{
	(void)state;
	start_with_small_log(ENGINE_RAFT, 9, HALF_MIB_BYTES);
	leave();
	put_keys("big", 9, HALF_MIB_BYTES);
	force_snapshots();
	return_and_catch_up();
}

/* The value exceeds 1/16 of the log, which is nearly full. */
static void oversized_value_does_not_fit_the_log(void **state)
{
	(void)state;
	start_with_small_log(ENGINE_HERMES, 9, HALF_MIB_BYTES);
	leave();
	put_keys("big", 1, 2 * HALF_MIB_BYTES);
	return_and_fail();
}

static bool is_raft_response(uint8_t to, const struct netdev_buf *buf)
{
	struct wire_header h;

	return to == 0 && buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.kind == WIRE_RAFT;
}

static const struct raft *raft_at(uint8_t n)
{
	return replica_raft(worker_replica(rig.node[n].worker[0], 0));
}

/* Node 0 leads shard 0, and keeps leading for a second without any response. */
static void start_with_patient_leader(uint64_t away_bytes)
{
	make_cluster_of(ENGINE_RAFT, 3, 0);
	withhold_quota();
	for (uint8_t n = 0; n < 3; n++) {
		enlarge_log(n);
		enlarge_log(n);
		rig.node[n].config.space_low_permille = 50;
		rig.node[n].config.join_bytes_per_s = 0;
	}
	rig.node[0].config.raft.election_ns = 1000 * MS;
	rig.node[away].config.store.blob_bytes = away_bytes;
	start_cluster();
	for (uint32_t ms = 0; raft_role(raft_at(0)) != RAFT_LEADER; ms++, turn(MS))
		assert_true(ms < 5000);
	turn(20 * MS);
}

/* The followers receive these writes to shard 0, but the leader cannot commit them. */
static void put_uncommitted(uint32_t count, uint32_t bytes)
{
	uint8_t meta[META_REFERENCE_BYTES];

	reference_encode(meta, &(struct reference) { .bytes = bytes, .crc = crc32c(value, bytes) });
	rig.drops = is_raft_response;
	for (uint32_t i = 0; i < count; i++) {
		const char *name = key_in(0, "late", i);
		uint64_t last = raft_last(raft_at(0));

		(void)call_with(0, (struct wire_message) { .type = WIRE_PUT,
							   .flags = WIRE_META,
							   .key = (const uint8_t *)name,
							   .key_bytes = (uint16_t)strlen(name),
							   .value = meta,
							   .value_bytes = sizeof(meta) });
		for (uint32_t tries = 0; raft_last(raft_at(0)) == last; tries++, turn(5 * MS)) {
			assert_true(tries < 100);
			push(0, rig.asked, bytes);
		}
	}
	assert_int_equal(raft_last(raft_at(0)) - raft_commit(raft_at(0)), count);
}

/* The leader needs the smaller node to commit a write, and the deletes that follow it. */
static void uncommitted_entry_does_not_fit(void **state)
{
	uint32_t count;

	(void)state;
	start_with_patient_leader(STORE_BYTES);
	count = fill_stores(0, "old");
	assert_true(free_bytes(away) < MAX_BYTES);
	leave();
	put_uncommitted(1, MAX_BYTES);
	stop(1);
	rig.drops = is_lost;
	start(away, 0);
	for (uint32_t ms = 0; raft_commit(raft_at(0)) != raft_last(raft_at(0)); ms++, turn(MS))
		assert_true(ms < 2000);
	stop(away); /* its recovery needs the spare pages too */
	start(away, 0);
	turn(300 * MS);
	delete_keys(0, "old", count);
	assert_contained(away, 0);
	assert_contained(0, away);
	end_rig();
}

static void oversized_uncommitted_entry_fails_the_follower(void **state)
{
	(void)state;
	start_with_patient_leader(16 * STORE_BYTES);
	leave();
	rig.node[away].config.store.blob_bytes = STORE_BYTES / 4;
	put_uncommitted(1, 4 * MAX_BYTES);
	stop(1);
	rig.drops = is_lost;
	return_and_fail();
}

/* The follower cannot tell that its last entries committed, and their values are obsolete. */
static void snapshot_does_not_fit_beside_unapplied_entries(void **state)
{
	(void)state;
	start_with_patient_leader(STORE_BYTES);
	put_uncommitted(8, MAX_BYTES);
	turn(20 * MS);
	assert_int_equal(raft_last(raft_at(away)), raft_last(raft_at(0)));
	stop(away);
	stop(0);
	rig.drops = is_lost;
	rig.node[0].config.raft.election_ns = rig.node[1].config.raft.election_ns;
	start(0, 0);
	turn(500 * MS);
	delete_keys(0, "late", 8);
	for (uint32_t i = 0; i < 12; i++)
		assert_int_equal(try_put(key_in(0, "new", i), MAX_BYTES), STATUS_OK);
	force_snapshots();
	return_and_catch_up();
}

/* The donor responds with stubs, but no value arrives. */
static void stalled_shadow_is_excluded(void **state)
{
	(void)state;
	make_cluster(3, 0);
	rig.node[away].config.store.keys_max = 100;
	rig.node[away].config.join_bytes_per_s = 0;
	fall_behind(60, SMALL_BYTES, 12, SMALL_BYTES);
	loses_values = true;
	block_an_update(SMALL_BYTES);
	for (uint32_t ms = 0; rig.status == NO_ANSWER; ms++, turn(MS))
		assert_true(ms < 500);
	assert_int_equal(rig.status, STATUS_OK);
	assert_int_equal(view()->shadows, 0);
	end_rig();
}

/* Such a walk may advance every time, and still never reach its end. */
static void restarting_walk_is_stalled(void **state)
{
	struct replica *r;
	uint32_t walks = 1;

	(void)state;
	fill_key_table(3, 0);
	block_an_update(SMALL_BYTES);
	r = rig.node[away].worker[0]->base.own[0];
	for (; !prune_is_stalled(r); walks++) {
		assert_true(walks < 20);
		join_begin_walk(r);
	}
	assert_true(walks > 4);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(full_key_table),
		cmocka_unit_test(single_member),
		cmocka_unit_test(unverified_member),
		cmocka_unit_test(no_memory_for_a_body),
		cmocka_unit_test(no_memory_for_an_inline_value),
		cmocka_unit_test(values_do_not_fit_beside_their_old_versions),
		cmocka_unit_test(value_that_can_never_fit_fails_the_join),
		cmocka_unit_test(snapshot_values_replace_their_old_versions),
		cmocka_unit_test(snapshot_value_does_not_fit_beside_obsolete_keys),
		cmocka_unit_test(entry_does_not_fit_beside_its_old_version),
		cmocka_unit_test(oversized_value_fails_the_join),
		cmocka_unit_test(oversized_value_fails_the_follower),
		cmocka_unit_test(concurrent_copies_do_not_fit_the_log),
		cmocka_unit_test(oversized_value_does_not_fit_the_log),
		cmocka_unit_test(uncommitted_entry_does_not_fit),
		cmocka_unit_test(oversized_uncommitted_entry_fails_the_follower),
		cmocka_unit_test(snapshot_does_not_fit_beside_unapplied_entries),
		cmocka_unit_test(no_log_space_for_a_body),
		cmocka_unit_test(no_log_space_for_an_inline_value),
		cmocka_unit_test(stalled_shadow_is_excluded),
		cmocka_unit_test(restarting_walk_is_stalled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
