/* SPDX-License-Identifier: Apache-2.0 */
/* Summarises the read modes in the nodes' status responses. */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_READ_MODES_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_READ_MODES_H

#include "mgmt/status/status_set.h"

/*
 * Returns a new array with one object for each distinct mode and reason. It has the fields of a
 * node's "read_mode", and "nodes", the names of the nodes that report it.
 */
json_t *read_modes_merge(const struct status_set *answers);

/* Returns a new string that describes such an object, including its nodes. */
json_t *read_modes_text(const json_t *mode);

#endif
