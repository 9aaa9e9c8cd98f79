/* SPDX-License-Identifier: Apache-2.0 */
/* Works out how many huge pages a node needs on each NUMA node, and reserves them. */
#ifndef CAIRN_MGMT_COMMON_PAGES_H
#define CAIRN_MGMT_COMMON_PAGES_H

#include "mgmt/common/config.h"

#define PAGES_FILE	"/etc/sysctl.d/cairn.conf"
#define PAGES_KEY_BYTES 96u /* for each of keys_max (storage/store.h) */

/* If this variable is 1, as in cairn.service, the dataplane calls pages_reserve when it starts. */
#define PAGES_VARIABLE "CAIRN_RESERVE_HUGEPAGES"

/* Returns how many huge pages of this size the node needs on this machine, including a margin. */
uint64_t pages_needed(const struct config *c, uint64_t page_bytes);

/*
 * Makes that many pages free, on the NUMA nodes of the workers and NICs. Releases the surplus of
 * earlier calls. If the machine cannot spare them all, it reserves only those for DPDK and returns
 * false. The node must hold no pages. `root` is as in machine.h.
 */
bool pages_reserve(const struct config *c, const char *root);

#endif
