/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process.h: starts other programs: cairnutil for `cluster init`, and those that a lab is made
 * of.
 */
#ifndef CAIRN_MGMT_CLI_PROCESS_H
#define CAIRN_MGMT_CLI_PROCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

struct spawn {
	const char *const *argv; /* argv[0] is the program's path; NULL-terminated */
	const char *log;	 /* standard output and error are appended here; NULL: /dev/null */
	const char *netns;	 /* name of a network namespace, or NULL */
	int input;		 /* its standard input; 0 means /dev/null */
	bool unprivileged;	 /* run it without capabilities, even as root */
	bool inherit;		 /* keep our standard output and error instead of log */
};

/*
 * process_spawn: starts a program in its own session, with no open file of ours but the log.
 * 0 and its pid, or a negative errno (of fork, setns or exec).
 */
int process_spawn(const struct spawn *spawn, pid_t *ret_pid);

/* process_run: spawn, then wait for the end. The exit status, 128 + signal, or a negative errno. */
int process_run(const struct spawn *spawn);

/* process_sibling: path of a program beside our own; out has 512 bytes. 0, or -ENOENT. */
int process_sibling(const char *name, char out[512]);

/* process_tail: the last lines of a log, to standard error. */
void process_tail(const char *path);

#endif
