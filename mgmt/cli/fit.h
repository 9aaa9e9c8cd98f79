/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the cluster's data would fit a new node, before anything is changed. */
#ifndef CAIRN_MGMT_CLI_FIT_H
#define CAIRN_MGMT_CLI_FIT_H

#include "mgmt/cli/ask.h"

struct fit_sizes {
	uint64_t keys_max, value_bytes, wal_bytes, workers;
};

/* Returns the path to request from a serving node. */
const char *fit_path(const struct fit_sizes *sizes, char out[ASK_PATH_BYTES]);

/*
 * Returns an exit code after printing the error if the response refuses the node. A node that
 * cannot judge, such as one of an earlier release, refuses nothing. `response` may be NULL.
 */
int fit_verdict(const json_t *response, const char *node_name);

/* Queries this machine's daemons, and returns the first refusal. */
int fit_check(const struct ctl_call *call, const struct fit_sizes *sizes, const char *node_name);

#endif
