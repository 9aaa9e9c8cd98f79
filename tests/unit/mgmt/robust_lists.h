/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_TESTS_UNIT_MGMT_ROBUST_LISTS_H
#define CAIRN_TESTS_UNIT_MGMT_ROBUST_LISTS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Returns whether the kernel marks a dead thread's mutexes. QEMU's user mode does not. */
static inline bool has_robust_lists(void)
{
	void *head = NULL;
	size_t bytes;

	return syscall(SYS_get_robust_list, 0, &head, &bytes) == 0 && head != NULL;
}

#endif
