/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/securebits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "mgmt/os/process.h"

#define TAIL_LINES 8u

static int enter_netns(const char *netns)
{
	char path[128];
	int fd, rc;

	snprintf(path, sizeof(path), "/run/netns/%s", netns);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = setns(fd, CLONE_NEWNET) < 0 ? -errno : 0;
	close(fd);
	return rc;
}

/* Runs in the child. */
static int prepare(const void *context)
{
	const struct spawn *spawn = context;
	int rc = spawn->netns ? enter_netns(spawn->netns) : 0;

	if (!rc && spawn->unprivileged &&
	    prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED) < 0)
		rc = -errno;
	return rc;
}

int process_spawn(const struct spawn *spawn, pid_t *ret_pid)
{
	/* Files the caller left open (pipes of a test, say) must not live as long as the lab. */
	struct process_options options = { .detached = true, .prepare = prepare, .context = spawn };
	int log = open(spawn->log ? spawn->log : "/dev/null",
		       O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	int stdio[] = { spawn->input ? spawn->input : PROCESS_NULL,
			spawn->inherit ? STDOUT_FILENO : log,
			spawn->inherit ? STDERR_FILENO : log };
	pid_t pid;

	if (log < 0)
		return -errno;
	pid = process_start(spawn->argv, stdio, options);
	close(log);
	if (pid < 0)
		return pid;
	*ret_pid = pid;
	return 0;
}

int process_run(const struct spawn *spawn)
{
	pid_t pid;
	int rc = process_spawn(spawn, &pid);

	return rc ? rc : process_wait(pid);
}

int process_sibling(const char *name, char out[512])
{
	ssize_t bytes = readlink("/proc/self/exe", out, 400);
	char *slash;

	if (bytes <= 0 || bytes >= 400)
		return -ENOENT;
	out[bytes] = '\0';
	slash = strrchr(out, '/');
	if (!slash)
		return -ENOENT;
	snprintf(slash + 1, 512 - (size_t)(slash + 1 - out), "%s", name);
	return access(out, X_OK) == 0 ? 0 : -ENOENT;
}

void process_tail(const char *path)
{
	FILE *f = fopen(path, "re");
	char text[2048];
	size_t bytes, lines = 0;
	const char *from;

	if (!f)
		return;
	if (fseek(f, -(long)sizeof(text) + 1, SEEK_END) < 0)
		rewind(f);
	bytes = fread(text, 1, sizeof(text) - 1, f);
	fclose(f);
	text[bytes] = '\0';
	for (from = text + bytes; from > text; from--)
		if (from[-1] == '\n' && ++lines > TAIL_LINES)
			break;
	fprintf(stderr, "last lines of '%s':\n%s", path, from);
}
