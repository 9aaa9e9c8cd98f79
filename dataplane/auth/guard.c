/* SPDX-License-Identifier: Apache-2.0 */
/* The guard's memory, keys, outbound channels and per-client records. */
#include "dataplane/auth/guard.h"

#include "replication/core/session/session_id.h"

#define CACHED_KEYS 256u

/* Worker 0 always has shard 0, whose channels also carry the view service and path probes. */
static uint32_t owned_shards(const struct guard_config *c)
{
	return (c->shard_count + c->worker_count - 1u - c->worker_index) / c->worker_count;
}

static uint32_t inbound_max(const struct guard_config *c)
{
	return min_u32(256 + 2 * owned_shards(c) * (c->sessions + NODES_MAX), GUARD_CHANNELS_MAX);
}

static uint64_t shard_bytes(const struct guard_config *c)
{
	return NODES_MAX * sizeof(struct outbound) + c->sessions * sizeof(uint64_t);
}

uint64_t guard_size(const struct guard_config *config)
{
	return sizeof(struct guard) + owned_shards(config) * shard_bytes(config) +
	       inbound_max(config) * sizeof(struct inbound) +
	       channel_cache_size(config->cipher, CACHED_KEYS);
}

struct guard *guard_init(void *mem, const struct guard_config *config)
{
	struct guard *g = mem;
	uint8_t *p = (uint8_t *)(g + 1);

	memset(g, 0, sizeof(*g) + owned_shards(config) * shard_bytes(config));
	g->config = *config;
	g->keyring[0].nodes_required = g->keyring[0].clients_required = true;
	g->keys = &g->keyring[0];
	memcpy(g->generator.seed, config->seed, sizeof(g->generator.seed));
	crypto_generate(&g->generator, g->hash_key, sizeof(g->hash_key));
	for (uint32_t s = config->worker_index; s < config->shard_count;
	     s += config->worker_count) {
		g->outbound[s] = (struct outbound *)(void *)p;
		g->owners[s] = (uint64_t *)(void *)(g->outbound[s] + NODES_MAX);
		p += shard_bytes(config);
	}
	g->inbound = (struct inbound *)(void *)p;
	g->inbound_max = inbound_max(config);
	channel_cache_init(&g->cache, config->cipher, CACHED_KEYS, g->inbound + g->inbound_max);
	return g;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static bool still_granted(const struct keyring_identity *identity, uint64_t grant)
{
	for (uint32_t i = 0; identity && i < identity->credential.secret_count; i++)
		if (identity->grant[i] == grant)
			return true;
	return false;
}

struct keyring *guard_next_keys(struct guard *g)
{
	return &g->keyring[g->keys == g->keyring];
}

void guard_switch_keys(struct guard *g)
{
	g->keys = guard_next_keys(g);
	g->keys_version++;
	g->flags = g->keys->encrypt ? CHANNEL_ENCRYPTED : 0;
	explicit_bzero(guard_next_keys(g), sizeof(struct keyring));
	for (uint32_t shard = 0; shard < SHARDS_MAX; shard++) {
		for (uint32_t n = 0; g->outbound[shard] && n < NODES_MAX; n++) {
			struct outbound *out = &g->outbound[shard][n];

			out->initiator.renew = true;
			out->initiator.offer_ns = 0;
			if (!still_granted(&g->keys->node, out->grant))
				out->initiator.channel = (struct channel) { 0 };
		}
	}
}

/* Inbound channels are checked on their next use, so that a key change takes constant time. */
struct inbound *guard_inbound(struct guard *g, uint32_t id)
{
	struct inbound *in;

	if ((uint16_t)id >= g->inbound_count || id == 0)
		return NULL;
	in = &g->inbound[(uint16_t)id];
	if (in->keys_version != g->keys_version) {
		in->keys_version = g->keys_version;
		in->identity = keyring_find(g->keys, in->principal);
		if (!still_granted(in->identity, in->grant))
			in->channel = (struct channel) { 0 };
	}
	return in->channel.id == id ? in : NULL;
}

static enum guard_peer_state peer_state(const struct guard *g, const struct initiator *in)
{
	if (in->rejects != 0)
		return GUARD_PEER_WRONG_KEY;
	if (in->channel.id == 0 || in->offers > GUARD_SILENT_OFFERS)
		return GUARD_PEER_SILENT;
	return in->digest == g->keys->fingerprint ? GUARD_PEER_SAME_FILE : GUARD_PEER_OTHER_FILE;
}

void guard_publish(struct guard *g)
{
	struct guard_stats *stats = g->config.stats;

	stats->nodes_required = g->keys->nodes_required;
	stats->clients_required = g->keys->clients_required;
	stats->encrypt = g->keys->encrypt;
	/* Other processes trust the settings once they see a fingerprint. */
	atomic_thread_fence(memory_order_release);
	stats->fingerprint = g->keys->fingerprint;
	for (uint32_t n = 0; g->outbound[0] && n < NODES_MAX; n++) {
		stats->peer[n] = (uint8_t)peer_state(g, &g->outbound[0][n].initiator);
		stats->peer_fingerprint[n] = g->outbound[0][n].initiator.digest;
	}
}

/* ---- sending to peers ------------------------------------------------------------------------ */

uint32_t guard_offer(struct guard *g, uint16_t shard, uint8_t node, uint8_t *frame, uint64_t now_ns)
{
	struct initiator *in = &g->outbound[shard][node].initiator;
	struct handshake h = {
		.digest = g->keys->fingerprint, .from = g->config.node, .to = node, .shard = shard
	};

	initiator_offer(in, &g->keys->node.credential, &g->generator, &h);
	in->offer_ns = now_ns + g->config.retry_ns;
	return handshake_encode(&h, frame);
}

struct channel *guard_outbound(struct guard *g, uint16_t shard, uint8_t node)
{
	struct initiator *in = &g->outbound[shard][node].initiator;

	if (!g->keys->nodes_required && in->offers > GUARD_SILENT_OFFERS)
		return NULL;
	return channel_can_send(&in->channel) ? &in->channel : NULL;
}

uint32_t guard_seal_split(struct guard *g, struct channel *ch, uint8_t *frame, uint32_t bytes,
			  uint8_t *tail_frame)
{
	static const uint8_t zeros[FRAME_TAG_BYTES];
	uint32_t kept = bytes - FRAME_TAG_BYTES, tail_bytes;

	/* Only for probes, because the flag would reveal something about an encrypted value. */
	if (frame[WIRE_KIND_AT] == WIRE_PATH && memcmp(frame + kept, zeros, sizeof(zeros)) == 0) {
		channel_seal(ch, &g->cache, frame, kept, g->flags | CHANNEL_ZEROS);
		return 0;
	}
	memcpy(tail_frame, frame, WIRE_HEADER_BYTES);
	memcpy(tail_frame + WIRE_HEADER_BYTES, frame + kept, FRAME_TAG_BYTES);
	tail_bytes =
		channel_seal(ch, &g->cache, tail_frame, CHANNEL_FRAME_MIN, g->flags | CHANNEL_TAIL);
	channel_seal(ch, &g->cache, frame, kept, g->flags | CHANNEL_SPLIT);
	return tail_bytes;
}

/* ---- isolation of named clients -------------------------------------------------------------- */

uint64_t guard_client_id(uint16_t principal, uint64_t chosen)
{
	uint8_t salt[CRYPTO_SECRET_BYTES] = { 0 };
	uint64_t id;

	store_u16(salt, principal);
	crypto_derive(salt, "cairn client ID", &chosen, sizeof(chosen), &id, sizeof(id));
	return id;
}

/* The low 16 bits of a session ID are its slot plus 1. Its record has the principal there. */
static uint64_t owner_record(const struct inbound *in, uint64_t session)
{
	return session >> 16 << 16 | in->principal;
}

void guard_set_owner(struct guard *g, const struct inbound *in, uint64_t session)
{
	uint32_t slot = (uint16_t)session - 1u;

	if (slot < g->config.sessions)
		g->owners[in->shard][slot] = owner_record(in, session);
}

bool guard_is_owner(const struct guard *g, const struct inbound *in, uint64_t session)
{
	uint32_t slot = (uint16_t)session - 1u;

	return slot < g->config.sessions && g->owners[in->shard][slot] == owner_record(in, session);
}

static uint64_t fetch_record(const struct guard *g, const struct inbound *in, struct op_ts payload)
{
	const uint64_t key[2] = { g->hash_key[0], g->hash_key[1] ^ in->grant };

	return session_id_of(key, payload.version, payload.writer);
}

bool guard_may_fetch(const struct guard *g, const struct inbound *in, struct op_ts payload)
{
	uint64_t record = fetch_record(g, in, payload);

	for (uint32_t i = 0; i < GUARD_FETCH_WAYS; i++)
		if (g->fetchable[record % GUARD_FETCH_SETS][i] == record)
			return true;
	return false;
}

void guard_allow_fetch(struct guard *g, const struct inbound *in, struct op_ts payload)
{
	uint64_t record = fetch_record(g, in, payload);
	uint64_t *set = g->fetchable[record % GUARD_FETCH_SETS];
	uint32_t way = 0;

	while (way < GUARD_FETCH_WAYS - 1 && set[way] != record)
		way++;
	memmove(set + 1, set, way * sizeof(*set));
	set[0] = record;
}
