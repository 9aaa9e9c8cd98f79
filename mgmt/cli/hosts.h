/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The --hosts option. Each remote daemon is reached through `cairnctl --host`
 * (mgmt/cairnctl/remote/remote.h) with the permissions of the user's SSH key. In socket lists
 * (ask.h) it appears as "ssh:HOST".
 */
#ifndef CAIRN_MGMT_CLI_HOSTS_H
#define CAIRN_MGMT_CLI_HOSTS_H

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/args.h"
#include "mgmt/cli/pool.h"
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
 * Launches cairnctl with up to 16 arguments on a host, or on this machine if host is NULL. If
 * p->timeout_ms is set, time for the SSH connection is added. cairnctl on the host obtains the
 * privileges that the command needs.
 */
void hosts_start(const char *host, const char *const *words, struct process *p);

/* hosts_start followed by pool_finish. */
int hosts_run(const char *host, const char *const *words, struct process *p);

struct hosts_step {
	const char *host;
	const json_t *request;
	json_t *response; /* belongs to the pool; if already set, it is only checked for an error */
};

/*
 * Runs `cairnctl provision STEP` as root on up to NODES_MAX hosts concurrently, and waits for all
 * of them. Returns an exit code, and has printed any error.
 */
int hosts_step(struct hosts_step *calls, size_t count, const char *step);

/*
 * Like hosts_step, but after its request, each host receives the backup that `send` writes. Unless
 * the first host succeeds, the others receive an invalid backup. `send` returns an exit code.
 */
int hosts_step_with_backup(struct hosts_step *calls, size_t count, const char *step,
			   int (*send)(void *context, FILE *out), void *context);

/*
 * Makes hosts_step call `guard` before a step and repeatedly while it runs, for example to renew a
 * lock. If the guard returns an error, the step fails with that exit code. NULL removes the guard.
 */
void hosts_guard_steps(int (*guard)(void *context), void *context);

/*
 * Like a GET with http_client_request, except that every error response has status 400. Any thread
 * may call it.
 */
int hosts_get(const char *host, const char *path, uint64_t timeout_ms, long *ret_status,
	      json_t **ret_body, char error[ACCESS_ERROR_BYTES]);

#endif
