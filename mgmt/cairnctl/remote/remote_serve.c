/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One thread runs the command, a second one listens to the user: to input, which it hands on
 * through a socket, to signals, and to the connection's end. A command that reads its input ends
 * like one whose disk fails when the connection breaks: half an input is never taken for a whole.
 */
#include "mgmt/cairnctl/remote/remote_serve.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mgmt/cairnctl/remote/audit.h"
#include "mgmt/cairnctl/remote/remote_frame.h"
#include "mgmt/cairnctl/remote/remote_scope.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/process.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/version.h"
#include "replication/core/base.h"
#include "replication/core/release.h"

#define WORDS_MAX 128u
#define SUDO_MS	  5000u
#define GRACE_MS  5000 /* for a command whose user has gone */

static const int user_signals[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };

static struct {
	struct remote_frame_reader reader;
	int out; /* to the user; under lock */
	pthread_mutex_t lock;

	char words[REMOTE_FRAME_WORDS_MAX + 1];
	size_t words_bytes;
	uint32_t release; /* of the user's cairnctl; 0.7.0 sends none */

	/* Input on its way to the command; the listener's. */
	int feed; /* -1: it has ended, or nobody reads it */
	uint8_t ring[REMOTE_FRAME_WINDOW];
	uint64_t head, tail;
	uint32_t taken; /* bytes, not told yet */
	bool complete;

	/* The answer to OPEN and CLOSE. */
	pthread_cond_t answered;
	bool answer_there;
	uint32_t answer[2];

	_Atomic int input_errno, file_errno;
	struct user_far user;
} far = { .lock = PTHREAD_MUTEX_INITIALIZER, .answered = PTHREAD_COND_INITIALIZER };

/* ---- to the user ----------------------------------------------------------------------------- */

static bool send_locked(uint8_t kind, uint8_t channel, const void *data, size_t bytes)
{
	uint8_t head[REMOTE_FRAME_HEAD];

	remote_frame_head(head, kind, channel, (uint32_t)bytes);
	return remote_frame_write(far.out, head, sizeof(head)) &&
	       remote_frame_write(far.out, data, bytes);
}

static bool send_frame(uint8_t kind, uint8_t channel, const void *data, size_t bytes)
{
	pthread_mutex_lock(&far.lock);
	bool sent = send_locked(kind, channel, data, bytes);
	pthread_mutex_unlock(&far.lock);
	return sent;
}

static void send_exit(uint32_t code, uint32_t signal)
{
	uint8_t data[REMOTE_FRAME_ANSWER];

	store_u32(data, code);
	store_u32(data + 4, signal);
	send_frame(FRAME_EXIT, 0, data, sizeof(data));
}

/* What stdio writes: cookie is the channel's number. */
static ssize_t write_channel(void *cookie, const char *data, size_t bytes)
{
	uint8_t channel = (uint8_t)(uintptr_t)cookie;

	if (channel == CHANNEL_FILE && far.file_errno) {
		errno = far.file_errno;
		return 0;
	}
	for (size_t at = 0; at < bytes;) {
		size_t part = min_u64(bytes - at, REMOTE_FRAME_DATA_MAX);

		if (!send_frame(FRAME_DATA, channel, data + at, part))
			return 0;
		at += part;
	}
	return (ssize_t)bytes;
}

/* ask: sends it, and waits for the listener to hear the answer; 0 or a negative errno. */
static int ask(uint8_t kind, uint8_t channel, const char *path, uint32_t *ret_known)
{
	int rc = -EPIPE;

	pthread_mutex_lock(&far.lock);
	far.answer_there = false;
	if (send_locked(kind, channel, path, strlen(path))) {
		while (!far.answer_there)
			pthread_cond_wait(&far.answered, &far.lock);
		rc = -(int)far.answer[0];
		*ret_known = far.answer[1];
	}
	pthread_mutex_unlock(&far.lock);
	return rc;
}

static int close_file(void *cookie)
{
	uint32_t unused;
	int rc = ask(FRAME_CLOSE, (uint8_t)(uintptr_t)cookie, "", &unused);

	errno = -rc;
	return rc ? -1 : 0;
}

static int far_open(const char *path, uint32_t *ret_known)
{
	int rc = ask(FRAME_OPEN, CHANNEL_INPUT, path, ret_known);

	return rc ? rc : STDIN_FILENO;
}

static int far_append(const char *path, FILE **ret_file)
{
	cookie_io_functions_t io = { .write = write_channel, .close = close_file };
	uint32_t unused;
	int rc = ask(FRAME_OPEN, CHANNEL_FILE, path, &unused);

	if (!rc)
		*ret_file = fopencookie((void *)(uintptr_t)CHANNEL_FILE, "w", io);
	return rc;
}

static int far_reason(void)
{
	return far.input_errno;
}

/* ---- from the user --------------------------------------------------------------------------- */

/* The byte that feed has not read turns its end into an error for the command. */
static void end_feed(bool whole)
{
	char byte;

	if (far.feed < 0)
		return;
	if (whole)
		(void)!read(far.feed, &byte, 1);
	close(far.feed);
	far.feed = -1;
}

static void feed(void)
{
	while (far.feed >= 0 && far.tail < far.head) {
		size_t at = far.tail % REMOTE_FRAME_WINDOW;
		size_t bytes = min_u64(far.head - far.tail, REMOTE_FRAME_WINDOW - at);
		ssize_t n = send(far.feed, far.ring + at, bytes, MSG_NOSIGNAL | MSG_DONTWAIT);

		if (n < 0 && errno == EAGAIN)
			break;
		if (n < 0)
			end_feed(false);
		else
			far.tail += (uint64_t)n;
		far.taken += n < 0 ? 0 : (uint32_t)n;
	}
	if (far.complete && far.tail == far.head)
		end_feed(true);
	if (far.taken >= REMOTE_FRAME_WINDOW / 4) {
		uint8_t data[4];

		store_u32(data, far.taken);
		far.taken = 0;
		send_frame(FRAME_MORE, CHANNEL_INPUT, data, sizeof(data));
	}
}

static bool take_input(const struct remote_frame *f)
{
	if (f->bytes > REMOTE_FRAME_WINDOW - (far.head - far.tail))
		return false;
	for (uint32_t i = 0; i < f->bytes; i++)
		far.ring[far.head++ % REMOTE_FRAME_WINDOW] = f->data[i];
	far.complete = f->bytes == 0;
	feed();
	return true;
}

static bool is_caught(int signal)
{
	struct sigaction action;

	return sigaction(signal, NULL, &action) == 0 && action.sa_handler != SIG_DFL;
}

/* As on the user's own machine: a signal that the command does not catch ends it. */
static void take_signal(int signal)
{
	bool known = false;

	for (size_t i = 0; i < ARRAY_LEN(user_signals); i++)
		known |= signal == user_signals[i];
	if (!known)
		return;
	if (!is_caught(signal)) {
		send_exit(0, (uint32_t)signal);
		_exit(128 + signal);
	}
	kill(getpid(), signal);
}

static void take_answer(const struct remote_frame *f)
{
	pthread_mutex_lock(&far.lock);
	far.answer[0] = remote_frame_number(f, 0);
	far.answer[1] = remote_frame_number(f, 1);
	far.answer_there = true;
	pthread_cond_signal(&far.answered);
	pthread_mutex_unlock(&far.lock);
}

static bool take(const struct remote_frame *f)
{
	if (f->kind == FRAME_DATA)
		return take_input(f);
	if (f->kind == FRAME_OPENED)
		take_answer(f);
	if (f->kind == FRAME_SIGNAL)
		take_signal((int)remote_frame_number(f, 0));
	if (f->kind == FRAME_FAILED && f->channel == CHANNEL_FILE)
		far.file_errno = (int)remote_frame_number(f, 0);
	if (f->kind == FRAME_FAILED && f->channel == CHANNEL_INPUT) {
		far.input_errno = (int)remote_frame_number(f, 0);
		end_feed(false);
	}
	return true;
}

/* Nobody is there any more: what is under way may end, nothing else is begun. */
static void leave(void)
{
	end_feed(false);
	if (is_caught(SIGTERM) && kill(getpid(), SIGTERM) == 0)
		poll(NULL, 0, GRACE_MS);
	_exit(CTL_EXIT_FAILED);
}

static void *listen_to_user(void *unused)
{
	struct remote_frame frame;
	bool fill = false;
	int rc;

	(void)unused;
	for (;;) {
		while ((rc = remote_frame_next(&far.reader, fill, &frame)) > 0) {
			fill = false;
			if (!take(&frame))
				leave();
		}
		if (rc < 0)
			leave();
		struct pollfd fds[] = {
			{ .fd = far.reader.fd, .events = POLLIN },
			{ .fd = far.tail < far.head ? far.feed : -1, .events = POLLOUT },
		};
		poll(fds, ARRAY_LEN(fds), -1);
		fill = fds[0].revents != 0;
		if (fds[1].revents)
			feed();
	}
	return NULL;
}

/* ---- the command ----------------------------------------------------------------------------- */

/* move: the descriptors that ssh has given us, out of the way of the command's own. */
static bool move(void)
{
	int feed[2], null = open("/dev/null", O_RDWR | O_CLOEXEC);

	far.reader.fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3);
	far.out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
	if (null < 0 || far.reader.fd < 0 || far.out < 0 ||
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, feed) < 0)
		return false;
	far.feed = feed[1];
	return write(feed[0], "", 1) == 1 && dup2(feed[0], STDIN_FILENO) >= 0 &&
	       dup2(null, STDOUT_FILENO) >= 0 && close(feed[0]) == 0;
}

/* hear_command: the words of the command line, and who the user is. */
static bool hear_command(void)
{
	struct remote_frame frame;
	int rc;

	while ((rc = remote_frame_next(&far.reader, true, &frame)) >= 0) {
		if (rc == 0)
			continue;
		if (frame.kind == FRAME_START) {
			far.user = (struct user_far) { far_open, far_append, far_reason,
						       remote_frame_number(&frame, 0),
						       remote_frame_number(&frame, 1) };
			far.release = remote_frame_number(&frame, 2);
			return true;
		}
		if (frame.kind != FRAME_WORDS ||
		    frame.bytes > REMOTE_FRAME_WORDS_MAX - far.words_bytes)
			return false;
		memcpy(far.words + far.words_bytes, frame.data, frame.bytes);
		far.words_bytes += frame.bytes;
	}
	return false;
}

static int split(char *argv[WORDS_MAX + 1])
{
	int argc = 1;

	argv[0] = (char *)"cairnctl";
	for (size_t at = 0; at < far.words_bytes && argc < (int)WORDS_MAX; argc++) {
		argv[argc] = far.words + at;
		at += strlen(far.words + at) + 1;
	}
	argv[argc] = NULL;
	return argc;
}

static void use_far_streams(void)
{
	cookie_io_functions_t io = { .write = write_channel };
	bool terminal = far.user.terminals >> STDOUT_FILENO & 1;

	stdout = fopencookie((void *)(uintptr_t)CHANNEL_OUTPUT, "w", io);
	stderr = fopencookie((void *)(uintptr_t)CHANNEL_ERROR, "w", io);
	must(stdout != NULL && stderr != NULL);
	setvbuf(stdout, NULL, terminal ? _IOLBF : _IOFBF, REMOTE_FRAME_DATA_MAX);
	setvbuf(stderr, NULL, _IONBF, 0);
	user_is_far(&far.user);
}

static void start_listener(void)
{
	sigset_t all, old;
	pthread_t thread;

	/* Signals are the command's. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	must(pthread_create(&thread, NULL, listen_to_user, NULL) == 0);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
}

/* run: role NONE: name may be NULL. */
static int run(const struct ctl_call *call, enum ctl_role role, const char *name,
	       int (*prepare)(const struct ctl_call *inner))
{
	char *argv[WORDS_MAX + 1];
	struct ctl_call inner;
	int argc = split(argv);

	if (far.release != RELEASE_UNKNOWN && far.release < RELEASE_0_7_0)
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_BELOW_FLOOR,
				   "upgrade cairnctl on your own machine",
				   "your cairnctl is older than " FLOOR_VERSION
				   "; nothing was done");
	int rc = args_parse(call->table, argc, argv, &inner);

	if (rc)
		return rc;
	if (!inner.command || inner.help)
		return args_help(call->table, NULL, stdout);
	if (args_option(&inner, "host"))
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0905",
				   "connect to the target machine directly",
				   "a remote command cannot use --host");
	inner.by = name;
	inner.read_only = role == CTL_ROLE_VIEWER;
	rc = remote_scope_check(&inner, role);
	if (!rc)
		rc = prepare(&inner);
	if (!rc && role == CTL_ROLE_OPERATOR && inner.command->effect == CTL_CHANGES)
		rc = audit_record(&inner, name);
	return rc ? rc : inner.command->run(&inner);
}

static int read_role(const struct ctl_call *call, enum ctl_role *ret_role)
{
	const char *role = args_option(call, "role"), *name = args_option(call, "name");

	*ret_role = CTL_ROLE_NONE;
	if (!role && !name)
		return CTL_EXIT_OK;
	if (role && strcmp(role, "viewer") == 0)
		*ret_role = CTL_ROLE_VIEWER;
	else if (role && strcmp(role, "operator") == 0)
		*ret_role = CTL_ROLE_OPERATOR;
	else
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", "use viewer or operator",
				   "--role '%s' is not a valid role", role ? role : "");
	if (!name || !audit_name_ok(name))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706",
				   "use up to 31 letters, digits, '-', '.', '_', '@' or '+'",
				   "--name '%s' is not a valid SSH key name", name ? name : "");
	return CTL_EXIT_OK;
}

/* is_called: by `cairnctl --host`: a key that is not to open a shell is used for nothing else. */
static bool is_called(enum ctl_role role)
{
	const char *asked = getenv("SSH_ORIGINAL_COMMAND");

	if (isatty(STDIN_FILENO))
		return false;
	return role == CTL_ROLE_NONE || (asked && strcmp(asked, REMOTE_FRAME_COMMAND) == 0);
}

/* Continues as root if the user cannot use the node otherwise, and sudo needs no password. */
static void try_sudo(void)
{
	char self[512];
	const char *argv[] = {
		"sudo", "-n", "--preserve-env=SSH_CONNECTION", self, "version", NULL
	};

	/* sudo would drop a variable that names another cluster. */
	if (chosen_cluster()->endpoints || chosen_cluster()->socket || chosen_cluster()->lab)
		return;
	if (geteuid() == 0 || !access_error_is_denied(NULL) ||
	    process_sibling("cairnctl", self) < 0)
		return;
	int code = pool_run(&(struct process) { .timeout_ms = SUDO_MS }, argv);

	argv[4] = "remote";
	if (code == 0)
		execvp(argv[0], (char *const *)argv);
}

int remote_serve(const struct ctl_call *call, int (*prepare)(const struct ctl_call *inner))
{
	enum ctl_role role;
	int rc = read_role(call, &role);

	if (rc)
		return rc;
	if (!is_called(role))
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0906",
				   "on your own machine, run: cairnctl --host [USER@]NAME COMMAND",
				   "this login runs only cairnctl and provides no shell");
	if (role == CTL_ROLE_NONE)
		try_sudo();
	/* Whatever has started us may ignore them; the user here did not say so. */
	for (size_t i = 0; i < ARRAY_LEN(user_signals); i++)
		signal(user_signals[i], SIG_DFL);
	signal(SIGPIPE, SIG_IGN);
	printf(REMOTE_FRAME_GREETING "%s\n", version_text);
	if (fflush(stdout) != 0 || !move() || !hear_command())
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0906",
				   "on your own machine, run: cairnctl --host [USER@]NAME COMMAND",
				   "the input is not a request from 'cairnctl --host'");
	start_listener();
	use_far_streams();
	rc = run(call, role, args_option(call, "name"), prepare);
	fflush(stdout);
	send_exit((uint32_t)rc, 0);
	_exit(rc);
}
