/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/ssh.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/os/process.h"
#include "replication/core/base.h"

#define CONFIG_MS 5000u

/* Shell commands for the control sockets in the directory $0. */
#define DISCONNECT                                                                      \
	"for s in \"$0\"/*; do [ -S \"$s\" ] && ssh -F none -O exit -S \"$s\" unused; " \
	"rm -f \"$s\"; done"
#define CLEAN_UP_AT_EOF "read -r _; " DISCONNECT "; rmdir \"$0\""

static struct {
	char directory[32];
	const char *before; /* the SSH command before ssh_share changed it, or "" */
	pid_t cleaner;	    /* 0 before ssh_share, and negative if that failed */
	int lifeline;	    /* the cleaner's input, which ends with this process */
} shared = { .directory = "/tmp/cairn-ssh-XXXXXX" };

const char *ssh_user_command(void)
{
	const char *ssh = shared.before ? shared.before : chosen_cluster()->ssh;

	return ssh && *ssh ? ssh : NULL;
}

static const char *user_command(void)
{
	return ssh_user_command() ? ssh_user_command() : "ssh";
}

static bool is_openssh(const char *command)
{
	return strcmp(command, "ssh") == 0 || strncmp(command, "ssh ", 4) == 0;
}

void ssh_command(const char *cairnctl, const char *host, const char *const *words,
		 const char *argv[SSH_ARGV_MAX])
{
	size_t n = 0;

	argv[n++] = cairnctl;
	if (host) {
		argv[n++] = "--host";
		argv[n++] = host;
	}
	for (size_t i = 0; words[i]; i++) {
		must(i < SSH_WORDS_MAX);
		argv[n++] = words[i];
	}
	argv[n] = NULL;
}

bool ssh_may_share(const char *host)
{
	const char *ssh = user_command();
	const char *argv[] = {
		"/bin/sh", "-c", "eval \"exec $0\" '-G -- \"$1\"'", ssh, host, NULL
	};
	struct process config = { .timeout_ms = CONFIG_MS };

	if (shared.cleaner != 0)
		return false;
	if (!is_openssh(ssh))
		return false;
	(void)process_capture(&config, argv);
	bool may_share = strstr(config.output, "controlmaster false\n") &&
			 !strstr(config.output, "\ncontrolpath ");

	process_release(&config);
	return may_share;
}

static pid_t start_script(const char *script, int input)
{
	const char *argv[] = { "/bin/sh", "-c", script, shared.directory, NULL };

	return process_start(argv, (int[]) { input, PROCESS_NULL, PROCESS_NULL },
			     (struct process_options) { .detached = true });
}

static void await_cleaner(void)
{
	close(shared.lifeline);
	(void)process_wait(shared.cleaner);
}

void ssh_share(void)
{
	int ends[2];

	if (shared.cleaner != 0 || !mkdtemp(shared.directory))
		return;
	shared.cleaner = -1;
	if (pipe2(ends, O_CLOEXEC) == 0) {
		shared.cleaner = start_script(CLEAN_UP_AT_EOF, ends[0]);
		shared.lifeline = ends[1];
		close(ends[0]);
	}
	if (shared.cleaner < 0) {
		rmdir(shared.directory);
		return;
	}
	(void)atexit(await_cleaner);
	/* ssh uses the first value of an option, so those in CAIRN_SSH take precedence. */
	shared.before = ssh_user_command() ? ssh_user_command() : "";
	chosen_cluster()->ssh = pool_text(
		"%s -o ControlMaster=auto -o ControlPath=%s/%%C -o ControlPersist=60 "
		"-o ConnectTimeout=60 -o ServerAliveInterval=20",
		user_command(), shared.directory);
}

void ssh_disconnect(void)
{
	pid_t pid = shared.cleaner > 0 ? start_script(DISCONNECT, PROCESS_NULL) : 0;

	if (pid > 0)
		(void)process_wait(pid);
}

const char *ssh_suspend_sharing(void)
{
	const char *saved = chosen_cluster()->ssh, *ssh = user_command();

	/* Unlike -o, -S also overrides a ControlPath that precedes it. */
	chosen_cluster()->ssh = pool_text("%s%s", ssh, is_openssh(ssh) ? " -S none" : "");
	return saved;
}

void ssh_resume_sharing(const char *saved)
{
	chosen_cluster()->ssh = saved;
}
