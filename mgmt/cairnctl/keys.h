/* SPDX-License-Identifier: Apache-2.0 */
/* The commands "keys ..." and "client ...". Each returns an exit code. */
#ifndef CAIRN_MGMT_CAIRNCTL_KEYS_H
#define CAIRN_MGMT_CAIRNCTL_KEYS_H

#include "mgmt/cli/args.h"

int keys_new(const struct ctl_call *call);
int keys_status(const struct ctl_call *call);
int keys_set(const struct ctl_call *call);
int keys_rotate(const struct ctl_call *call);
int keys_retire(const struct ctl_call *call);
int keys_install(const struct ctl_call *call);

int keys_client_add(const struct ctl_call *call);
int keys_client_list(const struct ctl_call *call);
int keys_client_remove(const struct ctl_call *call);
int keys_client_rotate(const struct ctl_call *call);
int keys_client_retire(const struct ctl_call *call);

#endif
