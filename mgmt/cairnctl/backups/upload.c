/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/backups/upload.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/os/clock.h"

#define TIMEOUT_MS	 30000u
#define BYTES_PER_MS_MIN 50u
#define RETRY_MS	 500u /* doubles up to 8 s */
#define NICE		 5

/* The ID is that of the restored backup, and must not depend on the attempt. */
static int run(struct upload *u, const json_t *schedule)
{
	const struct backup_delta *d = &u->delta;
	const struct backup_head head = {
		u->cluster, (d->history ^ d->to * 0x9e3779b97f4a7c15ull) | 1,
		d->from,    d->time_ms,
		d->to,	    .is_delta = true
	};
	struct backup_store s = { ask_text(schedule, "destination", ""), .is_scheduled = true,
				  .deltas.cluster = u->cluster };
	const char *rclone = ask_text(schedule, "rclone", NULL);
	const json_t *description = NULL;
	const struct config *node;
	int fd = -1, rc = u->has_description ? backups_describe_node(u->config, &description, &node)
					     : CTL_EXIT_OK;

	if (!rc)
		rc = backups_seal_delta(schedule, description, &head, &u->changes, &fd);
	if (rc)
		return rc;
	u->delta.bytes = (uint64_t)lseek(fd, 0, SEEK_END);
	if ((rclone && !backup_store_configure(&s, rclone)) || !backup_store_put_delta(&s, d, fd))
		return backup_store_fail(&s);
	return CTL_EXIT_OK;
}

static void end_attempt(struct upload *u, const char *error)
{
	snprintf(u->error, sizeof(u->error), "%.*s", (int)strcspn(error, "\n"), error);
	if (u->errors_fd >= 0)
		close(u->errors_fd);
	u->pid = 0;
	u->due_ms = clock_now_ms() + (RETRY_MS << min_u32(u->failures++, 4));
}

static void start(struct upload *u, const json_t *schedule)
{
	u->errors_fd = memfd_create("errors", MFD_CLOEXEC);
	u->due_ms = clock_now_ms() + TIMEOUT_MS + u->changes.writer.written / BYTES_PER_MS_MIN;
	u->pid = u->errors_fd < 0 ? -1 : fork();
	if (u->pid < 0) {
		end_attempt(u, strerror(errno));
	} else if (u->pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		setpriority(PRIO_PROCESS, 0, NICE);
		dup2(u->errors_fd, STDERR_FILENO);
		_exit(run(u, schedule));
	}
}

bool upload_poll(struct upload *u, const json_t *schedule)
{
	bool is_due = clock_now_ms() >= u->due_ms;
	int status = -1;

	if (is_due && u->pid == 0)
		start(u, schedule);
	else if (is_due)
		kill(u->pid, SIGKILL);
	if (u->pid == 0 || waitpid(u->pid, &status, WNOHANG) == 0)
		return false;
	char text[2048] = "";
	const char *error =
		pread(u->errors_fd, text, sizeof(text) - 1, 0) > 0 ? strstr(text, "CAIRN-") : NULL;

	end_attempt(u, error ? error : is_due ? "the upload timed out" : "the upload was killed");
	return status == 0;
}

void upload_close(struct upload *u)
{
	if (u->pid != 0) {
		kill(u->pid, SIGKILL);
		waitpid(u->pid, NULL, 0);
		close(u->errors_fd);
	}
	backup_merge_close(&u->changes);
	*u = (struct upload) { 0 };
}
