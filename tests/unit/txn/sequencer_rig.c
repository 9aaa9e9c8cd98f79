/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/txn/sequencer_rig.h"

#include "dataplane/client/core/core_priv.h"
#include "dataplane/worker_priv.h"

#define OPS_MAX 64u

struct sequencer_client client;

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(client.core, from, payload, bytes, rig.now_ns);
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

void sequencer_rig_begin_with(uint8_t engine, txn_done *done)
{
	const struct client_core_config config = { .seed = 5,
						   .cluster = CLUSTER,
						   .retransmit_ns = 1 * MS,
						   .failover_ns = 4 * MS,
						   .timeout_ns = 300 * MS,
						   .ops_max = 2 * OPS_MAX,
						   .shard_count = SHARDS,
						   .server_count = 3 };

	make_rig_of(engine, 3, 0, WORKERS, false);
	for (uint8_t n = 0; n < rig.count; n++) {
		rig.node[n].config.store.keys_max = 2048;
		rig.node[n].config.store.blob_bytes = 2 << 20;
		rig.node[n].config.wall_ms = engine == ENGINE_RAFT ? wall_ms : NULL;
	}
	start_all(3);
	if (engine == ENGINE_HERMES)
		await(7); /* a client that finds no sequencer takes locks for a while */
	rig.to_client = receive;
	client.core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				       &config);
	client.txns = txn_client_create(&(struct txn_client_config) {
		.core = client.core, .ops_max = OPS_MAX, .sequenced = true, .done = done });
}

void sequencer_rig_end(void)
{
	txn_client_destroy(client.txns);
	free(client.core);
	end_rig();
}

void sequencer_rig_set_failover(uint64_t failover_ns)
{
	client.core->config.failover_ns = failover_ns;
}

void sequencer_rig_turn(void)
{
	uint8_t frame[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(client.core, rig.now_ns);
	txn_client_poll(client.txns, rig.now_ns);
	txn_client_check(client.txns);
	while ((bytes = client_core_output(client.core, frame + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0)
		from_client(node, shard, frame, bytes);
	turn(TURN_NS);
}

const struct entry *sequencer_rig_entry(uint8_t node, const void *key, uint16_t key_bytes)
{
	struct store *store =
		worker_store(rig.node[node].worker[slot_shard_of_key(key, key_bytes, SHARDS)]);

	return store_find(store, store_hash(store, key, key_bytes), key, key_bytes);
}

bool sequencer_rig_has_message(const struct netdev_buf *buf, uint16_t shard, enum wire_type type)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	if (buf->bytes < FRAME_HEADERS_BYTES || wire_header_decode(payload, bytes, &h) != WIRE_OK ||
	    h.kind != WIRE_PEER || h.shard != shard)
		return false;
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK)
		if (m.type == type)
			return true;
	return false;
}

uint64_t sequencer_rig_commits(void)
{
	uint64_t count = 0;

	for (uint64_t end_ns = rig.now_ns + 50 * MS; rig.now_ns < end_ns;)
		sequencer_rig_turn();
	for (uint32_t i = 0; i < rig.count * WORKERS; i++)
		count += rig.node[i / WORKERS].worker[i % WORKERS]->base.extra.txn_commits;
	return count;
}
