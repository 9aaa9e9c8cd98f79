/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int backup_file_fail(const char *path, const struct backup_reader *r, int rc)
{
	char text[BACKUP_REASON_BYTES];

	backup_reason(r, rc, text);
	return output_fail(rc == -ENOENT ? CTL_EXIT_NOT_FOUND : CTL_EXIT_FAILED, "CAIRN-0433",
			   "use a different backup; cairnutil verify FILE checks its integrity",
			   "'%s': %s", path, text);
}

int backup_file_above(const struct ctl_call *call, uint64_t *ret_above, uint64_t *ret_cluster)
{
	const char *path = args_option(call, "for-backup");
	struct backup_reader r = { 0 };
	int fd, rc;

	*ret_above = 0;
	if (!path)
		return CTL_EXIT_OK;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	rc = fd < 0 ? -errno : backup_open(&r, fd);
	if (rc == 0)
		rc = backup_versions(&r, ret_above);
	if (rc < 0)
		rc = backup_file_fail(path, &r, rc);
	else if (ret_cluster)
		*ret_cluster = r.head.cluster;
	backup_reader_free(&r);
	if (fd >= 0)
		close(fd);
	return rc;
}
