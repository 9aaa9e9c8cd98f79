/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/core_wait.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "replication/core/time_units.h"

#define WORKER_NAME "cairn-w" /* thread name prefix (mgmt/dataplane/node.c) */

static int open_file(int pid, const char *thread, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/task/%.20s/%s", pid, thread, name);
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Read the start of a file. Returns "" on error. */
static const char *read_text(int fd, char text[128])
{
	ssize_t n = pread(fd, text, 127, 0);

	text[n > 0 ? n : 0] = '\0';
	return text;
}

void core_wait_open(int pid, int ret_fd[WORKERS_MAX])
{
	const struct dirent *thread;
	char path[32], text[128];
	unsigned worker;

	for (uint32_t i = 0; i < WORKERS_MAX; i++)
		ret_fd[i] = -1;
	snprintf(path, sizeof(path), "/proc/%d/task", pid);
	DIR *threads = opendir(path);
	if (!threads)
		return;
	while ((thread = readdir(threads)) != NULL) {
		int fd = open_file(pid, thread->d_name, "comm");

		if (fd < 0)
			continue;
		if (sscanf(read_text(fd, text), WORKER_NAME "%u", &worker) == 1 &&
		    worker < WORKERS_MAX && ret_fd[worker] < 0)
			ret_fd[worker] = open_file(pid, thread->d_name, "schedstat");
		close(fd);
	}
	closedir(threads);
}

bool core_wait_add(int fd, struct core_wait *sum)
{
	uint64_t waited_ns, times;
	char text[128];

	if (fd < 0 ||
	    sscanf(read_text(fd, text), "%*u %" SCNu64 " %" SCNu64, &waited_ns, &times) != 2)
		return false;
	sum->waited_us += waited_ns / NSEC_PER_USEC;
	sum->times += times;
	return true;
}

bool core_wait_read(int pid, struct core_wait *ret_wait)
{
	struct core_wait sum = { 0 };
	int fd[WORKERS_MAX];
	bool found = false;

	core_wait_open(pid, fd);
	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		found |= core_wait_add(fd[i], &sum);
		if (fd[i] >= 0)
			close(fd[i]);
	}
	if (found)
		*ret_wait = sum;
	return found;
}
