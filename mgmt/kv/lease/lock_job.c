/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/lease/lock_job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replication/core/base.h"

#define NS_PER_S 1000000000ull

uint64_t lock_job_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_BOOTTIME, &t);
	return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

void lock_job_extend(struct lock_job *job, uint64_t deadline_ns)
{
	const struct itimerspec at = { .it_value = { (time_t)(deadline_ns / NS_PER_S),
						     (long)(deadline_ns % NS_PER_S) } };

	must(timer_settime(job->watchdog, TIMER_ABSTIME, &at, NULL) == 0);
}

/*
 * When one end of a pipe is closed, the kernel signals the owner of the other end. Both ends are
 * armed because a dying process closes them in no defined order. Unlike PR_SET_PDEATHSIG, this
 * reaches a whole process group, and unlike a helper process, it cannot be killed first.
 */
static bool arm_tether(const struct lock_job *job)
{
	for (size_t i = 0; i < ARRAY_LEN(job->tether); i++)
		if (fcntl(job->tether[i], F_SETOWN, -getpid()) < 0 ||
		    fcntl(job->tether[i], F_SETSIG, SIGKILL) < 0 ||
		    fcntl(job->tether[i], F_SETFL, O_ASYNC) < 0)
			return false;
	return true;
}

/* The child shares the tether until it executes the command, so no moment is unprotected. */
static _Noreturn void become_command(const struct lock_job *job,
				     const struct lock_job_command *command, int report)
{
	bool ready = setpgid(0, 0) == 0 && arm_tether(job);

	for (char *const *variable = command->variables; *variable; variable++)
		ready = ready && putenv(*variable) == 0;
	if (ready && sigprocmask(SIG_SETMASK, command->mask, NULL) == 0)
		execvp(command->argv[0], command->argv);
	int error = errno;

	_exit(write(report, &error, sizeof(error)) < 0 ? 126 : 127);
}

static int spawn(struct lock_job *job, const struct lock_job_command *command)
{
	int report[2], error = 0;

	if (pipe2(report, O_CLOEXEC) < 0)
		return -errno;
	job->group = fork();
	if (job->group == 0)
		become_command(job, command, report[1]);
	if (job->group < 0)
		error = errno;
	close(report[1]);
	if (read(report[0], &error, sizeof(error)) > 0)
		waitpid(job->group, NULL, 0);
	close(report[0]);
	return -error;
}

int lock_job_start(struct lock_job *job, const struct lock_job_command *command,
		   uint64_t deadline_ns)
{
	struct sigevent fatal = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
	int rc;

	*job = (struct lock_job) { .terminal = -1 };
	/* As a subreaper, this process can wait for the command's orphaned descendants. */
	if (prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 ||
	    timer_create(CLOCK_BOOTTIME, &fatal, &job->watchdog) < 0)
		return -errno;
	if (pipe2(job->tether, O_CLOEXEC) < 0) {
		rc = -errno;
		timer_delete(job->watchdog);
		return rc;
	}
	lock_job_extend(job, deadline_ns);
	rc = spawn(job, command);
	if (rc)
		lock_job_close(job);
	else
		job->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
	return rc;
}

void lock_job_signal(const struct lock_job *job, int number)
{
	kill(-job->group, number);
}

static bool pass_terminal(const struct lock_job *job, pid_t from, pid_t to)
{
	return job->terminal >= 0 && tcgetpgrp(job->terminal) == from &&
	       tcsetpgrp(job->terminal, to) == 0;
}

/*
 * Stops like any other job, so that the shell regains control, and returns true after SIGCONT.
 * Returns false immediately in an orphaned process group, which job control cannot stop.
 */
static bool suspend(pid_t target, int number)
{
	sigset_t set, old;

	sigfillset(&set);
	sigdelset(&set, number);
	sigprocmask(SIG_SETMASK, &set, &old);
	kill(target, number);
	sigpending(&set);
	sigprocmask(SIG_SETMASK, &old, NULL);
	return sigismember(&set, SIGCONT);
}

static void on_stop(const struct lock_job *job, int number)
{
	if (number == SIGSTOP)
		return;
	if (number == SIGTSTP)
		suspend(pass_terminal(job, job->group, getpgrp()) ? 0 : getpid(), number);
	else if (!pass_terminal(job, getpgrp(), job->group) && !suspend(0, number))
		lock_job_signal(job, SIGHUP); /* it can never get the terminal */
	lock_job_signal(job, SIGCONT);
}

bool lock_job_reap(struct lock_job *job)
{
	siginfo_t info;
	int status;

	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
		if (pid != job->group)
			continue;
		if (WIFSTOPPED(status)) {
			on_stop(job, WSTOPSIG(status));
			continue;
		}
		job->exited = true;
		job->status = status;
		lock_job_signal(job, SIGKILL);
	}
	return job->exited &&
	       waitid(P_PGID, (id_t)job->group, &info, WEXITED | WNOHANG | WNOWAIT) < 0;
}

void lock_job_close(struct lock_job *job)
{
	close(job->tether[0]);
	close(job->tether[1]);
	timer_delete(job->watchdog);
	pass_terminal(job, job->group, getpgrp());
	if (job->terminal >= 0)
		close(job->terminal);
}
