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

enum pages_result {
	PAGES_RESERVED,
	PAGES_BORROWED, /* enough are free only if the node takes those of other programs */
	PAGES_LACKING,	/* at most those for DPDK were reserved */
};

/*
 * Makes that many pages free, on the NUMA nodes of the workers and NICs. Free pages that neither
 * PAGES_FILE nor an earlier call has reserved belong to a program that may start later, and do not
 * count. Releases the surplus of earlier calls. The node must hold no pages. `root` is as in
 * machine.h.
 */
enum pages_result pages_reserve(const struct config *c, const char *root);

/*
 * Reserves the pages, and writes PAGES_FILE so that every boot does, before memory is fragmented.
 * Returns 0 or a negative errno.
 */
int pages_install(const struct config *c, const char *root);

/* Deletes PAGES_FILE, and releases the pages that it counts. The node must hold no pages. */
void pages_uninstall(const char *root);

#endif
