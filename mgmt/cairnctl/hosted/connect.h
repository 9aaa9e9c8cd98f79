/* SPDX-License-Identifier: Apache-2.0 */
/*
 * connect.h: the connection of `cairnctl redis --hosted` to the owner of a database.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_CONNECT_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_CONNECT_H

#include <stdio.h>

#include "mgmt/cli/args.h"

/* Rejects the options that need --hosted if that is absent. */
int connect_check_options(const struct ctl_call *call);

/*
 * Connects and logs in. `password` may be empty. The caller writes its command to the stream, reads
 * the reply and closes it. Both functions return an exit code, and have printed any error.
 */
int connect_to_owner(const struct ctl_call *call, const char *password, FILE **ret_stream);

/*
 * Finds the database of --hosted. The result is a new object with the fields "url", "tls_url" and
 * "has_service_address" of a gateway's status. Returns an exit code, and has printed any error.
 */
int connect_describe(const struct ctl_call *call, json_t **ret_service);

#endif
