/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/handshake.h"

#include "replication/core/crc.h"

static uint32_t length_of(uint8_t kind)
{
	return kind == HANDSHAKE_RESET ? HANDSHAKE_RESET_BYTES : sizeof(struct handshake);
}

uint32_t handshake_encode(const struct handshake *h, uint8_t *frame)
{
	uint32_t bytes = length_of(h->kind);

	memcpy(frame, h, bytes);
	store_u16(frame, WIRE_MAGIC);
	frame[offsetof(struct handshake, format)] = WIRE_FORMAT;
	wire_seal(frame, bytes);
	return bytes;
}

/* The checksum keeps accidental corruption from looking like a wrong secret. */
bool handshake_decode(const uint8_t *frame, uint32_t bytes, struct handshake *ret_handshake)
{
	struct handshake h = { 0 };
	uint32_t checksum;

	if (bytes < HANDSHAKE_RESET_BYTES || bytes != length_of(frame[WIRE_KIND_AT]))
		return false;
	memcpy(&h, frame, bytes);
	checksum = h.checksum;
	h.checksum = 0;
	if (h.magic != WIRE_MAGIC || h.format != WIRE_FORMAT || !handshake_is(h.kind) ||
	    h.shard >= SHARDS_MAX || checksum != crc32c((const uint8_t *)&h, bytes))
		return false;
	*ret_handshake = h;
	return true;
}

static void derive(const struct handshake *h, const uint8_t *secret, const char *label,
		   uint8_t *out)
{
	struct handshake covered = *h;

	covered.magic = WIRE_MAGIC;
	covered.format = WIRE_FORMAT;
	covered.checksum = covered.relay_bytes = 0;
	crypto_derive(secret, label, &covered, offsetof(struct handshake, mac), out,
		      CRYPTO_TAG_BYTES);
}

static void sign(const struct handshake *h, const uint8_t *secret, uint8_t *mac)
{
	derive(h, secret, "cairn handshake", mac);
}

static void open_channel(const struct handshake *accept, const uint8_t *secret, uint8_t direction,
			 struct channel *ch)
{
	*ch = (struct channel) { .id = accept->channel, .direction = direction };
	derive(accept, secret, "cairn channel key", ch->key);
}

int handshake_verify(const struct handshake *h, const struct credential *c)
{
	uint8_t mac[CRYPTO_TAG_BYTES];

	for (int i = 0; i < c->secret_count; i++) {
		sign(h, c->secret[i], mac);
		for (uint32_t j = 0; j < KEYRING_SECRETS; j++)
			if (crypto_tags_equal(mac, h->mac[j]))
				return i;
	}
	return -1;
}

void handshake_accept(struct handshake *h, const uint8_t *secret,
		      struct crypto_generator *generator, struct channel *ret_channel)
{
	h->kind = HANDSHAKE_ACCEPT;
	crypto_generate(generator, h->responder, sizeof(h->responder));
	memset(h->mac, 0, sizeof(h->mac));
	sign(h, secret, h->mac[0]);
	open_channel(h, secret, CHANNEL_REPLY, ret_channel);
}

/* A retransmission keeps the challenge, so that a slow response still counts. */
void initiator_offer(struct initiator *in, const struct credential *c,
		     struct crypto_generator *generator, struct handshake *h)
{
	if (in->offers == 0 || in->is_rejected) {
		crypto_generate(generator, in->challenge, sizeof(in->challenge));
		in->renew = in->is_rejected = false;
	}
	if (in->offers < UINT8_MAX)
		in->offers++;
	h->kind = HANDSHAKE_OFFER;
	h->principal = c->principal;
	memcpy(h->initiator, in->challenge, sizeof(h->initiator));
	for (uint32_t i = 0; i < c->secret_count; i++)
		sign(h, c->secret[i], h->mac[i]);
}

int initiator_receive(struct initiator *in, const struct credential *c, const struct handshake *h)
{
	int secret;

	if (h->kind == HANDSHAKE_RESET) {
		in->renew |= h->channel == in->channel.id && in->offers == 0;
		return -1;
	}
	/* Accepting a response twice would restart the counter under the same key. */
	if (in->offers == 0 || !crypto_tags_equal(h->initiator, in->challenge))
		return -1;
	/* A REJECT is not authenticated, and may answer a damaged OFFER. Its copies must not count.
	 */
	if (h->kind == HANDSHAKE_REJECT && !in->is_rejected) {
		in->is_rejected = true;
		in->rejects = (uint8_t)min_u32(in->rejects + 1u, UINT8_MAX);
	}
	secret = h->kind == HANDSHAKE_ACCEPT ? handshake_verify(h, c) : -1;
	if (secret < 0)
		return -1;
	open_channel(h, c->secret[secret], 0, &in->channel);
	in->digest = h->digest;
	in->offers = in->rejects = 0;
	return secret;
}
