/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl redis` sends one command to a gateway's privileged operator socket. */
#ifndef CAIRN_MGMT_CAIRNCTL_REDIS_H
#define CAIRN_MGMT_CAIRNCTL_REDIS_H

#include "mgmt/cli/args.h"

#define REDIS_PASSWORD_BYTES 1030u /* of a buffer for a password file's first line */

struct redis_gateway {
	FILE *stream;
	json_t *status; /* the gateway's part of its node's status */
};

int redis_run(const struct ctl_call *call);

/* The remaining functions that return an int return an exit code, and have printed any error. */

/* Connects to the first gateway on this machine that accepts. A zeroed gateway may be closed. */
int redis_open_gateway(const struct ctl_call *call, struct redis_gateway *ret_gateway);
void redis_close_gateway(struct redis_gateway *g);

/*
 * Runs a command, whose words end with NULL. Unless ret_reply is NULL, it receives a new reference.
 * Its strings hold the reply's bytes, which need not be UTF-8.
 */
int redis_request(struct redis_gateway *g, const char *const *words, json_t **ret_reply);

/* Reads --db, which must be at least `min`. Without it, *ret_db is 0. */
int redis_read_db(const struct ctl_call *call, uint64_t min, uint8_t *ret_db);

/* Fills `password` from --password-file, or leaves it unchanged if that option is absent. */
int redis_read_password(const struct ctl_call *call, char password[REDIS_PASSWORD_BYTES]);

#endif
