/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define FIRST_FREE_FD 3

/* Copies every source first, because a source may itself be one of the three targets. */
static int redirect(const int stdio[3])
{
	int copy[3];

	for (int i = 0; i < 3; i++) {
		int fd =
			stdio[i] == PROCESS_NULL ? open("/dev/null", O_RDWR | O_CLOEXEC) : stdio[i];

		if (fd < 0)
			return -errno;
		copy[i] = fcntl(fd, F_DUPFD_CLOEXEC, FIRST_FREE_FD);
		if (copy[i] < 0 && (stdio[i] != i || errno != EBADF)) /* a closed stream stays so */
			return -errno;
	}
	for (int i = 0; i < 3; i++)
		if (copy[i] >= 0 && dup2(copy[i], i) < 0)
			return -errno;
	return 0;
}

static int detach(unsigned kept_fd)
{
	sigset_t none;

	setsid();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	if (kept_fd > FIRST_FREE_FD && close_range(FIRST_FREE_FD, kept_fd - 1, 0) < 0)
		return -errno;
	return close_range(kept_fd + 1, ~0u, 0) < 0 ? -errno : 0;
}

/* Runs in the child. Returns a negative errno, or not at all. */
static int execute(const char *const *argv, const int stdio[3], const struct process_options *o,
		   pid_t parent, int report_fd)
{
	int rc = redirect(stdio);

	signal(SIGPIPE, SIG_DFL);
	if (rc == 0 && o->detached)
		rc = detach((unsigned)report_fd);
	if (rc == 0 && o->prepare)
		rc = o->prepare(o->context);
	if (rc < 0)
		return rc;
	if (o->death_signal && prctl(PR_SET_PDEATHSIG, o->death_signal) < 0)
		return -errno;
	if (o->death_signal && getppid() != parent)
		return -ESRCH;
	execvp(o->program ? o->program : argv[0], (char *const *)argv);
	return -errno;
}

/* Opens a pipe that does not take the place of a closed standard stream. */
static int open_report(int report[2])
{
	int low[2], rc = 0;

	if (pipe2(low, O_CLOEXEC) < 0)
		return -errno;
	for (int i = 0; i < 2; i++) {
		report[i] = fcntl(low[i], F_DUPFD_CLOEXEC, FIRST_FREE_FD);
		rc = report[i] < 0 ? -errno : rc;
		close(low[i]);
	}
	return rc;
}

pid_t process_start(const char *const *argv, const int stdio[3], struct process_options options)
{
	int report[2] = { -1, -1 }; /* carries the child's errno, or is closed by its exec */
	int rc = open_report(report);
	pid_t parent = getpid(), pid = rc < 0 ? -1 : fork();

	if (pid == 0) {
		rc = execute(argv, stdio, &options, parent, report[1]);
		(void)!write(report[1], &rc, sizeof(rc));
		_exit(127);
	}
	if (pid < 0 && rc == 0)
		rc = -errno;
	if (report[1] >= 0)
		close(report[1]);
	if (pid > 0 && TEMP_FAILURE_RETRY(read(report[0], &rc, sizeof(rc))) > 0)
		(void)process_wait(pid);
	if (report[0] >= 0)
		close(report[0]);
	return rc < 0 ? rc : pid;
}

int process_exit_code(int status)
{
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int process_wait(pid_t pid)
{
	int status;

	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0)
		return -errno;
	return process_exit_code(status);
}
