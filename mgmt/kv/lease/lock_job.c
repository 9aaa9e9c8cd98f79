/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/lease/lock_job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/os/clock.h"
#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define INHERITED_FD_MIN 10 /* shell scripts redirect the lower descriptors */

uint64_t lock_job_now_ns(void)
{
	return clock_read_ns(CLOCK_BOOTTIME);
}

void lock_job_extend(struct lock_job *job, uint64_t deadline_ns)
{
	const struct itimerspec at = { .it_value = { (time_t)(deadline_ns / NSEC_PER_SEC),
						     (long)(deadline_ns % NSEC_PER_SEC) } };

	must(timer_settime(job->watchdog, TIMER_ABSTIME, &at, NULL) == 0);
}

static _Noreturn void become_command(const struct lock_relay *relay, char *const *variables,
				     int inherited, int report)
{
	/* This is the last defence if the keeper and the relay are killed together. */
	bool ready = prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
		     fcntl(inherited, F_DUPFD, INHERITED_FD_MIN) >= 0;

	for (; *variables; variables++)
		ready = ready && putenv(*variables) == 0;
	if (ready && sigaction(SIGCHLD, &relay->original_sigchld, NULL) == 0 &&
	    sigprocmask(SIG_SETMASK, &relay->original_mask, NULL) == 0)
		execvp(relay->arguments[0], relay->arguments);
	int error = errno;

	_exit(write(report, &error, sizeof(error)) < 0 ? 126 : 127);
}

static int spawn(struct lock_job *job, char *const *variables, int inherited)
{
	int report[2], error = 0;

	if (pipe2(report, O_CLOEXEC) < 0)
		return -errno;
	job->first = fork();
	if (job->first == 0)
		become_command(job->relay, variables, inherited, report[1]);
	if (job->first < 0)
		error = errno;
	close(report[1]);
	if (read(report[0], &error, sizeof(error)) > 0)
		waitpid(job->first, NULL, 0);
	close(report[0]);
	return -error;
}

int lock_job_start(struct lock_job *job, const struct lock_relay *relay, char *const *variables,
		   uint64_t deadline_ns)
{
	struct sigevent fatal = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
	int ends[2], rc;

	*job = (struct lock_job) { .relay = relay };
	if (prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 || pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0 ||
	    timer_create(CLOCK_BOOTTIME, &fatal, &job->watchdog) < 0)
		return -errno;
	lock_job_extend(job, deadline_ns);
	job->pipe = ends[0];
	rc = spawn(job, variables, ends[1]);
	close(ends[1]);
	if (rc)
		lock_job_close(job);
	else
		lock_relay_detach(relay);
	return rc;
}

static void forward_to(const struct lock_job *job, pid_t pid, struct lock_relay_signal signal)
{
	if (!signal.for_group || getpgid(pid) != job->relay->group)
		kill(pid, signal.number);
}

void lock_job_forward(const struct lock_job *job, struct lock_relay_signal signal)
{
	struct process_tree tree;

	if (!job->exited) {
		forward_to(job, job->first, signal);
		return;
	}
	tree = process_tree_find(0);
	for (size_t i = 0; i < tree.count; i++)
		if (tree.entries[i].parent == getpid())
			forward_to(job, tree.entries[i].pid, signal);
	process_tree_free(&tree);
}

void lock_job_terminate(void)
{
	struct process_tree tree = process_tree_find(0);

	process_tree_signal(&tree, SIGTERM);
	process_tree_signal(&tree, SIGCONT);
	process_tree_free(&tree);
}

void lock_job_kill(struct lock_job *job)
{
	struct process_tree tree = process_tree_find(0);

	process_tree_signal(&tree, SIGKILL);
	if (!job->killed[0])
		process_tree_describe(&tree, job->killed);
	process_tree_free(&tree);
}

/* A shell regains control only when its own child, the relay, stops. */
static void imitate(struct lock_job *job, pid_t pid, int status)
{
	if (WIFSTOPPED(status) && (pid == job->first || job->exited)) {
		job->stopped = pid;
		lock_relay_stop(job->relay, WSTOPSIG(status));
	} else if (pid == job->stopped) {
		job->stopped = 0;
		lock_relay_continue(job->relay);
	}
}

bool lock_job_reap(struct lock_job *job)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED | __WALL)) > 0) {
		imitate(job, pid, status);
		if (!job->exited && pid == job->first &&
		    (WIFEXITED(status) || WIFSIGNALED(status))) {
			job->exited = true;
			job->status = status;
		}
	}
	return pid < 0;
}

bool lock_job_is_over(struct lock_job *job)
{
	char ignored[256];

	if (job->pipe >= 0 && read(job->pipe, ignored, sizeof(ignored)) == 0) {
		close(job->pipe);
		job->pipe = -1;
	}
	return job->exited && job->pipe < 0;
}

bool lock_job_is_unattended(const struct lock_job *job)
{
	return job->stopped == 0 && lock_relay_is_stopped(job->relay);
}

void lock_job_close(struct lock_job *job)
{
	timer_delete(job->watchdog);
	if (job->pipe >= 0)
		close(job->pipe);
}
