/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lab_process.h: the processes of a lab. They are found in /proc by what they are: one of Cairn's
 * programs with an argument inside the lab's folder. So a lab can be taken down after any crash,
 * also of the command that was starting it, and a process that merely got a recorded number is
 * never touched: every signal goes through a pidfd whose process was looked at after it was opened.
 */
#ifndef CAIRN_MGMT_LAB_LAB_PROCESS_H
#define CAIRN_MGMT_LAB_LAB_PROCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define LAB_PROCESSES_MAX 160u
#define LAB_NODE_NONE	  (-1)

enum lab_program {
	LAB_SWITCH = 0,
	LAB_DAEMON = 1,
	LAB_DATAPLANE = 2,
	LAB_REDIS = 3,
	LAB_HOST = 4,
	LAB_PROGRAM_COUNT
};

struct lab_process {
	enum lab_program program;
	int node; /* LAB_NODE_NONE: the switch */
	pid_t pid;
	int pidfd;
};

struct lab_processes {
	unsigned count;
	struct lab_process process[LAB_PROCESSES_MAX];
};

/* lab_process_name: "cairnd", ... */
const char *lab_process_name(enum lab_program program);

/* lab_process_find: all running processes of the lab in dir (an absolute path without symlinks). */
void lab_process_find(const char *dir, struct lab_processes *ret_processes);

/* lab_process_release: closes the pidfds; the list stays readable. */
void lab_process_release(struct lab_processes *processes);

/* lab_process_of: the pid of a node's program, 0 when it does not run. */
pid_t lab_process_of(const struct lab_processes *processes, enum lab_program program, int node);

/* lab_process_signal: 0 or a negative errno; -ESRCH when it is gone already. */
int lab_process_signal(const struct lab_process *process, int signal);

/* lab_process_wait: waits until it is gone, at most timeout_ms. true: gone. */
bool lab_process_wait(const struct lab_process *process, uint64_t timeout_ms);

#endif
