/* SPDX-License-Identifier: Apache-2.0 */
/* Checks TLS certificates in PEM format on the administrator's machine. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_CERTIFICATE_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_CERTIFICATE_H

#include <stdbool.h>
#include <stdint.h>

struct certificate_paths {
	const char *certificate;
	const char *key;	 /* NULL if it is in the certificate's file */
	const char *authorities; /* of the clients, or NULL */
};

/* The texts belong to the pool. */
struct certificate_files {
	const char *certificate; /* with its chain and private key */
	const char *authorities; /* or NULL */
	uint64_t fingerprint;	 /* see tls_files_fingerprint */
};

/* Reads files that a server would accept now. Prints any error and returns an exit code. */
int certificate_read(struct certificate_paths paths, struct certificate_files *ret_files);

/* Returns true if the first certificate is valid for the host name or IP address. */
bool certificate_covers(const char *text, const char *name);

#endif
