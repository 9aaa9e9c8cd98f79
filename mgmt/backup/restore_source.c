/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore_source.h"

#include <errno.h>

#include "mgmt/backup/file/retention.h"
#include "mgmt/backup/restore_logs.h"
#include "mgmt/cli/backup_source.h"
#include "mgmt/cli/user.h"

int restore_source_fail(const struct backup_chain *c, int rc)
{
	const char *fix =
		"put the full backup and its incremental backups in one directory and specify the "
		"newest; cairnutil inspect FILE shows a file's base";
	char text[BACKUP_CHAIN_REASON_BYTES];

	if (rc == -ENOTUNIQ)
		fix = "specify only the backup to restore";
	else if (rc == -ESPIPE)
		fix = "merge the chain into one file with cairnutil join TO FILE";
	backup_chain_reason(c, rc, text);
	if (rc == -ENOLINK || rc == -ENOTUNIQ || rc == -ESPIPE)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix, "%s", text);
	return output_fail(rc == -ENOENT ? CTL_EXIT_NOT_FOUND : CTL_EXIT_FAILED, "CAIRN-0433",
			   "use a different backup; check it with cairnctl backups verify FILE",
			   "%s", text);
}

int restore_source_open(struct backup_chain *c, const char *const *names, uint32_t count,
			bool spool)
{
	uint32_t known;
	int rc, fd;

	c->path = names[0];
	if (user_is_remote() || !backup_source_is_encrypted(c->path))
		fd = user_open(c->path, &known);
	else if ((rc = backup_source_decrypt(c->path, &fd)) != CTL_EXIT_OK)
		return rc;
	if (fd < 0)
		return restore_source_fail(c, -errno);
	rc = spool ? restore_logs_spool(&fd) : CTL_EXIT_OK;
	if (rc)
		return rc;
	rc = backup_chain_open(c, names, count, fd);
	if (rc)
		return restore_source_fail(c, rc);
	if (backup_before_loss(c))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435",
				   "specify the file to restore instead of the directory",
				   "the newest backup, '%s', has far fewer keys than '%s' and may "
				   "have been taken after the data was lost",
				   backup_chain_newest(c)->path, backup_before_loss(c));
	if (c->count > 1)
		output_note("using '%s' and %u earlier backups in its chain",
			    backup_chain_newest(c)->path, c->count - 1);
	else if (c->directory)
		output_note("using '%s'", backup_chain_newest(c)->path);
	return CTL_EXIT_OK;
}
