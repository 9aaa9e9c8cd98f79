/* SPDX-License-Identifier: Apache-2.0 */
/* Distinguishes problems with SSH and permissions from a node that is down. */
#ifndef CAIRN_MGMT_CLI_ACCESS_ERROR_H
#define CAIRN_MGMT_CLI_ACCESS_ERROR_H

#include <stdbool.h>

#include "mgmt/common/floor.h"
#include "mgmt/os/process.h"

#define ACCESS_ERROR_TIMEOUT  "no response over SSH"
#define ACCESS_ERROR_OUTDATED "Cairn is older than " FLOOR_VERSION
#define ACCESS_ERROR_BYTES    256

/* Returns true if this user may not open the control socket or, for NULL, that of the service. */
bool access_error_is_denied(const char *socket);

/* These print the error and return its exit code. `messages` is the standard error of ssh. */
int access_error_fail_denied(void);
int access_error_fail_ssh(const char *host, const char *messages);

/* Returns the start of such an error in the standard error of a cairnctl, or NULL. */
const char *access_error_find(const char *text);

/* Writes one line about a finished child: such an error, or else its first message. */
const char *access_error_line(const struct process *p, char out[ACCESS_ERROR_BYTES]);

/* Returns the fix if the text has such an error, and otherwise NULL. */
const char *access_error_cure(const char *text);

/* Fails for a host or socket. `reason` starts with ACCESS_ERROR_OUTDATED. */
int access_error_fail_outdated(const char *where, const char *reason);

#endif
