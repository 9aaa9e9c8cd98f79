/* SPDX-License-Identifier: Apache-2.0 */
/* Checks TLS certificates in PEM format on the administrator's machine. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_CERTIFICATE_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_CERTIFICATE_H

#include <stdbool.h>

/*
 * Reads a server's certificate chain and its private key into one text, from the pool. If
 * `key_path` is NULL, the key is in the same file. Prints any error and returns an exit code.
 */
int certificate_read(const char *path, const char *key_path, const char **ret_text);

/* Likewise reads the certificates of authorities. */
int certificate_read_authorities(const char *path, const char **ret_text);

/* Returns true if the first certificate is valid for the host name or IP address. */
bool certificate_covers(const char *text, const char *name);

#endif
