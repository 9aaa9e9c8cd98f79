/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hosts.h: --hosts: a command that needs the daemons of several machines reaches each as `cairnctl
 * --host` does (mgmt/cairnctl/remote.h), with the rights of the user's key there. In a list of
 * sockets (ask.h) such a daemon stands as "ssh:HOST".
 */
#ifndef CAIRN_MGMT_CLI_HOSTS_H
#define CAIRN_MGMT_CLI_HOSTS_H

#include "mgmt/cli/args.h"
#include "mgmt/cli/process.h"

/* hosts_sockets: of that option's value, a new array; or an exit code after its error. */
int hosts_sockets(const char *list, json_t **ret_sockets);

/* hosts_name: HOST, if the socket is one of those; NULL. */
const char *hosts_name(const char *socket);

/* hosts_run: a command line of cairnctl there, 8 words at most; as process_capture. SSH gets some
 * time of its own beside timeout_ms. */
int hosts_run(const char *host, const char *const *words, uint64_t timeout_ms, FILE **ret_out,
	      char error[PROCESS_ERROR_BYTES]);

/* hosts_get: as a GET of http_client_request, but that each refusal has the status 400. */
int hosts_get(const char *host, const char *path, uint64_t timeout_ms, long *ret_status,
	      json_t **ret_body, char error[PROCESS_ERROR_BYTES]);

#endif
