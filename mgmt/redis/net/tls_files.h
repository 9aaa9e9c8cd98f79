/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a server's TLS files. The commands that install them use this too, so that both agree. */
#ifndef CAIRN_MGMT_REDIS_NET_TLS_FILES_H
#define CAIRN_MGMT_REDIS_NET_TLS_FILES_H

#include <openssl/ssl.h>
#include <stdint.h>

enum tls_file { TLS_FILE_CERT, TLS_FILE_KEY, TLS_FILE_CA, TLS_FILES };

struct tls_fault {
	enum tls_file file;
	const char *reason; /* static */
};

/* The period in which every certificate of a chain is valid, in Unix time. */
struct tls_validity {
	int64_t from, until;
};

/*
 * Returns a new server context, or sets *ret_fault and returns NULL. If the path of TLS_FILE_CA is
 * empty, clients need no certificate. The dates are not checked.
 */
SSL_CTX *tls_files_load(const char *const path[TLS_FILES], struct tls_fault *ret_fault);

struct tls_validity tls_files_validity(SSL_CTX *context);

/* Returns the first 64 bits of the SHA-256 fingerprint of the server's certificate. */
uint64_t tls_files_fingerprint(const X509 *certificate);

#endif
