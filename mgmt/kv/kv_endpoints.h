/* SPDX-License-Identifier: Apache-2.0 */
/* kv_endpoints.h: finds the default endpoints from the lab or the local cairnd. */
#ifndef CAIRN_MGMT_KV_KV_ENDPOINTS_H
#define CAIRN_MGMT_KV_KV_ENDPOINTS_H

#include "mgmt/cli/args.h"
#include "mgmt/status/node_status.h"

#define KV_ENDPOINTS_BYTES 1024u

/*
 * Write the endpoints in the syntax of cairn.h. Lab nodes are reached through their gateways
 * (memif) or directly (veth). Prints any error and returns an exit code.
 */
int kv_endpoints(const struct ctl_call *call, char out[KV_ENDPOINTS_BYTES]);

/* Likewise for the local node with this configuration file and status, whatever the environment. */
int kv_endpoints_of_node(const char *config, const struct node_status *status,
			 char out[KV_ENDPOINTS_BYTES], const char **ret_credential);

/* Makes kv_endpoints return these endpoints, which must stay valid. */
void kv_endpoints_preset(const char *endpoints);

/* The handler of `kv endpoints`. */
int kv_endpoints_print(const struct ctl_call *call);

/* Return the local credential of the node that kv_endpoints found, unless CAIRN_KEY is set. */
const char *kv_endpoints_credential(void);

/*
 * Return advice for an unreachable cluster if this process is outside the local node's network
 * namespace, and NULL otherwise.
 */
const char *kv_endpoints_hint(void);

#endif
