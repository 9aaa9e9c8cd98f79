/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory and CPUs that this process may use: the machine's, reduced by the limits of its
 * control group and of that group's ancestors (cgroup v1 or v2). `root` is the directory that
 * contains sys/ and proc/, normally "".
 */
#ifndef CAIRN_MGMT_COMMON_MACHINE_H
#define CAIRN_MGMT_COMMON_MACHINE_H

#include <sched.h>
#include <stdbool.h>
#include <stdint.h>

#define MACHINE_UNLIMITED UINT64_MAX
#define MACHINE_ONE_CPU	  1000u /* quotas are in thousandths of a CPU */

/* Returns the control group's memory limit in bytes, or MACHINE_UNLIMITED. */
uint64_t machine_memory_limit(const char *root);

/* Likewise for memory.high, above which the kernel throttles the control group. */
uint64_t machine_memory_high(const char *root);

/* Returns whether a control group's limit, and not the machine, bounds the available memory. */
bool machine_is_short_by_limit(const char *root);

/* Returns the size of all reserved huge pages, whether they are in use or not. */
uint64_t machine_huge_bytes(const char *root);

/* Returns the size of those that no process uses or has mapped. */
uint64_t machine_idle_huge_bytes(const char *root);

struct machine_limit {
	uint64_t bytes; /* or MACHINE_UNLIMITED */
	const char *name;
};

/* Returns the lowest of this process's resource limits on the memory that it maps. */
struct machine_limit machine_mapping_limit(void);

/* Returns how many more bytes can be allocated now, or MACHINE_UNLIMITED if that is unknown. */
uint64_t machine_memory_available(const char *root);

/* Returns the process's resident memory, including huge pages, or 0 if it does not exist. */
uint64_t machine_memory_resident(const char *root, int pid);

/* Returns the control group's CPU quota, or MACHINE_UNLIMITED. */
uint64_t machine_cpu_quota(const char *root);

/* Finds the cores that a thread may be pinned to, including isolated ones. False if unknown. */
bool machine_cores(cpu_set_t *ret_cores);

/* Returns the number of usable cores or, if it is lower, the CPU quota rounded up. */
uint32_t machine_cpu_count(const char *root);

enum machine_kind { MACHINE_UNKNOWN, MACHINE_VIRTUAL, MACHINE_PHYSICAL };

/* Returns MACHINE_UNKNOWN unless the CPU or the firmware gives evidence of either kind. */
enum machine_kind machine_kind(const char *root);

#endif
