/* SPDX-License-Identifier: Apache-2.0 */
/* The warning about keys that a read-only cluster cannot serve. */
#ifndef CAIRN_MGMT_CAIRND_API_API_UNDECIDED_H
#define CAIRN_MGMT_CAIRND_API_API_UNDECIDED_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/monitoring/totals.h"

/* Appends a warning with the number of this node's undecided keys, if it has any. */
void api_undecided_warn(const struct totals *totals, json_t *list);

#endif
