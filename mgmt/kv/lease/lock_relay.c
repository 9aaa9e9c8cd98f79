/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/lease/lock_relay.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/lease/process_tree.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

#define SETTLE_MS	 20u /* for senders such as systemd, which signal one process at a time */
#define PROBE_TIMEOUT_MS 1000
#define KILL_PAUSE_MS	 5u
#define KILL_ROUNDS	 200u

enum kind {
	SIGNAL_FOR_PROCESS, /* from the relay */
	SIGNAL_FOR_GROUP,
	COMMAND_STARTED, /* from the keeper */
	COMMAND_STOPPED,
	COMMAND_CONTINUED,
	DIE_BY,
};

struct message {
	int kind, number;
};

/* The relay's own state. */
struct state {
	const struct lock_relay *relay;
	pid_t keeper, probe;
	int keeper_fd, probe_fd, signals;
	int fatal_signal;
};

static void send_message(int fd, enum kind kind, int number)
{
	const struct message m = { (int)kind, number };

	(void)send(fd, &m, sizeof(m), MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Returns 1, 0 if there is no message, or -1 if the peer has exited. */
static int receive_message(int fd, struct message *ret)
{
	ssize_t bytes = recv(fd, ret, sizeof(*ret), MSG_DONTWAIT);

	/* If the peer has left messages unread, ECONNRESET precedes its remaining ones. */
	if (bytes < 0 && errno == ECONNRESET)
		bytes = recv(fd, ret, sizeof(*ret), MSG_DONTWAIT);
	if (bytes < 0 && errno == EAGAIN)
		return 0;
	return bytes > 0 ? 1 : -1;
}

/* Removes a blocked signal, and returns whether it was pending. */
static bool take_pending(int number)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, number);
	return sigtimedwait(&set, NULL, &(struct timespec) { 0 }) == number;
}

static void deliver_pending(int number)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, number);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
	sigprocmask(SIG_BLOCK, &set, NULL);
}

/* Replaces the name and the command line, by which pkill and killall select processes. */
static void rename_process(const struct lock_relay *relay, const char *name)
{
	char *const *last = relay->arguments;
	size_t bytes;

	while (last[1])
		last++;
	bytes = (size_t)(strchr(*last, '\0') - program_invocation_name);
	memset(program_invocation_name, 0, bytes);
	snprintf(program_invocation_name, bytes + 1, "%s", name);
	prctl(PR_SET_NAME, name);
}

/* ---- the probe ------------------------------------------------------------------------------- */

static _Noreturn void run_probe(int fd)
{
	struct message m;

	while (recv(fd, &m, sizeof(m), 0) > 0)
		send_message(fd, take_pending(m.number) ? SIGNAL_FOR_GROUP : SIGNAL_FOR_PROCESS,
			     m.number);
	_exit(0);
}

/* Without a probe, the command may receive a signal twice, but misses none. */
static void start_probe(struct state *s)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) < 0)
		return;
	s->probe = fork();
	if (s->probe == 0) {
		close(pair[0]);
		close(s->keeper_fd);
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		rename_process(s->relay, "lock-probe");
		run_probe(pair[1]);
	}
	close(pair[1]);
	s->probe_fd = pair[0];
}

/* The kernel does not reveal whether a signal was sent to a process or to its group. */
static bool was_for_group(const struct state *s, int number)
{
	struct message m;

	if (s->probe <= 0)
		return false;
	clock_sleep_ms(SETTLE_MS);
	send_message(s->probe_fd, SIGNAL_FOR_PROCESS, number);
	do {
		poll(&(struct pollfd) { s->probe_fd, POLLIN, 0 }, 1, PROBE_TIMEOUT_MS);
		if (receive_message(s->probe_fd, &m) != 1)
			return false;
	} while (m.number != number);
	return m.kind == SIGNAL_FOR_GROUP;
}

/* ---- the relay ------------------------------------------------------------------------------- */

static void relay_signal(const struct state *s, const struct signalfd_siginfo *info)
{
	int number = (int)info->ssi_signo;

	if (number == SIGCHLD)
		return;
	if (was_for_group(s, number)) {
		/* timeout(1) signals its child and then the group. */
		if (number < SIGRTMIN)
			take_pending(number);
		send_message(s->keeper_fd, SIGNAL_FOR_GROUP, number);
	} else if (number != SIGCONT || (pid_t)info->ssi_pid != s->keeper) {
		send_message(s->keeper_fd, SIGNAL_FOR_PROCESS, number);
	}
}

/* The keeper sends a message and then SIGCONT, so one of them cancels an outdated stop. */
static void suspend(const struct state *s, int number)
{
	kill(getpid(), number);
	if (poll(&(struct pollfd) { s->keeper_fd, POLLIN, 0 }, 1, 0) > 0)
		take_pending(number);
	else
		deliver_pending(number);
}

static void on_message(struct state *s, struct message m)
{
	if (m.kind == COMMAND_STARTED) {
		start_probe(s);
	} else if (m.kind == COMMAND_STOPPED) {
		suspend(s, m.number);
	} else if (m.kind == DIE_BY) {
		s->fatal_signal = m.number;
	}
}

static void relay_until_keeper_ends(struct state *s)
{
	struct pollfd fds[] = { { s->signals, POLLIN, 0 }, { s->keeper_fd, POLLIN, 0 } };
	struct signalfd_siginfo info;
	struct message m;
	int received;

	do {
		poll(fds, ARRAY_LEN(fds), -1);
		if (read(s->signals, &info, sizeof(info)) == sizeof(info))
			relay_signal(s, &info);
		received = receive_message(s->keeper_fd, &m);
		if (received == 1)
			on_message(s, m);
	} while (received >= 0);
}

/* Older children were inherited from the shell that executed cairnctl, and are left alone. */
static int kill_orphans(int keeper_signal, uint64_t since_ticks)
{
	char killed[PROCESS_TREE_TEXT_BYTES] = "", left[PROCESS_TREE_TEXT_BYTES];
	size_t count = 1;

	for (uint32_t round = 0; count != 0 && round < KILL_ROUNDS; round++) {
		struct process_tree tree = process_tree_find(since_ticks);

		process_tree_signal(&tree, SIGKILL);
		count = process_tree_describe(&tree, left);
		process_tree_free(&tree);
		if (round == 0)
			memcpy(killed, left, sizeof(killed));
		clock_sleep_ms(KILL_PAUSE_MS);
	}
	if (killed[0])
		output_note("sent SIGKILL to %s", killed);
	if (left[0])
		output_note("warning: still running without the lock: %s", left);
	return output_fail(
		CTL_EXIT_UNKNOWN, ERROR_LOCK_LOST,
		"if the machine was suspended or overloaded, use a longer --ttl",
		"the lock was lost, because the process that held it missed its deadline "
		"or was killed (signal %d); the command was stopped",
		keeper_signal);
}

static _Noreturn void run_relay(struct state *s)
{
	struct process_tree_entry keeper = { 0 };
	int status = 0;

	process_tree_read(s->keeper, &keeper);
	relay_until_keeper_ends(s);
	if (s->probe > 0) {
		kill(s->probe, SIGKILL);
		waitpid(s->probe, NULL, 0);
	}
	waitpid(s->keeper, &status, 0);
	if (WIFSIGNALED(status))
		_exit(kill_orphans(WTERMSIG(status), keeper.start_ticks));
	if (s->fatal_signal != 0) {
		kill(getpid(), s->fatal_signal);
		deliver_pending(s->fatal_signal);
	}
	_exit(WEXITSTATUS(status));
}

/*
 * The kernel sends SIGCONT to the relay when the keeper's death closes this pipe, because a stopped
 * relay could not kill the command. Returns false and sets errno on failure.
 */
static bool open_tether(int tether[2])
{
	return pipe2(tether, O_CLOEXEC) == 0 && fcntl(tether[0], F_SETOWN, getpid()) == 0 &&
	       fcntl(tether[0], F_SETSIG, SIGCONT) == 0 && fcntl(tether[0], F_SETFL, O_ASYNC) == 0;
}

/* The caller exits after a failure, so no descriptor is closed then. */
int lock_relay_start(struct lock_relay *relay, char *const *arguments)
{
	struct state s = { .relay = relay };
	int pair[2], tether[2];
	sigset_t all;

	*relay = (struct lock_relay) {
		.pid = getpid(), .group = getpgrp(), .fd = -1, .arguments = arguments
	};
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &relay->original_mask);
	sigaction(SIGCHLD, &(struct sigaction) { .sa_handler = SIG_DFL }, &relay->original_sigchld);
	s.signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
	if (s.signals < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) < 0 || !open_tether(tether) ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return -errno;
	s.keeper = fork();
	if (s.keeper < 0)
		return -errno;
	if (s.keeper != 0) {
		close(tether[1]);
		close(pair[1]);
		s.keeper_fd = pair[0];
		run_relay(&s);
	}
	prctl(PR_SET_PDEATHSIG, SIGCONT); /* a stopped keeper could not notice the relay's death */
	close(s.signals);
	close(tether[0]);
	close(pair[0]);
	relay->fd = pair[1];
	return 0;
}

/* ---- the keeper's side ----------------------------------------------------------------------- */

void lock_relay_detach(const struct lock_relay *relay)
{
	setsid();
	rename_process(relay, "lock-keeper");
	send_message(relay->fd, COMMAND_STARTED, 0);
}

struct lock_relay_signal lock_relay_receive(struct lock_relay *relay)
{
	struct message m;
	int received = relay->fd >= 0 ? receive_message(relay->fd, &m) : 0;

	if (received == 1)
		return (struct lock_relay_signal) { m.number, m.kind == SIGNAL_FOR_GROUP };
	if (received == 0)
		return (struct lock_relay_signal) { 0 };
	close(relay->fd);
	relay->fd = -1;
	return (struct lock_relay_signal) { .number = SIGKILL };
}

bool lock_relay_is_stopped(const struct lock_relay *relay)
{
	struct process_tree_entry entry;

	return relay->fd >= 0 && process_tree_read(relay->pid, &entry) && entry.state == 'T';
}

void lock_relay_stop(const struct lock_relay *relay, int number)
{
	if (number != SIGSTOP)
		send_message(relay->fd, COMMAND_STOPPED, number);
	else if (getppid() == relay->pid)
		kill(relay->pid, SIGSTOP);
}

void lock_relay_continue(const struct lock_relay *relay)
{
	send_message(relay->fd, COMMAND_CONTINUED, 0);
	if (getppid() == relay->pid)
		kill(relay->pid, SIGCONT);
}

void lock_relay_die_by(const struct lock_relay *relay, int number)
{
	send_message(relay->fd, DIE_BY, number);
}
