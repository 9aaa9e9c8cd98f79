/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cryptographic primitives: AES-128-GCM and HMAC-SHA256. Their libraries are loaded on first
 * use, so applications can link libcairn.a without naming another library.
 */
#ifndef CAIRN_DATAPLANE_AUTH_CRYPTO_H
#define CAIRN_DATAPLANE_AUTH_CRYPTO_H

#include "replication/core/base.h"

#define CRYPTO_SECRET_BYTES 32u
#define CRYPTO_KEY_BYTES    16u
#define CRYPTO_NONCE_BYTES  12u
#define CRYPTO_TAG_BYTES    16u
#define CRYPTO_LIBRARY	    "libnettle.so.8"

/*
 * Authenticates data[0..bytes), and encrypts or decrypts data[clear..bytes) in place. The nonce is
 * at data + bytes. Writes the tag that the message should have.
 */
typedef void cipher_run(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag);

/* An implementation of AES-128-GCM. All implementations produce the same bytes. */
struct cipher {
	const char *name;
	uint32_t state_bytes; /* of an expanded key, which must be 64-byte aligned */
	void (*expand)(void *state, const uint8_t *key);
	cipher_run *encrypt, *decrypt;
};

/*
 * crypto_portable loads Nettle, which runs on every CPU. crypto_fastest also tries Intel's larger
 * IPsec library. Both are thread-safe, and return NULL if Nettle is not installed. One of them must
 * succeed before any other function in this directory is called.
 */
const struct cipher *crypto_portable(void);
const struct cipher *crypto_fastest(void);

/* Writes the first out_bytes (at most 32) of HMAC-SHA256 over the label, a zero byte and the data.
 */
void crypto_derive(const uint8_t *secret, const char *label, const void *data, size_t bytes,
		   void *out, size_t out_bytes);

/* Compares two tags in constant time. */
static inline bool crypto_tags_equal(const uint8_t *a, const uint8_t *b)
{
	return ((load_u64(a) ^ load_u64(b)) | (load_u64(a + 8) ^ load_u64(b + 8))) == 0;
}

/* A generator of unpredictable bytes. Its seed must never be stored or used twice. */
struct crypto_generator {
	uint8_t seed[CRYPTO_SECRET_BYTES];
	uint64_t count;
};

void crypto_generate(struct crypto_generator *g, void *out, size_t bytes);

#endif
