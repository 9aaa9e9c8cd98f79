/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs programs with text as their input and collects their output. A child shares the terminal, so
 * that ssh can prompt, and receives SIGTERM if this process dies.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_CHILD_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_CHILD_H

#include <stdbool.h>
#include <sys/types.h>

struct child {
	const char *input; /* NULL means none */
	bool show_errors;  /* pass standard error through instead of collecting it */

	/* Set by child_wait, without trailing newlines. The strings belong to the pool. */
	const char *output, *errors;

	pid_t pid;
	int output_fd, errors_fd;
};

/* Starts argv[0], searching the PATH. child_wait reports any failure. */
void child_start(struct child *c, const char *const *argv);

bool child_is_running(const struct child *c);

/* Returns the exit code, 128 plus a signal, or 127 if the program could not be started. */
int child_wait(struct child *c);

int child_run(struct child *c, const char *const *argv);

#endif
