/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/os/waiter.h"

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
	if (o->function) {
		close(report_fd);
		_exit(o->function(o->context));
	}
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
		_exit(PROCESS_NOT_STARTED);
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

/* ---- captured output ------------------------------------------------------------------------- */

static const char no_text[] = "";

/* Returns a descriptor, or a negative errno. */
static int open_text(const char *name, const char *text)
{
	size_t bytes = text ? strlen(text) : 0;
	int fd = memfd_create(name, MFD_CLOEXEC);

	if (fd < 0)
		return -errno;
	if (bytes == 0 || pwrite(fd, text, bytes, 0) == (ssize_t)bytes)
		return fd;
	close(fd);
	return -ENOSPC;
}

void process_launch(struct process *p, const char *const *argv)
{
	struct process_options options = p->options;
	int input = open_text("input", p->input);

	p->output_fd = open_text("output", NULL);
	p->errors_fd = open_text("errors", NULL);
	p->end_ms = waiter_start(p->timeout_ms ? p->timeout_ms : WAITER_FOREVER, 0).end_ms;
	p->pid = 0;
	int stdio[] = { input, p->output_fd, p->show_errors ? STDERR_FILENO : p->errors_fd };

	for (int i = 0; i < 3; i++)
		if (p->stdio && p->stdio[i] != PROCESS_CAPTURE)
			stdio[i] = p->stdio[i];
		else if (stdio[i] < 0)
			p->pid = stdio[i];
	if (!options.death_signal)
		options.death_signal = SIGTERM;
	if (p->pid == 0)
		p->pid = process_start(argv, stdio, options);
	p->error = p->pid < 0 ? -p->pid : 0;
	if (p->error)
		dprintf(stdio[2], "cannot run %s: %s\n", argv ? argv[0] : "a child process",
			strerror(p->error));
	if (input >= 0)
		close(input);
}

bool process_is_running(struct process *p)
{
	siginfo_t info = { 0 };

	if (p->pid <= 0 || waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 ||
	    info.si_pid != 0)
		return false;
	if (clock_now_ms() >= p->end_ms) {
		p->error = ETIMEDOUT;
		process_signal(p, SIGKILL);
	}
	return true;
}

void process_peek(const struct process *p, char *text, size_t bytes)
{
	ssize_t got = p->pid > 0 ? pread(p->output_fd, text, bytes - 1, 0) : 0;

	text[got < 0 ? 0 : got] = '\0';
}

void process_signal(const struct process *p, int signal)
{
	if (p->pid > 0)
		kill(p->pid, signal);
}

/* Closes the file. */
static const char *collect(int fd)
{
	struct stat file;

	if (fd < 0)
		return no_text;
	char *text = fstat(fd, &file) == 0 ? malloc((size_t)file.st_size + 1) : NULL;
	ssize_t bytes = text ? pread(fd, text, (size_t)file.st_size, 0) : 0;

	close(fd);
	if (!text)
		return no_text;
	while (bytes > 0 && text[bytes - 1] == '\n')
		bytes--;
	text[bytes < 0 ? 0 : bytes] = '\0';
	return text;
}

int process_finish(struct process *p)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, WAITER_BACKOFF);

	while (p->timeout_ms != 0 && p->error == 0 && process_is_running(p))
		(void)waiter_pause(&waiter);
	int code = p->pid > 0 ? process_wait(p->pid) : -p->error;

	if (code < 0)
		p->error = -code;
	else if (code != 128 + SIGKILL) /* it ended by itself just before it would be killed */
		p->error = 0;
	if (p->error == ETIMEDOUT)
		dprintf(p->errors_fd, "the command timed out\n");
	p->pid = 0;
	p->output = collect(p->output_fd);
	p->errors = collect(p->errors_fd);
	return code < 0 ? PROCESS_NOT_STARTED : code;
}

int process_capture(struct process *p, const char *const *argv)
{
	process_launch(p, argv);
	return process_finish(p);
}

void process_release(struct process *p)
{
	if (p->output != no_text)
		free((char *)p->output);
	if (p->errors != no_text)
		free((char *)p->errors);
	p->output = p->errors = no_text;
}

int process_catch_signals(int extra)
{
	sigset_t set;

	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	if (extra != 0)
		sigaddset(&set, extra);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

const char *process_variable(const char *name, const char *fallback)
{
	const char *value = getenv(name);

	return value && *value ? value : fallback;
}
