/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns service addresses to kernel interfaces. */
#ifndef CAIRN_MGMT_CAIRND_NODE_ADDRESS_KERNEL_H
#define CAIRN_MGMT_CAIRND_NODE_ADDRESS_KERNEL_H

#include "mgmt/cairnd/node/address_clients.h"
#include "mgmt/common/service_link.h"

/*
 * Adds or renews the address. The kernel removes it after two to three seconds, so a cairnd that
 * hangs or dies does not keep it. Returns 0 or a negative errno.
 */
int address_kernel_renew(const struct service_link *link);

/* Replaces *clients with the address's established TCP connections. */
void address_kernel_list(const struct service_link *link, struct address_clients *clients);

/* Resets the address's TCP connections, so that idle clients notice, and then removes it. */
void address_kernel_remove(const struct service_link *link);

#endif
