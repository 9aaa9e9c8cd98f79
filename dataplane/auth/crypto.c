/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/crypto.h"

#include <dlfcn.h>
#include <nettle/gcm.h>
#include <nettle/hmac.h>
#include <nettle/version.h>
#include <pthread.h>

_Static_assert(NETTLE_VERSION_MAJOR == 3 && NETTLE_VERSION_MINOR >= 6,
	       "Cairn needs Nettle 3.6 or a later 3.x release");

/* clang-format off */
#define FUNCTIONS(X)                                                                               \
	X(nettle_aes128_set_encrypt_key) X(nettle_aes128_encrypt) X(nettle_gcm_set_key)            \
	X(nettle_gcm_set_iv) X(nettle_gcm_update) X(nettle_gcm_encrypt) X(nettle_gcm_decrypt)      \
	X(nettle_gcm_digest) X(nettle_hmac_sha256_set_key) X(nettle_hmac_sha256_update)            \
	X(nettle_hmac_sha256_digest)
/* clang-format on */

static struct {
#define DECLARE(name) __typeof__(name) *(name);
	FUNCTIONS(DECLARE)
#undef DECLARE
	bool loaded;
} lib;

struct expanded_key {
	struct gcm_key hash;
	struct aes128_ctx aes;
};

static void load(void)
{
	void *handle = dlopen(CRYPTO_LIBRARY, RTLD_NOW | RTLD_LOCAL);

	if (!handle)
		return;
	lib.loaded = true;
#define RESOLVE(name) lib.loaded &= (*(void **)&lib.name = dlsym(handle, #name)) != NULL;
	FUNCTIONS(RESOLVE)
#undef RESOLVE
}

static void aes_blocks(const void *aes, size_t bytes, uint8_t *out, const uint8_t *in)
{
	lib.nettle_aes128_encrypt(aes, bytes, out, in);
}

static void expand(void *state, const uint8_t *key)
{
	struct expanded_key *k = state;

	lib.nettle_aes128_set_encrypt_key(&k->aes, key);
	lib.nettle_gcm_set_key(&k->hash, &k->aes, aes_blocks);
}

static void run(__typeof__(nettle_gcm_encrypt) *transform, const struct expanded_key *k,
		uint8_t *data, uint32_t clear, uint32_t bytes, uint8_t *tag)
{
	struct gcm_ctx gcm;

	lib.nettle_gcm_set_iv(&gcm, &k->hash, CRYPTO_NONCE_BYTES, data + bytes);
	lib.nettle_gcm_update(&gcm, &k->hash, clear, data);
	if (bytes > clear)
		transform(&gcm, &k->hash, &k->aes, aes_blocks, bytes - clear, data + clear,
			  data + clear);
	lib.nettle_gcm_digest(&gcm, &k->hash, &k->aes, aes_blocks, CRYPTO_TAG_BYTES, tag);
}

static void run_encrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	run(lib.nettle_gcm_encrypt, state, data, clear, bytes, tag);
}

static void run_decrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	run(lib.nettle_gcm_decrypt, state, data, clear, bytes, tag);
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
	struct hmac_sha256_ctx hmac;

	must(lib.loaded);
	lib.nettle_hmac_sha256_set_key(&hmac, CRYPTO_SECRET_BYTES, secret);
	lib.nettle_hmac_sha256_update(&hmac, strlen(label) + 1, (const uint8_t *)label);
	if (bytes != 0)
		lib.nettle_hmac_sha256_update(&hmac, bytes, data);
	lib.nettle_hmac_sha256_digest(&hmac, out_bytes, out);
	explicit_bzero(&hmac, sizeof(hmac));
}

void crypto_generate(struct crypto_generator *g, void *out, size_t bytes)
{
	g->count++;
	crypto_derive(g->seed, "cairn random", &g->count, sizeof(g->count), out, bytes);
}
