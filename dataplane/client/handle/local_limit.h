/* SPDX-License-Identifier: Apache-2.0 */
/* Explains failures that a limit of this process or machine has caused. */
#ifndef CAIRN_DATAPLANE_CLIENT_LOCAL_LIMIT_H
#define CAIRN_DATAPLANE_CLIENT_LOCAL_LIMIT_H

#include <stdbool.h>

/* Returns whether this negative errno means that descriptors, threads or memory are exhausted. */
bool local_limit_is_cause(int status);

/* Writes "cannot create WHAT", and the limit or the errno, into CAIRN_ERROR_BYTES bytes. */
void local_limit_describe(char *error, const char *what, int status);

#endif
