/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the responses of /v1/status into the typed reports of cluster_state.h. */
#ifndef CAIRN_MGMT_TELEMETRY_NODE_REPORT_H
#define CAIRN_MGMT_TELEMETRY_NODE_REPORT_H

#include <jansson.h>

/*
 * Returns the cluster status for an array of responses, in which a node that did not respond has a
 * "reason". `best` is the best-informed element, or NULL if no node knows its cluster. The result
 * is valid as long as the responses are.
 */
const char *node_report_cluster_status(const json_t *responses, const json_t *best);

#endif
