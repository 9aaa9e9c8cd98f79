/* SPDX-License-Identifier: Apache-2.0 */
/*
 * While a change of the main port is on trial, a file in the runtime directory asks a starting
 * dataplane to send each of its frame buffers once. cairnd keeps the change only after that.
 */
#ifndef CAIRN_MGMT_COMMON_DEVICE_TRIAL_H
#define CAIRN_MGMT_COMMON_DEVICE_TRIAL_H

#include "mgmt/common/config.h"

void device_trial_request(const struct config *c, bool is_wanted);
bool device_trial_is_requested(const struct config *c);

#endif
