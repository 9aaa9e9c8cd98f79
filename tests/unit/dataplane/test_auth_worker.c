/* SPDX-License-Identifier: Apache-2.0 */
/* Authenticated workers and client cores. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/auth/handshake.h"
#include "dataplane/base/key_board.h"
#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/lease/lease_lock.h"
#include "dataplane/client/core/secure.h"
#include "dataplane/client/core/txn/txn.h"
#include "dataplane/worker_priv.h"
#include "replication/core/txn/excerpt.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_client.h"

#define MS 1000000ull

enum { LOCAL, SHOP, OTHER, ANONYMOUS, CLIENTS };

static struct keyring keys;
static struct key_board board;
static struct key_exchange exchange;
static struct worker_extra extra[RIG_NODES];
static struct client_completion done;
/* All clients have the same address and client ID, as if each were impersonating the others. */
static struct client_core *core[CLIENTS];
static uint32_t active, reply_bytes, silent_nodes;
static uint32_t deaf_ip; /* of a node that receives nothing from its peers, or 0 */
static struct txn_client *consultant;
static struct lease_client *leases; /* of SHOP, or NULL */
static bool lose_replies, lose_fragments, plaintext_seen;

static bool on_send(const struct netdev_buf *buf)
{
	struct frame_info info;

	assert_true(buf->bytes <= 14u + rig.node[0].net.link.mtu);
	plaintext_seen |= memmem(buf->data, buf->bytes, "shop/", 5) != NULL;
	if (!frame_is_udp(buf->data, buf->bytes, &info))
		return false;
	if (info.target.ip != rig_client.ip)
		return info.target.ip == deaf_ip;
	reply_bytes += info.payload_bytes;
	if (!lose_replies && !(silent_nodes >> (uint8_t)info.source.ip & 1))
		client_core_input(core[active], (uint8_t)info.source.ip, info.payload,
				  info.payload_bytes, rig.now_ns);
	return true;
}

static void post_keys(void)
{
	keyring_finish(&keys);
	key_board_post(&board, &keys);
	rig_turn(MS);
}

static void add_client(const char *name, uint16_t principal, const char *prefix)
{
	assert_null(keyring_add_client(&keys, name, principal));
	keyring_named(&keys, name)->credential.secret_count = 1;
	keyring_named(&keys, name)->credential.secret[0][0] = (uint8_t)principal;
	for (enum keyring_right right = KEYRING_READ; right <= KEYRING_WRITE; right++)
		assert_null(keyring_add_rule(
			&keys, (struct keyring_rule) { right, (uint32_t)strlen(prefix),
						       (const uint8_t *)prefix }));
}

static void make_client(uint16_t client, uint32_t ops_max)
{
	struct client_core_config config = { .seed = 1,
					     .retransmit_ns = MS,
					     .timeout_ns = 60 * MS,
					     .failover_ns = 7 * MS,
					     .ops_max = ops_max,
					     .merge_reads = true,
					     .server_count = RIG_NODES,
					     .shard_count = 1 };
	const uint8_t seed[CRYPTO_SECRET_BYTES] = { (uint8_t)client, 1 };

	core[client] = client_core_init(malloc(client_core_size(&config)), &config);
	if (client != ANONYMOUS)
		client_secure_init(core[client],
				   malloc(client_secure_size(core[client], board.cipher)),
				   board.cipher, &keyring_find(&keys, client)->credential, seed);
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

static void start(uint16_t mtu, uint32_t keyed_nodes)
{
	rig_make(RIG_NODES, 1);
	rig.drops = on_send;
	lose_replies = lose_fragments = false;
	silent_nodes = 0;
	board.cipher = crypto_fastest();
	board.exchange = &exchange;
	exchange.current_until_ns = UINT64_MAX;
	memset(&keys, 0, sizeof(keys));
	keys.nodes_required = keys.clients_required = keyed_nodes == RIG_NODES;
	keys.node.credential.secret_count = 1;
	add_client("shop", SHOP, "shop/");
	add_client("other", OTHER, "other/");
	post_keys();
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.keys = n < keyed_nodes ? &board : NULL;
		rig.node[n].config.key_seed[0] = n;
		rig.node[n].config.extra = &extra[n];
		rig.node[n].config.wall_ms = wall_ms;
		rig.node[n].config.store.blob_bytes = 4 << 20;
		rig.node[n].net.link.mtu = mtu;
		rig_start(n);
	}
	rig_serve();
	rig_turn(60 * MS);
	for (uint16_t client = 0; client < CLIENTS; client++)
		make_client(client, 2);
}

static int setup(void **state)
{
	(void)state;
	start(1500, RIG_NODES);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	for (uint32_t client = 0; client < CLIENTS; client++) {
		free(core[client]->secure);
		free(core[client]);
	}
	rig_end();
	return 0;
}

static void step(void)
{
	uint8_t data[NETDEV_FRAME_MAX], server;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(core[active], rig.now_ns);
	if (consultant)
		txn_client_poll(consultant, rig.now_ns);
	if (leases && active == SHOP)
		lease_client_poll(leases, rig.now_ns);
	while ((bytes = client_core_output(core[active], data + FRAME_HEADERS_BYTES, &server,
					   &shard, rig.now_ns)) != 0) {
		struct frame_addr target = rig_addr(server, shard);
		struct netdev_buf buf = {
			.data = data, .bytes = frame_udp_finish(data, bytes, &rig_client, &target)
		};

		(void)on_send(&buf);
		if (!lose_fragments || bytes < 1000)
			rig_deliver(&rig.node[server].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
}

static void submit(uint32_t client, const char *key, struct client_op op)
{
	active = client;
	op.key = (const uint8_t *)key;
	op.key_bytes = (uint32_t)strlen(key);
	assert_int_equal(client_core_submit(core[client], &op, rig.now_ns), STATUS_OK);
}

static enum status finish(void)
{
	while (!client_core_complete(core[active], &done))
		step();
	return done.status;
}

static enum status run(uint32_t client, enum wire_type type, const char *key)
{
	submit(client, key, (struct client_op) { .type = type, .delta = 1 });
	return finish();
}

static void permissions_apply(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	assert_int_equal(run(SHOP, WIRE_SCAN, "shop/"), STATUS_OK);
	assert_int_equal(run(OTHER, WIRE_GET, "shop/a"), STATUS_DENIED);
	assert_int_equal(run(OTHER, WIRE_PUT, "shop/b"), STATUS_DENIED);
	assert_int_equal(run(OTHER, WIRE_SCAN, ""), STATUS_DENIED);
	submit(OTHER, "other/", (struct client_op) { .type = WIRE_SCAN, .flags = WIRE_EXCEPT });
	assert_int_equal(finish(), STATUS_DENIED);
	assert_int_equal(run(ANONYMOUS, WIRE_DEL, "shop/a"), STATUS_DENIED);
	assert_int_equal(run(LOCAL, WIRE_GET, "shop/a"), STATUS_OK);
	assert_null(find(0, "shop/b"));
	rig_turn(MS);
	assert_int_equal(extra[0].auth.rejected[GUARD_denied], 4);
}

static void permissions_apply_to_each_merged_read(void **state)
{
	(void)state;
	assert_int_equal(run(OTHER, WIRE_PUT, "other/a"), STATUS_OK);
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	for (uint32_t denied = 0; denied < 2; denied++) {
		submit(SHOP, "shop/a", (struct client_op) { .type = WIRE_GET });
		submit(SHOP, denied ? "other/a" : "shop/a",
		       (struct client_op) { .type = WIRE_GET, .tag = denied });
		for (uint32_t i = 0; i < 2; i++) {
			enum status status = finish();

			assert_int_equal(status, done.tag ? STATUS_DENIED : STATUS_OK);
		}
		if (rig_engine == ENGINE_HERMES) /* with Raft, the node may be a follower */
			assert_int_equal(client_core_counters(core[SHOP])->reads_merged, 2);
	}
}

static void outdated_node_serves_no_named_client(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	exchange.current_until_ns = rig.now_ns;
	assert_int_equal(run(SHOP, WIRE_GET, "shop/a"), STATUS_NOT_SERVING);
	/* The node cannot know that a secret is wrong, because it may be a new one. */
	keyring_remove_client(&keys, keyring_named(&keys, "other"));
	post_keys();
	assert_int_equal(run(OTHER, WIRE_GET, "other/a"), STATUS_NOT_SERVING);
	assert_int_equal(run(LOCAL, WIRE_GET, "shop/a"), STATUS_OK);
	exchange.current_until_ns = UINT64_MAX;
	assert_int_equal(run(SHOP, WIRE_GET, "shop/a"), STATUS_OK);
}

static void fenced_node_commits_nothing(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	exchange.fenced_peers = 1;
	submit(SHOP, "shop/a", (struct client_op) { .type = WIRE_PUT, .server = 0 });
	assert_int_not_equal(finish(), STATUS_OK);
	exchange.fenced_peers = 0;
	rig_turn(200 * MS);
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
}

static void outdated_node_serves_no_anonymous_client(void **state)
{
	(void)state;
	keys.nodes_required = keys.clients_required = false;
	post_keys();
	assert_int_equal(run(ANONYMOUS, WIRE_PUT, "shop/a"), STATUS_OK);
	assert_true(exchange.keyless_peers == 0);
	exchange.current_until_ns = rig.now_ns;
	assert_int_equal(run(ANONYMOUS, WIRE_GET, "shop/a"), STATUS_NOT_SERVING);
	exchange.current_until_ns = UINT64_MAX;
	assert_int_equal(run(ANONYMOUS, WIRE_GET, "shop/a"), STATUS_OK);
}

static void denial_outweighs_a_silent_node(void **state)
{
	(void)state;
	keyring_remove_client(&keys, keyring_named(&keys, "shop"));
	post_keys();
	for (silent_nodes = 1; silent_nodes < 1u << RIG_NODES; silent_nodes <<= 1) {
		submit(SHOP, "shop/a", (struct client_op) { .type = WIRE_PUT, .any = true });
		assert_int_equal(finish(), STATUS_DENIED);
		submit(ANONYMOUS, "shop/a", (struct client_op) { .type = WIRE_GET, .any = true });
		assert_int_equal(finish(), STATUS_DENIED);
	}
}

static void previous_secret_is_reported(void **state)
{
	struct credential *shop = &keyring_named(&keys, "shop")->credential;

	(void)state;
	exchange.old_uses[0] = 0;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	assert_int_equal(exchange.old_uses[0], 0);
	memcpy(shop->secret[shop->secret_count++], shop->secret[0], CRYPTO_SECRET_BYTES);
	shop->secret[0][1] = 1;
	post_keys();
	assert_int_equal(run(SHOP, WIRE_GET, "shop/a"), STATUS_OK);
	assert_int_equal(exchange.old_uses[0], (uint64_t)SHOP << 32 | rig_client.ip);
}

static void anonymous_requests_are_not_amplified(void **state)
{
	struct wire_message get = message(WIRE_GET, 9, "k", "");

	(void)state;
	assert_int_equal(run(LOCAL, WIRE_INCR, "k"), STATUS_OK);
	reply_bytes = 0;
	ask(0, core[LOCAL]->sessions[0].id, &get, 1);
	rig_turn(MS);
	assert_int_equal(reply_bytes, WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES);
}

/* Another client's request with the same number must not be mistaken for a duplicate. */
static void sessions_are_isolated(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	assert_int_equal(run(OTHER, WIRE_PUT, "other/a"), STATUS_OK);
	assert_non_null(find(0, "other/a"));
	core[OTHER]->sessions[0].id = core[SHOP]->sessions[0].id;
	(void)run(OTHER, WIRE_PUT, "other/b");
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/b"), STATUS_OK);
	assert_non_null(find(0, "shop/b"));
}

static void payloads_need_a_permitted_read(void **state)
{
	static uint8_t value[40000], copy[sizeof(value)];
	struct client_op read = { .type = WIRE_GET, .body = copy, .body_bytes = sizeof(copy) };
	struct client_op write = { .type = WIRE_PUT, .body = value, .body_bytes = sizeof(value) };

	(void)state;
	memset(value, 's', sizeof(value));
	submit(SHOP, "shop/large", write);
	assert_int_equal(finish(), STATUS_OK);
	submit(SHOP, "shop/large", read);
	assert_int_equal(finish(), STATUS_OK);
	assert_memory_equal(copy, value, sizeof(value));
	memset(value, 'o', sizeof(value));
	submit(OTHER, "other/large", write);
	assert_int_equal(finish(), STATUS_OK);
	submit(OTHER, "other/large", read);
	while (core[OTHER]->fetch_count == 0)
		step();
	assert_true(reference_decode(entry_value(find(0, "shop/large")),
				     &core[OTHER]->fetches[0].reference));
	assert_int_equal(finish(), STATUS_OK);
	assert_memory_equal(copy, value, sizeof(value));
}

/* Changing a client's rules closes its channel. The upload must continue on the new one. */
static void upload_survives_a_new_channel(void **state)
{
	static uint8_t value[40000];

	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	lose_replies = lose_fragments = true;
	submit(SHOP, "shop/large",
	       (struct client_op) { .type = WIRE_PUT, .body = value, .body_bytes = sizeof(value) });
	step();
	rig_turn(MS);
	assert_null(find(0, "shop/large"));
	keyring_remove_client(&keys, keyring_named(&keys, "shop"));
	add_client("shop", SHOP, "shop");
	post_keys();
	lose_replies = lose_fragments = false;
	assert_int_equal(finish(), STATUS_OK);
	assert_non_null(find(0, "shop/large"));
}

static void revocation_reaches_open_sessions(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	assert_int_equal(run(OTHER, WIRE_PUT, "other/a"), STATUS_OK);
	keyring_remove_client(&keys, keyring_named(&keys, "shop"));
	post_keys();
	assert_int_equal(run(SHOP, WIRE_GET, "shop/a"), STATUS_DENIED);
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/b"), STATUS_DENIED);
	assert_int_equal(run(OTHER, WIRE_GET, "other/a"), STATUS_OK);
	assert_int_equal(run(OTHER, WIRE_GET, "shop/a"), STATUS_DENIED);
}

/* The nodes still have only the old secret, like an impostor who has stolen it. */
static void client_distrusts_its_old_secret(void **state)
{
	struct credential next = keyring_named(&keys, "shop")->credential;

	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	next.secret[0][1]++;
	assert_true(client_secure_rotate(core[SHOP], &next));
	assert_int_equal(run(SHOP, WIRE_GET, "shop/a"), STATUS_DENIED);
}

static void executed_update_is_never_denied(void **state)
{
	(void)state;
	for (uint16_t client = SHOP; client <= OTHER; client++) {
		const char *key = client == SHOP ? "shop/a" : "other/a";

		assert_int_equal(run(client, WIRE_GET, key), STATUS_NOT_FOUND);
		lose_replies = true;
		submit(client, key, (struct client_op) { .type = WIRE_PUT });
		step();
		rig_turn(20 * MS);
		assert_non_null(find(1, key));
		keyring_remove_client(&keys, &keys.client[0]);
		if (client == SHOP)
			add_client("shop", SHOP, "elsewhere/");
		post_keys();
		lose_replies = false;
		assert_int_equal(finish(), STATUS_UNKNOWN);
	}
}

/* The first copy meets the closed channel, so the client sends the update twice. */
static void first_update_after_a_revocation_is_denied(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	keyring_remove_client(&keys, &keys.client[0]);
	add_client("shop", SHOP, "elsewhere/");
	post_keys();
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/b"), STATUS_DENIED);
	assert_int_equal(done.ts.writer, 0);
	assert_null(find(0, "shop/b"));
}

/* A copy that arrives when the update is permitted must find the earlier denial. */
static void denied_update_is_never_executed(void **state)
{
	(void)state;
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	lose_replies = true;
	submit(SHOP, "later/a", (struct client_op) { .type = WIRE_PUT });
	step();
	keyring_remove_client(&keys, &keys.client[0]);
	add_client("shop", SHOP, "later/");
	post_keys();
	lose_replies = false;
	(void)finish();
	assert_null(find(0, "later/a"));
}

static void on_lease_txn(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	assert_true(lease_client_takes(t));
}

static struct lease_lock_report lock_after_a_while(struct lease_lock *l)
{
	active = SHOP;
	for (uint64_t end_ns = rig.now_ns + 100 * MS; rig.now_ns < end_ns;)
		step();
	return lease_lock_report(l, rig.now_ns);
}

/* The owner cannot read its waiter record, which may or may not exist. */
static void lock_is_released_without_a_rule(void **state)
{
	for (uint32_t is_gone = 0; is_gone < 2; is_gone++) {
		struct txn_client *txns;
		struct lease_lock *l;

		setup(state);
		free(core[SHOP]->secure);
		free(core[SHOP]);
		make_client(SHOP, 8);
		txns = txn_client_create(&(struct txn_client_config) {
			.core = core[SHOP], .ops_max = 4, .done = on_lease_txn });
		leases = lease_client_create(&(struct lease_client_config) {
			.core = core[SHOP], .txns = txns, .ops_max = 4 });
		l = lease_lock_start(lease_session_create(leases, 10000 * MS), cairn_text("shop/a"),
				     cairn_text(""), false);
		assert_int_equal(lock_after_a_while(l).stage, CAIRN_LOCK_HELD);
		if (is_gone)
			assert_int_equal(run(LOCAL, WIRE_DEL, (const char *)l->key), STATUS_OK);
		keyring_remove_client(&keys, &keys.client[0]);
		add_client("shop", SHOP, "elsewhere/");
		post_keys();
		lease_lock_cancel(l);
		assert_true(lock_after_a_while(l).is_released);
		assert_int_equal(run(LOCAL, WIRE_GET, (const char *)l->key), STATUS_NOT_FOUND);
		txn_client_destroy(txns);
		lease_client_destroy(leases);
		leases = NULL;
		teardown(state);
	}
}

static void encryption_reaches_open_channels(void **state)
{
	(void)state;
	for (int encrypt = 0; encrypt < 2; encrypt++) {
		keys.encrypt = encrypt;
		post_keys();
		assert_int_equal(run(SHOP, WIRE_GET, "shop/none"), STATUS_NOT_FOUND);
		plaintext_seen = false;
		assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
		assert_int_equal(plaintext_seen, !encrypt);
	}
}

/* Near the limit, a peer frame leaves no space for the trailer. */
static void largest_updates_replicate(void **state)
{
	char key[KEY_BYTES_MAX + 1] = "";
	uint8_t value[VALUE_BYTES_MAX];

	memset(key, 'k', KEY_BYTES_MAX);
	memset(value, 'v', sizeof(value));
	for (uint16_t mtu = 1460; mtu <= 1500; mtu += 40) {
		start(mtu, RIG_NODES);
		keys.clients_required = false;
		post_keys();
		for (uint32_t bytes = sizeof(value) - 72; bytes <= sizeof(value); bytes += 4) {
			submit(mtu == 1500 ? LOCAL : ANONYMOUS, key,
			       (struct client_op) {
				       .type = WIRE_PUT, .value = value, .value_bytes = bytes });
			assert_int_equal(finish(), STATUS_OK);
			rig_turn(3 * MS);
			assert_int_equal(find(2, key)->value_bytes, bytes);
			assert_memory_equal(entry_value(find(2, key)), value, bytes);
			/* With a lock, the largest entries travel in several datagrams. */
			submit(active, key,
			       (struct client_op) {
				       .type = WIRE_EDIT,
				       .edit = { .change = EDIT_LOCK_READ, .number = 8 } });
			assert_int_equal(finish(), STATUS_OK);
			submit(active, key,
			       (struct client_op) {
				       .type = WIRE_EDIT,
				       .edit = { EDIT_IF_HOLDER, EDIT_RELEASE, .number = 8 } });
			assert_int_equal(finish(), STATUS_OK);
		}
		teardown(state);
	}
}

static void keyless_node_needs_optional_mode(void **state)
{
	(void)state;
	start(1500, 2);
	assert_int_equal(exchange.keyless_peers, 1u << 2);
	assert_int_equal(run(ANONYMOUS, WIRE_PUT, "a"), STATUS_OK);
	assert_int_equal(run(SHOP, WIRE_PUT, "shop/a"), STATUS_OK);
	rig_turn(3 * MS);
	assert_non_null(find(2, "shop/a"));
	assert_int_equal(extra[0].auth.peer[1], GUARD_PEER_SAME_FILE);
	assert_int_equal(extra[0].auth.peer[2], GUARD_PEER_SILENT);
	keys.nodes_required = true;
	post_keys();
	(void)run(SHOP, WIRE_PUT, "shop/b");
	rig_turn(3 * MS);
	assert_null(find(2, "shop/b"));
	assert_int_equal(extra[0].auth.unsealed_peers, 1u << 2);
}

/* ---- transactions ---------------------------------------------------------------------------- */

#define NONCE 0x1238u

static enum status lock(uint32_t client, const char *key, uint8_t server)
{
	const int64_t id = (int64_t)client << LOCK_OWNER_SHIFT | NONCE;

	submit(client, key,
	       (struct client_op) {
		       WIRE_EDIT, server,
		       .edit = { .change = EDIT_LOCK_WRITE, .timing = EDIT_CLEAR, .number = id } });
	return finish();
}

static void submit_unlock(uint32_t client, const char *key, uint8_t server)
{
	submit(client, key, (struct client_op) { WIRE_UNLOCK, server, .expected.version = NONCE });
}

/* T-OWNER */
static void only_the_owner_unlocks(void **state)
{
	(void)state;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		assert_int_equal(lock(LOCAL, "shop/a", n), STATUS_OK);
		submit_unlock(SHOP, "shop/a", n);
		assert_int_equal(finish(),
				 rig_engine == ENGINE_RAFT ? STATUS_DENIED : STATUS_CONFLICT);
		submit_unlock(LOCAL, "shop/a", n);
		assert_int_equal(finish(), STATUS_OK);
		assert_int_equal(lock(SHOP, "shop/a", n), STATUS_OK);
		submit_unlock(SHOP, "shop/a", n);
		assert_int_equal(finish(), STATUS_OK);
	}
}

/* The follower that gets the UNLOCK has not received the lock yet. */
static void a_lagging_follower_unlocks_only_for_the_owner(void **state)
{
	const struct raft *raft = raft_shard_of(worker_replica(rig.node[0].worker, 0))->raft;
	const uint8_t leader = raft_leader(raft), follower = (uint8_t)((leader + 1u) % RIG_NODES);

	(void)state;
	for (uint32_t owner = LOCAL; owner <= SHOP; owner++) {
		const char *key = owner == SHOP ? "shop/own" : "shop/foreign";

		submit(SHOP, "shop/", (struct client_op) { .type = WIRE_PUT, .server = follower });
		assert_int_equal(finish(), STATUS_OK);
		deaf_ip = rig_addr(follower, 0).ip;
		assert_int_equal(lock(owner, key, leader), STATUS_OK);
		submit_unlock(SHOP, key, follower);
		for (uint64_t end_ns = rig.now_ns + 2 * MS; rig.now_ns < end_ns;)
			step();
		deaf_ip = 0;
		assert_int_equal(finish() == STATUS_OK, owner == SHOP);
		rig_turn(10 * MS);
		assert_int_equal(entry_is_locked(find(leader, key)), owner != SHOP);
	}
}

static enum status request_record(enum lock_record record, struct client_op op)
{
	uint8_t name[LOCK_RECORD_KEY_BYTES];

	lock_record_key(name, NONCE, record);
	op.key = name;
	op.key_bytes = sizeof(name);
	assert_int_equal(client_core_submit(core[active], &op, rig.now_ns), STATUS_OK);
	return finish();
}

static void write_record(enum lock_record record, uint8_t *data, uint32_t bytes)
{
	struct client_op op = { WIRE_EDIT, .edit = { .guard = EDIT_IF_ABSENT,
						     .change = EDIT_RECORD,
						     .timing = EDIT_CLEAR,
						     .number = NONCE } };

	op.value = data;
	op.body = bytes > VALUE_BYTES_MAX ? data : NULL;
	*(op.body ? &op.body_bytes : &op.value_bytes) = bytes;
	assert_int_equal(request_record(record, op), STATUS_OK);
}

static uint8_t values[2][15000];

/* Commits values[0] to "shop/a" and values[1] to "other/b", and makes the cluster read-only. */
static void abandon(uint32_t bytes, bool is_split)
{
	static const char *const names[] = { "shop/a", "other/b" };
	static uint8_t record[2][sizeof(values) + 100];
	uint8_t *end[] = { record[0] + TXN_RECORD_HEAD_BYTES, record[1] };
	struct view view = *replica_view(worker_replica(rig.node[0].worker, 0));

	memset(record, 0, sizeof(record));
	store_u32(record[0], 1u | (uint32_t)is_split << 8 | 2u << 16);
	for (uint32_t i = 0; i < 2; i++) {
		for (uint32_t k = 0; k < bytes; k++)
			values[i][k] = (uint8_t)(k % 251 + i);
		assert_int_equal(lock(LOCAL, names[i], 0), STATUS_OK);
		store_u32(end[0], TXN_PUT | EDIT_CLEAR << 8 | (uint32_t)strlen(names[i]) << 16);
		store_u32(end[0] + 4, bytes);
		end[0] = mempcpy(end[0] + TXN_RECORD_ITEM_BYTES, names[i], strlen(names[i]));
		end[is_split] = mempcpy(end[is_split], values[i], bytes);
	}
	for (uint32_t i = 0; i <= is_split; i++)
		write_record((enum lock_record)i, record[i], (uint32_t)(end[i] - record[i]));
	rig_turn(5 * MS);
	view.epoch++;
	view.read_only = true;
	rig_install(&view);
	rig_turn(10 * MS);
}

static void a_restricted_reader_gets_its_committed_write(void **state)
{
	static uint8_t body[sizeof(values[0])];

	for (uint32_t variant = 0; variant < 4; variant++) {
		const uint32_t bytes = variant & 1 ? sizeof(body) : 10;

		setup(state);
		abandon(bytes, variant & 2);
		locked_reads_of(core[OTHER])->consults = true;
		consultant = txn_client_create(
			&(struct txn_client_config) { .core = core[OTHER], .ops_max = 1 });
		submit(OTHER, "other/b",
		       (struct client_op) { WIRE_GET, .body = body, .body_bytes = sizeof(body) });
		assert_int_equal(finish(), STATUS_OK);
		assert_int_equal(done.value_bytes, bytes);
		assert_memory_equal(done.is_body ? body : done.value, values[1], bytes);
		txn_client_destroy(consultant);
		consultant = NULL;
		teardown(state);
	}
}

static uint8_t excerpt[GET_MANY_BYTES_MAX];

/* Returns the length of the excerpt, or -1 if the request is denied. */
static int request_excerpt(const char *key, const struct excerpt_ticket *ticket)
{
	struct client_many many = { .data = excerpt, .bytes_max = sizeof(excerpt) };
	uint8_t list[64], *end = mempcpy(list + 2, key, strlen(key));

	store_u16(list, (uint16_t)strlen(key));
	store_u16(end, sizeof(*ticket));
	if (ticket)
		end = mempcpy(end + 2, ticket, sizeof(*ticket));
	active = OTHER;
	if (request_record(LOCK_RECORD_MAIN,
			   (struct client_op) { WIRE_GET, .value = list,
						.value_bytes = (uint32_t)(end - list),
						.many = &many }) == STATUS_DENIED)
		return -1;
	return (int)(many.bytes - GET_MANY_HEAD_BYTES);
}

/* C-EXCERPT */
static void an_excerpt_reveals_no_other_write(void **state)
{
	struct excerpt_ticket ticket;

	(void)state;
	abandon(10, false);
	assert_int_equal(request_excerpt("shop/a", NULL), -1);
	assert_int_equal(request_excerpt("other/b", NULL), TXN_RECORD_ITEM_BYTES + sizeof(ticket));
	memcpy(&ticket, excerpt + GET_MANY_HEAD_BYTES + TXN_RECORD_ITEM_BYTES, sizeof(ticket));
	assert_int_equal(request_excerpt("other/b", &ticket), 10);
	ticket.offset = 0;
	assert_int_equal(request_excerpt("other/b", &ticket), 0);
	ticket.start = 0;
	assert_int_equal(request_excerpt("other/b", &ticket), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(permissions_apply, setup, teardown),
		cmocka_unit_test_setup_teardown(permissions_apply_to_each_merged_read, setup,
						teardown),
		cmocka_unit_test_setup_teardown(anonymous_requests_are_not_amplified, setup,
						teardown),
		cmocka_unit_test_setup_teardown(outdated_node_serves_no_named_client, setup,
						teardown),
		cmocka_unit_test_setup_teardown(outdated_node_serves_no_anonymous_client, setup,
						teardown),
		cmocka_unit_test_setup_teardown(fenced_node_commits_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(denial_outweighs_a_silent_node, setup, teardown),
		cmocka_unit_test_setup_teardown(previous_secret_is_reported, setup, teardown),
		cmocka_unit_test_setup_teardown(sessions_are_isolated, setup, teardown),
		cmocka_unit_test_setup_teardown(payloads_need_a_permitted_read, setup, teardown),
		cmocka_unit_test_setup_teardown(upload_survives_a_new_channel, setup, teardown),
		cmocka_unit_test_setup_teardown(revocation_reaches_open_sessions, setup, teardown),
		cmocka_unit_test_setup_teardown(executed_update_is_never_denied, setup, teardown),
		cmocka_unit_test_setup_teardown(first_update_after_a_revocation_is_denied, setup,
						teardown),
		cmocka_unit_test_setup_teardown(denied_update_is_never_executed, setup, teardown),
		cmocka_unit_test(lock_is_released_without_a_rule),
		cmocka_unit_test_setup_teardown(encryption_reaches_open_channels, setup, teardown),
		cmocka_unit_test_setup_teardown(client_distrusts_its_old_secret, setup, teardown),
		cmocka_unit_test_setup_teardown(only_the_owner_unlocks, setup, teardown),
		cmocka_unit_test_setup_teardown(an_excerpt_reveals_no_other_write, setup, teardown),
		cmocka_unit_test(a_restricted_reader_gets_its_committed_write),
		cmocka_unit_test(largest_updates_replicate),
		cmocka_unit_test_teardown(keyless_node_needs_optional_mode, teardown),
	};
	const struct CMUnitTest raft_only[] = {
		cmocka_unit_test_setup_teardown(a_lagging_follower_unlocks_only_for_the_owner,
						setup, teardown),
	};
	int failed = cmocka_run_group_tests_name("hermes", tests, NULL, NULL);

	rig_engine = ENGINE_RAFT;
	failed += cmocka_run_group_tests_name("raft only", raft_only, NULL, NULL);
	return failed + cmocka_run_group_tests_name("raft", tests, NULL, NULL);
}
