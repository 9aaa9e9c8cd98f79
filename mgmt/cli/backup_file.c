/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/versions.h"
#include "mgmt/cli/backup_source.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

int backup_file_fail(const char *path, const struct backup_reader *r, int rc)
{
	char text[BACKUP_REASON_BYTES];

	backup_reason(r, rc, text);
	return output_fail(rc == -ENOENT ? CTL_EXIT_NOT_FOUND : CTL_EXIT_FAILED, "CAIRN-0433",
			   "use a different backup; cairnutil verify FILE checks its integrity",
			   "'%s': %s", path, text);
}

uint64_t backup_file_floor(const struct backup_head *head, const struct backup_end *end)
{
	uint64_t now_ms = clock_unix_ms(), random;

	must(getrandom(&random, sizeof(random), 0) == sizeof(random));
	if (!backup_clock_is_plausible(head->begun_ms, now_ms))
		output_note(
			"warning: this machine's clock or the backup's date is wrong. If the backup"
			" has been restored before, new versions may be lower than that cluster's");
	return backup_version_floor(end->version_max, head->begun_ms, now_ms, random);
}

/* Verify the rest of the backup and compute the version floor. Returns 0 or a negative errno. */
static int read_floor(struct backup_reader *r, uint64_t *ret_floor)
{
	struct backup_record record;
	int rc = 1;

	while (rc == 1)
		rc = backup_next(r, &record);
	if (rc < 0)
		return rc;
	*ret_floor = backup_file_floor(&r->head, &r->end);
	return *ret_floor != 0 ? 0 : -EOVERFLOW;
}

static int read_file(const char *path, uint64_t *ret_above, uint64_t *ret_cluster)
{
	struct backup_reader r = { 0 };
	int fd = -1, rc;

	if (!backup_source_is_encrypted(path))
		fd = open(path, O_RDONLY | O_CLOEXEC);
	else if ((rc = backup_source_decrypt(path, &fd)) != CTL_EXIT_OK)
		return rc;
	rc = fd < 0 ? -errno : backup_open(&r, fd);
	if (rc == 0)
		rc = read_floor(&r, ret_above);
	if (rc < 0)
		rc = backup_file_fail(path, &r, rc);
	else if (ret_cluster)
		*ret_cluster = r.head.cluster;
	backup_reader_free(&r);
	if (fd >= 0)
		close(fd);
	return rc;
}

int backup_file_above(const struct ctl_call *call, uint64_t *ret_above, uint64_t *ret_cluster)
{
	const char *path = args_option(call, "for-backup");
	char reason[BACKUP_CHAIN_REASON_BYTES];
	struct backup_chain c = { 0 };
	struct stat st;
	int rc;

	*ret_above = 0;
	if (!path)
		return CTL_EXIT_OK;
	if (stat(path, &st) < 0 || !S_ISDIR(st.st_mode) || backup_source_is_encrypted(path))
		return read_file(path, ret_above, ret_cluster);
	rc = backup_chain_open(&c, &path, 1, -1);
	if (rc == 0) {
		rc = read_file(backup_chain_newest(&c)->path, ret_above, ret_cluster);
	} else {
		backup_chain_reason(&c, rc, reason);
		rc = output_fail(CTL_EXIT_FAILED, "CAIRN-0433", "specify a backup file", "%s",
				 reason);
	}
	backup_chain_close(&c);
	return rc;
}

void backup_file_needs(const char *source, struct backup_needs *ret_needs)
{
	struct backup_chain c = { .visit = backup_needs_add, .context = ret_needs };
	struct stat st;
	int fd = -1;

	*ret_needs = (struct backup_needs) { 0 };
	if (backup_source_is_encrypted(source) && backup_source_decrypt(source, &fd) != CTL_EXIT_OK)
		return;
	if (fd < 0 && (stat(source, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))))
		return;
	if (backup_chain_open(&c, &source, 1, fd) == 0)
		(void)backup_chain_check(&c); /* the restore reports any damage */
	backup_chain_close(&c);
	if (fd >= 0)
		close(fd);
}
