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

static void add_copy(struct backup_store *s, const char *name, uint64_t bytes)
{
	struct backup_copies *l = &s->copies;

	l->all = reallocarray(l->all, l->count + 1, sizeof(*l->all));
	if (!l->all)
		output_no_memory();
	l->count += backup_copy_parse(name, bytes, &l->all[l->count]);
}

static void add_delta(struct backup_store *s, const char *name, uint64_t bytes)
{
	struct backup_deltas *l = &s->deltas;

	l->all = reallocarray(l->all, l->count + 1, sizeof(*l->all));
	if (!l->all)
		output_no_memory();
	l->count += backup_delta_parse(name, bytes, &l->all[l->count]);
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
	if (!s->is_scheduled || backup_store_is_remote(s->location) ||
	    (exists && !is_mount_point(s->location)))
		return true;
	snprintf(s->error, sizeof(s->error), "%s",
		 exists ? "the directory is a mount point, which exists even while nothing is "
			  "mounted; use a directory inside a share"
			: "the directory does not exist; mount or create it");
	return false;
}

/* Returns as run() does. */
static int list_files(struct backup_store *s, const char *directory,
		      void (*add)(struct backup_store *s, const char *name, uint64_t bytes))
{
	const char *argv[] = {
		RCLONE, "lsf", "--files-only", "--format=sp", "--", directory, NULL
	};
	FILE *listing = fdopen(memfd_create("listing", MFD_CLOEXEC), "r");
	char line[PATH_MAX], *name;

	if (!listing) {
		fail_errno(s);
		return -EIO;
	}
	int code = run(s, argv, PROCESS_NULL, fileno(listing));

	rewind(listing);
	while (code == 0 && fgets(line, sizeof(line), listing)) {
		uint64_t bytes = strtoull(line, &name, 10);

		name[strcspn(name, "\n")] = '\0';
		if (*name == ';')
			add(s, name + 1, bytes);
	}
	fclose(listing);
	return code;
}

bool backup_store_list(struct backup_store *s)
{
	s->copies.count = 0;
	int code = list_files(s, s->location, add_copy);

	return (code == 0 || code == EXIT_NOT_FOUND) && check_directory(s, code == 0);
}

static const char *separator(const struct backup_store *s)
{
	const char *end = s->location + strlen(s->location);

	return end == s->location || end[-1] == '/' ||
			       (end[-1] == ':' && backup_store_is_remote(s->location))
		       ? ""
		       : "/";
}

const char *backup_store_path(const struct backup_store *s, const struct backup_copy *c,
			      char out[PATH_MAX])
{
	char name[BACKUP_COPY_NAME_BYTES];

	snprintf(out, PATH_MAX, "%s%s%s", s->location, separator(s), backup_copy_name(c, name));
	return out;
}

static bool send_file(struct backup_store *s, const char *path, int fd)
{
	char size[32];
	const char *argv[] = { RCLONE, "rcat", size, "--", path, NULL };

	snprintf(size, sizeof(size), "--size=%" PRId64, (int64_t)lseek(fd, 0, SEEK_END));
	if (lseek(fd, 0, SEEK_SET) < 0)
		return fail_errno(s);
	int code = run(s, argv, fd, PROCESS_NULL);

	if (code > 0 && strstr(s->error, UNKNOWN_FLAG)) /* rclone 1.53, which has read nothing */
		code = run(s, (const char *[]) { RCLONE, "rcat", "--", path, NULL }, fd,
			   PROCESS_NULL);
	return code == 0;
}

/*
 * rclone would create a directory again on the local disk if its share has just been unmounted, so
 * it gets a descriptor. `path` starts with the location.
 */
static bool upload(struct backup_store *s, const char *path, int fd)
{
	int directory = backup_store_is_remote(s->location) ? -1 : open(s->location, O_DIRECTORY);
	char pinned[PATH_MAX];

	if (directory < 0)
		return check_directory(s, false) && send_file(s, path, fd);
	snprintf(pinned, sizeof(pinned), "/proc/self/fd/%d/%s", directory,
		 path + strlen(s->location) + strlen(separator(s)));
	bool is_sent = check_directory(s, true) && send_file(s, pinned, fd);

	close(directory);
	return is_sent;
}

bool backup_store_put(struct backup_store *s, const struct backup_copy *c, int fd)
{
	char path[PATH_MAX];

	if (!upload(s, backup_store_path(s, c, path), fd) || !backup_store_list(s))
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

static const char *delta_path(const struct backup_store *s, const char *name, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, "%s%sdeltas-%016" PRIx64 "/%s", s->location, separator(s),
		 s->deltas.cluster, name);
	return out;
}

bool backup_store_list_deltas(struct backup_store *s, uint64_t cluster)
{
	char path[PATH_MAX];

	s->deltas.cluster = cluster;
	s->deltas.count = 0;
	delta_path(s, "", path);
	if (!backup_store_is_remote(path) && access(path, F_OK) < 0 && errno == ENOENT)
		return true;
	int code = list_files(s, path, add_delta);

	backup_deltas_sort(&s->deltas);
	return code == 0 || code == EXIT_NOT_FOUND;
}

bool backup_store_put_delta(struct backup_store *s, const struct backup_delta *d, int fd)
{
	char name[BACKUP_COPY_NAME_BYTES], path[PATH_MAX];

	return upload(s, delta_path(s, backup_delta_name(d, name), path), fd);
}

static bool run_on_deltas(struct backup_store *s, const char *const *argv,
			  const struct backup_delta *const *list, size_t count)
{
	int names = memfd_create("names", MFD_CLOEXEC);
	char name[BACKUP_COPY_NAME_BYTES];
	bool ok = names >= 0;

	for (size_t i = 0; i < count && ok; i++)
		ok = dprintf(names, "%s\n", backup_delta_name(list[i], name)) > 0;
	ok = ok && lseek(names, 0, SEEK_SET) == 0 ? run(s, argv, names, PROCESS_NULL) == 0
						  : fail_errno(s);
	if (names >= 0)
		close(names);
	return ok;
}

bool backup_store_delete_deltas(struct backup_store *s, const struct backup_delta *const *list,
				size_t count)
{
	char path[PATH_MAX];
	const char *argv[] = { RCLONE, "delete", "--files-from=-", "--", delta_path(s, "", path),
			       NULL };

	return count == 0 || run_on_deltas(s, argv, list, count);
}

bool backup_store_get_deltas(struct backup_store *s, const struct backup_delta *const *list,
			     size_t count, const char *directory)
{
	char path[PATH_MAX];
	const char *argv[] = { RCLONE,
			       "copy",
			       "--files-from=-",
			       "--no-traverse",
			       "--transfers=16",
			       "--ignore-checksum",
			       "--",
			       delta_path(s, "", path),
			       directory,
			       NULL };

	return run_on_deltas(s, argv, list, count);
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
	free(s->deltas.all);
	s->deltas = (struct backup_deltas) { 0 };
	free(s->copies.all);
	s->copies = (struct backup_copies) { 0 };
}
