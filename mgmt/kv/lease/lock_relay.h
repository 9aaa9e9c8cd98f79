/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The processes of `cairnctl lock NAME COMMAND`:
 *
 *   relay            the process that the caller started; stands in for the command
 *    +- keeper       holds the lock and supervises the command (lock_job.h), in its own session
 *    |   +- command  in the caller's process group, so it needs no help to use the terminal
 *    +- probe        in that group too; detects whether a signal was sent to the whole group
 *
 * The relay passes signals to the keeper, stops when the command stops, and exits like the keeper.
 * Both are subreapers, and when one of them dies, the other kills the command's processes.
 *
 * All functions except lock_relay_start are for the keeper.
 */
#ifndef CAIRN_MGMT_KV_LEASE_LOCK_RELAY_H
#define CAIRN_MGMT_KV_LEASE_LOCK_RELAY_H

#include <signal.h>
#include <stdbool.h>

struct lock_relay {
	pid_t pid, group;
	int fd;			/* readable when lock_relay_receive has a result; or -1 */
	char *const *arguments; /* any suffix of main's argv that is not empty */
	sigset_t original_mask; /* the caller's signal state, which the command must inherit */
	struct sigaction original_sigchld;
};

struct lock_relay_signal {
	int number;	/* 0 for none, and SIGKILL once if the relay has died */
	bool for_group; /* all processes of the relay's group have received it */
};

/*
 * Forks the keeper and returns 0 in it, with all signals blocked. The calling process, which must
 * have only one thread, becomes the relay and does not return. A failure returns a negative errno.
 */
int lock_relay_start(struct lock_relay *relay, char *const *arguments);

/*
 * Call this once the command runs. The keeper leaves the caller's session and changes its name, so
 * that no signal for the job or for cairnctl also kills it. This overwrites main's arguments.
 */
void lock_relay_detach(const struct lock_relay *relay);

/* Returns the next signal that the relay has received, without waiting. */
struct lock_relay_signal lock_relay_receive(struct lock_relay *relay);

bool lock_relay_is_stopped(const struct lock_relay *relay);

/* Stop the relay with a job control signal, and continue it. */
void lock_relay_stop(const struct lock_relay *relay, int number);
void lock_relay_continue(const struct lock_relay *relay);

/* Makes the relay die from this signal when the keeper has exited. */
void lock_relay_die_by(const struct lock_relay *relay, int number);

#endif
