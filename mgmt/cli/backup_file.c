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
#include "mgmt/os/clock.h"

int backup_file_fail(const char *path, const struct backup_reader *r, int rc)
{
	char text[BACKUP_REASON_BYTES];

	backup_reason(r, rc, text);
	return output_fail(rc == -ENOENT ? CTL_EXIT_NOT_FOUND : CTL_EXIT_FAILED, "CAIRN-0433",
			   "use a different backup; cairnutil verify FILE checks its integrity",
			   "'%s': %s", path, text);
}

/* Verify the rest of the backup and compute the version floor. Returns 0 or a negative errno. */
static int read_floor(struct backup_reader *r, uint64_t *ret_floor)
{
	struct backup_record record;
	uint64_t now_ms, random;
	int rc = 1;

	while (rc == 1)
		rc = backup_next(r, &record);
	if (rc < 0)
		return rc;
	if (getrandom(&random, sizeof(random), 0) != sizeof(random))
		return -EIO;
	now_ms = clock_unix_ms();
	if (!backup_clock_is_plausible(r->head.begun_ms, now_ms))
		output_note(
			"warning: this machine's clock or the backup's date is wrong. If the backup"
			" has been restored before, new versions may be lower than that cluster's");
	*ret_floor = backup_version_floor(r->end.version_max, r->head.begun_ms, now_ms, random);
	return *ret_floor != 0 ? 0 : -EOVERFLOW;
}

static int read_file(const char *path, uint64_t *ret_above, uint64_t *ret_cluster)
{
	struct backup_reader r = { 0 };
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int rc = fd < 0 ? -errno : backup_open(&r, fd);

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
	if (stat(path, &st) < 0 || !S_ISDIR(st.st_mode))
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
