/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cli/clock.h"

#define TAIL_LINES 8u

static int enter_netns(const char *netns)
{
	char path[128];
	int fd, rc;

	snprintf(path, sizeof(path), "/run/netns/%s", netns);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = setns(fd, CLONE_NEWNET) < 0 ? -errno : 0;
	close(fd);
	return rc;
}

/* The child: never returns. A failure before exec goes through error_fd. */
static _Noreturn void child(const struct spawn *spawn, int error_fd)
{
	const char *log = spawn->log ? spawn->log : "/dev/null";
	int rc = 0, null_fd, log_fd;
	ssize_t written;
	sigset_t none;

	setsid();
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	signal(SIGPIPE, SIG_DFL);
	null_fd = open("/dev/null", O_RDONLY);
	log_fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0644);
	if (null_fd < 0 || log_fd < 0 || dup2(null_fd, 0) < 0)
		rc = -errno;
	if (!rc && !spawn->inherit && (dup2(log_fd, 1) < 0 || dup2(log_fd, 2) < 0))
		rc = -errno;
	if (!rc && dup2(error_fd, 3) < 0)
		rc = -errno;
	/* Files the caller left open (pipes of a test, say) must not live as long as the lab. */
	if (!rc && (close_range(4, ~0u, 0) < 0 || fcntl(3, F_SETFD, FD_CLOEXEC) < 0))
		rc = -errno;
	if (!rc)
		error_fd = 3;
	if (!rc && spawn->netns)
		rc = enter_netns(spawn->netns);
	if (!rc && spawn->unprivileged &&
	    prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED) < 0)
		rc = -errno;
	if (!rc) {
		execv(spawn->argv[0], (char *const *)spawn->argv);
		rc = -errno;
	}
	written = write(error_fd, &rc, sizeof(rc));
	_exit(written == sizeof(rc) ? 127 : 126);
}

int process_spawn(const struct spawn *spawn, pid_t *ret_pid)
{
	int fds[2], rc = 0;
	ssize_t bytes;
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC) < 0)
		return -errno;
	pid = fork();
	if (pid < 0) {
		rc = -errno;
		close(fds[0]);
		close(fds[1]);
		return rc;
	}
	if (pid == 0) {
		close(fds[0]);
		child(spawn, fds[1]);
	}
	close(fds[1]);
	do
		bytes = read(fds[0], &rc, sizeof(rc));
	while (bytes < 0 && errno == EINTR);
	close(fds[0]);
	if (bytes == sizeof(rc)) {
		waitpid(pid, NULL, 0);
		return rc;
	}
	*ret_pid = pid;
	return 0;
}

int process_run(const struct spawn *spawn)
{
	pid_t pid;
	int status, rc = process_spawn(spawn, &pid);

	if (rc)
		return rc;
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return -errno;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* reap: as process_run. */
static int reap(pid_t pid, uint64_t timeout_ms)
{
	uint64_t began_ms = clock_now_ms();
	int status;
	pid_t ended;

	while ((ended = waitpid(pid, &status, WNOHANG)) == 0 &&
	       clock_now_ms() - began_ms < timeout_ms)
		clock_pause(began_ms);
	if (ended == 0) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
		return -ETIMEDOUT;
	}
	return ended < 0	   ? -errno
	       : WIFEXITED(status) ? WEXITSTATUS(status)
				   : 128 + WTERMSIG(status);
}

int process_capture(const char *const *argv, uint64_t timeout_ms, FILE **ret_out,
		    char error[PROCESS_ERROR_BYTES])
{
	int out = memfd_create("out", MFD_CLOEXEC), err = memfd_create("err", MFD_CLOEXEC);
	int rc = out < 0 || err < 0 ? -EMFILE : 0;
	posix_spawn_file_actions_t files;
	ssize_t n;
	pid_t pid;

	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&files, err, STDERR_FILENO);
	if (rc == 0)
		rc = -posix_spawnp(&pid, argv[0], &files, NULL, (char *const *)argv, environ);
	if (rc == 0)
		rc = reap(pid, timeout_ms);
	posix_spawn_file_actions_destroy(&files);
	n = pread(err, error, PROCESS_ERROR_BYTES - 1, 0);
	error[n > 0 ? n : 0] = '\0';
	error[strcspn(error, "\r\n")] = '\0';
	close(err);
	if (rc >= 0 && (lseek(out, 0, SEEK_SET) < 0 || !(*ret_out = fdopen(out, "r"))))
		rc = -errno;
	if (rc < 0) {
		snprintf(error, PROCESS_ERROR_BYTES, "%s", strerror(-rc));
		close(out);
	}
	return rc;
}

int process_sibling(const char *name, char out[512])
{
	ssize_t bytes = readlink("/proc/self/exe", out, 400);
	char *slash;

	if (bytes <= 0 || bytes >= 400)
		return -ENOENT;
	out[bytes] = '\0';
	slash = strrchr(out, '/');
	if (!slash)
		return -ENOENT;
	snprintf(slash + 1, 512 - (size_t)(slash + 1 - out), "%s", name);
	return access(out, X_OK) == 0 ? 0 : -ENOENT;
}

void process_tail(const char *path)
{
	FILE *f = fopen(path, "re");
	char text[2048];
	size_t bytes, lines = 0;
	const char *from;

	if (!f)
		return;
	if (fseek(f, -(long)sizeof(text) + 1, SEEK_END) < 0)
		rewind(f);
	bytes = fread(text, 1, sizeof(text) - 1, f);
	fclose(f);
	text[bytes] = '\0';
	for (from = text + bytes; from > text; from--)
		if (from[-1] == '\n' && ++lines > TAIL_LINES)
			break;
	fprintf(stderr, "last lines of '%s':\n%s", path, from);
}
