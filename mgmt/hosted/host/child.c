/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/common/log.h"
#include "mgmt/hosted/host/confine.h"
#include "mgmt/hosted/host/users.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/os/waiter.h"

#define SOCKET_NAME	"server.sock"
#define SYSTEM_PATH	"/usr/local/bin:/usr/bin:/bin"
#define OWN_CONNECTIONS 24u
#define STOP_MS		1500u
#define OUTPUT_BYTES	65536u

/* ---- starting ---- */

/* Any user may use the inner directory, but only the host and the server can reach it. */
static int open_directory(const char *path)
{
	const int flags = O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
	int inner = -1;

	mkdir(path, 0700);
	int outer = open(path, flags);

	if (outer < 0)
		return -1;
	if (fchmod(outer, 0700) == 0 && (mkdirat(outer, "run", 0700) == 0 || errno == EEXIST) &&
	    fchmodat(outer, "run", 0777, 0) == 0)
		inner = openat(outer, "run", flags);
	close(outer);
	if (inner >= 0)
		unlinkat(inner, SOCKET_NAME, 0);
	return inner;
}

static void make_secret(char out[CHILD_SECRET_BYTES])
{
	uint8_t bytes[CHILD_SECRET_BYTES / 2];
	ssize_t got = getrandom(bytes, sizeof(bytes), 0);

	must(got == sizeof(bytes));
	text_of_hex(bytes, sizeof(bytes), (uint8_t *)out);
	out[CHILD_SECRET_BYTES - 1] = 0;
}

/*
 * The server must neither add pings to its replication stream nor give up on the host. While it
 * loads, repl-timeout must fit an int in milliseconds; admin.c raises it afterwards.
 */
static int write_settings(const struct child *c, const struct child_options *o)
{
	int fd = memfd_create("settings", MFD_CLOEXEC);

	if (fd < 0)
		return -1;
	int bytes = dprintf(fd,
			    "port 0\nunixsocket " SOCKET_NAME
			    "\nunixsocketperm 777\n"
			    "tcp-backlog 4096\nmaxclients %llu\nloglevel warning\n"
			    "save \"\"\nappendonly no\ncrash-memcheck-enabled no\n"
			    "enable-protected-configs no\nenable-debug-command no\n"
			    "enable-module-command no\nmaxmemory-policy noeviction\n"
			    "replicaof 127.0.0.1 %u\nmasterauth %s\nrepl-timeout 2000000\n"
			    "repl-diskless-load on-empty-db\nrepl-diskless-sync yes\n"
			    "repl-diskless-sync-delay 0\nrepl-ping-replica-period 2147483647\n"
			    "repl-backlog-size 64kb\nclient-output-buffer-limit replica 0 0 0\n"
			    "user default off\nuser " USERS_INTERNAL " on >%s ~* &* +@all\n",
			    (unsigned long long)o->connections_max + OWN_CONNECTIONS, o->feed_port,
			    c->feed_password, c->password);

	if (bytes > 0 && lseek(fd, 0, SEEK_SET) == 0)
		return fd;
	close(fd);
	return -1;
}

struct inheritance {
	int settings, output, lifeline;
};

/*
 * Make the kernel kill this process group when the host's end of the pipe closes. Unlike
 * PR_SET_PDEATHSIG, this reaches the server's children, and needs no permission to signal them.
 */
static bool die_with(int lifeline)
{
	char byte;

	return fcntl(lifeline, F_SETOWN, -getpid()) == 0 &&
	       fcntl(lifeline, F_SETSIG, SIGKILL) == 0 &&
	       fcntl(lifeline, F_SETFL, O_ASYNC | O_NONBLOCK) == 0 &&
	       fcntl(lifeline, F_SETFD, 0) == 0 && read(lifeline, &byte, 1) < 0;
}

_Noreturn static void become_server(struct child *c, const struct confinement *confinement,
				    const struct inheritance *fds)
{
	char *const arguments[] = { c->program, (char *)"-", NULL };
	char *const environment[] = { (char *)"LC_ALL=C", (char *)"PATH=" SYSTEM_PATH, NULL };
	sigset_t none;

	close(c->lifeline);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setrlimit(RLIMIT_CORE, &(struct rlimit) { 0 });
	if (dup2(fds->settings, STDIN_FILENO) >= 0 && dup2(fds->output, STDOUT_FILENO) >= 0 &&
	    dup2(fds->output, STDERR_FILENO) >= 0 && setsid() >= 0 && die_with(fds->lifeline) &&
	    fchdir(c->directory) == 0 && confine_self(confinement))
		execve(c->program, arguments, environment);
	dprintf(fds->output, "cannot run it: %s\n", strerror(errno));
	_exit(1);
}

int child_start(struct child *c, const struct child_options *o, struct problem *p)
{
	struct confinement confinement = { .program = c->program, .port = o->feed_port };
	int output[2], lifeline[2];

	*c = (struct child) { .poll = o->poll };
	if (hosted_find_server(o->config, c->program, p) < 0)
		return -EINVAL;
	stat(c->program, &c->file);
	c->is_root = !confine_choose_user(&confinement);
	make_secret(c->password);
	make_secret(c->feed_password);
	c->directory = open_directory(o->directory);
	if (c->directory < 0)
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE, "%s: %s", o->directory,
				   strerror(errno));
	int settings = write_settings(c, o);
	pid_t pid = -1;

	if (settings >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, output) == 0 &&
	    pipe2(lifeline, O_CLOEXEC) == 0) {
		c->lifeline = lifeline[1];
		pid = fork();
	}
	if (pid < 0)
		return problem_set(p, PROBLEM_HOSTED_SERVER_FAILED, "cannot start %s: %s",
				   c->program, strerror(errno));
	if (pid == 0)
		become_server(c, &confinement,
			      &(struct inheritance) { settings, output[1], lifeline[0] });
	c->pid = pid;
	close(settings);
	close(output[1]);
	close(lifeline[0]);
	fcntl(output[0], F_SETFL, O_NONBLOCK);
	link_open(&c->output, o->poll, output[0]);
	return 0;
}

/* ---- supervising ---- */

void child_stop(struct child *c)
{
	if (c->pid == 0)
		return;
	kill(-c->pid, SIGKILL); /* refused if the server has its own user */
	close(c->lifeline);
	for (struct waiter waiter = waiter_start(STOP_MS, 1); waitpid(c->pid, NULL, WNOHANG) == 0;)
		if (!waiter_pause(&waiter))
			break;
	c->pid = 0;
}

/* Remove the prefix "PID:ROLE DATE TIME # ". Returns false for banners, advice and routine events.
 */
static bool is_news(struct text *line)
{
	static const char *const noise[] = {
		"oO0Oo",
		"Redis version=",
		"Valkey version=",
		"Configuration loaded",
		"Reading config",
		"Server initialized",
		"WARNING",
		"RDB file was saved",
		"Failover request",
		"Connection with",
		"Setting secondary",
		"Diskless rdb transfer",
		"Background RDB transfer",
		"Received SIGUSR1",
		/* These follow the line that gives the reason for a failed load. */
		"Failed trying to load the",
		"Error condition on socket for SYNC",
	};
	const uint8_t *mark = memmem(line->data, line->bytes, " # ", 3);

	if (mark)
		*line = text_from(*line, (size_t)(mark - line->data) + 3);
	for (size_t i = 0; i < ARRAY_LEN(noise); i++)
		if (memmem(line->data, line->bytes, noise[i], strlen(noise[i])))
			return false;
	return line->bytes > 0;
}

void child_log(struct child *c)
{
	link_receive(&c->output, OUTPUT_BYTES);
	for (struct text rest = link_input(&c->output); rest.bytes > 0;
	     rest = link_input(&c->output)) {
		size_t before = rest.bytes;

		if (before < CHILD_LINE_BYTES && !memchr(rest.data, '\n', before))
			break;
		struct text line = text_split(&rest, '\n');

		link_skip(&c->output, before - rest.bytes);
		if (!is_news(&line))
			continue;
		line.bytes = min_u64(line.bytes, CHILD_LINE_BYTES - 1);
		for (size_t i = 0; i < line.bytes; i++) {
			uint8_t byte = line.data[i];

			c->last_line[i] = (char)(byte < ' ' || byte > '~' ? ' ' : byte);
		}
		c->last_line[line.bytes] = 0;
		log_event(LOG_LEVEL_INFO, "server", "message=\"%s\"", c->last_line);
	}
}

bool child_has_ended(struct child *c, struct problem *p)
{
	int status;

	if (c->pid == 0 || waitpid(c->pid, &status, WNOHANG) != c->pid)
		return false;
	c->pid = 0;
	c->output.socket.readable = true;
	child_log(c);
	if (WIFSIGNALED(status))
		problem_set(p, PROBLEM_HOSTED_SERVER_FAILED, "%.200s was ended by signal %d (%s)",
			    c->program, WTERMSIG(status), strsignal(WTERMSIG(status)));
	else
		problem_set(p, PROBLEM_HOSTED_SERVER_FAILED, "%.200s exited with status %d: %s",
			    c->program, WEXITSTATUS(status), c->last_line);
	return true;
}

int child_connect(const struct child *c)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	/* This fits in a socket address however long the directory's path is. */
	snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/" SOCKET_NAME,
		 c->directory);
	if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	int error = errno;

	if (fd >= 0)
		close(fd);
	return -error;
}

bool child_open_link(const struct child *c, struct link *l)
{
	int fd = child_connect(c);

	if (fd < 0)
		return false;
	link_open(l, c->poll, fd);
	buffer_printf(&l->out, "AUTH " USERS_INTERNAL " %s\r\nCLIENT NO-EVICT on\r\n", c->password);
	l->greetings = 2;
	link_flush(l);
	return true;
}

uint64_t child_cpu_ns(const struct child *c)
{
	return clock_cpu_ns(c->pid);
}

bool child_is_outdated(const struct child *c)
{
	struct stat now;

	return stat(c->program, &now) == 0 &&
	       (now.st_ino != c->file.st_ino || now.st_mtime != c->file.st_mtime);
}
