/* SPDX-License-Identifier: Apache-2.0 */
/* Checks before an upgrade that a node will still fit its machine's memory. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_MEMORY_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_MEMORY_H

#include "mgmt/cairnctl/provision/installer.h"

/*
 * Call after installer_inspect. `status` is the node's own. A node that does not run passes, so
 * that an upgrade can repair it. Changes nothing, prints any error and returns an exit code.
 */
int upgrade_memory_check(const struct installer *i, const json_t *status);

#endif
