/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/store.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/destination/remotes.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "mgmt/os/process.h"
#include "mgmt/os/quote.h"

#define APPLIANCE_SETUP "/usr/lib/cairn/setup"
#define EXIT_NOT_FOUND	3
#define FEW_SEGMENTS	2u   /* are listed singly, which spares another listing of the top */
#define BARRIER_BYTES	75u  /* less than any encrypted file */
#define FEW_FILES	100u /* are looked up singly instead of listing their directories */
#define FIX_RCLONE	"check that rclone is installed, and that 'rclone ls' works for this path"

/* One run of rclone. */
struct call {
	const char *words[10];
	int input, output; /* 0 for none */
	const char *fix;
	bool may_miss; /* a missing directory is no failure, and sets is_missing */
	bool is_missing;
};

bool backup_store_is_remote(const char *location)
{
	return location[strcspn(location, ":/")] == ':';
}

static int fail(const struct backup_store *s, const char *fix, const char *text)
{
	return feedback_fail(s->feedback, CTL_EXIT_FAILED, ERROR_DESTINATION_FAILED, fix,
			     "'%s': %s", s->location, text);
}

/* Relays rclone's last message, which starts with a date and may span several lines. */
static int fail_call(const struct backup_store *s, const struct call *c, const struct process *p)
{
	const char *last = p->errors;
	char text[512];

	for (const char *at = p->errors; (at = strchr(at, '\n')) != NULL;)
		last = isdigit((unsigned char)*++at) ? at : last;
	snprintf(text, sizeof(text), "rclone: %s",
		 p->error == ENOENT ? "it is not installed" : last + strspn(last, "0123456789/: "));
	for (char *at = text; *at; at++)
		*at = *at < ' ' || *at > '~' ? ' ' : *at;
	return fail(s, c->fix ? c->fix : FIX_RCLONE, text);
}

/* The descriptor stays open in children. */
static int memory_file(const char *text)
{
	int fd = memfd_create("rclone", 0);

	if (fd < 0 || write(fd, text, strlen(text)) < 0)
		feedback_no_memory();
	return fd;
}

/*
 * rclone translates some characters of a local path, such as U+201B, and would then use another
 * directory. This replaces an existing directory with a descriptor, and returns that or -1.
 */
static int pass_directory(const char **word, char name[32])
{
	int fd = backup_store_is_remote(*word) ? -1 : open(*word, O_PATH | O_DIRECTORY);

	snprintf(name, 32, "/proc/self/fd/%d/", fd);
	if (fd >= 0)
		*word = name;
	return fd;
}

/* Runs rclone. The one or two arguments after "--" are paths. */
static int run_with_paths(struct process *p, const char **argv)
{
	char names[2][32];
	int fds[2] = { -1, -1 };
	size_t first = 1;

	while (strcmp(argv[first - 1], "--") != 0)
		first++;
	for (size_t i = 0; i < 2 && argv[first + i]; i++)
		fds[i] = pass_directory(&argv[first + i], names[i]);
	int code = process_capture(p, argv);

	for (size_t i = 0; i < 2; i++)
		if (fds[i] >= 0)
			close(fds[i]);
	return code;
}

/* rclone's default retries take many minutes to report a server that is down. */
static int run(const struct backup_store *s, struct call *c)
{
	const char *argv[16] = { "rclone", "--retries=1", "--low-level-retries=3",
				 "--contimeout=20s" };
	struct process p = { .stdio = (const int[]) { c->input ? c->input : PROCESS_NULL,
						      c->output ? c->output : PROCESS_NULL,
						      PROCESS_CAPTURE } };
	char reason[256], option[48];

	if (s->is_scheduled && access(APPLIANCE_SETUP, X_OK) == 0 &&
	    !backup_remote_is_confined(s->location, s->configuration ? s->configuration : "",
				       reason, sizeof(reason)))
		return fail(s, "schedule the backups to another remote", reason);
	int configuration = s->configuration ? memory_file(s->configuration) : -1;

	snprintf(option, sizeof(option), "--config=/proc/self/fd/%d", configuration);
	argv[4] = option;
	memcpy(argv + 4 + (configuration >= 0), c->words, sizeof(c->words));
	if (c->input)
		lseek(c->input, 0, SEEK_SET);
	int code = run_with_paths(&p, argv);

	c->is_missing = c->may_miss && code == EXIT_NOT_FOUND;
	int rc = code == 0 || c->is_missing ? CTL_EXIT_OK : fail_call(s, c, &p);

	process_release(&p);
	if (configuration >= 0)
		close(configuration);
	return rc;
}

bool backup_store_is_known(const struct backup_store *s)
{
	size_t bytes = strcspn(s->location, ",:");
	struct process p = { 0 };
	bool is_known =
		process_capture(&p, (const char *[]) { "rclone", "listremotes", NULL }) == 0 &&
		bytes == 0;

	for (const char *at = p.output; *at; at += strspn(at, "\n")) {
		is_known |= strncasecmp(at, s->location, bytes) == 0 && at[bytes] == ':';
		at += strcspn(at, "\n");
	}
	process_release(&p);
	return is_known;
}

const char *backup_store_path(const struct backup_store *s, const char *name, char out[PATH_MAX])
{
	const char *end = s->location + strlen(s->location);
	bool is_closed = end == s->location || end[-1] == '/' ||
			 (end[-1] == ':' && backup_store_is_remote(s->location));

	snprintf(out, PATH_MAX, "%s%s%s", s->location, is_closed ? "" : "/", name);
	return out;
}

/* ---- directories ----------------------------------------------------------------------------- */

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

static int check_place(struct backup_store *s, bool exists, bool has_marker)
{
	bool is_share = s->is_scheduled && !backup_store_is_remote(s->location);
	char fix[FEEDBACK_TEXT_BYTES];

	if (is_share && !exists)
		return fail(s, "mount or create it", "the directory does not exist");
	if (is_share && is_mount_point(s->location))
		return fail(s, "use a directory inside a share",
			    "the directory is a mount point, which exists even while nothing is "
			    "mounted");
	if (!s->marker || has_marker)
		return CTL_EXIT_OK;
	s->lacks_marker = true;
	snprintf(fix, sizeof(fix),
		 "mount the same share on every node; if the directory was replaced, run cairnctl "
		 "backups schedule %s",
		 QUOTE_WORD(s->location));
	return fail(s, fix,
		    "this is not the directory that the other nodes use, because it lacks their "
		    "marker file");
}

/* ---- listings -------------------------------------------------------------------------------- */

static void *resize(void *array, size_t count, size_t bytes)
{
	array = reallocarray(array, count, bytes);
	if (!array)
		feedback_no_memory();
	return array;
}

void backup_store_add(struct backup_store *s, struct backup_file file)
{
	struct backup_catalog *c = &s->catalog;

	if (c->count == s->capacity)
		c->files = resize(c->files, s->capacity = 2 * c->count + 16, sizeof(file));
	file.name = strdup(file.name);
	if (!file.name)
		feedback_no_memory();
	c->files[c->count++] = file;
}

static void add_segment(struct backup_store *s, struct backup_segment g)
{
	size_t at = s->segment_count;

	for (; at > 0; at--) {
		const struct backup_segment *before = &s->segments[at - 1];

		if (before->cluster != g.cluster   ? before->cluster < g.cluster
		    : before->history != g.history ? before->history < g.history
						   : before->first < g.first)
			break;
		if (before->cluster == g.cluster && before->history == g.history &&
		    before->first == g.first)
			return;
	}
	s->segments = resize(s->segments, s->segment_count + 1, sizeof(g));
	memmove(s->segments + at + 1, s->segments + at, (s->segment_count++ - at) * sizeof(g));
	s->segments[at] = g;
}

/* A barrier is a short text with the name of a legacy full backup (docs/design/backups.md). */
static bool is_barrier(const struct backup_file *f)
{
	return f->kind == BACKUP_FULL && f->is_legacy && f->bytes == BARRIER_BYTES;
}

static void add_entry(struct backup_store *s, char *name, uint64_t bytes)
{
	size_t length = strlen(name);
	struct backup_segment segment;
	struct backup_file file;

	s->has_marker |= s->marker && strcmp(name, s->marker) == 0;
	if (length != 0 && name[length - 1] == '/') {
		name[length - 1] = '\0';
		if (backup_segment_parse(name, &segment))
			add_segment(s, segment);
	} else if (backup_file_parse(name, bytes, &file)) {
		if (!is_barrier(&file))
			backup_store_add(s, file);
	} else if (fnmatch("*cairn-*.age*", name, 0) == 0 && fnmatch("*.partial", name, 0) != 0) {
		snprintf(s->stranger, sizeof(s->stranger), "%.200s", name);
	}
}

/* Runs a listing, whose names lack the prefix. */
static int list(struct backup_store *s, struct call *c, const char *prefix)
{
	FILE *listing = fdopen(c->output = memory_file(""), "r");
	char line[PATH_MAX], name[2 * PATH_MAX], *end;

	if (!listing)
		feedback_no_memory();
	c->may_miss = true;
	int rc = run(s, c);

	rewind(listing);
	while (!rc && fgets(line, sizeof(line), listing)) {
		uint64_t bytes = strtoull(line, &end, 10);

		end[strcspn(end, "\n")] = '\0';
		snprintf(name, sizeof(name), "%s%s", prefix, end + (*end == ';'));
		add_entry(s, name, bytes);
	}
	fclose(listing);
	return rc;
}

/* The slash at the end of a path spares rclone the request that tests whether it is a file. */
int backup_store_list(struct backup_store *s)
{
	char path[PATH_MAX];
	struct call c = { .words = { "lsf", "--format=sp", "--", backup_store_path(s, "", path) } };

	backup_store_free(s);
	int rc = list(s, &c, "");

	s->is_missing = c.is_missing;
	backup_catalog_sort(&s->catalog);
	return rc ? rc : check_place(s, !c.is_missing, s->has_marker);
}

static int list_segment(struct backup_store *s, const struct backup_segment *g)
{
	char name[BACKUP_NAME_BYTES], prefix[BACKUP_NAME_BYTES + 1], path[PATH_MAX];

	snprintf(prefix, sizeof(prefix), "%s/", backup_segment_name(g, name));
	return list(s,
		    &(struct call) { .words = { "lsf", "--files-only", "--format=sp", "--",
						backup_store_path(s, prefix, path) } },
		    prefix);
}

int backup_store_list_deltas(struct backup_store *s)
{
	char name[BACKUP_NAME_BYTES], path[PATH_MAX];
	struct call c = { { "lsf", "--recursive", "--max-depth=2", "--files-only", "--format=sp",
			    "--include-from=-", "--", backup_store_path(s, "", path) },
			  .input = memory_file("") };
	size_t count = 0;
	int rc = CTL_EXIT_OK;

	for (size_t i = 0; i < s->segment_count; i++)
		count += s->segments[i].is_wanted;
	/* rclone tries each rule on each file. */
	if (count == s->segment_count && dprintf(c.input, "/deltas-*/*\n") < 0)
		feedback_no_memory();
	for (size_t i = 0; i < s->segment_count && count != s->segment_count; i++) {
		if (s->segments[i].is_wanted &&
		    dprintf(c.input, "/%s/*\n", backup_segment_name(&s->segments[i], name)) < 0)
			feedback_no_memory();
	}
	if (count > FEW_SEGMENTS)
		rc = list(s, &c, "");
	for (size_t i = 0; i < s->segment_count && count <= FEW_SEGMENTS && !rc; i++)
		rc = s->segments[i].is_wanted ? list_segment(s, &s->segments[i]) : CTL_EXIT_OK;
	close(c.input);
	backup_catalog_sort(&s->catalog);
	return rc;
}

int backup_store_list_all(struct backup_store *s)
{
	int rc = backup_store_list(s);

	for (size_t i = 0; i < s->segment_count; i++)
		s->segments[i].is_wanted = true;
	return rc ? rc : backup_store_list_deltas(s);
}

void backup_store_free(struct backup_store *s)
{
	for (size_t i = 0; i < s->catalog.count; i++)
		free((void *)(uintptr_t)s->catalog.files[i].name);
	free(s->catalog.files);
	free(s->segments);
	*s = (struct backup_store) { s->location, s->feedback, s->configuration, s->is_scheduled,
				     .marker = s->marker };
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Unlike rclone, this flushes the file, and cannot create an unmounted directory again. */
static int copy_into(int directory, const char *name, int fd)
{
	char path[PATH_MAX], parent[BACKUP_NAME_BYTES];
	ssize_t sent = 1;
	off_t offset = 0;

	snprintf(parent, sizeof(parent), "%.*s", (int)strcspn(name, "/"), name);
	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", directory, name);
	if (strchr(name, '/') && mkdirat(directory, parent, 0777) == 0)
		(void)fsync(directory);
	int out = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0666);

	if (out < 0)
		return -errno;
	while (sent > 0)
		sent = sendfile(out, fd, &offset, 1u << 30);
	int rc = sent < 0 || (fsync(out) < 0 && errno != EINVAL) ? -errno : file_sync_parent(path);

	rc = close(out) < 0 && !rc ? -errno : rc;
	if (rc)
		unlink(path);
	return rc;
}

/*
 * A copy of a file carries the checksum that Object Lock requires. rclone tries to create the
 * bucket before each upload unless it is told not to, which a key for one bucket may not do.
 */
int backup_store_put(struct backup_store *s, const char *name, int fd)
{
	char source[32], path[PATH_MAX];

	if (backup_store_is_remote(s->location)) {
		int inherited = dup(fd);

		snprintf(source, sizeof(source), "/proc/self/fd/%d", inherited);
		int rc = run(s,
			     &(struct call) {
				     .words = { "copyto", "--copy-links", "--no-check-dest",
						s->is_missing ? "--quiet" : "--s3-no-check-bucket",
						"--", source, backup_store_path(s, name, path) } });

		close(inherited);
		return rc;
	}
	if (s->is_missing && !s->is_scheduled)
		(void)file_make_directories(s->location);
	int directory = open(s->location, O_DIRECTORY | O_CLOEXEC),
	    error = directory < 0 ? -errno : 0;
	int rc = check_place(s, error != -ENOENT,
			     !s->marker || faccessat(directory, s->marker, F_OK, 0) == 0);

	if (!rc && !error)
		error = copy_into(directory, name, fd);
	if (directory >= 0)
		close(directory);
	return rc || !error ? rc
			    : fail(s, "check that the directory is mounted, writable and not full",
				   strerror(-error));
}

int backup_store_mark(struct backup_store *s)
{
	struct backup_store unmarked = *s;
	int fd = memory_file("This file shows the nodes that they all see the same directory.\n");

	unmarked.marker = NULL;
	int rc = s->marker ? backup_store_put(&unmarked, s->marker, fd) : CTL_EXIT_OK;

	close(fd);
	return rc;
}

int backup_store_open(struct backup_store *s, const char *path, uint32_t bytes, int *ret_fd)
{
	bool is_local = !backup_store_is_remote(path) || access(path, F_OK) == 0;
	int fd = is_local ? open(path, O_RDONLY | O_CLOEXEC) : backup_crypt_temporary();
	char head[32];

	if (fd < 0)
		return fail(s, is_local ? NULL : "set TMPDIR to a writable directory",
			    strerror(is_local ? errno : -fd));
	snprintf(head, sizeof(head), "--head=%" PRIu32, bytes);
	int rc = is_local ? CTL_EXIT_OK
			  : run(s, &(struct call) { { "cat", head, "--", path }, .output = fd });

	if (!rc && lseek(fd, 0, SEEK_END) <= 0)
		rc = fail(s, FIX_RCLONE, "the file does not exist or is empty");
	if (rc)
		close(fd);
	else
		*ret_fd = fd;
	return rc;
}

static void add_name(const struct call *c, const char *name)
{
	if (dprintf(c->input, "%s\n", name) < 0)
		feedback_no_memory();
}

int backup_store_get(struct backup_store *s, const struct backup_file *const *files, size_t count,
		     const char *directory)
{
	bool looks_up = count < FEW_FILES || files[0]->is_legacy;
	struct call c = { { "copy", "--files-from=-",
			    looks_up ? "--no-traverse" : "--no-check-dest", "--transfers=16",
			    "--ignore-checksum", "--", s->location, directory },
			  .input = memory_file("") };

	for (size_t i = 0; i < count; i++)
		add_name(&c, files[i]->name);
	int rc = run(s, &c);

	close(c.input);
	return rc;
}

static int delete_files(struct backup_store *s, bool are_full)
{
	struct call c = { { "delete", "--files-from=-", "--", s->location },
			  .input = memory_file(""),
			  .fix = "permit the deletion of old backups, or use --keep 0" };

	for (size_t i = 0; i < s->catalog.count; i++)
		if (s->catalog.files[i].is_obsolete &&
		    (s->catalog.files[i].kind == BACKUP_FULL) == are_full)
			add_name(&c, s->catalog.files[i].name);
	int rc = lseek(c.input, 0, SEEK_END) == 0 ? CTL_EXIT_OK : run(s, &c);

	close(c.input);
	return rc;
}

static bool is_emptied(const struct backup_store *s, const char *segment)
{
	size_t bytes = strlen(segment), count = 0;

	for (const struct backup_file *f = s->catalog.files;
	     f < s->catalog.files + s->catalog.count; f++) {
		if (strncmp(f->name, segment, bytes) != 0 || f->name[bytes] != '/')
			continue;
		if (!f->is_obsolete)
			return false;
		count++;
	}
	return count != 0;
}

/* The full backups go last, because only they make a later run resume the deletion. */
int backup_store_delete_obsolete(struct backup_store *s)
{
	char name[BACKUP_NAME_BYTES], path[PATH_MAX];
	struct backup_store quiet = *s;
	struct feedback ignored = { 0 };
	int rc = delete_files(s, false);

	quiet.feedback = &ignored; /* a directory may have other files */
	for (size_t i = 0; i < s->segment_count && !rc; i++) {
		if (!s->segments[i].is_wanted ||
		    !is_emptied(s, backup_segment_name(&s->segments[i], name)))
			continue;
		backup_store_path(s, name, path);
		if (backup_store_is_remote(path))
			(void)run(&quiet, &(struct call) { .words = { "rmdir", "--", path } });
		else
			(void)rmdir(path);
	}
	return rc ? rc : delete_files(s, true);
}
