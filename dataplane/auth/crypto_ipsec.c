/* SPDX-License-Identifier: Apache-2.0 */
/* AES-128-GCM from the Intel Multi-Buffer Crypto for IPsec library, where it is available. */
#include "dataplane/auth/crypto.h"

#if defined(__x86_64__) && __has_include(<intel-ipsec-mb.h>)
#include <dlfcn.h>
#include <intel-ipsec-mb.h>
#include <pthread.h>
#include <stdio.h>

/* Only its function pointers are used, so all threads can share it. */
static IMB_MGR *manager;

static void load(void)
{
	__typeof__(alloc_mb_mgr) *allocate;
	__typeof__(init_mb_mgr_auto) *initialise;
	__typeof__(imb_get_version) *version;
	char name[32];
	void *handle;

	if (!__builtin_cpu_supports("aes") || !__builtin_cpu_supports("pclmul"))
		return;
	snprintf(name, sizeof(name), "libIPSec_MB.so.%d", IMB_VERSION_NUM >> 16);
	handle = dlopen(name, RTLD_NOW | RTLD_LOCAL);
	if (!handle)
		return;
	*(void **)&allocate = dlsym(handle, "alloc_mb_mgr");
	*(void **)&initialise = dlsym(handle, "init_mb_mgr_auto");
	*(void **)&version = dlsym(handle, "imb_get_version");
	/* Structure layouts can change between minor releases. */
	if (!allocate || !initialise || !version || version() >> 8 != IMB_VERSION_NUM >> 8)
		return;
	manager = allocate(0);
	if (manager)
		initialise(manager, NULL);
}

static void expand(void *state, const uint8_t *key)
{
	IMB_AES128_GCM_PRE(manager, key, state);
}

static void run_encrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	struct gcm_context_data gcm;

	IMB_AES128_GCM_ENC(manager, state, &gcm, data + clear, data + clear, bytes - clear,
			   data + bytes, data, clear, tag, CRYPTO_TAG_BYTES);
}

static void run_decrypt(const void *state, uint8_t *data, uint32_t clear, uint32_t bytes,
			uint8_t *tag)
{
	struct gcm_context_data gcm;

	IMB_AES128_GCM_DEC(manager, state, &gcm, data + clear, data + clear, bytes - clear,
			   data + bytes, data, clear, tag, CRYPTO_TAG_BYTES);
}

const struct cipher *crypto_fastest(void)
{
	static const struct cipher cipher = { "ipsec-mb", sizeof(struct gcm_key_data), expand,
					      run_encrypt, run_decrypt };
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const struct cipher *portable = crypto_portable();

	pthread_once(&once, load);
	return portable && manager && manager->gcm128_enc ? &cipher : portable;
}
#else
const struct cipher *crypto_fastest(void)
{
	return crypto_portable();
}
#endif
