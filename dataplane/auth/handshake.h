/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The handshake that creates a channel from a shared secret (docs/design/authentication.md).
 *
 *   initiator                                   responder
 *      OFFER   Ni, MAC(Ni)              ->
 *                                       <-      ACCEPT   Ni, Nr, channel ID, MAC(all of these)
 *      the first sealed frame           ->
 *
 * The key depends on both random values, so either party alone ensures that it is new. REJECT and
 * RESET cannot be authenticated. They are hints, and never close a channel.
 */
#ifndef CAIRN_DATAPLANE_AUTH_HANDSHAKE_H
#define CAIRN_DATAPLANE_AUTH_HANDSHAKE_H

#include "dataplane/auth/channel.h"
#include "dataplane/auth/keyring.h"

#define HANDSHAKE_RANDOM_BYTES 16u
#define HANDSHAKE_RESET_BYTES  32u

/* Frame kinds, continuing enum wire_kind. */
enum handshake_kind {
	HANDSHAKE_OFFER = 6,
	HANDSHAKE_ACCEPT = 7,
	HANDSHAKE_REJECT = 8, /* the responder has none of the offered secrets */
	HANDSHAKE_RESET = 9,  /* the responder could not open a frame of this channel */
};

/* The wire layout. The first 32 bytes match a frame header where relays and switches look. */
struct handshake {
	uint16_t magic;
	uint8_t format, kind;
	uint32_t checksum;
	uint64_t digest; /* between nodes: the key file's fingerprint; to a client: of its rules */
	uint32_t channel;
	uint16_t principal;
	uint16_t relay_bytes; /* largest payload that a relay carries, or 0; not authenticated */
	uint32_t flags;	      /* ACCEPT: CHANNEL_ENCRYPTED or 0 */
	uint8_t from, to;
	uint16_t shard;
	/* A RESET ends here. */
	uint8_t initiator[HANDSHAKE_RANDOM_BYTES], responder[HANDSHAKE_RANDOM_BYTES];
	uint8_t mac[KEYRING_SECRETS][CRYPTO_TAG_BYTES]; /* OFFER: one per secret */
};

_Static_assert(sizeof(struct handshake) == 96, "no padding");
_Static_assert(offsetof(struct handshake, initiator) == HANDSHAKE_RESET_BYTES, "header size");

static inline bool handshake_is(uint8_t kind)
{
	return kind >= HANDSHAKE_OFFER && kind <= HANDSHAKE_RESET;
}

/* handshake_encode returns the frame's length. handshake_decode accepts any bytes. */
uint32_t handshake_encode(const struct handshake *h, uint8_t *frame);
bool handshake_decode(const uint8_t *frame, uint32_t bytes, struct handshake *ret_handshake);

/* Returns the index of the newest secret that authenticates the message, or -1. */
int handshake_verify(const struct handshake *h, const struct credential *c);

/* Completes an ACCEPT with its random value and MAC, and opens the responder's end. */
void handshake_accept(struct handshake *h, const uint8_t *secret,
		      struct crypto_generator *generator, struct channel *ret_channel);

/* The initiator's end. Zero-initialise it. */
struct initiator {
	struct channel channel; /* stays in use until a handshake replaces it */
	uint64_t offer_ns;	/* earliest time for the next OFFER */
	uint64_t digest;	/* from the last ACCEPT */
	uint8_t challenge[HANDSHAKE_RANDOM_BYTES];
	uint8_t offers;	  /* sent in this handshake; 0 if none is in progress */
	uint8_t rejects;  /* challenges of this handshake that were rejected */
	bool is_rejected; /* the current challenge is one of them, so the next OFFER replaces it */
	bool renew;	  /* another handshake must start */
};

static inline bool initiator_due(const struct initiator *in, uint64_t now_ns)
{
	return (in->renew || in->offers != 0 || in->channel.id == 0 ||
		(in->channel.sent | in->channel.received) >= CHANNEL_RENEW_FRAMES) &&
	       now_ns >= in->offer_ns;
}

/* Completes an OFFER in which the caller has set from, to, shard and digest. */
void initiator_offer(struct initiator *in, const struct credential *c,
		     struct crypto_generator *generator, struct handshake *h);

/* Handles a response. Returns the secret's index if it opened a new channel, and otherwise -1. */
int initiator_receive(struct initiator *in, const struct credential *c, const struct handshake *h);

#endif
