/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h: the gateway's TLS certificate, which is reloaded when its files change. */
#ifndef CAIRN_MGMT_REDIS_SERVER_TLS_H
#define CAIRN_MGMT_REDIS_SERVER_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "mgmt/common/config.h"

struct tls {
	const struct config *config;
	SSL_CTX *context;	/* NULL until a certificate has been loaded */
	uint64_t stamp;		/* fingerprint of the files at the last attempt */
	struct problem problem; /* why that attempt failed, or PROBLEM_NONE */
};

/* Reload the files if they have changed. On failure the previous certificate remains in use. */
void tls_reload(struct tls *t);

#endif
