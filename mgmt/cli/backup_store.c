/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <mntent.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/remotes.h"
#include "mgmt/cli/output.h"
#include "mgmt/os/process.h"

/* rclone's defaults take many minutes to report a server that is down. */
#define RCLONE		"rclone", "--retries=1", "--low-level-retries=3", "--contimeout=20s"
#define APPLIANCE_SETUP "/usr/lib/cairn/setup"
#define EXIT_NOT_FOUND	3
#define ERRORS_BYTES	2048
#define UNKNOWN_REMOTE	"didn't find section"
#define UNKNOWN_FLAG	"unknown flag"
#define FAILURE_MESSAGE "Failed to"

bool backup_store_is_remote(const char *location)
{
	return location[strcspn(location, ":/")] == ':';
}

/* rclone's last message says why it failed, and may span several lines. */
static void read_errors(struct backup_store *s, int fd, int code)
{
	char text[ERRORS_BYTES + 1] = "";
	off_t end = lseek(fd, 0, SEEK_END);
	const char *last = text;

	if (pread(fd, text, ERRORS_BYTES, end > ERRORS_BYTES ? end - ERRORS_BYTES : 0) <= 0)
		snprintf(text, sizeof(text), "exit code %d", code);
	for (char *at = text; *at; at++) {
		if (strncmp(at, FAILURE_MESSAGE, strlen(FAILURE_MESSAGE)) == 0 ||
		    strncmp(at, UNKNOWN_FLAG, strlen(UNKNOWN_FLAG)) == 0)
			last = at;
		if (*at < ' ' || *at > '~')
			*at = at[1] ? ' ' : '\0';
	}
	snprintf(s->error, sizeof(s->error), "rclone: %.390s", last);
}

/* Returns rclone's exit code, or a negative errno. */
static int run(struct backup_store *s, const char *const *argv, int input, int output)
{
	if (s->is_scheduled && access(APPLIANCE_SETUP, X_OK) == 0 &&
	    !backup_remote_is_confined(s->location, s->configuration ? s->configuration : "",
				       s->error, sizeof(s->error)))
		return -EPERM;
	int errors = memfd_create("errors", MFD_CLOEXEC);
	pid_t pid = errors < 0
			    ? -errno
			    : process_start(argv, (const int[]) { input, output, errors },
					    (struct process_options) { .death_signal = SIGTERM });
	int code = pid < 0 ? pid : process_wait(pid);

	if (code < 0)
		snprintf(s->error, sizeof(s->error), "cannot run rclone: %s",
			 code == -ENOENT ? "it is not installed" : strerror(-code));
	else if (code != 0)
		read_errors(s, errors, code);
	s->is_unknown = code == -ENOENT || (code > 0 && strstr(s->error, UNKNOWN_REMOTE));
	if (errors >= 0)
		close(errors);
	return code;
}

static bool fail_errno(struct backup_store *s)
{
	snprintf(s->error, sizeof(s->error), "%s", strerror(errno));
	return false;
}

bool backup_store_configure(struct backup_store *s, const char *text)
{
	int fd = memfd_create("rclone.conf", 0); /* stays open in rclone */
	char path[32];

	s->configuration = text;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (fd < 0 || write(fd, text, strlen(text)) < 0 || setenv("RCLONE_CONFIG", path, 1) < 0)
		return fail_errno(s);
	return true;
}

static void add_line(struct backup_copies *l, char *line)
{
	char *name;
	uint64_t bytes = strtoull(line, &name, 10);
	struct backup_copy c;

	name[strcspn(name, "\n")] = '\0';
	if (*name != ';' || !backup_copy_parse(name + 1, bytes, &c))
		return;
	l->all = reallocarray(l->all, l->count + 1, sizeof(c));
	if (!l->all)
		output_no_memory();
	l->all[l->count++] = c;
}

/* Compares only names, because resolving the other entries could block on a dead share. */
static bool is_in_fstab(const char *path)
{
	char own[PATH_MAX];
	FILE *table = realpath(path, own) ? setmntent(_PATH_MNTTAB, "re") : NULL;
	bool found = false;

	if (!table)
		return false;
	for (const struct mntent *entry; !found && (entry = getmntent(table));) {
		size_t bytes = strlen(own);

		found = strncmp(entry->mnt_dir, own, bytes) == 0 &&
			!entry->mnt_dir[bytes + strspn(entry->mnt_dir + bytes, "/")];
	}
	endmntent(table);
	return found;
}

/* This includes /tmp and /var/tmp, of which cairn.service has private, temporary copies. */
static bool is_mount_point(const char *path)
{
	struct statx status;

	return (statx(AT_FDCWD, path, 0, 0, &status) == 0 &&
		(status.stx_attributes & STATX_ATTR_MOUNT_ROOT)) ||
	       is_in_fstab(path);
}

static bool check_directory(struct backup_store *s, bool exists)
{
	if (exists && !is_mount_point(s->location))
		return true;
	snprintf(s->error, sizeof(s->error), "%s",
		 exists ? "the directory is a mount point, which exists even while nothing is "
			  "mounted; use a directory inside a share"
			: "the directory does not exist; mount or create it");
	return false;
}

bool backup_store_list(struct backup_store *s)
{
	const char *argv[] = {
		RCLONE, "lsf", "--files-only", "--format=sp", "--", s->location, NULL
	};
	FILE *listing = fdopen(memfd_create("listing", MFD_CLOEXEC), "r");
	char line[PATH_MAX];

	if (!listing)
		return fail_errno(s);
	int code = run(s, argv, PROCESS_NULL, fileno(listing));

	s->copies.count = 0;
	rewind(listing);
	while (code == 0 && fgets(line, sizeof(line), listing))
		add_line(&s->copies, line);
	fclose(listing);
	if (code != 0 && code != EXIT_NOT_FOUND)
		return false;
	return !s->is_scheduled || backup_store_is_remote(s->location) ||
	       check_directory(s, code == 0);
}

const char *backup_store_path(const struct backup_store *s, const struct backup_copy *c,
			      char out[PATH_MAX])
{
	const char *end = s->location + strlen(s->location);
	bool separated = end == s->location || end[-1] == '/' ||
			 (end[-1] == ':' && backup_store_is_remote(s->location));
	char name[BACKUP_COPY_NAME_BYTES];

	snprintf(out, PATH_MAX, "%s%s%s", s->location, separated ? "" : "/",
		 backup_copy_name(c, name));
	return out;
}

bool backup_store_put(struct backup_store *s, const struct backup_copy *c, int fd)
{
	char path[PATH_MAX], size[32];
	const char *argv[] = { RCLONE, "rcat", size, "--", backup_store_path(s, c, path), NULL };

	snprintf(size, sizeof(size), "--size=%" PRIu64, c->bytes);
	if (lseek(fd, 0, SEEK_SET) < 0)
		return fail_errno(s);
	int code = run(s, argv, fd, PROCESS_NULL);

	if (code > 0 && strstr(s->error, UNKNOWN_FLAG)) /* rclone 1.53, which has read nothing */
		code = run(s, (const char *[]) { RCLONE, "rcat", "--", path, NULL }, fd,
			   PROCESS_NULL);
	if (code != 0 || !backup_store_list(s))
		return false;
	const struct backup_copy *found = backup_copies_newest(&s->copies, c->cluster, c->time_s);

	if (found && found->time_s == c->time_s)
		return true;
	snprintf(s->error, sizeof(s->error), "the uploaded file is missing or has the wrong size");
	return false;
}

bool backup_store_delete(struct backup_store *s, const struct backup_copy *c)
{
	char path[PATH_MAX];
	const char *argv[] = { RCLONE, "deletefile", "--", backup_store_path(s, c, path), NULL };

	return run(s, argv, PROCESS_NULL, PROCESS_NULL) == 0;
}

static bool download(struct backup_store *s, const char *const *argv, int fd)
{
	if (run(s, argv, PROCESS_NULL, fd) != 0)
		return false;
	if (lseek(fd, 0, SEEK_END) > 0 && lseek(fd, 0, SEEK_SET) == 0)
		return true;
	snprintf(s->error, sizeof(s->error), "the file does not exist or is empty");
	return false;
}

bool backup_store_get(struct backup_store *s, const char *path, int fd)
{
	return download(s, (const char *[]) { RCLONE, "cat", "--", path, NULL }, fd);
}

bool backup_store_peek(struct backup_store *s, const struct backup_copy *c, uint32_t bytes, int fd)
{
	char path[PATH_MAX], head[32];
	const char *argv[] = { RCLONE, "cat", head, "--", backup_store_path(s, c, path), NULL };

	snprintf(head, sizeof(head), "--head=%" PRIu32, bytes);
	return download(s, argv, fd);
}

int backup_store_fail(const struct backup_store *s)
{
	return output_fail(
		CTL_EXIT_FAILED, "CAIRN-0940",
		"check that rclone is installed, and that 'rclone ls' works for this path",
		"'%s': %s", s->location, s->error);
}

void backup_store_free(struct backup_store *s)
{
	free(s->copies.all);
	s->copies = (struct backup_copies) { 0 };
}
