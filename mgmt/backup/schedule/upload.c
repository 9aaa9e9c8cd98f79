/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/schedule/upload.h"

#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "mgmt/cli/ask.h"
#include "mgmt/os/clock.h"

#define TIMEOUT_MS	 30000u
#define BYTES_PER_MS_MIN 50u
#define RETRY_MS	 500u /* doubles up to 8 s */
#define NICE		 5

/* The ID is that of the restored backup, and must not depend on the attempt. */
static int run(const void *context)
{
	struct upload u = *(const struct upload *)context;
	struct backup_file *d = &u.delta;
	const struct backup_head head = {
		d->cluster, (d->history ^ d->cut * 0x9e3779b97f4a7c15ull) | 1,
		d->from,    d->time_ms,
		d->cut,	    .is_delta = true
	};
	struct feedback o = { 0 };
	struct backup_store s = backup_origin_store(u.schedule, true, &o);
	char name[BACKUP_NAME_BYTES];
	int fd = -1;

	(void)setpriority(PRIO_PROCESS, 0, NICE);
	int rc = backup_seal_delta(u.schedule, &head, &u.changes, &fd, &o);

	d->bytes = (uint64_t)lseek(fd, 0, SEEK_END);
	rc = rc ? rc : backup_store_put(&s, backup_file_name(d, name), fd);
	if (rc)
		json_dumpfd(json_pack("{s:o}", "error",
				      json_sprintf("%s: %s", o.failure.id, o.failure.text)),
			    STDOUT_FILENO, 0);
	return rc;
}

bool upload_poll(struct upload *u, const json_t *schedule)
{
	if (u->child.pid == 0 && clock_now_ms() < u->due_ms)
		return false;
	if (u->child.pid == 0) {
		u->schedule = schedule;
		u->child = (struct process) {
			.timeout_ms = TIMEOUT_MS + u->changes.writer.written / BYTES_PER_MS_MIN,
			.options = { .death_signal = SIGKILL, .function = run, .context = u }
		};
		process_launch(&u->child, NULL);
	}
	if (process_is_running(&u->child))
		return false;
	int code = process_finish(&u->child);
	json_t *report = json_loads(u->child.output, 0, NULL);

	snprintf(u->error, sizeof(u->error), "%s",
		 ask_text(report, "error",
			  u->child.error ? "the upload timed out or could not start"
					 : "the upload was killed"));
	json_decref(report);
	process_release(&u->child);
	u->child = (struct process) { 0 };
	u->due_ms = clock_now_ms() + (RETRY_MS << min_u32(u->failures++, 4));
	return code == 0;
}

void upload_close(struct upload *u)
{
	if (u->child.pid != 0) {
		process_signal(&u->child, SIGKILL);
		(void)process_finish(&u->child);
		process_release(&u->child);
	}
	backup_merge_close(&u->changes);
	*u = (struct upload) { 0 };
}
