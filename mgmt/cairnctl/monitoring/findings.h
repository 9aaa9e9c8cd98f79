/* SPDX-License-Identifier: Apache-2.0 */
/* Merges the warnings and notices of several nodes into the list that `cairnctl health` prints. */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_FINDINGS_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_FINDINGS_H

#include "mgmt/status/status_set.h"

/*
 * Returns a new array of {"nodes": [reporting node's name], "id", "text", "cure"}, in this order:
 *
 *   1. what nodes that are out of service report about themselves;
 *   2. problems of the whole cluster;
 *   3. what the other nodes report about themselves;
 *   4. what nodes observe about a peer, unless that peer has reported why it is down;
 *   5. notices.
 *
 * If a status came from a host, that host replaces HOST in a fix.
 */
json_t *findings_merge(const struct status_set *answers);

#endif
