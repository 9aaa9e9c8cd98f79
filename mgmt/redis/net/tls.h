/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h: the server's TLS certificate, which is reloaded when its files change. */
#ifndef CAIRN_MGMT_REDIS_NET_TLS_H
#define CAIRN_MGMT_REDIS_NET_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "mgmt/common/config.h"
#include "mgmt/redis/net/tls_files.h"

struct tls {
	const struct config *config;
	SSL_CTX *context;	   /* NULL until a certificate has been loaded */
	struct tls_validity valid; /* of `context` */
	uint64_t fingerprint;	   /* of its certificate, or 0 */
	int64_t retry_at;	   /* when a postponed certificate becomes valid, or 0 */
	uint64_t stamp;		   /* identifies the files of the last attempt */
	struct problem problem;	   /* why that attempt failed, or PROBLEM_NONE */
};

/*
 * Reload the files if they have changed. On failure the previous certificate remains in use. A
 * certificate that is expired or not yet valid never replaces a valid one.
 */
void tls_reload(struct tls *t);

/* Return true if the context's certificate is valid for a host name or an IP address. */
bool tls_covers(const SSL_CTX *context, const char *host);

#endif
