/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "replication/core/base.h"

#define NOBODY 65534

/* ---- the user ---- */

static bool change_user(const struct confinement *c)
{
	return setgroups(0, NULL) == 0 && setresgid(c->gid, c->gid, c->gid) == 0 &&
	       setresuid(c->uid, c->uid, c->uid) == 0;
}

bool confine_choose_user(struct confinement *c)
{
	int status = 1;

	if (geteuid() != 0)
		return true;
	const struct passwd *user = getpwnam(CONFINE_USER);

	c->uid = user ? user->pw_uid : NOBODY;
	c->gid = user ? user->pw_gid : NOBODY;
	pid_t probe = fork();

	if (probe == 0)
		_exit(!change_user(c) || access(c->program, X_OK) != 0);
	c->changes_user = probe > 0 && waitpid(probe, &status, 0) == probe && status == 0;
	return c->changes_user;
}

/* ---- Landlock ---- */

/* Older kernel headers lack the definitions of ABI 3 and later. */
#define FILES_OF_ABI_1 ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)
#define TRUNCATE       (1ull << 14)
#define BIND_TCP       (1ull << 0)
#define CONNECT_TCP    (1ull << 1)
#define RULE_NET_PORT  2
#define SCOPES	       3ull /* abstract sockets and signals */

struct ruleset {
	uint64_t files, network, scopes;
};

struct port_rule {
	uint64_t access, port;
};

static void allow(int rules, const char *path, uint64_t access)
{
	struct landlock_path_beneath_attr rule = { access, open(path, O_PATH | O_CLOEXEC) };

	if (rule.parent_fd < 0)
		return;
	syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
	close(rule.parent_fd);
}

static void allow_files(int rules, const char *program)
{
	static const char *const programs[] = { "/usr", "/bin", "/lib", "/lib64" };
	static const char *const readable[] = {
		"/proc", "/sys", "/etc/ld.so.cache", "/etc/localtime", "/dev/urandom", "/dev/null"
	};
	const uint64_t run = LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_EXECUTE;
	char path[PATH_MAX + 8];

	for (size_t i = 0; i < ARRAY_LEN(programs); i++)
		allow(rules, programs[i], run);
	for (size_t i = 0; i < ARRAY_LEN(readable); i++)
		allow(rules, readable[i], LANDLOCK_ACCESS_FS_READ_FILE);
	allow(rules, ".", LANDLOCK_ACCESS_FS_MAKE_SOCK | LANDLOCK_ACCESS_FS_REMOVE_FILE);
	allow(rules, program, run);
	/* A server that is installed under its own prefix may have libraries there. */
	if (realpath(program, path)) {
		memcpy(strrchr(path, '/'), "/../lib", sizeof("/../lib"));
		allow(rules, path, run);
	}
}

/* Returns the ruleset, or -1 without Landlock. */
static int make_rules(const struct confinement *c)
{
	long abi = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
	struct ruleset handled = { .files = FILES_OF_ABI_1 | (abi >= 3 ? TRUNCATE : 0),
				   .network = abi >= 4 ? BIND_TCP | CONNECT_TCP : 0,
				   .scopes = abi >= 6 ? SCOPES : 0 };
	int rules = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0);

	if (rules < 0)
		return -1;
	allow_files(rules, c->program);
	if (abi >= 4)
		syscall(SYS_landlock_add_rule, rules, RULE_NET_PORT,
			&(struct port_rule) { CONNECT_TCP, c->port }, 0);
	return rules;
}

/* ---- seccomp ---- */

#ifdef __x86_64__
#define ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#endif
#define LOAD_WORD	 (BPF_LD | BPF_W | BPF_ABS)
#define X32_CALLS	 0x40000000u
#define SOCKET_TYPE_MASK 0xfu

#define LOAD(field)		  BPF_STMT(LOAD_WORD, offsetof(struct seccomp_data, field))
#define ALLOW			  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define REFUSE			  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM)
#define SKIP_IF(value, count)	  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, count, 0)
#define SKIP_UNLESS(value, count) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, count)
#define REFUSE_CALL(name)	  SKIP_UNLESS(SYS_##name, 1), REFUSE

static void filter_calls(void)
{
	/* clang-format off */
	static struct sock_filter code[] = {
		LOAD(arch), SKIP_IF(ARCHITECTURE, 1), REFUSE,
		LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, X32_CALLS, 0, 1), REFUSE,
		REFUSE_CALL(ptrace), REFUSE_CALL(process_vm_readv), REFUSE_CALL(process_vm_writev),
		REFUSE_CALL(mount), REFUSE_CALL(unshare), REFUSE_CALL(setns), REFUSE_CALL(bpf),
		REFUSE_CALL(perf_event_open), REFUSE_CALL(userfaultfd), REFUSE_CALL(keyctl),
		REFUSE_CALL(add_key), REFUSE_CALL(request_key), REFUSE_CALL(io_uring_setup),
		/* The process group is killed when the host exits. */
		REFUSE_CALL(setsid), REFUSE_CALL(setpgid),
		SKIP_IF(SYS_socket, 1), ALLOW,
		LOAD(args[0]), SKIP_IF(AF_UNIX, 2), SKIP_IF(AF_INET, 1), REFUSE,
		LOAD(args[2]), SKIP_IF(0, 2), SKIP_IF(IPPROTO_TCP, 1), REFUSE,
		LOAD(args[1]), BPF_STMT(BPF_ALU | BPF_AND | BPF_K, SOCKET_TYPE_MASK),
		SKIP_IF(SOCK_STREAM, 1), REFUSE,
		ALLOW,
	};
	/* clang-format on */

	/* This fails in a kernel or emulator without seccomp. */
	prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog) { ARRAY_LEN(code), code });
}

bool confine_self(const struct confinement *c)
{
	struct __user_cap_header_struct self = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { 0 };
	int rules = make_rules(c);

	if ((c->changes_user && !change_user(c)) || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
	    syscall(SYS_capset, &self, none) != 0 ||
	    (rules >= 0 && syscall(SYS_landlock_restrict_self, rules, 0) != 0))
		return false;
	filter_calls();
	return true;
}
