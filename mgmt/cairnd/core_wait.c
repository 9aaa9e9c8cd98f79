/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/core_wait.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define WORKER_NAME "cairn-w" /* their threads' names begin so (mgmt/dataplane/node.c) */

/* read_line: the first one of a file of that thread; false: there is none. */
static bool read_line(int pid, const char *thread, const char *name, char line[128])
{
	char path[64];
	bool is_read;

	snprintf(path, sizeof(path), "/proc/%d/task/%.20s/%s", pid, thread, name);
	FILE *f = fopen(path, "re");
	if (!f)
		return false;
	is_read = fgets(line, 128, f) != NULL;
	fclose(f);
	return is_read;
}

bool core_wait_read(int pid, struct core_wait *ret_wait)
{
	struct core_wait sum = { 0 };
	const struct dirent *thread;
	char path[32], line[128];
	bool found = false;

	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	DIR *threads = opendir(path);
	if (!threads)
		return false;
	while ((thread = readdir(threads)) != NULL) {
		uint64_t waited_ns, times;

		if (!read_line(pid, thread->d_name, "comm", line) ||
		    strncmp(line, WORKER_NAME, strlen(WORKER_NAME)) != 0)
			continue;
		if (!read_line(pid, thread->d_name, "schedstat", line) ||
		    sscanf(line, "%*u %" SCNu64 " %" SCNu64, &waited_ns, &times) != 2)
			continue;
		sum.waited_us += waited_ns / 1000;
		sum.times += times;
		found = true;
	}
	closedir(threads);
	if (found)
		*ret_wait = sum;
	return found;
}
