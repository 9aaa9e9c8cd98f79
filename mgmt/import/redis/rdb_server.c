/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/rdb_server.h"

#include <errno.h>
#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cli/output.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/formats/foreign_formats.h"
#include "mgmt/import/redis/rdb_translate.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/file.h"
#include "mgmt/os/process.h"
#include "mgmt/os/waiter.h"
#include "replication/core/base.h"

#define SOCKET_NAME    "redis.sock"
#define DATA_NAME      "dump.rdb"
#define LOG_NAME       "log" /* the start of the names that belong to an append-only file */
#define MANIFEST_NAME  LOG_NAME ".manifest"
#define FOREIGN_END    "REDIS0080" /* Valkey leaves the format versions below this to Redis */
#define EXIT_NOT_FOUND 127
#define LOG_BYTES      16384u
#define START_MS       60000u /* until the server listens; loading has no time limit */

enum load { LOAD_MISSING, LOAD_TOO_OLD, LOAD_FAILED, LOAD_DONE };

static const char *temporary_root(void)
{
	return process_variable("TMPDIR", "/var/tmp");
}

int rdb_server_temporary_file(void)
{
	int fd = file_create_temporary(temporary_root(), "cairn-import");

	return fd < 0 ? -1 : fd;
}

int rdb_server_fail_temporary(void)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_RDB_UNUSABLE,
			   "set TMPDIR to a writable directory with enough free space",
			   "cannot create temporary files in '%s': %s", temporary_root(),
			   strerror(errno));
}

/* ---- the directory ---- */

_Noreturn static void become_cleaner(const char *path, int directory, int lifeline)
{
	sigset_t all;
	char byte;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	setsid();
	dup2(lifeline, STDIN_FILENO);
	dup2(directory, STDOUT_FILENO);
	closefrom(STDERR_FILENO);
	(void)!read(STDIN_FILENO, &byte, 1);
	unlinkat(STDOUT_FILENO, SOCKET_NAME, 0);
	unlinkat(STDOUT_FILENO, DATA_NAME, 0);
	unlinkat(STDOUT_FILENO, MANIFEST_NAME, 0);
	unlinkat(STDOUT_FILENO, "temp-" MANIFEST_NAME, 0);
	unlinkat(STDOUT_FILENO, LOG_NAME ".1.incr.aof", 0);
	_exit(rmdir(path) != 0);
}

/* With it, the server can also load the data as an append-only file. */
static bool write_manifest(int directory)
{
	int fd = openat(directory, MANIFEST_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	bool is_written = fd >= 0 && dprintf(fd, "file " DATA_NAME " seq 1 type b\n") > 0;

	if (fd >= 0)
		close(fd);
	return is_written;
}

static int make_directory(struct rdb_server *s)
{
	char path[PATH_MAX];
	int ends[2] = { -1, -1 }, rc = CTL_EXIT_OK;

	snprintf(path, sizeof(path), "%s/cairn-import-XXXXXX", temporary_root());
	if (!mkdtemp(path))
		return rdb_server_fail_temporary();
	s->directory = open(path, O_DIRECTORY | O_CLOEXEC);
	s->cleaner = s->directory >= 0 && pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
	if (s->cleaner == 0)
		become_cleaner(path, s->directory, ends[0]);
	if (s->cleaner < 0) {
		rc = rdb_server_fail_temporary();
		rmdir(path);
	}
	if (ends[0] >= 0)
		close(ends[0]);
	s->lifeline = ends[1];
	if (!rc && (pipe2(s->kill_pipe, O_CLOEXEC) != 0 || !write_manifest(s->directory)))
		rc = rdb_server_fail_temporary();
	return rc;
}

static bool write_all(int fd, const uint8_t *data, size_t bytes)
{
	for (size_t at = 0; at < bytes;) {
		ssize_t n = write(fd, data + at, bytes - at);

		if (n < 0)
			return false;
		at += (size_t)n;
	}
	return true;
}

static int spool(struct rdb_server *s, const struct kv_reader *input)
{
	static uint8_t data[KV_READER_BYTES];
	ssize_t n = 0;

	s->data = openat(s->directory, DATA_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (s->data < 0 || !write_all(s->data, input->buffer, input->bytes))
		return rdb_server_fail_temporary();
	while (!input->stopped && !kv_signal_caught() &&
	       (n = read(input->fd, data, sizeof(data))) > 0)
		if (!write_all(s->data, data, (size_t)n))
			return rdb_server_fail_temporary();
	if (kv_signal_caught())
		return CTL_EXIT_FAILED;
	if (n < 0 || input->stopped > 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_INPUT_FAILED,
				   "check the input; nothing was imported",
				   "'%s': reading failed: %s", s->name,
				   strerror(user_errno(n < 0 ? errno : input->stopped)));
	return CTL_EXIT_OK;
}

/*
 * A regular file becomes the server's standard input. A link to its path would not do, because a
 * server whose file has disappeared starts with no keys and no error.
 */
static int provide_data(struct rdb_server *s, const struct kv_reader *input)
{
	char path[32];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", input->fd);
	if (input->start == 0)
		s->data = open(path, O_RDONLY | O_CLOEXEC);
	if (s->data < 0)
		return spool(s, input);
	return symlinkat("/proc/self/fd/0", s->directory, DATA_NAME) == 0
		       ? CTL_EXIT_OK
		       : rdb_server_fail_temporary();
}

/* Checks the bytes that follow a possible end of the file. */
static int check_remainder(const struct rdb_server *s, struct cairn_bytes rest)
{
	static const char select[] = "*2\r\n$6\r\nSELECT\r\n";

	if (foreign_is_rdb(rest))
		return output_fail(CTL_EXIT_USAGE, ERROR_RDB_UNUSABLE,
				   "import the files one at a time",
				   "'%s' contains several RDB files", s->name);
	if (rest.bytes >= strlen(select) && memcmp(rest.data, select, strlen(select)) == 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_RDB_UNUSABLE, FOREIGN_AOF_FIX,
				   "'%s' has commands after its RDB data, which would be lost",
				   s->name);
	return CTL_EXIT_OK;
}

/* The server ignores everything after the first file, so reject `cat *.rdb *.aof`. */
static int check_single_file(const struct rdb_server *s)
{
	/* A file ends with 0xff and a checksum. The overlap covers those and the next signature. */
	enum { TRAILER_BYTES = 9, OVERLAP_BYTES = 24 };
	static uint8_t data[KV_READER_BYTES];
	int rc = CTL_EXIT_OK;
	ssize_t n;

	for (off_t at = 0; !rc && (n = pread(s->data, data, sizeof(data), at)) > OVERLAP_BYTES;
	     at += n - OVERLAP_BYTES) {
		if (kv_signal_caught())
			return CTL_EXIT_FAILED;
		for (ssize_t i = TRAILER_BYTES; !rc && i < n; i++)
			if (data[i - TRAILER_BYTES] == 0xff)
				rc = check_remainder(
					s, (struct cairn_bytes) { data + i, (size_t)(n - i) });
	}
	return rc;
}

/* ---- the server ---- */

/*
 * Make the kernel kill this process group when the import exits and thereby closes the pipe.
 * PR_SET_PDEATHSIG does not reach a server that a wrapper script has started as its child.
 */
static bool kill_group_on_close(int fd)
{
	return fcntl(fd, F_SETOWN, -getpid()) == 0 && fcntl(fd, F_SETSIG, SIGKILL) == 0 &&
	       fcntl(fd, F_SETFL, O_ASYNC) == 0 && fcntl(fd, F_SETFD, 0) == 0;
}

_Noreturn static void become_server(const struct rdb_server *s, const char *program,
				    const char *directory, pid_t parent)
{
	const char *const options[][2] = {
		{ "--port", "0" },
		{ "--dir", directory },
		{ "--unixsocket", SOCKET_NAME },
		{ "--dbfilename", DATA_NAME },
		{ "--save", "" },
		{ "--databases", "4096" },
		{ "--maxclients", "16" },
		{ "--loglevel", "warning" },
		{ "--repl-diskless-sync-delay", "0" },
		{ "--sanitize-dump-payload", s->is_strict ? "yes" : NULL },
		{ "--rdb-version-check", s->is_relaxed ? "relaxed" : NULL },
		{ "--import-mode", s->is_relaxed && s->keeps_expired ? "yes" : NULL },
		{ "--appendonly", s->is_log ? "yes" : "no" },
		{ "--appenddirname", s->is_log ? "." : NULL },
		{ "--appendfilename", s->is_log ? LOG_NAME : NULL },
		{ "--aof-load-truncated", "no" },
		{ "--auto-aof-rewrite-percentage", "0" },
	};
	const char *arguments[2 * ARRAY_LEN(options) + 2] = { program };
	const struct rlimit no_core = { 0 };

	setsid();
	setrlimit(RLIMIT_CORE, &no_core);
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent ||
	    !kill_group_on_close(s->kill_pipe[0]) || dup2(s->data, STDIN_FILENO) < 0 ||
	    dup2(s->log, STDOUT_FILENO) < 0 || dup2(s->log, STDERR_FILENO) < 0 ||
	    fcntl(s->lifeline, F_SETFD, 0) != 0 || fcntl(s->directory, F_SETFD, 0) != 0)
		_exit(1);
	/* The server exits if the user's locale is not installed. */
	setenv("LC_ALL", "C", 1);
	for (size_t i = 0, count = 1; i < ARRAY_LEN(options); i++) {
		if (!options[i][1])
			continue;
		arguments[count++] = options[i][0];
		arguments[count++] = options[i][1];
	}
	execvp(program, (char *const *)arguments);
	_exit(EXIT_NOT_FOUND);
}

static bool has_loaded(const char *socket)
{
	const struct timeval timeout = { .tv_sec = 1 };
	redisContext *c = redisConnectUnixWithTimeout(socket, timeout);
	redisReply *r = NULL;

	if (c && !c->err && redisSetTimeout(c, timeout) == REDIS_OK)
		r = redisCommand(c, "DBSIZE");
	bool loaded = r && r->type == REDIS_REPLY_INTEGER;

	freeReplyObject(r);
	redisFree(c);
	return loaded;
}

/* Print the server's warnings, except its banner and its advice on kernel settings. */
static enum load explain_exit(const struct rdb_server *s, const char *program, int status)
{
	char log[LOG_BYTES] = "";

	if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NOT_FOUND)
		return LOAD_MISSING;
	(void)!pread(s->log, log, sizeof(log) - 1, 0);
	char *banner_end = strstr(log, "Server initialized");
	char *rest = banner_end ? strchr(banner_end, '\n') : log;
	bool too_old = strstr(log, "handle RDB format version") || strstr(log, "Wrong signature");

	for (const char *line; (line = strsep(&rest, "\n"));) {
		const char *message = strstr(line, " # ");

		if (*line && *line != '[' && !strstr(line, "WARNING"))
			output_note("%s: %s", program, message ? message + 3 : line);
	}
	if (WIFSIGNALED(status))
		output_note("%s: %s", program, strsignal(WTERMSIG(status)));
	return too_old ? LOAD_TOO_OLD : LOAD_FAILED;
}

static enum load load(struct rdb_server *s, const char *program, struct redis_url *url)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, WAITER_BACKOFF);
	pid_t parent = getpid();
	char directory[32];
	int status;

	/* This path fits in a socket address however long TMPDIR is. */
	snprintf(directory, sizeof(directory), "/proc/self/fd/%d", s->directory);
	snprintf(url->address, sizeof(url->address), "%s/" SOCKET_NAME, directory);
	unlinkat(s->directory, SOCKET_NAME, 0);
	if (s->log >= 0)
		close(s->log);
	s->log = memfd_create("redis-log", MFD_CLOEXEC);
	s->server = s->log >= 0 ? fork() : -1;
	if (s->server == 0)
		become_server(s, program, directory, parent);
	if (s->server < 0)
		output_note("%s: %s", program, strerror(errno));
	while (s->server > 0 && !kv_signal_caught()) {
		if (waitpid(s->server, &status, WNOHANG) == s->server) {
			s->server = 0;
			return explain_exit(s, program, status);
		}
		if (has_loaded(url->address))
			return LOAD_DONE;
		if (clock_now_ms() - waiter.started_ms > START_MS &&
		    access(url->address, F_OK) != 0)
			kill(s->server, SIGKILL);
		(void)waiter_pause(&waiter);
	}
	return LOAD_FAILED;
}

/* Makes the translation of `file` the server's input. Returns false with `problem` filled. */
static bool use_translation(struct rdb_server *s, struct text file, char *problem)
{
	int fd = rdb_server_temporary_file();
	FILE *out = fd >= 0 ? fdopen(fd, "w") : NULL;
	bool ok = out && rdb_translate(file, out, problem) > 0 && fflush(out) == 0 &&
		  !ferror(out) && dup3(fd, s->data, O_CLOEXEC) >= 0 &&
		  unlinkat(s->directory, DATA_NAME, 0) == 0 &&
		  symlinkat("/proc/self/fd/0", s->directory, DATA_NAME) == 0;

	if (!ok && !problem[0])
		snprintf(problem, RDB_TRANSLATE_PROBLEM_BYTES, "cannot write to TMPDIR: %s",
			 strerror(errno));
	if (out)
		(void)fclose(out);
	return ok;
}

/* If this fails, the server gets the original data and decides for itself. */
static void translate(struct rdb_server *s)
{
	char problem[RDB_TRANSLATE_PROBLEM_BYTES] = "";
	size_t bytes = (size_t)lseek(s->data, 0, SEEK_END);
	void *data = mmap(NULL, bytes, PROT_READ, MAP_PRIVATE, s->data, 0);
	struct text file = { data, bytes };

	if (data == MAP_FAILED)
		return;
	int64_t count = rdb_translate(file, NULL, problem);

	s->is_log = count > 0 && use_translation(s, file, problem);
	if (s->is_log)
		output_note("converted %lld streams and hashes for Valkey", (long long)count);
	else if (count != 0)
		output_note("cannot convert the data: %s", problem);
	munmap(data, bytes);
}

/* From release 8.1, Valkey can read a later format, as long as it knows every value's type. */
static bool load_relaxed(struct rdb_server *s, const char *program, struct redis_url *url)
{
	char version[RDB_SERVER_VERSION_BYTES];

	rdb_server_valkey_version(program, version);
	s->is_relaxed = strverscmp(version, "8.1") >= 0;
	if (s->is_relaxed && !s->is_log)
		translate(s);
	s->is_log |= s->keeps_expired;
	if (s->is_relaxed)
		output_note("trying again without the check of the format's version");
	return s->is_relaxed && load(s, program, url) == LOAD_DONE;
}

static int start_server(struct rdb_server *s, const char *signature, bool valkey,
			struct redis_url *url)
{
	const char *chosen = s->program ? s->program : getenv("CAIRN_REDIS_SERVER");
	const char *const programs[] = { "redis-server", "valkey-server" };
	bool automatic = !chosen || !*chosen;

	output_note("loading '%s' into a temporary server", s->name);
	signal(SIGCHLD, SIG_DFL);
	enum load result = load(s, automatic ? programs[valkey] : chosen, url);

	if (automatic && (result == LOAD_MISSING || result == LOAD_TOO_OLD)) {
		enum load second = load(s, programs[!valkey], url);

		result = second == LOAD_MISSING ? result : second;
	}
	if (result == LOAD_TOO_OLD && memcmp(signature, FOREIGN_END, strlen(FOREIGN_END)) < 0 &&
	    load_relaxed(s, automatic ? programs[1] : chosen, url))
		result = LOAD_DONE;
	if (result == LOAD_DONE)
		return CTL_EXIT_OK;
	if (kv_signal_caught())
		return CTL_EXIT_FAILED;
	if (result == LOAD_MISSING)
		return output_fail(
			CTL_EXIT_FAILED, ERROR_RDB_UNUSABLE,
			"install Redis or Valkey, or set CAIRN_REDIS_SERVER to the server's path",
			"cannot run %s, which is needed to read '%s'",
			automatic ? "redis-server or valkey-server" : chosen, s->name);
	if (result == LOAD_TOO_OLD)
		return output_fail(
			CTL_EXIT_FAILED, ERROR_RDB_UNUSABLE,
			s->program ? "install the server that wrote the data on all nodes, and "
				     "name it in [hosted] server"
				   : "set CAIRN_REDIS_SERVER to the server that wrote the file, or "
				     "import from "
				     "the running server",
			"the installed server is too old for '%s', which has the format %.9s",
			s->name, signature);
	return output_fail(CTL_EXIT_FAILED, ERROR_RDB_UNUSABLE,
			   "see the messages above; the file may be truncated or corrupt, or need "
			   "a module or more memory",
			   "the server could not load '%s'; nothing was imported", s->name);
}

static void init(struct rdb_server *s, const char *name, struct redis_url *url)
{
	*s = (struct rdb_server) { .program = s->program,
				   .is_strict = s->is_strict,
				   .keeps_expired = s->keeps_expired,
				   .name = name,
				   .directory = -1,
				   .data = -1,
				   .log = -1,
				   .lifeline = -1,
				   .kill_pipe = { -1, -1 } };
	snprintf(url->shown, sizeof(url->shown), "'%s'", name);
}

int rdb_server_start(struct rdb_server *s, const char *name, const struct kv_reader *input,
		     struct redis_url *url)
{
	struct cairn_bytes start = { input->buffer, input->bytes };

	init(s, name, url);
	if (!foreign_is_rdb(start))
		return output_fail(CTL_EXIT_USAGE, ERROR_RDB_UNUSABLE,
				   "omit --format to identify the file", "'%s' is not an RDB file",
				   name);
	if (foreign_is_aof_base(start))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_RDB_UNUSABLE, FOREIGN_AOF_FIX,
			"'%s' is the start of an append-only file; later writes would be lost",
			name);
	int rc = make_directory(s);

	if (!rc)
		rc = provide_data(s, input);
	if (!rc)
		rc = check_single_file(s);
	return rc ? rc : start_server(s, start.data, input->buffer[0] == 'V', url);
}

int rdb_server_replay(struct rdb_server *s, const char *name, int fd, bool prefers_valkey,
		      struct redis_url *url)
{
	char signature[10] = "";

	init(s, name, url);
	s->is_log = true;
	int rc = make_directory(s);

	if (rc)
		return rc;
	s->data = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (s->data < 0 || symlinkat("/proc/self/fd/0", s->directory, DATA_NAME) != 0 ||
	    pread(fd, signature, sizeof(signature) - 1, 0) < 0)
		return rdb_server_fail_temporary();
	return start_server(s, signature, prefers_valkey, url);
}

static void reap(pid_t pid)
{
	if (pid > 0)
		(void)process_wait(pid);
}

void rdb_server_valkey_version(const char *program, char out[RDB_SERVER_VERSION_BYTES])
{
	const char *chosen = program ? program : getenv("CAIRN_REDIS_SERVER");
	const char *const arguments[] = { chosen && *chosen ? chosen : "valkey-server", "--version",
					  NULL };
	int fd = memfd_create("version", MFD_CLOEXEC);
	char line[128] = "";

	out[0] = '\0';
	if (fd < 0)
		return;
	reap(process_start(arguments, (const int[]) { PROCESS_NULL, fd, STDERR_FILENO },
			   (struct process_options) { 0 }));
	(void)!pread(fd, line, sizeof(line) - 1, 0);
	close(fd);
	(void)sscanf(line, "Valkey server v=%15[0-9.]", out);
}

void rdb_server_stop(struct rdb_server *s)
{
	const int fds[] = { s->directory, s->data,	   s->log,
			    s->lifeline,  s->kill_pipe[0], s->kill_pipe[1] };

	if (s->server > 0) {
		kill(s->server, SIGKILL);
		kill(-s->server, SIGKILL); /* the program may be a wrapper script */
	}
	reap(s->server);
	for (size_t i = 0; i < ARRAY_LEN(fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	reap(s->cleaner);
}
