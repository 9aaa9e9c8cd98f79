/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The commands that turn machines into nodes over SSH. docs/design/provisioning.md describes
 * their steps and why they can be interrupted. Each handler returns an exit code.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_PROVISION_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_PROVISION_H

#include "mgmt/cli/args.h"

/* These run on the administrator's machine. */
int provision_size(const struct ctl_call *call);
int provision_create(const struct ctl_call *call);
int provision_add(const struct ctl_call *call);
int provision_replace(const struct ctl_call *call);
int provision_device(const struct ctl_call *call);
int provision_address(const struct ctl_call *call);
int provision_tls(const struct ctl_call *call);
int provision_upgrade(const struct ctl_call *call);
int provision_wipe(const struct ctl_call *call);
int provision_destroy(const struct ctl_call *call);

/* These run on the machine that becomes a node: `cairnctl provision` and `cairnctl nic bind`. */
int provision_step(const struct ctl_call *call);
int provision_nic_bind(const struct ctl_call *call);

#endif
