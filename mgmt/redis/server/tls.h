/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h: the gateway's certificate, which is read again when its files change. */
#ifndef CAIRN_MGMT_REDIS_SERVER_TLS_H
#define CAIRN_MGMT_REDIS_SERVER_TLS_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "mgmt/common/config.h"

struct tls {
	const struct config *config;
	SSL_CTX *context;	/* NULL: none could be read yet */
	uint64_t stamp;		/* of the files, when they were tried last */
	struct problem problem; /* why that failed; id NONE */
};

/* tls_look: reads them if they have changed. What is wrong leaves the certificate from before. */
void tls_look(struct tls *t);

#endif
