/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_adversary.h"

#include <stdlib.h>

#include "dataplane/auth/guard.h"
#include "dataplane/base/key_board.h"
#include "dataplane/client/core/secure.h"
#include "dataplane/shards/shards.h"
#include "dataplane/tx/seal.h"
#include "replication/core/crc.h"
#include "replication/core/hidden.h"
#include "replication/core/wire/squeeze.h"

#define RECORDED   256u
#define UNSENT_MAX 128u /* frames that can be sealed before their burst is sent */
#define ROTATE_PPM 2000u

struct recording {
	uint32_t bytes;
	uint16_t from;
	uint8_t data[NETDEV_FRAME_MAX];
};

/* What was sealed under one key and nonce. */
struct sealing {
	uint64_t id; /* 0 if the slot is free */
	uint32_t checksum;
	uint8_t direction;
	bool opened;
};

/* Static, because the linker wrappers get no context. */
static struct {
	struct sim *sim;
	struct rng rng;
	uint64_t attacks, sent, sealed, seeds;
	uint32_t step; /* of the rotations; each moves one node or client to the next stage */
	struct sealing *sealings;
	uint64_t capacity;
	struct keyring keys;
	struct key_board board[SIM_NODES_MAX];
	uint64_t fingerprint[SIM_NODES_MAX];
	struct worker_extra extra[SIM_NODES_MAX][SIM_QUEUES_MAX];
	void *client_memory[SIM_CLIENTS_MAX];
	struct recording recorded[RECORDED];
	struct plaintext {
		uint64_t tag;
		uint32_t bytes;
		uint8_t data[NETDEV_FRAME_MAX];
	} unsent[UNSENT_MAX];
} adversary;

/* ---- keys ------------------------------------------------------------------------------------ */

/* Every other client is named, with access to all keys. */
static uint16_t principal_of(uint32_t client)
{
	return (uint16_t)(client % 2 ? PRINCIPAL_LOCAL : 1);
}

uint32_t sim_adversary_local_client(const struct sim *s, uint32_t client)
{
	if (s->plan.attack_ppm == 0 || principal_of(client) == PRINCIPAL_LOCAL)
		return client;
	return client == 0 ? 1 : client - 1;
}

/* An odd stage has the secrets of both neighbouring stages. */
static void set_secrets(struct credential *c, uint32_t stage, uint8_t owner)
{
	c->secret_count = 1 + stage % 2;
	for (uint32_t i = 0; i < c->secret_count; i++) {
		store_u32(c->secret[i], (stage + 1) / 2 - i);
		c->secret[i][4] = owner;
	}
}

static const struct keyring *keys_at(uint32_t stage)
{
	struct keyring *k = memset(&adversary.keys, 0, sizeof(*k));

	k->nodes_required = k->clients_required = true;
	k->encrypt = rng_mix(adversary.sim->seed + stage / 3) & 1;
	must(!keyring_add_client(k, "named", 1));
	must(!keyring_add_rule(k, (struct keyring_rule) { KEYRING_READ, 0, (const uint8_t *)"" }));
	must(!keyring_add_rule(k, (struct keyring_rule) { KEYRING_WRITE, 0, (const uint8_t *)"" }));
	must(!keyring_add_rule(
		k, (struct keyring_rule) { KEYRING_WRITE, 11, (const uint8_t *)".redis/log/" }));
	if (adversary.sim->plan.cuts)
		must(!keyring_add_rule(k, (struct keyring_rule) { KEYRING_WRITE,
								  sizeof(HIDDEN_CUTS) - 1,
								  (const uint8_t *)HIDDEN_CUTS }));
	set_secrets(&k->node.credential, stage, 0);
	set_secrets(&k->client[0].credential, stage, 1);
	keyring_finish(k);
	return k;
}

static void post(uint32_t node, const struct keyring *keys)
{
	key_board_post(&adversary.board[node], keys);
	adversary.fingerprint[node] = keys->fingerprint;
}

/* Like an operator, waits until the running nodes have adopted the previous change. */
static void rotate(struct sim *s)
{
	uint32_t parties = s->plan.nodes + s->plan.clients, party = adversary.step % parties;
	const struct keyring *keys;

	for (uint32_t n = 0; n < s->plan.nodes; n++)
		for (uint32_t w = 0; s->node[n].up && w < sim_workers(s, n); w++)
			if (adversary.extra[n][w].auth.fingerprint != adversary.fingerprint[n])
				return;
	keys = keys_at(adversary.step++ / parties + 1);
	if (party < s->plan.nodes) {
		post(party, keys);
		return;
	}
	party -= s->plan.nodes;
	must(client_secure_rotate(s->client[party].core,
				  &keyring_find(keys, principal_of(party))->credential));
}

void sim_adversary_reset(struct sim *s)
{
	adversary.attacks = adversary.sent = adversary.sealed = adversary.seeds = 0;
	adversary.step = 0;
	adversary.sim = s;
	if (s->plan.attack_ppm == 0)
		return;
	must(crypto_fastest() != NULL);
	adversary.rng = rng_make(s->seed, 71);
	adversary.capacity = 0;
	memset(adversary.extra, 0, sizeof(adversary.extra));
	for (uint32_t n = 0; n < s->plan.nodes; n++) {
		adversary.board[n].cipher = n == 1 ? crypto_portable() : crypto_fastest();
		post(n, keys_at(0));
	}
}

void sim_adversary_worker(struct sim *s, uint8_t node, struct worker_config *config)
{
	if (s->plan.attack_ppm == 0)
		return;
	config->keys = &adversary.board[node];
	config->extra = &adversary.extra[node][config->worker_index];
	store_u64(config->key_seed, ++adversary.seeds);
}

void sim_adversary_client(struct sim *s, uint32_t client)
{
	struct client_core *core = s->client[client].core;
	void **memory = &adversary.client_memory[client];
	uint8_t seed[CRYPTO_SECRET_BYTES] = { 0 };

	if (s->plan.attack_ppm == 0)
		return;
	free(*memory);
	*memory = malloc(client_secure_size(core, crypto_fastest()));
	must(*memory != NULL);
	store_u64(seed, ++adversary.seeds);
	client_secure_init(core, *memory, crypto_fastest(),
			   &keyring_find(keys_at(0), principal_of(client))->credential, seed);
}

void sim_adversary_add_totals(struct sim_totals *totals)
{
	totals->attacks += adversary.attacks;
	totals->key_changes += adversary.step;
}

/* ---- invariants ------------------------------------------------------------------------------ */

static struct sealing *sealing_of(uint64_t id)
{
	for (uint64_t i = id >> 1;; i++) {
		struct sealing *slot = &adversary.sealings[i & (adversary.capacity - 1)];

		if (slot->id == id || slot->id == 0)
			return slot;
	}
}

static void grow_sealings(void)
{
	struct sealing *old = adversary.sealings;
	uint64_t count = adversary.capacity;

	adversary.capacity = max_u64(4 * count, 1 << 14);
	adversary.sealings = calloc(adversary.capacity, sizeof(*old));
	must(adversary.sealings != NULL);
	for (uint64_t i = 0; i < count; i++)
		if (old[i].id != 0)
			*sealing_of(old[i].id) = old[i];
	free(old);
}

static uint64_t id_of(const struct channel *ch, const uint8_t *frame, uint32_t bytes)
{
	const uint8_t *nonce = frame + bytes - FRAME_TAG_BYTES;

	return rng_mix(rng_mix(load_u64(ch->key) + load_u32(nonce)) + load_u64(nonce + 4)) | 1;
}

__typeof__(channel_seal) __real_channel_seal, __wrap_channel_seal;
__typeof__(channel_open) __real_channel_open, __wrap_channel_open;
__typeof__(guard_receive) __real_guard_receive, __wrap_guard_receive;
__typeof__(deliver_request) __real_deliver_request, __wrap_deliver_request;

uint32_t __wrap_channel_seal(struct channel *ch, struct channel_cache *cache, uint8_t *frame,
			     uint32_t bytes, uint8_t flags)
{
	struct plaintext *plain = &adversary.unsent[adversary.sealed++ % UNSENT_MAX];
	uint64_t id;

	plain->bytes = bytes + (flags & (CHANNEL_SPLIT | CHANNEL_ZEROS) ? FRAME_TAG_BYTES : 0);
	memcpy(plain->data + FRAME_HEADERS_BYTES, frame, plain->bytes);
	bytes = __real_channel_seal(ch, cache, frame, bytes, flags);
	plain->tag = load_u64(frame + bytes - 8);
	if (2 * adversary.sealed > adversary.capacity)
		grow_sealings();
	id = id_of(ch, frame, bytes);
	if (sealing_of(id)->id != 0)
		sim_violation(adversary.sim, "A-NONCE: channel %x repeats a nonce", ch->id);
	*sealing_of(id) = (struct sealing) { id, crc32c(frame, bytes), ch->direction, false };
	return bytes;
}

enum channel_verdict __wrap_channel_open(struct channel *ch, struct channel_cache *cache,
					 uint8_t *frame, uint32_t bytes)
{
	uint32_t checksum = crc32c(frame, bytes);
	enum channel_verdict verdict = __real_channel_open(ch, cache, frame, bytes);
	struct sealing *sealing;

	if (verdict != CHANNEL_OK)
		return verdict;
	sealing = sealing_of(id_of(ch, frame, bytes));
	if (sealing->id == 0 || sealing->checksum != checksum ||
	    sealing->direction == ch->direction)
		sim_violation(adversary.sim, "A-AUTHENTIC: channel %x accepts a forgery", ch->id);
	if (sealing->opened)
		sim_violation(adversary.sim, "A-ONCE: channel %x accepts a replay", ch->id);
	sealing->opened = true;
	return verdict;
}

enum guard_verdict __wrap_guard_receive(struct guard *g, uint32_t shard, struct frame_info *info)
{
	uint32_t bytes = info->payload_bytes;
	enum guard_verdict verdict = __real_guard_receive(g, shard, info);

	if (info->payload_bytes > bytes)
		sim_fail(adversary.sim, FAILURE_INTERNAL, "A-SIZE: %u bytes became %u", bytes,
			 info->payload_bytes);
	if (verdict == GUARD_PLAIN && info->payload[WIRE_KIND_AT] != WIRE_REQUEST)
		sim_violation(adversary.sim, "A-AUTHENTIC: an unsealed peer frame is accepted");
	return verdict;
}

bool __wrap_deliver_request(struct shards *s, const struct client_addr *from,
			    const struct wire_header *h, const struct keyed_message *in,
			    bool crowded)
{
	if (s->base->guard && !seal_is_handle(from->mac))
		sim_violation(adversary.sim, "A-AUTHENTIC: an unsealed request is accepted");
	return __real_deliver_request(s, from, h, in, crowded);
}

/* The checkers match requests to updates by the client ID that the replicas use. */
static void translate_client_id(const struct frame_info *info, uint8_t *frame, uint32_t bytes)
{
	enum wire_kind kind = (enum wire_kind)frame[WIRE_KIND_AT];
	uint16_t port = kind == WIRE_REQUEST ? info->source.port : info->target.port;
	uint16_t principal = principal_of(port - SIM_CLIENT_PORT);
	struct wire_message m;

	if ((kind != WIRE_REQUEST && kind != WIRE_REPLY) || principal == PRINCIPAL_LOCAL)
		return;
	for (uint32_t at = WIRE_HEADER_BYTES; at < bytes;) {
		uint8_t *id = frame + at + WIRE_MESSAGE_BYTES - sizeof(m.id);

		must(wire_message_decode(frame, bytes, kind, &at, &m) == WIRE_OK);
		if (m.type == WIRE_OPEN || m.type == WIRE_OPENED)
			store_u64(id, guard_client_id(principal, m.id));
	}
}

static void watch_plaintext(struct sim *s, uint16_t port, const struct frame_info *info)
{
	uint64_t tag = load_u64(info->payload + info->payload_bytes - 8), i = adversary.sealed;
	struct plaintext *plain;
	uint8_t *frame;

	if (!(info->payload[WIRE_KIND_AT] & CHANNEL_SEALED) ||
	    (channel_trailer(info->payload, info->payload_bytes).flags & CHANNEL_TAIL))
		return;
	while ((plain = &adversary.unsent[--i % UNSENT_MAX])->tag != tag)
		must(adversary.sealed - i < UNSENT_MAX);
	frame = plain->data + FRAME_HEADERS_BYTES;
	translate_client_id(info, frame, plain->bytes);
	if (!squeeze_is(frame, plain->bytes))
		wire_seal(frame, plain->bytes);
	sim_watch_frame(s, port, plain->data,
			frame_udp_finish(plain->data, plain->bytes, &info->source, &info->target));
}

/* ---- attacks --------------------------------------------------------------------------------- */

enum attack { REPLAY, ALTER, TRUNCATE, REFLECT, REDIRECT, STRIP, ATTACK_COUNT };

static void tamper(struct sim *s, struct frame_info *info)
{
	struct rng *r = &adversary.rng;
	uint8_t node = (uint8_t)rng_below(r, s->plan.nodes), *kind = info->payload + WIRE_KIND_AT;
	struct frame_addr source = info->source;

	switch ((enum attack)rng_below(r, ATTACK_COUNT)) {
	case ALTER:
		info->payload[rng_below(r, info->payload_bytes)] ^= (uint8_t)(1u << node);
		break;
	case TRUNCATE:
		info->payload_bytes = (uint32_t)rng_below(r, info->payload_bytes);
		break;
	case REFLECT:
		info->source = info->target;
		info->target = source;
		break;
	case REDIRECT:
		memcpy(info->target.mac, netdev_link(sim_net_queue(s->net, node, 0)).mac, 6);
		info->target.ip = s->move.ip[node];
		info->target.port =
			(uint16_t)(s->plan.worker.port_base + rng_below(r, s->plan.shards));
		break;
	case STRIP:
		info->payload_bytes -= *kind & CHANNEL_SEALED ? FRAME_TAG_BYTES : 0;
		*kind &= (uint8_t)~CHANNEL_SEALED;
		break;
	case REPLAY:
	case ATTACK_COUNT:
		break;
	}
	if (!(*kind & CHANNEL_SEALED) && info->payload_bytes >= WIRE_HEADER_BYTES)
		wire_seal(info->payload, info->payload_bytes);
}

/* Recordings are sampled over the whole run, so they span restarts and rotations. */
static void record_and_attack(struct sim *s, struct recording *frame, bool handshake)
{
	struct rng *r = &adversary.rng;
	uint64_t slot = adversary.sent++;
	struct frame_info info;

	if (slot >= RECORDED)
		slot = rng_below(r, handshake ? RECORDED + slot / 16 : slot);
	if (slot < RECORDED)
		adversary.recorded[slot] = *frame;
	if (!rng_chance(r, handshake ? 250000 : s->plan.attack_ppm))
		return;
	if (rng_chance(r, 500000))
		*frame = adversary.recorded[rng_below(r, min_u64(adversary.sent, RECORDED))];
	must(frame_is_udp(frame->data, frame->bytes, &info));
	tamper(s, &info);
	frame->bytes =
		frame_udp_finish(frame->data, info.payload_bytes, &info.source, &info.target);
	sim_net_inject(s->net, frame->from, frame->data, frame->bytes,
		       rng_below(r, 2 * s->plan.net.delay_min_ns + 1));
	adversary.attacks++;
}

void sim_adversary_frame(void *context, uint16_t port, const uint8_t *data, uint32_t bytes)
{
	struct sim *s = context;
	struct recording frame;
	struct frame_info info;

	if (s->plan.attack_ppm == 0) {
		sim_watch_frame(s, port, data, bytes);
		return;
	}
	frame.from = port;
	frame.bytes = bytes;
	if (!frame_is_udp(memcpy(frame.data, data, bytes), bytes, &info))
		return;
	watch_plaintext(s, port, &info);
	if (s->phase != PHASE_FAULTS)
		return;
	record_and_attack(s, &frame, handshake_is(info.payload[WIRE_KIND_AT]));
	if (rng_chance(&adversary.rng, ROTATE_PPM))
		rotate(s);
}
