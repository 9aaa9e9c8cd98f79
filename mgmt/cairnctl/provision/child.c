/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/os/process.h"

#define NOT_STARTED 127

void child_start(struct child *c, const char *const *argv)
{
	size_t bytes = c->input ? strlen(c->input) : 0;
	int input = memfd_create("input", MFD_CLOEXEC);

	c->output_fd = memfd_create("output", MFD_CLOEXEC);
	c->errors_fd = memfd_create("errors", MFD_CLOEXEC);
	int stdio[] = { input, c->output_fd, c->show_errors ? STDERR_FILENO : c->errors_fd };

	errno = ENOSPC; /* for a short write */
	if (input < 0 || c->output_fd < 0 || c->errors_fd < 0)
		c->pid = -EMFILE;
	else if (bytes > 0 && pwrite(input, c->input, bytes, 0) != (ssize_t)bytes)
		c->pid = -errno;
	else
		c->pid = process_start(argv, stdio,
				       (struct process_options) { .death_signal = SIGTERM });
	if (c->pid < 0)
		dprintf(stdio[2], "cannot run %s: %s\n", argv[0], strerror(-c->pid));
	if (input >= 0)
		close(input);
}

static const char *collect(int fd)
{
	const char *text = lseek(fd, 0, SEEK_SET) == 0 ? pool_read(fd) : NULL;
	size_t bytes = text ? strlen(text) : 0;

	if (fd >= 0)
		close(fd);
	while (bytes > 0 && text[bytes - 1] == '\n')
		bytes--;
	return pool_text("%.*s", (int)bytes, text ? text : "");
}

bool child_is_running(const struct child *c)
{
	siginfo_t info = { 0 };

	return c->pid > 0 && waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
	       info.si_pid == 0;
}

int child_wait(struct child *c)
{
	int code = c->pid > 0 ? process_wait(c->pid) : -ECHILD;

	c->output = collect(c->output_fd);
	c->errors = collect(c->errors_fd);
	if (code < 0 && !c->show_errors && !c->errors[0])
		c->errors = "cannot start a process";
	return code < 0 ? NOT_STARTED : code;
}

int child_run(struct child *c, const char *const *argv)
{
	child_start(c, argv);
	return child_wait(c);
}
