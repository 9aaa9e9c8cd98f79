/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Loads Nettle 3.6 or later at run time. This file declares the part of Nettle's binary interface
 * that it uses, so that one build works with either major version and needs no headers.
 */
#include "dataplane/auth/crypto.h"

#include <dlfcn.h>
#include <pthread.h>

#define NETTLE_4_LIBRARY "libnettle.so.9"
#define SHA256_BYTES	 32u

/* Nettle's contexts are opaque here. Each has at least the size that either version needs. */
struct expanded_key {
	_Alignas(16) uint8_t hash[4096]; /* struct gcm_key */
	uint8_t aes[176];		 /* struct aes128_ctx */
};

struct context {
	_Alignas(16) uint8_t bytes[336]; /* struct gcm_ctx or struct hmac_sha256_ctx */
};

typedef void block_cipher(const void *aes, size_t bytes, uint8_t *out, const uint8_t *in);
typedef void gcm_transform(struct context *gcm, const void *hash, const void *aes, block_cipher *f,
			   size_t bytes, uint8_t *out, const uint8_t *in);
typedef void gcm_input(struct context *gcm, const void *hash, size_t bytes, const uint8_t *data);
typedef void hmac_input(struct context *hmac, size_t bytes, const uint8_t *data);

static struct {
	void (*aes128_set_encrypt_key)(void *aes, const uint8_t *key);
	block_cipher *aes128_encrypt;
	void (*gcm_set_key)(void *hash, const void *aes, block_cipher *f);
	gcm_input *gcm_set_iv, *gcm_update;
	gcm_transform *gcm_encrypt, *gcm_decrypt;
	hmac_input *hmac_sha256_set_key, *hmac_sha256_update;
	/* Nettle 4 has removed the length of the digest. */
	union {
		void (*v3)(struct context *gcm, const void *hash, const void *aes, block_cipher *f,
			   size_t bytes, uint8_t *tag);
		void (*v4)(struct context *gcm, const void *hash, const void *aes, block_cipher *f,
			   uint8_t *tag);
	} gcm_digest;
	union {
		void (*v3)(struct context *hmac, size_t bytes, uint8_t *digest);
		void (*v4)(struct context *hmac, uint8_t *digest);
	} hmac_sha256_digest;
	bool is_v4, loaded;
} lib;

static void resolve(void *handle, const char *name, void *ret_function)
{
	void *symbol = dlsym(handle, name);

	memcpy(ret_function, &symbol, sizeof(symbol));
	lib.loaded &= symbol != NULL;
}

static void load(void)
{
	void *handle = dlopen(CRYPTO_LIBRARY, RTLD_NOW | RTLD_LOCAL);

	lib.is_v4 = !handle;
	if (lib.is_v4)
		handle = dlopen(NETTLE_4_LIBRARY, RTLD_NOW | RTLD_LOCAL);
	if (!handle)
		return;
	lib.loaded = true;
#define RESOLVE(name) resolve(handle, "nettle_" #name, &lib.name)
	RESOLVE(aes128_set_encrypt_key);
	RESOLVE(aes128_encrypt);
	RESOLVE(gcm_set_key);
	RESOLVE(gcm_set_iv);
	RESOLVE(gcm_update);
	RESOLVE(gcm_encrypt);
	RESOLVE(gcm_decrypt);
	RESOLVE(gcm_digest);
	RESOLVE(hmac_sha256_set_key);
	RESOLVE(hmac_sha256_update);
	RESOLVE(hmac_sha256_digest);
#undef RESOLVE
}

static void expand(void *state, const uint8_t *key)
{
	struct expanded_key *k = state;

	lib.aes128_set_encrypt_key(k->aes, key);
	lib.gcm_set_key(k->hash, k->aes, lib.aes128_encrypt);
}

static void run(gcm_transform *transform, const struct expanded_key *k, uint8_t *data,
		uint32_t clear, uint32_t bytes, uint8_t *tag)
{
	struct context gcm;

	lib.gcm_set_iv(&gcm, k->hash, CRYPTO_NONCE_BYTES, data + bytes);
	lib.gcm_update(&gcm, k->hash, clear, data);
	if (bytes > clear)
		transform(&gcm, k->hash, k->aes, lib.aes128_encrypt, bytes - clear, data + clear,
			  data + clear);
	if (lib.is_v4)
		lib.gcm_digest.v4(&gcm, k->hash, k->aes, lib.aes128_encrypt, tag);
	else
		lib.gcm_digest.v3(&gcm, k->hash, k->aes, lib.aes128_encrypt, CRYPTO_TAG_BYTES, tag);
}

static void run_encrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	run(lib.gcm_encrypt, state, data, clear, bytes, tag);
}

static void run_decrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	run(lib.gcm_decrypt, state, data, clear, bytes, tag);
}

const struct cipher *crypto_portable(void)
{
	static const struct cipher cipher = { "nettle", sizeof(struct expanded_key), expand,
					      run_encrypt, run_decrypt };
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, load);
	return lib.loaded ? &cipher : NULL;
}

void crypto_derive(const uint8_t *secret, const char *label, const void *data, size_t bytes,
		   void *out, size_t out_bytes)
{
	uint8_t digest[SHA256_BYTES];
	struct context hmac;

	must(lib.loaded && out_bytes <= sizeof(digest));
	lib.hmac_sha256_set_key(&hmac, CRYPTO_SECRET_BYTES, secret);
	lib.hmac_sha256_update(&hmac, strlen(label) + 1, (const uint8_t *)label);
	if (bytes != 0)
		lib.hmac_sha256_update(&hmac, bytes, data);
	if (lib.is_v4)
		lib.hmac_sha256_digest.v4(&hmac, digest);
	else
		lib.hmac_sha256_digest.v3(&hmac, sizeof(digest), digest);
	memcpy(out, digest, out_bytes);
	explicit_bzero(digest, sizeof(digest));
	explicit_bzero(&hmac, sizeof(hmac));
}

void crypto_generate(struct crypto_generator *g, void *out, size_t bytes)
{
	g->count++;
	crypto_derive(g->seed, "cairn random", &g->count, sizeof(g->count), out, bytes);
}
