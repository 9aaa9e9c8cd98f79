/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "mgmt/os/file.h"

static const char *const program_names[LAB_PROGRAM_COUNT] = { "cairn-switch", "cairnd",
							      "cairn-dataplane", "cairn-redis",
							      "cairn-host" };

const char *lab_process_name(enum lab_program program)
{
	return program_names[program];
}

/* Which of our programs pid runs, or -1. A rebuilt program shows as "... (deleted)". */
static int program_of(const char *pid)
{
	char path[64], target[512];
	const char *base;
	ssize_t bytes;
	size_t n;

	snprintf(path, sizeof(path), "/proc/%s/exe", pid);
	bytes = readlink(path, target, sizeof(target) - 1);
	if (bytes <= 0)
		return -1;
	target[bytes] = '\0';
	base = strrchr(target, '/');
	base = base ? base + 1 : target;
	for (int i = 0; i < LAB_PROGRAM_COUNT; i++) {
		n = strlen(program_names[i]);
		if (strncmp(base, program_names[i], n) == 0 &&
		    (base[n] == '\0' || strcmp(base + n, " (deleted)") == 0))
			return i;
	}
	return -1;
}

/*
 * An argument inside dir: true, and the node it names ("DIR/node<i>/...") in *node. The path is the
 * whole argument, or what follows "=": dir in the middle of a path belongs to another lab.
 */
static bool argument_inside(const char *argument, const char *dir, int *node)
{
	const char *at = *argument == '/' ? argument : strchr(argument, '=');
	size_t n = strlen(dir);

	if (at && *at == '=')
		at++;
	if (!at || strncmp(at, dir, n) != 0 || at[n] != '/')
		return false;
	if (strncmp(at + n, "/node", 5) == 0 && at[n + 5] >= '0' && at[n + 5] <= '9')
		*node = (int)strtol(at + n + 5, NULL, 10);
	return true;
}

static bool arguments_inside(const char *pid, const char *dir, int *node)
{
	char path[64], text[4096];
	bool inside = false;
	ssize_t bytes;

	snprintf(path, sizeof(path), "/proc/%s/cmdline", pid);
	bytes = file_read_text(path, text, sizeof(text));
	if (bytes <= 0)
		return false;
	*node = LAB_NODE_NONE;
	for (char *a = text; a < text + bytes; a += strlen(a) + 1)
		inside = argument_inside(a, dir, node) || inside;
	return inside;
}

static void consider(const char *pid, const char *dir, struct lab_processes *found)
{
	struct lab_process *p = &found->process[found->count];
	int program = program_of(pid);

	if (program < 0 || !arguments_inside(pid, dir, &p->node))
		return;
	p->pid = (pid_t)strtol(pid, NULL, 10);
	p->pidfd = (int)syscall(SYS_pidfd_open, p->pid, 0);
	if (p->pidfd < 0)
		return;
	/* Look again: between the first look and the open the number may have changed hands. */
	if (program_of(pid) != program || !arguments_inside(pid, dir, &p->node)) {
		close(p->pidfd);
		return;
	}
	p->program = (enum lab_program)program;
	found->count++;
}

void lab_process_find(const char *dir, struct lab_processes *ret_processes)
{
	DIR *proc = opendir("/proc");
	const struct dirent *entry;

	ret_processes->count = 0;
	if (!proc)
		return;
	while ((entry = readdir(proc)) && ret_processes->count < LAB_PROCESSES_MAX)
		if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9')
			consider(entry->d_name, dir, ret_processes);
	closedir(proc);
}

void lab_process_release(struct lab_processes *processes)
{
	for (unsigned i = 0; i < processes->count; i++)
		close(processes->process[i].pidfd);
}

pid_t lab_process_of(const struct lab_processes *processes, enum lab_program program, int node)
{
	for (unsigned i = 0; i < processes->count; i++) {
		const struct lab_process *p = &processes->process[i];

		if (p->program == program && p->node == node)
			return p->pid;
	}
	return 0;
}

int lab_process_signal(const struct lab_process *process, int signal)
{
	if (syscall(SYS_pidfd_send_signal, process->pidfd, signal, NULL, 0) < 0)
		return -errno;
	return 0;
}

bool lab_process_wait(const struct lab_process *process, uint64_t timeout_ms)
{
	struct pollfd p = { .fd = process->pidfd, .events = POLLIN };

	return poll(&p, 1, (int)timeout_ms) > 0;
}
