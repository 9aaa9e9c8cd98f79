/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a handle a credential other than the one that CAIRN_KEY names. */
#ifndef CAIRN_DATAPLANE_CLIENT_HANDLE_CREDENTIAL_FILE_H
#define CAIRN_DATAPLANE_CLIENT_HANDLE_CREDENTIAL_FILE_H

#include <stdbool.h>

#include "dataplane/client/include/cairn.h"

/*
 * Loads the file into an unused handle that has no credential, and fails like cairn_connect. An
 * empty path does nothing. `local` marks a node's local credential (direct_connect).
 */
int credential_file_use(struct cairn *c, const char *path, bool local, char *error);

/* Returns an allocated copy of the path that survives a change of directory, or NULL. */
char *credential_file_absolute(const char *path);

#endif
