/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/pool.h"

#define NOT_STARTED 127

static _Noreturn void execute(const struct child *c, const char *const *argv, pid_t parent)
{
	size_t bytes = c->input ? strlen(c->input) : 0;
	int input = memfd_create("input", MFD_CLOEXEC);

	signal(SIGPIPE, SIG_DFL);
	if (prctl(PR_SET_PDEATHSIG, SIGTERM) == 0 && getppid() == parent && input >= 0 &&
	    (bytes == 0 || pwrite(input, c->input, bytes, 0) == (ssize_t)bytes) &&
	    dup2(input, STDIN_FILENO) >= 0 && dup2(c->output_fd, STDOUT_FILENO) >= 0 &&
	    (c->show_errors || dup2(c->errors_fd, STDERR_FILENO) >= 0))
		execvp(argv[0], (char *const *)argv);
	dprintf(STDERR_FILENO, "cannot run %s: %s\n", argv[0], strerror(errno));
	_exit(NOT_STARTED);
}

void child_start(struct child *c, const char *const *argv)
{
	pid_t parent = getpid();

	c->output_fd = memfd_create("output", MFD_CLOEXEC);
	c->errors_fd = memfd_create("errors", MFD_CLOEXEC);
	c->pid = c->output_fd < 0 || c->errors_fd < 0 ? -1 : fork();
	if (c->pid == 0)
		execute(c, argv, parent);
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

int child_wait(struct child *c)
{
	int status = 0;
	bool ran = c->pid > 0 && TEMP_FAILURE_RETRY(waitpid(c->pid, &status, 0)) > 0;

	c->output = collect(c->output_fd);
	c->errors = collect(c->errors_fd);
	if (!ran) {
		c->errors = "cannot start a process";
		return NOT_STARTED;
	}
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int child_run(struct child *c, const char *const *argv)
{
	child_start(c, argv);
	return child_wait(c);
}
