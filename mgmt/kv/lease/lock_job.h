/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs the command of `cairnctl lock`, in the keeper (lock_relay.h). The job consists of the
 * command's first process and all its descendants. The kernel kills the keeper when it misses a
 * deadline, and the relay then kills the job. A process can have only one job.
 */
#ifndef CAIRN_MGMT_KV_LEASE_LOCK_JOB_H
#define CAIRN_MGMT_KV_LEASE_LOCK_JOB_H

#include <time.h>

#include "mgmt/kv/lease/lock_relay.h"
#include "mgmt/kv/lease/process_tree.h"

struct lock_job {
	const struct lock_relay *relay;
	pid_t first;
	pid_t stopped; /* the process whose stop the relay has imitated, or 0 */
	timer_t watchdog;
	int pipe; /* the read end of a pipe that the job inherits, or -1 once the job has closed it
		   */
	bool exited; /* the first process has ended */
	int status;  /* its wait status */

	/* The processes that lock_job_kill found first, or an empty string. */
	char killed[PROCESS_TREE_TEXT_BYTES];
};

/*
 * Starts relay->arguments, whose program is searched for in PATH, and calls lock_relay_detach.
 * `variables` has the form NAME=VALUE, ends with NULL, and is added to the environment.
 * `deadline_ns` is as for lock_job_extend. Returns 0 or a negative errno.
 */
int lock_job_start(struct lock_job *job, const struct lock_relay *relay, char *const *variables,
		   uint64_t deadline_ns);

/* Reads the clock of the deadlines, which also runs while the machine is suspended. */
uint64_t lock_job_now_ns(void);

/* Sets the time at which the kernel kills this process. */
void lock_job_extend(struct lock_job *job, uint64_t deadline_ns);

/*
 * Passes a signal to the first process or, once that has ended, to the orphans that it has left. A
 * process that has already received it through its group is skipped.
 */
void lock_job_forward(const struct lock_job *job, struct lock_relay_signal signal);

/* Send SIGTERM and SIGKILL to all processes. Repeat the latter, because it can miss a new one. */
void lock_job_terminate(void);
void lock_job_kill(struct lock_job *job);

/* Call this after SIGCHLD. Returns true once all processes have ended. */
bool lock_job_reap(struct lock_job *job);

/*
 * Call this when job->pipe is readable, and after lock_job_reap. Returns true if flock(1) would
 * release its lock: the first process has ended, and no other has the inherited descriptor open.
 */
bool lock_job_is_over(struct lock_job *job);

/* Returns whether the relay is stopped although the job is not, as after a SIGSTOP for cairnctl. */
bool lock_job_is_unattended(const struct lock_job *job);

/* Cancels the deadline. */
void lock_job_close(struct lock_job *job);

#endif
