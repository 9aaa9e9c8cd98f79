/* SPDX-License-Identifier: Apache-2.0 */
/* Reads files that hold secrets. This is the only file I/O in this directory. */
#ifndef CAIRN_DATAPLANE_AUTH_SECRET_FILE_H
#define CAIRN_DATAPLANE_AUTH_SECRET_FILE_H

#include <sys/types.h>

#include "dataplane/auth/keyring.h"

/*
 * Reads the file and returns its length, or a negative errno: -EPERM if all users have access to
 * it, -EFBIG if it fills the buffer, or -EINVAL if it is not a regular file.
 */
ssize_t secret_file_read(const char *path, char *out, size_t bytes);

/* Describes an error of secret_file_read. */
const char *secret_file_error(ssize_t error);

/* Returns a value that changes when the file or its mode changes, or 0 if there is no file. */
uint64_t secret_file_stamp(const char *path);

/* Loads a credential file. Returns 0, or a negative errno and a message in `error`. */
int secret_file_credential(const char *path, struct credential *credential, char *error,
			   size_t error_bytes);

#endif
