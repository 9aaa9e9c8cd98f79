/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/qualify/sysfs.h"

#include <ctype.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/os/file.h"

struct sysfs_line sysfs_read(const char *format, ...)
{
	struct sysfs_line line;
	char path[PATH_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(path, sizeof(path), format, args);
	va_end(args);
	file_read_line(path, line.text, sizeof(line.text));
	return line;
}

glob_t sysfs_glob(const char *format, ...)
{
	char pattern[PATH_MAX];
	glob_t found = { 0 };
	va_list args;

	va_start(args, format);
	vsnprintf(pattern, sizeof(pattern), format, args);
	va_end(args);
	(void)glob(pattern, 0, NULL, &found);
	return found;
}

void sysfs_cpus(const char *list, cpu_set_t *ret_set)
{
	CPU_ZERO(ret_set);
	while (isdigit((unsigned char)*list)) {
		char *end;
		unsigned long cpu = strtoul(list, &end, 10);
		unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : cpu;

		for (; cpu <= last && cpu < CPU_SETSIZE; cpu++)
			CPU_SET(cpu, ret_set);
		list = end + (*end == ',');
	}
}
