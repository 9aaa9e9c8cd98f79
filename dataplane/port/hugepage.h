/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hugepage.h: huge pages that are really there. The kernel promises more than it gives: beyond the
 * limit of a control group a mapping succeeds, and the first access ends the process (SIGBUS).
 */
#ifndef CAIRN_DATAPLANE_PORT_HUGEPAGE_H
#define CAIRN_DATAPLANE_PORT_HUGEPAGE_H

#include "replication/core/base.h"

/*
 * Returns the default huge page size, which is the unit of vm.nr_hugepages, or 2 MiB if it is
 * unknown. `root` is the directory that contains proc/, or "" for this machine.
 */
uint64_t hugepage_default_bytes(const char *root);

/*
 * hugepage_map: private memory of zeros, every page of it present; rounded up to whole pages.
 * page_bytes 0: pages of the machine's default size. flags: further ones for mmap(2), or 0. NULL:
 * not to be had, for whatever reason.
 */
void *hugepage_map(uint64_t bytes, uint64_t page_bytes, int flags);

/*
 * Maps `bytes` of private memory, or returns NULL. The first huge_bytes, which must be whole pages
 * of the default size, are as from hugepage_map. The rest consists of untouched normal pages.
 */
void *hugepage_map_mixed(uint64_t bytes, uint64_t huge_bytes);

/*
 * Returns the total size of the available huge pages of the default size. A control group may allow
 * fewer. `root` is as for hugepage_default_bytes.
 */
uint64_t hugepage_available_bytes(const char *root);

/*
 * hugepage_free_bytes: of any size, that nobody has or has reserved, and that this process may
 * have. Tried out up to `wanted` bytes: what is beyond is neither looked at nor counted.
 */
uint64_t hugepage_free_bytes(uint64_t wanted);

#endif
