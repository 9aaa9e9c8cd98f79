/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/channel.h"

#define ALIGNMENT 64u /* a cache entry holds the key, and its expansion at this offset */

static uint32_t stride_of(const struct cipher *cipher)
{
	return ALIGNMENT + (uint32_t)round_up(cipher->state_bytes, ALIGNMENT);
}

uint64_t channel_cache_size(const struct cipher *cipher, uint16_t count)
{
	return (uint64_t)stride_of(cipher) * count + ALIGNMENT;
}

void channel_cache_init(struct channel_cache *cache, const struct cipher *cipher, uint16_t count,
			void *mem)
{
	*cache = (struct channel_cache) {
		.cipher = cipher,
		.entries = (uint8_t *)mem + (-(uintptr_t)mem & (ALIGNMENT - 1)),
		.stride = stride_of(cipher),
		.count = count,
	};
}

static __attribute__((noinline)) const void *expand_key(struct channel *ch,
							struct channel_cache *cache)
{
	uint8_t *entry = cache->entries + (size_t)cache->next * cache->stride;

	ch->cached = cache->next;
	if (cache->used < cache->count)
		cache->used++;
	cache->next = (uint16_t)((cache->next + 1) % cache->count);
	memcpy(entry, ch->key, sizeof(ch->key));
	cache->cipher->expand(entry + ALIGNMENT, ch->key);
	return entry + ALIGNMENT;
}

static inline const void *state_of(struct channel *ch, struct channel_cache *cache)
{
	const uint8_t *entry = cache->entries + (size_t)ch->cached * cache->stride;

	if (ch->cached < cache->used && crypto_tags_equal(entry, ch->key))
		return entry + ALIGNMENT;
	return expand_key(ch, cache);
}

/* A compressed frame carries a checksum of its plaintext, which must not be visible. */
static uint32_t clear_bytes(const uint8_t *frame, uint32_t bytes, uint8_t flags)
{
	if (!(flags & CHANNEL_ENCRYPTED))
		return bytes;
	return (frame[WIRE_KIND_AT] & ~CHANNEL_SEALED) > WIRE_PATH ? WIRE_KIND_AT + 1
								   : WIRE_HEADER_BYTES;
}

uint32_t channel_seal(struct channel *ch, struct channel_cache *cache, uint8_t *frame,
		      uint32_t bytes, uint8_t flags)
{
	uint64_t counter = ++ch->sent;

	must_dbg(bytes >= WIRE_HEADER_BYTES);
	flags |= ch->direction;
	frame[WIRE_KIND_AT] |= CHANNEL_SEALED;
	/* The cipher loads the nonce as 8 and 4 bytes. Matching stores avoid a forwarding stall. */
	store_u64(frame + bytes, ch->id | counter << 32);
	store_u32(frame + bytes + 8, (uint32_t)(counter >> 32) | (uint32_t)flags << 24);
	cache->cipher->encrypt(state_of(ch, cache), frame, clear_bytes(frame, bytes, flags), bytes,
			       frame + bytes + CRYPTO_NONCE_BYTES);
	return bytes + FRAME_TAG_BYTES;
}

/* Records the counter. Returns false if it was seen before or is too old to tell. */
static bool window_admit(struct channel *ch, uint64_t counter)
{
	uint64_t *word = &ch->window[counter / 64 % CHANNEL_WINDOW_WORDS];
	uint64_t bit = 1ull << counter % 64;

	if (counter > ch->received) {
		uint64_t top = ch->received / 64;

		for (uint64_t i = min_u64(counter / 64 - top, CHANNEL_WINDOW_WORDS); i > 0; i--)
			ch->window[(top + i) % CHANNEL_WINDOW_WORDS] = 0;
		ch->received = counter;
	} else if (ch->received - counter >= CHANNEL_WINDOW || (*word & bit)) {
		return false;
	}
	*word |= bit;
	return true;
}

enum channel_verdict channel_open(struct channel *ch, struct channel_cache *cache, uint8_t *frame,
				  uint32_t bytes)
{
	struct channel_trailer trailer = channel_trailer(frame, bytes);
	uint8_t tag[CRYPTO_TAG_BYTES];

	if (ch->id == 0 || (trailer.flags & CHANNEL_REPLY) == ch->direction)
		return CHANNEL_FORGED;
	bytes -= FRAME_TAG_BYTES;
	cache->cipher->decrypt(state_of(ch, cache), frame, clear_bytes(frame, bytes, trailer.flags),
			       bytes, tag);
	if (!crypto_tags_equal(tag, frame + bytes + CRYPTO_NONCE_BYTES))
		return CHANNEL_FORGED;
	if (!window_admit(ch, trailer.counter))
		return CHANNEL_REPLAYED;
	frame[WIRE_KIND_AT] &= (uint8_t)~CHANNEL_SEALED;
	return CHANNEL_OK;
}
