/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Session IDs that cannot be predicted from other IDs: SipHash-2-4 (Aumasson and Bernstein, 2012)
 * of a counter under a secret key.
 */
#ifndef CAIRN_REPLICATION_CORE_SESSION_SESSION_ID_H
#define CAIRN_REPLICATION_CORE_SESSION_SESSION_ID_H

#include "replication/core/base.h"

struct sip {
	uint64_t a, b, c, d;
};

static inline uint64_t sip_rotate(uint64_t x, unsigned bits)
{
	return x << bits | x >> (64 - bits);
}

static inline void sip_round(struct sip *s)
{
	s->a += s->b;
	s->c += s->d;
	s->b = sip_rotate(s->b, 13) ^ s->a;
	s->d = sip_rotate(s->d, 16) ^ s->c;
	s->a = sip_rotate(s->a, 32) + s->d;
	s->c += s->b;
	s->d = sip_rotate(s->d, 21) ^ s->a;
	s->b = sip_rotate(s->b, 17) ^ s->c;
	s->c = sip_rotate(s->c, 32);
}

static inline void sip_word(struct sip *s, uint64_t word)
{
	s->d ^= word;
	sip_round(s);
	sip_round(s);
	s->a ^= word;
}

/* Hashes the 16-byte little-endian encoding of two words. */
static inline uint64_t session_id_of(const uint64_t secret[2], uint64_t first, uint64_t second)
{
	struct sip s = { secret[0] ^ 0x736f6d6570736575ull, secret[1] ^ 0x646f72616e646f6dull,
			 secret[0] ^ 0x6c7967656e657261ull, secret[1] ^ 0x7465646279746573ull };

	sip_word(&s, first);
	sip_word(&s, second);
	sip_word(&s, 16ull << 56);
	s.c ^= 0xff;
	for (int i = 0; i < 4; i++)
		sip_round(&s);
	return s.a ^ s.b ^ s.c ^ s.d;
}

#endif
