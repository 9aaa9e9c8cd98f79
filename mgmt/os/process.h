/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and supervises child processes, and reads this process's signals and environment. */
#ifndef CAIRN_MGMT_OS_PROCESS_H
#define CAIRN_MGMT_OS_PROCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define PROCESS_NULL	(-1) /* in place of a descriptor: /dev/null */
#define PROCESS_CAPTURE (-2) /* in process.stdio: the default for that stream */

#define PROCESS_NOT_STARTED 127 /* an exit code, as in the shell */

struct process_options {
	const char *program; /* the file to execute, if it is not argv[0] */
	int death_signal;    /* sent to the child when the calling thread ends; 0 means none */

	/* Start a new session, with no blocked signals and no descriptors above 2. */
	bool detached;

	/* Runs in the child just before exec. Returns 0, or a negative errno to fail the start. */
	int (*prepare)(const void *context);

	/* Runs in the child instead of a program, and returns its exit code. argv is unused. */
	int (*function)(const void *context);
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

/*
 * A child whose output is captured. The output goes to anonymous files, so the child never blocks
 * on it. The child shares the terminal, so that ssh can prompt. Every field may start as zero.
 */
struct process {
	const char *input;		/* its standard input; NULL means none */
	bool show_errors;		/* pass standard error through instead of capturing it */
	const int *stdio;		/* if not NULL, three descriptors or PROCESS_CAPTURE */
	uint64_t timeout_ms;		/* the child is killed after this time; 0 means never */
	struct process_options options; /* death_signal defaults to SIGTERM */

	/* Set by process_finish, without trailing newlines, and never NULL afterwards. */
	const char *output, *errors;
	int error; /* 0, ETIMEDOUT, or the errno for which the child did not start */

	pid_t pid; /* positive from a successful launch until process_finish */
	int output_fd, errors_fd;
	uint64_t end_ms;
};

/* Starts the child. The caller must call process_finish, which also reports a failure to start. */
void process_launch(struct process *p, const char *const *argv);

/*
 * Never blocks, and kills the child if its time is up. An event loop calls this until it returns
 * false, after which process_finish does not block either.
 */
bool process_is_running(struct process *p);

/* Copies the start of what the child has printed so far, and appends a NUL. Never blocks. */
void process_peek(const struct process *p, char *text, size_t bytes);

/* Sends a signal, unless the child has not started or is finished. */
void process_signal(const struct process *p, int signal);

/*
 * Waits for the child, and returns its process_exit_code or PROCESS_NOT_STARTED. If p->error is
 * set, p->errors describes it. The caller frees the texts with process_release.
 */
int process_finish(struct process *p);

/* process_launch followed by process_finish. */
int process_capture(struct process *p, const char *const *argv);

void process_release(struct process *p);

/* Ignores SIGPIPE. Returns a signalfd for SIGTERM, SIGINT, SIGHUP and `extra`, which may be 0. */
int process_catch_signals(int extra);

/* Returns an environment variable, or `fallback` if it is unset or empty. */
const char *process_variable(const char *name, const char *fallback);

#endif
