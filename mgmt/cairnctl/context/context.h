/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A context records how this user reaches a cluster. It consists of NAME.json and, optionally, the
 * credential NAME.key, in CAIRN_CONFIG_DIR or ~/.config/cairn. The file "current" names one.
 *
 *   name       of the context
 *   cluster    the cluster ID
 *   ssh        the value of CAIRN_SSH when the context was saved, if it was set
 *   nodes      "node", "name" and "host" of each node; the one that responded last comes first
 *   endpoints  as for CAIRN_ENDPOINTS
 *   revision   of the member list from which "nodes" and "endpoints" were updated
 *   recorded   the cluster's own list of hosts, as last seen (shared_hosts.h)
 *   offered    the hosts that were last offered for that list
 *   direct     whether data commands use the endpoints instead of SSH
 *
 * Results belong to the pool. Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_CONTEXT_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_CONTEXT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "mgmt/status/node_status.h"

#define CONTEXT_SCHEMA "cairn.context/1"

/* Returns the names of all contexts in order, and that of the current one or NULL. */
json_t *context_names(void);
const char *context_current(void);

/* A candidate competes with the current context until the next context_make_current. */
const char *context_candidate(void);
int context_make_candidate(const char *name);

/* Returns NULL, and prints nothing, if the context is missing or invalid. */
json_t *context_find(const char *name);

int context_check_name(const char *name);
bool context_is_valid(const json_t *context);
bool context_exists(const char *name);
int context_load(const char *name, json_t **ret_context);

/* Unless CAIRN_SSH is set, uses the context's SSH command from now on. */
void context_use_ssh(const json_t *context);

/* Sets and returns the context from which the command got its hosts. Initially it is NULL. */
void context_set_in_use(json_t *context);
json_t *context_in_use(void);

/* Returns a context of the cluster, preferably the one in use, or NULL. */
json_t *context_of_cluster(const char *cluster);

/* Returns a context without nodes, which has not been saved. */
json_t *context_new(const char *name, const char *cluster);

/* Adds a node that the context does not have, in the first position. */
void context_add(json_t *context, uint64_t node, const char *name, const char *host);

int context_save(const json_t *context);
int context_make_current(const char *name);
int context_delete(const char *name);

/* Returns the path of the context's credential, or NULL if it has none. */
const char *context_credential(const json_t *context);
int context_save_credential(const json_t *context, const char *text);

/* Returns the entry of the node with this name or ID, or NULL. */
const json_t *context_node(const json_t *context, const char *text);

/* Returns the hosts as a list for --hosts. */
const char *context_hosts(const json_t *context);

/* Returns the status of the host's node from the pool. Its `trouble` tells why there is none. */
const struct node_status *context_query(const char *host);

/* Returns true if the status is that of another cluster. The context may be NULL. */
bool context_is_foreign(const json_t *context, const struct node_status *status);

/*
 * Records that `host` has returned this status, and follows its member list unless that may be out
 * of date. context_update does this to the saved context too, without losing concurrent updates.
 */
void context_learn(json_t *context, const char *host, const struct node_status *status);
int context_update(json_t *context, const char *host, const struct node_status *status);

/* Sets "direct" by sending a request to the endpoints, and prints a note if it fails. */
void context_try_endpoints(json_t *context);

#endif
