/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The --hosts option. Each remote daemon is reached through `cairnctl --host`
 * (mgmt/cairnctl/remote/remote.h) with the permissions of the user's SSH key. In socket lists
 * (ask.h) it appears as "ssh:HOST".
 */
#ifndef CAIRN_MGMT_CLI_HOSTS_H
#define CAIRN_MGMT_CLI_HOSTS_H

#include "mgmt/cli/args.h"
#include "mgmt/cli/process.h"

/*
 * Parse the option into a new array, and share the SSH connections if that is safe (ssh.h). On
 * error, print it and return the exit code.
 */
int hosts_sockets(const char *list, json_t **ret_sockets);

/*
 * Removes what a list of hosts inherits from a text file, as in `cluster create $(cat hosts)`: a
 * byte order mark, carriage returns and empty lines. In --hosts, white space also separates hosts.
 * Returns an exit code, and has printed any error.
 */
int hosts_normalize(struct ctl_call *call);

/* Return HOST for "ssh:HOST", otherwise NULL. */
const char *hosts_name(const char *socket);

/*
 * Run cairnctl on the host with up to 16 arguments; see process_capture for the results. Time for
 * the SSH connection is added to timeout_ms.
 */
int hosts_run(const char *host, const char *const *words, uint64_t timeout_ms, FILE **ret_out,
	      char error[PROCESS_ERROR_BYTES]);

/* Like a GET with http_client_request, except that every error response has status 400. */
int hosts_get(const char *host, const char *path, uint64_t timeout_ms, long *ret_status,
	      json_t **ret_body, char error[PROCESS_ERROR_BYTES]);

#endif
