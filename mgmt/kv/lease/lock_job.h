/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs the command of `cairnctl lock` in its own process group. The kernel kills that group when
 * cairnctl dies, and kills cairnctl when it misses a deadline. The command therefore cannot outlive
 * its lock, even if cairnctl is stopped or killed with SIGKILL.
 *
 * The command gets the terminal when it first needs it. If job control stops the command, cairnctl
 * stops too. A process can have only one job.
 */
#ifndef CAIRN_MGMT_KV_LEASE_LOCK_JOB_H
#define CAIRN_MGMT_KV_LEASE_LOCK_JOB_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct lock_job {
	pid_t group;
	int tether[2]; /* a pipe whose closing kills the group */
	int terminal;  /* the controlling terminal, or -1 */
	timer_t watchdog;
	bool exited; /* the command's first process has ended */
	int status;  /* its wait status */
};

struct lock_job_command {
	char *const *argv;	/* the program is searched for in PATH */
	char *const *variables; /* NAME=VALUE, added to the environment; ends with NULL */
	const sigset_t *mask;
};

/*
 * The caller must have blocked SIGCHLD and SIGTTOU, and must not ignore SIGCHLD. `deadline_ns` is
 * as for lock_job_extend. Returns 0 or a negative errno.
 */
int lock_job_start(struct lock_job *job, const struct lock_job_command *command,
		   uint64_t deadline_ns);

/* Reads the clock of the deadlines, which also runs while the machine is suspended. */
uint64_t lock_job_now_ns(void);

/* Sets the time at which the kernel kills this process and the job. */
void lock_job_extend(struct lock_job *job, uint64_t deadline_ns);

/* Sends a signal to all processes of the job. */
void lock_job_signal(const struct lock_job *job, int number);

/*
 * Call this after SIGCHLD. When the first process has ended, it kills the remaining ones. Returns
 * true once all have ended.
 */
bool lock_job_reap(struct lock_job *job);

/* Kills any remaining process, cancels the deadline and takes the terminal back. */
void lock_job_close(struct lock_job *job);

#endif
