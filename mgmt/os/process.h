/* SPDX-License-Identifier: Apache-2.0 */
/* Starts child processes and waits for them. */
#ifndef CAIRN_MGMT_OS_PROCESS_H
#define CAIRN_MGMT_OS_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>

#define PROCESS_NULL (-1) /* in place of a descriptor: /dev/null */

struct process_options {
	const char *program; /* the file to execute, if it is not argv[0] */
	int death_signal;    /* sent to the child when the calling thread ends; 0 means none */

	/* Start a new session, with no blocked signals and no descriptors above 2. */
	bool detached;

	/* Runs in the child just before exec. Returns 0, or a negative errno to fail the start. */
	int (*prepare)(const void *context);
	const void *context;
};

/*
 * Starts a program, searching the PATH unless its name contains a slash. `stdio` holds the
 * descriptors that become its standard input, output and error. SIGPIPE gets its default action.
 * Returns the process ID once the program is running. If any step fails, including exec, returns a
 * negative errno and leaves no child.
 */
pid_t process_start(const char *const *argv, const int stdio[3], struct process_options options);

/* Converts a status from waitpid to the exit code, or to 128 plus the fatal signal. */
int process_exit_code(int status);

/* Waits for a child to end. Returns its process_exit_code, or a negative errno. */
int process_wait(pid_t pid);

#endif
