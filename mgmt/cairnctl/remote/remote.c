/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/remote/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cairnctl/backups/selection/selection.h"
#include "mgmt/cairnctl/remote/remote_frame.h"
#include "mgmt/cairnctl/remote/remote_scope.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/import/redis/redis_url.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/os/process.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"
#include "replication/core/release.h"

#define COLUMNS	     80u
#define BANNER_BYTES 65536u /* of login scripts, before the far side speaks */
#define VERSION_BYTES 48u
#define QUEUE_BYTES  (REMOTE_FRAME_DATA_MAX + 1024u) /* an input, answers, signals */
#define QUEUE_SIGNAL (QUEUE_BYTES - 256u)	     /* beyond that signals wait */
#define SILENT_MS    6000 /* after a signal: more than the far side needs to end a command */
#define AGAIN_MS     1000 /* another signal so much later is for us */
#define TERM_MS	     1000 /* for ssh to leave the terminal as it was */
#define NAP_MS	     20

struct remote {
	const struct ctl_call *call;
	const char *host;
	struct redis_url source; /* if remote_scope_has_url() */
	pid_t ssh;
	int to, signals;
	int errors;	     /* the standard error of ssh, or -1 after its end */
	char messages[4096]; /* the last part of it */
	int input;	     /* -1: not asked for, or over */
	int file;	     /* appended to; -1: none */
	uint32_t credit;
	struct remote_frame_reader reader;
	uint8_t queue[QUEUE_BYTES]; /* frames that ssh has not taken yet */
	size_t queued;
	int signal;  /* of the user, not sent yet; 0: none */
	int last;    /* signal of the user; the far side has been silent since then, or 0 */
	int left_ms; /* with `last`: until it is given up */
	bool broken; /* the file takes no more: said once */
	bool ended;
	int code;
};

const char *remote_host(const struct ctl_call *call)
{
	const char *host = args_option(call, "host");

	if (host || call->command->effect == CTL_HERE)
		return host;
	return chosen_cluster()->host;
}

/* ---- ssh ------------------------------------------------------------------------------------- */

/* Runs in the child, and restores the signal mask in `context`. */
static int prepare_ssh(const void *context)
{
	signal(SIGINT, SIG_IGN); /* ours; ssh leaves it so */
	signal(SIGQUIT, SIG_IGN);
	sigprocmask(SIG_SETMASK, context, NULL);
	return 0;
}

/* ssh shares the terminal, so that it can prompt for passwords. */
static pid_t spawn_ssh(const char *host, const int stdio[3], const sigset_t *mask)
{
	struct process_options options = { .prepare = prepare_ssh, .context = mask };
	const char *ssh = chosen_cluster()->ssh;
	char *text = NULL;

	if (ssh && asprintf(&text, "exec %s \"$@\"", ssh) < 0)
		return -ENOMEM;
	const char *argv[] = { "/bin/sh", "-c", text, "ssh", "-T", "--", host, REMOTE_FRAME_COMMAND,
			       NULL };
	pid_t pid = process_start(text ? argv : argv + 3, stdio, options);

	free(text);
	return pid;
}

static int start_ssh(struct remote *r)
{
	int in[2], out[2], errors[2];
	sigset_t set, old;

	sigemptyset(&set);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGQUIT);
	sigprocmask(SIG_BLOCK, &set, &old);
	signal(SIGPIPE, SIG_IGN);
	r->signals = signalfd(-1, &set, SFD_CLOEXEC);
	if (r->signals < 0 || pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0 ||
	    pipe2(errors, O_CLOEXEC) < 0 || fcntl(errors[0], F_SETFL, O_NONBLOCK) < 0)
		return -errno;
	r->ssh = spawn_ssh(r->host, (int[]) { in[0], out[1], errors[1] }, &old);
	if (r->ssh < 0)
		return r->ssh;
	close(in[0]);
	close(out[1]);
	close(errors[1]);
	r->errors = errors[0];
	r->to = in[1];
	r->reader.fd = out[0];
	return 0;
}

/* Shows what ssh has printed so far. A shared connection may keep the pipe open after ssh ends. */
static void relay_errors(struct remote *r)
{
	const size_t half = sizeof(r->messages) / 2;

	while (r->errors >= 0) {
		size_t kept = strlen(r->messages);

		if (kept > half) {
			memmove(r->messages, r->messages + kept - half, half + 1);
			kept = half;
		}
		ssize_t bytes = read(r->errors, r->messages + kept, half - 1);

		if (bytes < 0)
			return;
		r->messages[kept + (size_t)bytes] = '\0';
		(void)remote_frame_write(STDERR_FILENO, r->messages + kept, (size_t)bytes);
		if (bytes == 0) {
			close(r->errors);
			r->errors = -1;
		}
	}
}

/* die_by: as the command itself would have: whoever called us sees the same end. */
_Noreturn static void die_by(int number)
{
	sigset_t set;

	signal(number, SIG_DFL);
	sigemptyset(&set);
	sigaddset(&set, number);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
	raise(number);
	_exit(128 + number);
}

/* leave: without the far side. */
_Noreturn static void leave(const struct remote *r, int number)
{
	kill(r->ssh, SIGTERM);
	for (struct waiter waiter = waiter_start(TERM_MS, NAP_MS);
	     waitpid(r->ssh, NULL, WNOHANG) == 0;) {
		if (!waiter_pause(&waiter)) {
			kill(r->ssh, SIGKILL);
			(void)process_wait(r->ssh);
		}
	}
	die_by(number);
}

static int fail_start(const struct remote *r, int status)
{
	const char *ssh = chosen_cluster()->ssh;
	int code = WIFEXITED(status) ? WEXITSTATUS(status) : 255;

	if (code == 255)
		return access_error_fail_ssh(r->host, r->messages);
	if (code == 127 || code == 126)
		return output_fail(
			CTL_EXIT_UNREACHABLE, "CAIRN-0903",
			"install ssh on this machine, and make sure that cairnctl is in the PATH "
			"of SSH sessions on the remote machine; cluster create and node add "
			"can install it with --install",
			"cannot run '%s', or cairnctl is not installed on '%s'; nothing was done",
			ssh ? ssh : "ssh", r->host);
	return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0903",
			   "upgrade Cairn on that machine; if the SSH key has a forced command, it "
			   "must be 'cairnctl remote'",
			   "'%s' is not running a compatible cairnctl; nothing was done", r->host);
}

static int read_signal(const struct remote *r)
{
	struct signalfd_siginfo info;

	return read(r->signals, &info, sizeof(info)) == sizeof(info) ? (int)info.ssi_signo : 0;
}

/* Waits until the descriptor is readable. A signal ends the process. */
static void await_readable(struct remote *r, int fd)
{
	for (bool ready = false; !ready;) {
		struct pollfd fds[] = { { .fd = fd, .events = POLLIN },
					{ .fd = r->signals, .events = POLLIN },
					{ .fd = r->errors, .events = POLLIN } };

		ready = poll(fds, ARRAY_LEN(fds), -1) > 0 && fds[0].revents;
		if (fds[2].revents)
			relay_errors(r);
		if (fds[1].revents)
			leave(r, read_signal(r));
	}
}

/* Returns the wait status. The user can interrupt this, because the connection may have died. */
static int wait_for_ssh(struct remote *r)
{
	int pidfd = (int)syscall(SYS_pidfd_open, r->ssh, 0u), status = 0;

	if (pidfd >= 0) {
		await_readable(r, pidfd);
		close(pidfd);
	}
	waitpid(r->ssh, &status, 0);
	relay_errors(r);
	return status;
}

/* The far side has read no command yet, and would complain if its input just ended. */
static int fail_outdated(struct remote *r, const char *version)
{
	kill(r->ssh, SIGTERM);
	return access_error_fail_outdated(r->host,
					  pool_text(ACCESS_ERROR_OUTDATED " (%s)", version));
}

/* greet: waits until the far side speaks, for as long as ssh asks for passwords. */
static int greet(struct remote *r)
{
	static const char greeting[] = REMOTE_FRAME_GREETING;
	char line[sizeof(greeting) + VERSION_BYTES] = "", c;
	const char *version = line + strlen(greeting);
	size_t n = 0;

	for (uint32_t total = 0; total < BANNER_BYTES; total++) {
		await_readable(r, r->reader.fd);
		if (read(r->reader.fd, &c, 1) != 1) {
			close(r->to);
			return fail_start(r, wait_for_ssh(r));
		}
		line[n] = '\0';
		if (c == '\n' && strncmp(line, greeting, strlen(greeting)) == 0)
			return floor_exceeds(version) ? fail_outdated(r, version) : CTL_EXIT_OK;
		if (c == '\n')
			n = 0;
		else if (n < sizeof(line) - 1)
			line[n++] = c;
	}
	kill(r->ssh, SIGTERM);
	(void)wait_for_ssh(r);
	return fail_start(r, W_EXITCODE(1, 0));
}

/* ---- to the far side ------------------------------------------------------------------------- */

static void push(struct remote *r, uint8_t kind, uint8_t channel, const void *data, size_t bytes)
{
	must(bytes <= REMOTE_FRAME_DATA_MAX &&
	     r->queued + REMOTE_FRAME_HEAD + bytes <= QUEUE_BYTES);
	remote_frame_head(r->queue + r->queued, kind, channel, (uint32_t)bytes);
	if (bytes)
		memcpy(r->queue + r->queued + REMOTE_FRAME_HEAD, data, bytes);
	r->queued += REMOTE_FRAME_HEAD + bytes;
}

static void push_numbers(struct remote *r, uint8_t kind, uint8_t channel, uint32_t first,
			 uint32_t second)
{
	uint8_t data[REMOTE_FRAME_ANSWER];

	store_u32(data, first);
	store_u32(data + 4, second);
	push(r, kind, channel, data, sizeof(data));
}

static void flush_queue(struct remote *r)
{
	ssize_t n = write(r->to, r->queue, r->queued);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	/* Who does not listen any more will be seen to have ended. */
	n = n < 0 ? (ssize_t)r->queued : n;
	r->queued -= (size_t)n;
	memmove(r->queue, r->queue + n, r->queued);
}

/* flush_all: before the command begins there: a signal ends it here. */
static void flush_all(struct remote *r)
{
	struct pollfd fds[] = { { .fd = r->to, .events = POLLOUT },
				{ .fd = r->signals, .events = POLLIN } };

	while (r->queued) {
		if (poll(fds, ARRAY_LEN(fds), -1) > 0 && fds[1].revents)
			leave(r, read_signal(r));
		flush_queue(r);
	}
}

static void read_input(struct remote *r)
{
	static uint8_t data[REMOTE_FRAME_DATA_MAX];
	ssize_t n = read(r->input, data, min_u64(sizeof(data), r->credit));

	if (n < 0 && (errno == EINTR || errno == EAGAIN))
		return;
	if (n < 0)
		push_numbers(r, FRAME_FAILED, CHANNEL_INPUT, (uint32_t)errno, 0);
	else
		push(r, FRAME_DATA, CHANNEL_INPUT, data, (size_t)n);
	if (n <= 0)
		r->input = -1;
	else
		r->credit -= (uint32_t)n;
}

/* ---- files ----------------------------------------------------------------------------------- */

/*
 * look: the whole file of records, as the command would, if it lay there; from there only its
 * beginning is to be seen. CTL_EXIT_OK, or the exit code of its error.
 */
static int look(struct remote *r, const char *path, uint32_t *ret_known)
{
	static struct kv_source s;
	bool keys = args_option(r->call, "keys") != NULL;
	const char *option = keys ? "keys-format" : "format";
	const char *shown = keys ? "--keys-format" : "--format";
	int rc;

	if (r->input != STDIN_FILENO)
		close(r->input);
	r->input = -1;
	rc = kv_open_source(path, shown, args_option(r->call, option), keys, &s);

	if (rc)
		return rc;
	r->input = s.reader.fd;
	*ret_known = CTL_INPUT_LOOKED | (s.format.crlf ? CTL_INPUT_CRLF : 0) |
		     (s.own_columns ? CTL_INPUT_COLUMNS : 0);
	if (lseek(r->input, s.reader.start, SEEK_SET) < 0)
		*ret_known = 0;
	kv_source_close(&s);
	return CTL_EXIT_OK;
}

/* Supply the credentials of an import from Redis as the remote command's input. */
static int open_login(struct remote *r)
{
	r->input = memfd_create(REDIS_URL_LOGIN_INPUT, MFD_CLOEXEC);
	bool ok =
		r->input >= 0 && pwrite(r->input, &r->source.login, sizeof(r->source.login), 0) > 0;

	r->credit = REMOTE_FRAME_WINDOW;
	push_numbers(r, FRAME_OPENED, CHANNEL_INPUT, ok ? 0 : (uint32_t)errno, 0);
	return CTL_EXIT_OK;
}

/* open_input: what the command line names, and nothing else. */
static int open_input(struct remote *r, const char *path)
{
	const char *named = remote_scope_file(r->call, CTL_NAMES_INPUT);
	uint32_t known = 0;
	struct stat st;
	int rc = CTL_EXIT_OK;

	if (remote_scope_has_url(r->call) && strcmp(path, REDIS_URL_LOGIN_INPUT) == 0)
		return open_login(r);
	if (remote_scope_has_url(r->call))
		return output_fail(
			CTL_EXIT_UNREACHABLE, "CAIRN-0903", "upgrade Cairn on that machine",
			"cairnctl on '%s' cannot import from Redis; nothing was done", r->host);
	if (strcmp(path, "-") != 0 && (!named || strcmp(path, named) != 0)) {
		push_numbers(r, FRAME_OPENED, CHANNEL_INPUT, EACCES, 0);
		return CTL_EXIT_OK;
	}
	bool restores = args_has_trait(r->call, CTL_RESTORES);

	if (restores && selection_is_partial(r->call)) /* spares the node the whole backup */
		rc = selection_extract(r->call, &(struct restore_selection) { 0 }, &r->input);
	else if (restores && backup_source_is_encrypted(path))
		rc = backup_argument_decrypt(path, &r->input);
	else
		r->input = user_open(path, &known);
	if (rc)
		return rc;
	if (r->input < 0) {
		push_numbers(r, FRAME_OPENED, CHANNEL_INPUT, (uint32_t)errno, 0);
		return CTL_EXIT_OK;
	}
	r->credit = REMOTE_FRAME_WINDOW;
	if (named && args_has_trait(r->call, CTL_READS_RECORDS) && fstat(r->input, &st) == 0 &&
	    S_ISREG(st.st_mode))
		rc = look(r, path, &known);
	push_numbers(r, FRAME_OPENED, CHANNEL_INPUT, 0, known);
	return rc;
}

static void open_file(struct remote *r, const char *path)
{
	const char *named = remote_scope_file(r->call, CTL_NAMES_FILE);

	errno = EACCES;
	if (named && strcmp(path, named) == 0)
		r->file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
	push_numbers(r, FRAME_OPENED, CHANNEL_FILE, r->file < 0 ? (uint32_t)errno : 0, 0);
}

/* ---- from the far side ----------------------------------------------------------------------- */

static int print(const struct remote_frame *f)
{
	int fd = f->channel == CHANNEL_ERROR ? STDERR_FILENO : STDOUT_FILENO;

	if (remote_frame_write(fd, f->data, f->bytes) || fd == STDERR_FILENO)
		return CTL_EXIT_OK;
	if (errno == EPIPE)
		die_by(SIGPIPE);
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0709",
			   "redirect standard output to a writable location with enough free space",
			   "standard output: %s", strerror(errno));
}

static int write_file(struct remote *r, const struct remote_frame *f)
{
	if (!r->broken && !remote_frame_write(r->file, f->data, f->bytes)) {
		r->broken = true;
		push_numbers(r, FRAME_FAILED, CHANNEL_FILE, (uint32_t)errno, 0);
	}
	return CTL_EXIT_OK;
}

static int open_path(struct remote *r, const struct remote_frame *f)
{
	char path[REMOTE_FRAME_DATA_MAX + 1];

	memcpy(path, f->data, f->bytes);
	path[f->bytes] = '\0';
	if (f->channel == CHANNEL_INPUT && r->input < 0)
		return open_input(r, path);
	if (f->channel == CHANNEL_FILE && r->file < 0)
		open_file(r, path);
	return CTL_EXIT_OK;
}

static int take(struct remote *r, const struct remote_frame *f)
{
	if (f->kind == FRAME_DATA)
		return f->channel == CHANNEL_FILE ? write_file(r, f) : print(f);
	if (f->kind == FRAME_OPEN)
		return open_path(r, f);
	if (f->kind == FRAME_MORE)
		r->credit += remote_frame_number(f, 0);
	if (f->kind == FRAME_CLOSE)
		push_numbers(r, FRAME_OPENED, CHANNEL_FILE,
			     close(r->file) < 0 ? (uint32_t)errno : 0, 0);
	if (f->kind == FRAME_EXIT) {
		r->ended = true;
		r->code = (int)remote_frame_number(f, 0);
		if (remote_frame_number(f, 1))
			die_by((int)remote_frame_number(f, 1));
	}
	return CTL_EXIT_OK;
}

static int fail_lost(const struct remote *r, const char *how)
{
	bool changes = r->call->command->effect == CTL_CHANGES;

	return output_fail(
		changes ? CTL_EXIT_UNKNOWN : CTL_EXIT_UNREACHABLE, "CAIRN-0907",
		changes ? "check the result with cairnctl events or cairnctl kv get before retrying"
			: "try again",
		"the connection to '%s' %s%s", r->host, how,
		changes ? "; the command may or may not have been applied" : "");
}

/* give_up: nobody there answers, and the user has had enough. */
_Noreturn static void give_up(const struct remote *r)
{
	fail_lost(r, "is not responding");
	leave(r, r->last);
}

/* hear_signal: it is for the command, there, unless nothing has come since the one before. */
static void hear_signal(struct remote *r)
{
	int number = read_signal(r);

	if (r->last == 0)
		r->left_ms = SILENT_MS;
	else if (r->left_ms <= SILENT_MS - AGAIN_MS)
		give_up(r);
	r->signal = r->last = number;
}

/* wait_for: poll, and how long the far side has been silent after a signal. */
static bool wait_for(struct remote *r, struct pollfd *fds, nfds_t count)
{
	int ready = poll(fds, count, r->last ? NAP_MS : -1);

	if (r->last && ready == 0)
		r->left_ms -= NAP_MS;
	if (r->last && r->left_ms <= 0)
		give_up(r);
	return ready > 0;
}

/* carry: until the command has ended there. */
static int carry(struct remote *r)
{
	struct remote_frame frame;
	bool fill = false;
	int rc = 0;

	while (!r->ended) {
		while (!r->ended && (rc = remote_frame_next(&r->reader, fill, &frame)) > 0) {
			fill = false;
			r->last = 0;
			rc = take(r, &frame);
			if (rc)
				return rc;
		}
		if (rc < 0)
			return fail_lost(r, "closed before the command finished");
		/* Before the input's end: what a signal cut short is not whole. */
		if (r->signal && r->queued < QUEUE_SIGNAL) {
			push_numbers(r, FRAME_SIGNAL, 0, (uint32_t)r->signal, 0);
			r->signal = 0;
		}
		struct pollfd fds[] = {
			{ .fd = r->reader.fd, .events = POLLIN },
			{ .fd = r->signals, .events = POLLIN },
			{ .fd = r->queued ? r->to : -1, .events = POLLOUT },
			{ .fd = !r->queued && r->credit ? r->input : -1, .events = POLLIN },
			{ .fd = r->errors, .events = POLLIN },
		};
		if (r->ended || !wait_for(r, fds, ARRAY_LEN(fds)))
			continue;
		fill = fds[0].revents != 0;
		if (fds[4].revents)
			relay_errors(r);
		if (fds[2].revents)
			flush_queue(r);
		if (fds[1].revents)
			hear_signal(r);
		else if (fds[3].revents)
			read_input(r);
	}
	return r->code;
}

/* ---- the command line ------------------------------------------------------------------------ */

struct words {
	char text[REMOTE_FRAME_WORDS_MAX];
	size_t bytes;
};

static bool add_word(struct words *w, const char *a, const char *b, const char *c)
{
	size_t room = sizeof(w->text) - w->bytes;
	int n = snprintf(w->text + w->bytes, room, "%s%s%s", a, b, c);

	if (n < 0 || (size_t)n >= room)
		return false;
	w->bytes += (size_t)n + 1;
	return true;
}

/* Rebuilds the command line without --host, --context and the credentials in a URL. */
static bool spell(const struct remote *r, struct words *w)
{
	const struct ctl_call *call = r->call;
	bool fits = add_word(w, call->command->path, "", "");
	char *space = memchr(w->text, ' ', w->bytes);

	if (space)
		*space = '\0';
	for (unsigned i = 0; i < call->option_count; i++) {
		const struct ctl_option *o = call->option[i];

		if (strcmp(o->name, "host") != 0 && strcmp(o->name, "context") != 0 &&
		    strcmp(o->name, "until") != 0)
			fits &= add_word(w, "--", o->name, "") &&
				(!o->value || add_word(w, call->value[i], "", ""));
	}
	fits &= add_word(w, "--", "", "");
	if (remote_scope_has_url(call))
		return fits && add_word(w, r->source.shown, "", "");
	for (unsigned i = 0; i < call->argument_count; i++)
		fits &= add_word(w, call->argument[i], "", "");
	return fits;
}

static uint32_t columns(void)
{
	const char *text = getenv("COLUMNS");
	struct winsize size = { 0 };
	uint64_t number = COLUMNS;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col)
		return size.ws_col;
	if (text)
		args_u64(text, &number);
	return (uint32_t)number;
}

static void send_command(struct remote *r, const struct words *w)
{
	uint8_t start[3 * sizeof(uint32_t)];
	uint32_t terminals = 0;

	must(fcntl(r->to, F_SETFL, O_NONBLOCK) == 0);
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		terminals |= (uint32_t)user_is_terminal(fd) << fd;
	for (size_t at = 0; at < w->bytes;) {
		size_t part = min_u64(w->bytes - at, REMOTE_FRAME_DATA_MAX);

		push(r, FRAME_WORDS, 0, w->text + at, part);
		at += part;
		flush_all(r);
	}
	store_u32(start, terminals);
	store_u32(start + 4, columns());
	store_u32(start + 8, RELEASE_CURRENT);
	push(r, FRAME_START, 0, start, sizeof(start));
}

int remote_run(const struct ctl_call *call, const char *host)
{
	static struct remote r = { .input = -1, .file = -1 };
	static struct words words;
	int rc = remote_scope_check(call, CTL_ROLE_NONE);

	r.call = call;
	r.host = host;
	if (!rc && remote_scope_has_url(call))
		rc = redis_url_parse(call->argument[0], &r.source);
	if (rc)
		return rc;
	if (!*host || *host == '-')
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0901", "use [USER@]NAME, as for ssh",
				   "'%s' is not a valid host name", host);
	if (!spell(&r, &words))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0901", "shorten the command line",
				   "the command line for '%s' exceeds %u bytes", host,
				   REMOTE_FRAME_WORDS_MAX);
	rc = start_ssh(&r);
	if (rc == -ENOENT || rc == -EACCES)
		return fail_start(&r, W_EXITCODE(127, 0));
	if (rc)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0903", NULL, "ssh: %s", strerror(-rc));
	rc = greet(&r);
	if (rc)
		return rc;
	send_command(&r, &words);
	rc = carry(&r);
	close(r.to);
	close(r.reader.fd);
	(void)wait_for_ssh(&r);
	return rc;
}
