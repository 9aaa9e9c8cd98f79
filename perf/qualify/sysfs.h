/* SPDX-License-Identifier: Apache-2.0 */
/* Reads sysfs attributes. Each function takes its path as a printf format. */
#ifndef CAIRN_PERF_QUALIFY_SYSFS_H
#define CAIRN_PERF_QUALIFY_SYSFS_H

#include <glob.h>
#include <sched.h>

struct sysfs_line {
	char text[4096];
};

/* Returns the first line, or "" if the file cannot be read. */
__attribute__((format(printf, 1, 2))) struct sysfs_line sysfs_read(const char *format, ...);

/* Returns the matching paths, which the caller releases with globfree. */
__attribute__((format(printf, 1, 2))) glob_t sysfs_glob(const char *format, ...);

/* Parse a CPU list such as "0-3,8". */
void sysfs_cpus(const char *list, cpu_set_t *ret_set);

#endif
