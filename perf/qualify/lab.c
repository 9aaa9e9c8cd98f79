/* SPDX-License-Identifier: Apache-2.0 */
/* Write latency of a temporary cluster, which can be measured without touching stored data. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mgmt/cli/access_error.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/process.h"
#include "mgmt/common/machine.h"
#include "perf/qualify/qualify.h"

#define MEMORY_MIB 1024u
#define DISK_MIB   256u
#define STEP_MS	   120000u

/* Set what the lab's processes inherit. */
static void prepare_process(void)
{
	FILE *f = fopen("/proc/self/oom_score_adj", "we");

	if (f) { /* if memory runs out, the kernel must kill the lab rather than the node */
		fputs("1000", f);
		fclose(f);
	}
	/* These would direct the commands at a real cluster. */
	unsetenv("CAIRN_HOST");
	unsetenv("CAIRN_SOCKET");
	unsetenv("CAIRN_ENDPOINTS");
	unsetenv("CAIRN_KEY");
}

/* Run a program. Returns its output as JSON, or NULL after adding a finding. */
static json_t *run(struct qualify *q, const char *const *argv)
{
	char error[ACCESS_ERROR_BYTES];
	struct process p = { .timeout_ms = STEP_MS };

	if (pool_run(&p, argv) == 0) {
		json_t *output = json_loads(p.output, 0, NULL);

		return output ? output : json_null();
	}
	qualify_add(q, "lab_latency", "the temporary cluster failed: %s",
		    access_error_line(&p, error));
	qualify_flag(q, QUALIFY_FAILED, "for details, run cairnctl lab up and cairn-bench latency");
	return NULL;
}

static void measure(struct qualify *q, const char *target)
{
	char secs[32];

	snprintf(secs, sizeof(secs), "%g", q->secs / 3);
	json_t *result =
		run(q, (const char *[]) { "/proc/self/exe", "latency", "--target", target,
					  "--slices", "3", "--secs", secs, "-o", "json", NULL });
	double p50_us = json_number_value(json_object_get(result, "put_p50_us"));
	double floor_us = json_number_value(json_object_get(result, "floor_p50_us"));

	if (!result)
		return;
	qualify_add(q, "lab_latency",
		    "three temporary nodes%s: p50 %.0f us, %.1f times the floor of %.0f us",
		    q->scratch_elsewhere ? " (not on the log's disk)" : "", p50_us,
		    p50_us / floor_us, floor_us);
	qualify_ratio(q, (uint64_t)p50_us, (uint64_t)floor_us,
		      "stop other workloads, and disable power saving in the firmware");
	json_decref(result);
}

static void run_lab(struct qualify *q, const char *target, const char *dir)
{
	char ctl[512];

	/* The second location is that of a build tree. */
	if (process_sibling("cairnctl", ctl) < 0 && process_sibling("../mgmt/cairnctl", ctl) < 0)
		snprintf(ctl, sizeof(ctl), "cairnctl");
	prepare_process();
	json_t *up = run(q, (const char *[]) { ctl, "lab", "up", "--dir", dir, "--keys", "4096",
					       "--wal-bytes", "32MiB", "--engine",
					       q->config->cluster_engine == CONFIG_ENGINE_RAFT ||
							       json_object_get(q->status, "leaders")
						       ? "raft"
						       : "hermes",
					       NULL });

	if (up)
		measure(q, target);
	json_decref(up);
	if (rmdir(dir) < 0 && errno != ENOENT)
		json_decref(run(q, (const char *[]) { ctl, "lab", "down", "--dir", dir, NULL }));
}

void qualify_lab(struct qualify *q)
{
	char target[PATH_MAX + 32], *dir = target + strlen("lab:");
	struct statvfs fs;
	sigset_t deferred, old;

	if (machine_memory_available("") >> 20 < MEMORY_MIB || statvfs(q->scratch, &fs) < 0 ||
	    (fs.f_bavail * fs.f_frsize) >> 20 < DISK_MIB) {
		qualify_add(q, "lab_latency",
			    "a temporary cluster needs %u MiB of memory and %u MiB in %s",
			    MEMORY_MIB, DISK_MIB, q->scratch);
		qualify_flag(q, QUALIFY_SKIPPED, "free some memory, or choose another --dir");
		return;
	}
	/* Defer termination until the lab has been removed. */
	sigemptyset(&deferred);
	sigaddset(&deferred, SIGINT);
	sigaddset(&deferred, SIGTERM);
	sigaddset(&deferred, SIGHUP);
	sigprocmask(SIG_BLOCK, &deferred, &old);
	snprintf(target, sizeof(target), "lab:%s/qualify-XXXXXX", q->scratch);
	if (mkdtemp(dir)) {
		run_lab(q, target, dir);
	} else {
		qualify_add(q, "lab_latency", "cannot create a directory in %s: %s", q->scratch,
			    strerror(errno));
		qualify_flag(q, QUALIFY_SKIPPED, "run as root, or choose another --dir");
	}
	sigprocmask(SIG_SETMASK, &old, NULL);
}
