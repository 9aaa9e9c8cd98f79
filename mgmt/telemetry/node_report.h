/* SPDX-License-Identifier: Apache-2.0 */
/* Reduces the statuses of nodes to the reports of cluster_state.h. */
#ifndef CAIRN_MGMT_TELEMETRY_NODE_REPORT_H
#define CAIRN_MGMT_TELEMETRY_NODE_REPORT_H

#include "mgmt/status/status_set.h"

/* Returns the cluster status. The result is valid as long as the statuses are. */
const char *node_report_cluster_status(const struct status_set *statuses);

#endif
