/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A channel protects the frames between two parties with a key from one handshake. Sealing a frame
 * sets CHANNEL_SEALED in its kind and appends this trailer, whose first 12 bytes are the nonce:
 *
 *   0  u32 channel ID   4  u56 counter   11  u8 flags   12  the AES-GCM tag
 *
 * One thread owns each end, and the two ends differ in CHANNEL_REPLY, so no nonce repeats.
 */
#ifndef CAIRN_DATAPLANE_AUTH_CHANNEL_H
#define CAIRN_DATAPLANE_AUTH_CHANNEL_H

#include "dataplane/auth/crypto.h"
#include "replication/core/wire/wire.h"

#define CHANNEL_SEALED	     0x80u
#define CHANNEL_FRAME_MIN    (WIRE_HEADER_BYTES + FRAME_TAG_BYTES)
#define CHANNEL_WINDOW_WORDS 8u
/* A frame is dropped if this many later ones have overtaken it. */
#define CHANNEL_WINDOW ((CHANNEL_WINDOW_WORDS - 1) * 64ull)
/* Frames in one direction after which a key is replaced, and after which it is unusable. */
#define CHANNEL_RENEW_FRAMES (1ull << 25)
#define CHANNEL_FRAMES_MAX   (1ull << 28)

/* Trailer flags. The last three let a frame stay within the path MTU (guard.h). */
#define CHANNEL_REPLY	  0x01u /* sent by the handshake's responder */
#define CHANNEL_ENCRYPTED 0x02u /* everything after the frame header is encrypted */
#define CHANNEL_TAIL	  0x04u /* holds the last FRAME_TAG_BYTES of the next frame */
#define CHANNEL_SPLIT	  0x08u /* ends with the tail that the previous frame held */
#define CHANNEL_ZEROS	  0x10u /* ends with FRAME_TAG_BYTES omitted zeros */

_Static_assert(CRYPTO_NONCE_BYTES + CRYPTO_TAG_BYTES == FRAME_TAG_BYTES, "trailer layout");

struct channel {
	uint32_t id;	   /* chosen by the responder; 0 if the channel is closed */
	uint16_t cached;   /* where the expanded key was last cached */
	uint8_t direction; /* CHANNEL_REPLY or 0, for frames that this end sends */
	uint8_t key[CRYPTO_KEY_BYTES];
	uint64_t sent, received;	       /* highest counters; the first frame has 1 */
	uint64_t window[CHANNEL_WINDOW_WORDS]; /* counters seen, as in RFC 6479 */
};

/* Expanded keys take kilobytes, so a thread keeps them only for recently used channels. */
struct channel_cache {
	const struct cipher *cipher;
	uint8_t *entries;
	uint32_t stride;
	uint16_t count, used, next;
};

/* `mem` needs no alignment and need not be zeroed. */
uint64_t channel_cache_size(const struct cipher *cipher, uint16_t count);
void channel_cache_init(struct channel_cache *cache, const struct cipher *cipher, uint16_t count,
			void *mem);

static inline bool channel_can_send(const struct channel *ch)
{
	return ch->id != 0 && ch->sent < CHANNEL_FRAMES_MAX;
}

/* Prefetches the start of the channel's expanded key. */
static inline void channel_prefetch(const struct channel *ch, const struct channel_cache *cache)
{
	for (size_t at = 0; at < 512; at += 64)
		__builtin_prefetch(cache->entries + (size_t)ch->cached * cache->stride + at);
}

/* Seals a frame in place and returns its new length. Requires channel_can_send. */
uint32_t channel_seal(struct channel *ch, struct channel_cache *cache, uint8_t *frame,
		      uint32_t bytes, uint8_t flags);

struct channel_trailer {
	uint64_t counter;
	uint32_t id;
	uint8_t flags;
};

/* Reads the trailer of a sealed frame of at least CHANNEL_FRAME_MIN bytes, without verifying it. */
static inline struct channel_trailer channel_trailer(const uint8_t *frame, uint32_t bytes)
{
	const uint8_t *trailer = frame + bytes - FRAME_TAG_BYTES;

	return (struct channel_trailer) { load_u64(trailer + 4) << 8 >> 8, load_u32(trailer),
					  trailer[11] };
}

enum channel_verdict { CHANNEL_OK, CHANNEL_FORGED, CHANNEL_REPLAYED };

/*
 * Verifies and decrypts such a frame in place. On CHANNEL_OK, the original frame precedes the
 * trailer. Otherwise the frame must be discarded, and the replay window is unchanged.
 */
enum channel_verdict channel_open(struct channel *ch, struct channel_cache *cache, uint8_t *frame,
				  uint32_t bytes);

#endif
