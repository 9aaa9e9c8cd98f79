/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/server/sandbox.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "mgmt/common/log_queue.h"

#define TRUNCATE (1ull << 14) /* Landlock ABI 3; missing from older kernel headers */

uint64_t sandbox_resources(const struct config *c)
{
	struct rlimit files = { 0 };
	cpu_set_t cpus;
	/*
	 * Drop the inherited OOM protection: the kernel should kill the gateway before the
	 * dataplane.
	 */
	int score = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

	if (score >= 0) {
		(void)!write(score, "0", 1);
		close(score);
	}
	if (c->cpu_cores.count > 0 && sched_getaffinity(0, sizeof(cpus), &cpus) == 0) {
		for (uint32_t i = 0; i < c->cpu_cores.count; i++)
			CPU_CLR(c->cpu_cores.core[i], &cpus);
		(void)sched_setaffinity(0, sizeof(cpus), &cpus); /* fails if no CPU is left */
	}
	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
	getrlimit(RLIMIT_NOFILE, &files);
	return files.rlim_cur;
}

bool sandbox_drop_privileges(void)
{
	struct __user_cap_header_struct who = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { 0 };
	long version =
		syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
	/*
	 * With no allow rules, all listed accesses are denied. Listeners must still create sockets.
	 */
	struct landlock_ruleset_attr refused = {
		.handled_access_fs = LANDLOCK_ACCESS_FS_EXECUTE | LANDLOCK_ACCESS_FS_WRITE_FILE |
				     LANDLOCK_ACCESS_FS_REMOVE_DIR |
				     LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_CHAR |
				     LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_MAKE_REG |
				     LANDLOCK_ACCESS_FS_MAKE_FIFO | LANDLOCK_ACCESS_FS_MAKE_BLOCK |
				     LANDLOCK_ACCESS_FS_MAKE_SYM | (version >= 3 ? TRUNCATE : 0),
	};

	prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
	syscall(SYS_capset, &who, none);
	int rules = (int)syscall(SYS_landlock_create_ruleset, &refused, sizeof(refused), 0);
	bool confined = rules >= 0 && syscall(SYS_landlock_restrict_self, rules, 0) == 0;

	if (rules >= 0)
		close(rules);
	log_queue_release();
	return confined;
}
