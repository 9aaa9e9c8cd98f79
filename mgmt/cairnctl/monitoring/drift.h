/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the settings in which nodes differ, although clients expect them to behave alike. */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_DRIFT_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_DRIFT_H

#include "mgmt/status/status_set.h"

/*
 * Compares the data nodes among the statuses, and adds each difference to the first one. A
 * difference in TLS between gateways becomes a warning, and any other a notice.
 */
void drift_report(const struct status_set *answers);

#endif
