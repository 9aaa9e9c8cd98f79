/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/format.h"
#include "mgmt/cli/backup_store.h"
#include "mgmt/cli/output.h"
#include "mgmt/os/clock.h"

static uint64_t target_cluster;

void backup_source_set_target(uint64_t cluster)
{
	target_cluster = cluster;
}

static bool has_copies(const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *e;
	bool found = false;

	while (dir && !found && (e = readdir(dir)))
		found = fnmatch(BACKUP_COPY_PATTERN, e->d_name, 0) == 0;
	if (dir)
		closedir(dir);
	return found;
}

bool backup_source_is_encrypted(const char *source)
{
	struct stat st;

	if (stat(source, &st) < 0)
		return backup_store_is_remote(source);
	if (!S_ISREG(st.st_mode))
		return S_ISDIR(st.st_mode) && has_copies(source);
	int fd = open(source, O_RDONLY | O_CLOEXEC);
	bool encrypted = fd >= 0 && backup_crypt_is_encrypted(fd);

	if (fd >= 0)
		close(fd);
	return encrypted;
}

/* The user may have meant a local file whose name contains a colon. */
static int fail_store(const struct backup_store *s)
{
	if (!s->is_unknown || !backup_store_is_remote(s->location))
		return backup_store_fail(s);
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
			   "check the name; for a remote, install rclone and run rclone config",
			   "'%s' is neither a file nor on a known remote: %s", s->location,
			   s->error);
}

static int choose(struct backup_store *s, char path[PATH_MAX])
{
	static const char fix[] =
		"specify a file from cairnctl backups list instead of the directory";
	char other_path[PATH_MAX];

	if (!backup_store_list(s))
		return fail_store(s);
	const struct backup_copy *newest = backup_copies_newest(&s->copies, 0, UINT64_MAX);

	if (!newest)
		return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
				   "specify the destination that cairnctl backups wrote to",
				   "'%s' contains no complete backup", s->location);
	const struct backup_copy *other = backup_copies_alternative(&s->copies, newest);

	backup_store_path(s, newest, path);
	if (newest->time_s > clock_unix_ms() / 1000 + BACKUP_COPY_SKEW_S)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "'%s' is dated in the future, and may not be the newest backup",
				   path);
	if (other)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "the newest backup is '%s', but '%s' %s", path,
				   backup_store_path(s, other, other_path),
				   other->keys > 2 * newest->keys
					   ? "has far more keys"
					   : "is from another cluster that ran at the same time");
	const struct backup_copy *own =
		backup_copies_newest(&s->copies, target_cluster, UINT64_MAX);

	if (own && own->cluster != newest->cluster)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "the newest backup, '%s', is from another cluster; this "
				   "cluster's newest is '%s'",
				   path, backup_store_path(s, own, other_path));
	output_note("using %s", path);
	return CTL_EXIT_OK;
}

static int fail_file(const char *path, int error)
{
	char reason[BACKUP_REASON_BYTES], fix[PATH_MAX + 96];

	backup_reason(&(struct backup_reader) { 0 }, error, reason);
	snprintf(fix, sizeof(fix),
		 "check that %s is the backup key, and that TMPDIR has space for the backup",
		 backup_crypt_key_path());
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0941", error == -ENOPKG ? NULL : fix, "'%s': %s",
			   path, reason);
}

static int fetch(struct backup_store *s, int *ret_fd)
{
	char path[PATH_MAX];
	struct stat st;
	bool is_local = stat(s->location, &st) == 0;
	int rc = CTL_EXIT_OK;

	snprintf(path, sizeof(path), "%s", s->location);
	if (is_local ? S_ISDIR(st.st_mode) : fnmatch("*.age", path, 0) != 0)
		rc = choose(s, path);
	if (rc)
		return rc;
	if (access(backup_crypt_key_path(), R_OK) < 0) /* before a long download */
		return fail_file(path, -ENOKEY);
	int fd = is_local ? open(path, O_RDONLY | O_CLOEXEC) : backup_crypt_temporary();

	if (fd < 0)
		return fail_file(path, is_local ? -errno : fd);
	if (!is_local && !backup_store_get(s, path, fd))
		rc = fail_store(s);
	int plain = rc ? -1 : backup_crypt_decrypt(fd);

	close(fd);
	if (plain < 0)
		return rc ? rc : fail_file(path, plain);
	*ret_fd = plain;
	return CTL_EXIT_OK;
}

int backup_source_decrypt(const char *source, int *ret_fd)
{
	static int plain = -1;
	struct backup_store s = { .location = source };
	int rc = plain < 0 ? fetch(&s, &plain) : CTL_EXIT_OK;

	backup_store_free(&s);
	if (rc)
		return rc;
	int fd = lseek(plain, 0, SEEK_SET) < 0 ? -1 : fcntl(plain, F_DUPFD_CLOEXEC, 0);

	if (fd < 0)
		return fail_file(source, -errno);
	*ret_fd = fd;
	return CTL_EXIT_OK;
}
