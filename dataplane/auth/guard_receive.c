/* SPDX-License-Identifier: Apache-2.0 */
/* Responds to handshakes and opens sealed frames. */
#include "dataplane/auth/guard.h"

#include "replication/core/wire/squeeze.h"

#define FROM_AT	    offsetof(struct handshake, from)
#define SHARD_AT    offsetof(struct handshake, shard)
#define CHECKSUM_AT offsetof(struct handshake, checksum)

static enum guard_verdict drop(struct guard *g, enum guard_rejection why,
			       const struct frame_info *info)
{
	guard_reject(g, why, info->source.ip);
	return GUARD_DROP;
}

static enum guard_verdict respond(const struct guard *g, struct handshake *h,
				  struct frame_info *info)
{
	h->from = g->config.node;
	info->payload_bytes = handshake_encode(h, info->payload);
	return GUARD_RESPOND;
}

static bool is_named(uint16_t principal)
{
	return principal != PRINCIPAL_LOCAL && principal != PRINCIPAL_NODE;
}

/* ---- handshakes ------------------------------------------------------------------------------ */

/* Returns an unused slot, or evicts an idle channel with the CLOCK algorithm. */
static struct inbound *take_slot(struct guard *g)
{
	struct inbound *in = g->inbound + g->inbound_count;

	if (g->inbound_count < g->inbound_max) {
		g->inbound_count++;
		crypto_generate(&g->generator, &in->generation, sizeof(in->generation));
		return in;
	}
	for (;;) {
		in = &g->inbound[g->clock_hand++ % g->inbound_max];
		if (!in->used)
			return in;
		in->used = false;
	}
}

/*
 * Anyone can replay an OFFER. Unconfirmed channels therefore replace each other in a ring, and
 * cannot displace the confirmed ones.
 */
static struct inbound *new_inbound(struct guard *g, uint32_t *ret_id)
{
	uint32_t ring = min_u32(GUARD_PENDING_MAX, g->inbound_max / 2);
	uint32_t *pending = &g->pending[g->pending_next++ % ring];
	struct inbound *in = guard_inbound(g, *pending);
	uint16_t generation;

	if (!in || in->confirmed)
		in = take_slot(g);
	generation = (uint16_t)(in->generation % UINT16_MAX + 1);
	*in = (struct inbound) { .generation = generation, .used = true };
	*ret_id = *pending = (uint32_t)generation << 16 | (uint32_t)(in - g->inbound);
	return in;
}

/*
 * A peer starts a handshake when its key file changes. Renewing the opposite channel then moves
 * both to the newest common secret.
 */
static void on_peer_offer(struct guard *g, const struct handshake *h)
{
	struct initiator *own = &g->outbound[h->shard][h->from].initiator;

	own->renew |= own->channel.id != 0 && own->digest != h->digest;
}

static enum guard_verdict on_offer(struct guard *g, struct handshake *h, struct frame_info *info)
{
	const struct keyring_identity *identity = keyring_find(g->keys, h->principal);
	int secret = identity ? handshake_verify(h, &identity->credential) : -1;
	bool peer = h->principal == PRINCIPAL_NODE;
	struct inbound *in;

	if (peer && (h->from >= NODES_MAX || h->to != g->config.node))
		return drop(g, GUARD_unknown_channel, info);
	if (g->outdated && is_named(h->principal))
		return GUARD_DROP;
	if (secret < 0) {
		guard_reject(g, GUARD_unknown_key, info->source.ip);
		h->kind = HANDSHAKE_REJECT;
		h->to = h->from;
		return respond(g, h, info);
	}
	if (peer)
		on_peer_offer(g, h);
	in = new_inbound(g, &h->channel);
	in->identity = identity;
	in->keys_version = g->keys_version;
	in->grant = identity->grant[secret];
	in->address = info->source;
	in->shard = h->shard;
	in->principal = h->principal;
	h->digest = peer ? g->keys->fingerprint : identity->rules_digest;
	h->flags = g->flags;
	h->to = h->from;
	h->from = g->config.node;
	handshake_accept(h, identity->credential.secret[secret], &g->generator, &in->channel);
	g->config.stats->handshakes++;
	return respond(g, h, info);
}

static __attribute__((noinline)) enum guard_verdict on_handshake(struct guard *g, uint32_t shard,
								 struct frame_info *info)
{
	struct handshake h;

	if (!handshake_decode(info->payload, info->payload_bytes, &h) || h.shard != shard)
		return drop(g, GUARD_forged, info);
	if (h.kind == HANDSHAKE_OFFER)
		return on_offer(g, &h, info);
	/* The challenge or the channel ID selects the peer. */
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		struct outbound *out = &g->outbound[shard][n];
		int secret = initiator_receive(&out->initiator, &g->keys->node.credential, &h);

		if (secret < 0)
			continue;
		out->grant = g->keys->node.grant[secret];
		g->config.stats->unsealed_peers &= (uint8_t) ~(1u << n);
		g->keyless_peers &= (uint8_t) ~(1u << n);
	}
	return GUARD_DROP;
}

/* ---- frames ---------------------------------------------------------------------------------- */

/* A wrong tag also gets a RESET, because a channel ID from before a restart may be in use again. */
static __attribute__((noinline)) enum guard_verdict
reset(struct guard *g, uint32_t shard, enum guard_rejection why, struct frame_info *info)
{
	struct handshake h = { .kind = HANDSHAKE_RESET,
			       .channel = channel_trailer(info->payload, info->payload_bytes).id,
			       .to = WIRE_NODE_CLIENT,
			       .shard = (uint16_t)shard };

	guard_reject(g, why, info->source.ip);
	return respond(g, &h, info);
}

/* Reverses guard_seal_split. A frame whose tail was lost or delayed counts as lost. */
static enum guard_verdict reassemble(struct inbound *in, struct channel_trailer trailer,
				     struct frame_info *info)
{
	uint8_t *end = info->payload + info->payload_bytes;

	if (trailer.flags & CHANNEL_TAIL) {
		memcpy(in->tail, end - sizeof(in->tail), sizeof(in->tail));
		in->tail_for = trailer.counter + 1;
		return GUARD_DROP;
	}
	if (trailer.flags & CHANNEL_ZEROS)
		memset(end, 0, FRAME_TAG_BYTES);
	else if (in->tail_for == trailer.counter)
		memcpy(end, in->tail, sizeof(in->tail));
	else
		return GUARD_DROP;
	info->payload_bytes += FRAME_TAG_BYTES;
	return GUARD_OPENED;
}

/*
 * An outdated node drops the frame, and the client fails over. NOT_SERVING would be wrong for a
 * retransmitted update that has already been executed.
 */
static bool admit_named(const struct guard *g, const struct inbound *in)
{
	if (g->outdated)
		return false;
	if (in->grant != in->identity->grant[0] && g->config.old_uses) {
		_Atomic uint64_t *use = &g->config.old_uses[in->identity - g->keys->client];

		if (atomic_load_explicit(use, memory_order_relaxed) == 0)
			atomic_store_explicit(use, (uint64_t)in->principal << 32 | in->address.ip,
					      memory_order_relaxed);
	}
	return true;
}

static enum guard_verdict on_sealed(struct guard *g, uint32_t shard, struct frame_info *info)
{
	struct channel_trailer trailer = channel_trailer(info->payload, info->payload_bytes);
	struct inbound *in = guard_inbound(g, trailer.id);
	uint8_t *frame = info->payload;
	enum channel_verdict verdict;
	bool request;

	if (!in || in->shard != shard || in->address.ip != info->source.ip ||
	    in->address.port != info->source.port || !channel_can_send(&in->channel))
		return reset(g, shard, GUARD_unknown_channel, info);
	verdict = channel_open(&in->channel, &g->cache, frame, info->payload_bytes);
	if (verdict == CHANNEL_FORGED)
		return reset(g, shard, GUARD_forged, info);
	if (verdict == CHANNEL_REPLAYED)
		return drop(g, GUARD_replayed, info);
	request = frame[WIRE_KIND_AT] == WIRE_REQUEST;
	if (request == (in->principal == PRINCIPAL_NODE) ||
	    (request && load_u16(frame + SHARD_AT) != shard))
		return drop(g, GUARD_forged, info);
	if (is_named(in->principal) && !admit_named(g, in))
		return GUARD_DROP;
	in->confirmed = in->used = true;
	info->payload_bytes -= FRAME_TAG_BYTES;
	if (request) {
		memcpy(in->address.mac, info->source.mac, sizeof(in->address.mac));
		store_u32(frame + CHECKSUM_AT, trailer.id);
	} else if (trailer.flags & (CHANNEL_TAIL | CHANNEL_SPLIT | CHANNEL_ZEROS)) {
		return reassemble(in, trailer, info);
	}
	return GUARD_OPENED;
}

static enum guard_verdict on_plain(struct guard *g, uint32_t shard, const struct frame_info *info)
{
	uint8_t kind = info->payload[WIRE_KIND_AT], from = info->payload[FROM_AT];

	if (kind == WIRE_REQUEST)
		return GUARD_PLAIN;
	if (kind > WIRE_PATH && !squeeze_is(info->payload, info->payload_bytes))
		return GUARD_MALFORMED;
	/* The peer may have restarted without a key file. An unanswered handshake will show that.
	 */
	if (kind <= WIRE_PATH && from < NODES_MAX) {
		struct initiator *own = &g->outbound[shard][from].initiator;

		own->renew = true;
		if (!g->keys->nodes_required && own->offers > GUARD_SILENT_OFFERS)
			g->keyless_peers |= (uint8_t)(1u << from);
		g->config.stats->unsealed_peers |= (uint8_t)(g->keys->nodes_required << from);
	}
	return g->keys->nodes_required ? drop(g, GUARD_unauthenticated, info) : GUARD_PLAIN;
}

static const struct inbound *likely_inbound(const struct guard *g, const struct frame_info *info)
{
	if (info->payload_bytes < CHANNEL_FRAME_MIN)
		return NULL;
	uint16_t slot = (uint16_t)channel_trailer(info->payload, info->payload_bytes).id;

	return slot < g->inbound_count ? &g->inbound[slot] : NULL;
}

void guard_prefetch_channel(const struct guard *g, const struct frame_info *info)
{
	const struct inbound *in = likely_inbound(g, info);

	for (size_t at = 0; in && at < sizeof(*in); at += 64)
		__builtin_prefetch((const uint8_t *)in + at);
}

void guard_prefetch_key(const struct guard *g, const struct frame_info *info)
{
	const struct inbound *in = likely_inbound(g, info);

	if (in)
		channel_prefetch(&in->channel, &g->cache);
}

enum guard_verdict guard_receive(struct guard *g, uint32_t shard, struct frame_info *info)
{
	uint8_t kind;

	if (info->payload_bytes < WIRE_HEADER_BYTES || load_u16(info->payload) != WIRE_MAGIC)
		return GUARD_MALFORMED;
	if (shard >= SHARDS_MAX || !g->outbound[shard])
		return drop(g, GUARD_unknown_channel, info);
	kind = info->payload[WIRE_KIND_AT];
	if (!(kind & CHANNEL_SEALED))
		return handshake_is(kind) ? on_handshake(g, shard, info) : on_plain(g, shard, info);
	if (info->payload_bytes < CHANNEL_FRAME_MIN)
		return drop(g, GUARD_forged, info);
	return on_sealed(g, shard, info);
}
