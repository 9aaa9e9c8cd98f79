/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/secure.h"

#include "dataplane/auth/handshake.h"
#include "dataplane/client/core/core_priv.h"

#define CACHED_KEYS 32u
/* REJECT can be forged, so it counts only if this many OFFERs in a row got no ACCEPT. */
#define REJECTS_MAX 3u
/* A forged relay limit must not make any reply too large. */
#define RELAY_BYTES_MIN 1024u

struct secure_link {
	struct initiator initiator;
	struct channel previous; /* for replies that were in flight during a handshake */
	uint8_t flags;		 /* CHANNEL_ENCRYPTED if the node encrypts */
	bool queued;		 /* an OFFER is waiting to be sent */
};

struct client_secure {
	struct credential credential;
	struct crypto_generator generator;
	struct channel_cache cache;
	uint64_t rules_digest; /* from the latest ACCEPT; 0 before the first */
	bool rules_changed;
	uint32_t queued;
	uint8_t opened[FRAME_PAYLOAD_MAX];
	struct secure_link link[]; /* by session */
};

static uint64_t state_bytes(const struct client_core *c)
{
	return sizeof(struct client_secure) + c->session_count * sizeof(struct secure_link);
}

uint64_t client_secure_size(const struct client_core *c, const struct cipher *cipher)
{
	return state_bytes(c) + channel_cache_size(cipher, CACHED_KEYS);
}

void client_secure_init(struct client_core *c, void *mem, const struct cipher *cipher,
			const struct credential *credential, const uint8_t *seed)
{
	struct client_secure *s = memset(mem, 0, state_bytes(c));

	s->credential = *credential;
	memcpy(s->generator.seed, seed, sizeof(s->generator.seed));
	channel_cache_init(&s->cache, cipher, CACHED_KEYS, s->link + c->session_count);
	c->secure = s;
	c->trailer_bytes = FRAME_TAG_BYTES;
}

void client_secure_move(struct client_core *c, void *mem, const struct cipher *cipher)
{
	c->secure = memcpy(mem, c->secure, state_bytes(c));
	channel_cache_init(&c->secure->cache, cipher, CACHED_KEYS,
			   c->secure->link + c->session_count);
}

bool client_secure_rotate(struct client_core *c, const struct credential *credential)
{
	struct client_secure *s = c->secure;
	bool dropped =
		credential_common_secrets(&s->credential, credential) < s->credential.secret_count;

	if (credential->principal != client_core_principal(c))
		return false;
	s->credential = *credential;
	for (uint32_t i = 0; i < c->session_count; i++) {
		struct secure_link *link = &s->link[i];

		link->initiator.renew = true;
		link->initiator.rejects = 0;
		/* A thief of the old secret could be at the other end, and ignore the renewal. */
		if (dropped)
			link->initiator.channel = link->previous = (struct channel) { 0 };
	}
	return true;
}

void client_secure_end(struct client_core *c)
{
	c->secure = NULL;
	c->trailer_bytes = 0;
}

uint16_t client_core_principal(const struct client_core *c)
{
	return c->secure ? c->secure->credential.principal : PRINCIPAL_LOCAL;
}

void secure_reset(struct client_core *c, uint64_t seed)
{
	struct client_secure *s = c->secure;
	const uint64_t fresh[] = { seed, c->now_ns };

	crypto_derive(s->generator.seed, "cairn reseed", fresh, sizeof(fresh), s->generator.seed,
		      sizeof(s->generator.seed));
	memset(s->link, 0, c->session_count * sizeof(s->link[0]));
	s->queued = 0;
}

void secure_close(struct client_core *c, const struct server_session *ss)
{
	c->secure->link[session_index(c, ss)].initiator = (struct initiator) { 0 };
}

bool secure_denial_is_final(const struct client_core *c, const struct op *op)
{
	return !c->secure->rules_changed || !op_is_update(op) ||
	       (op->prior == 0 && op->attempts <= 1);
}

/* ---- output ---------------------------------------------------------------------------------- */

static void queue_offer(struct client_core *c, struct secure_link *link)
{
	if (link->queued || !initiator_due(&link->initiator, c->now_ns))
		return;
	link->queued = true;
	c->secure->queued++;
}

static uint32_t output_offer(struct client_core *c, uint8_t *payload, uint8_t *ret_server,
			     uint16_t *ret_shard)
{
	struct handshake h = { .from = WIRE_NODE_CLIENT };
	struct client_secure *s = c->secure;
	uint32_t i = 0;

	while (!s->link[i].queued)
		i++;
	s->link[i].queued = false;
	s->queued--;
	*ret_server = c->sessions[i].server;
	*ret_shard = h.shard = c->sessions[i].shard;
	initiator_offer(&s->link[i].initiator, &s->credential, &s->generator, &h);
	s->link[i].initiator.offer_ns = c->now_ns + c->config.retransmit_ns / 2;
	return handshake_encode(&h, payload);
}

/* A frame without a channel is dropped. Its retransmissions then drive those of the OFFER. */
uint32_t secure_output(struct client_core *c, uint8_t *payload, uint8_t *ret_server,
		       uint16_t *ret_shard)
{
	struct client_secure *s = c->secure;

	while (s->queued == 0) {
		uint32_t bytes = core_output(c, payload, ret_server, ret_shard);
		struct secure_link *link;

		if (bytes == 0)
			return 0;
		link = &s->link[*ret_server * c->shards_max + *ret_shard];
		queue_offer(c, link);
		if (channel_can_send(&link->initiator.channel))
			return channel_seal(&link->initiator.channel, &s->cache, payload, bytes,
					    link->flags);
	}
	return output_offer(c, payload, ret_server, ret_shard);
}

/* ---- input ----------------------------------------------------------------------------------- */

/* Repeats what the node could not open, without waiting for the timers. */
static void resume(struct client_core *c, struct server_session *ss, uint8_t node)
{
	const struct shard *shard = session_shard(c, ss);

	if (ss->state == SESSION_OPENING && node < NODES_MAX) {
		ss->ask = (uint8_t)server_bit(node);
		ss->open_due = true;
	}
	for (uint32_t i = 0; ss->state == SESSION_OPEN && i < ARRAY_LEN(shard->ring); i++) {
		struct op *op = shard->ring[i] == NONE ? NULL : &c->ops[shard->ring[i]];

		if (op && op->state == OP_SENT && op_session(c, op) == ss && !op->body)
			op_move(c, op, OP_RESEND, op->session);
	}
	session_wake(c, ss);
}

static void on_handshake(struct client_core *c, struct server_session *ss,
			 const struct handshake *h)
{
	struct client_secure *s = c->secure;
	struct secure_link *link = &s->link[session_index(c, ss)];
	struct initiator *in = &link->initiator;
	struct channel before = in->channel;

	if (initiator_receive(in, &s->credential, h) >= 0) {
		link->previous = before;
		link->flags = h->flags & CHANNEL_ENCRYPTED;
		in->offer_ns = c->now_ns + c->config.retransmit_ns / 64;
		s->rules_changed |= s->rules_digest != 0 && s->rules_digest != h->digest;
		s->rules_digest = h->digest;
		c->datagram_max[ss->server].relay =
			h->relay_bytes == 0 ? 0
					    : (uint16_t)max_u32(h->relay_bytes, RELAY_BYTES_MIN);
		resume(c, ss, h->from);
	} else if (h->kind == HANDSHAKE_RESET && in->renew) {
		queue_offer(c, link);
	} else if (h->kind == HANDSHAKE_REJECT && in->rejects >= REJECTS_MAX &&
		   crypto_tags_equal(h->initiator, in->challenge)) {
		input_credential_rejected(c, ss);
	}
}

static bool on_sealed(struct client_core *c, struct server_session *ss, const uint8_t *payload,
		      uint32_t bytes)
{
	struct client_secure *s = c->secure;
	struct secure_link *link = &s->link[session_index(c, ss)];
	struct channel_trailer trailer = channel_trailer(payload, bytes);
	struct channel *ch = trailer.id == link->initiator.channel.id ? &link->initiator.channel
								      : &link->previous;

	memcpy(s->opened, payload, bytes);
	if (channel_open(ch, &s->cache, s->opened, bytes) != CHANNEL_OK)
		return false;
	if (ch != &link->previous && trailer.counter == ch->received)
		link->flags = trailer.flags & CHANNEL_ENCRYPTED;
	input_frame(c, ss->server, s->opened, bytes - FRAME_TAG_BYTES);
	return true;
}

bool secure_input(struct client_core *c, uint8_t server, const uint8_t *payload, uint32_t bytes)
{
	struct server_session *ss;
	struct handshake h;
	uint16_t shard;

	if (bytes < WIRE_HEADER_BYTES || bytes > sizeof(c->secure->opened))
		return false;
	shard = load_u16(payload + offsetof(struct handshake, shard));
	if (server >= c->config.server_count || shard >= c->shards_max)
		return false;
	ss = &c->sessions[server * c->shards_max + shard];
	if (payload[WIRE_KIND_AT] & CHANNEL_SEALED)
		return bytes >= CHANNEL_FRAME_MIN && on_sealed(c, ss, payload, bytes);
	if (!handshake_decode(payload, bytes, &h))
		return false;
	on_handshake(c, ss, &h);
	return true;
}
