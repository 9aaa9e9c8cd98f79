/* SPDX-License-Identifier: Apache-2.0 */
/* file_replace with a failure at each system call, and the readers of small files. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/os/file.h"

#define WRITE_BYTES_MAX 4u /* makes every longer write a short one */

static char directory[] = "/tmp/cairn-file-XXXXXX";

static struct faults {
	bool armed;
	unsigned count, fail_at; /* call number fail_at fails with EIO; 0 means none */
	const char *failed;	 /* the name of that call */
	const char *unsupported; /* these calls always fail with EINVAL */
	char trace[256];
} faults;

static bool fails(const char *call)
{
	size_t used = strlen(faults.trace);

	if (!faults.armed)
		return false;
	snprintf(faults.trace + used, sizeof(faults.trace) - used, "%s ", call);
	if (++faults.count == faults.fail_at) {
		faults.failed = call;
		errno = EIO;
		return true;
	}
	if (!faults.unsupported || !strstr(faults.unsupported, call))
		return false;
	errno = EINVAL;
	return true;
}

static bool is_directory(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISDIR(st.st_mode);
}

/* The linker redirects the library's calls to these functions. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAP(name, failure, parameters, arguments)                    \
	int __real_##name parameters, __wrap_##name parameters;       \
	int __wrap_##name parameters                                  \
	{                                                             \
		return fails(failure) ? -1 : __real_##name arguments; \
	}

WRAP(open64, flags &O_DIRECTORY ? "opendir" : "create", (const char *path, int flags, mode_t mode),
     (path, flags, mode))
WRAP(fchmod, "chmod", (int fd, mode_t mode), (fd, mode))
WRAP(fchown, user == (uid_t)-1 ? "chgrp" : "chown", (int fd, uid_t user, gid_t group),
     (fd, user, group))
WRAP(fsync, is_directory(fd) ? "syncdir" : "fsync", (int fd), (fd))
WRAP(rename, "rename", (const char *from, const char *to), (from, to))
WRAP(renameat2, "noreplace", (int a, const char *from, int b, const char *to, unsigned flags),
     (a, from, b, to, flags))
WRAP(link, "link", (const char *from, const char *to), (from, to))

ssize_t __wrap_write(int fd, const void *data, size_t bytes);
int __wrap_close(int fd);

ssize_t __wrap_write(int fd, const void *data, size_t bytes)
{
	if (faults.armed && bytes > WRITE_BYTES_MAX)
		bytes = WRITE_BYTES_MAX;
	return fails("write") ? -1 : syscall(SYS_write, fd, data, bytes);
}

/* Linux releases the descriptor even if close fails. */
int __wrap_close(int fd)
{
	bool is_file = !is_directory(fd);
	int rc = (int)syscall(SYS_close, fd);

	return is_file && fails("close") ? -1 : rc;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static int replace(struct file_options options, unsigned fail_at, const char *unsupported)
{
	faults = (struct faults) { .armed = true, .fail_at = fail_at, .unsupported = unsupported };
	int rc = file_replace("file", "new text", options);

	faults.armed = false;
	return rc;
}

static void put(const char *path, const char *text, mode_t mode)
{
	assert_int_equal(file_replace(path, text, (struct file_options) { .mode = mode }), 0);
}

static const char *contents(void)
{
	static char text[32];

	return file_read_text("file", text, sizeof(text)) < 0 ? "absent" : text;
}

static struct stat status(void)
{
	struct stat st;

	assert_int_equal(stat("file", &st), 0);
	return st;
}

static unsigned count_entries(const char *path)
{
	DIR *d = opendir(path);
	unsigned count = 0;

	assert_non_null(d);
	while (d && readdir(d))
		count++;
	if (d)
		closedir(d);
	return count - 2;
}

static int clear(void **state)
{
	(void)state;
	unlink("file");
	return 0;
}

static void check_each_failure(struct file_options options, const char *unsupported,
			       const char *trace)
{
	const char *before = options.exclusive ? "absent" : "old";
	unsigned descriptors = count_entries("/proc/self/fd");

	for (unsigned at = 1;; at++) {
		unlink("file");
		if (!options.exclusive)
			put("file", "old", 0640);
		int rc = replace(options, at, unsupported);
		/* A failed chgrp only narrows the mode, and a failed link has a fallback. */
		bool succeeds = !faults.failed || strstr("chgrp link", faults.failed);
		bool renamed = succeeds || strstr(faults.failed, "dir");

		assert_int_equal(rc, succeeds ? 0 : -EIO);
		assert_string_equal(contents(), renamed ? "new text" : before);
		assert_int_equal(count_entries("."), renamed || !options.exclusive);
		assert_int_equal(count_entries("/proc/self/fd"), descriptors);
		if (!faults.failed)
			break;
	}
	assert_string_equal(faults.trace, trace);
}

static void a_failure_at_each_call(void **state)
{
	(void)state;
	check_each_failure((struct file_options) { 0 }, NULL,
			   "create write write fsync close rename opendir syncdir ");
	check_each_failure((struct file_options) { .mode = 0600, .temporary = "next" }, NULL,
			   "create chmod write write fsync close rename opendir syncdir ");
	check_each_failure(
		(struct file_options) { .like = "file", .like_mask = 0777 }, NULL,
		"create chgrp chmod chown write write fsync close rename opendir syncdir ");
	check_each_failure((struct file_options) { .transient = true }, NULL,
			   "create write write close rename ");
	check_each_failure((struct file_options) { .exclusive = true }, NULL,
			   "create write write fsync close noreplace opendir syncdir ");
	check_each_failure((struct file_options) { .exclusive = true }, "noreplace syncdir",
			   "create write write fsync close noreplace link opendir syncdir ");
}

static void exclusive_on_any_file_system(void **state)
{
	static const char *const unsupported[] = { NULL, "noreplace", "noreplace link" };
	const struct file_options options = { .exclusive = true };

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		put("file", "old", 0600);
		assert_int_equal(replace(options, 0, unsupported[i]), -EEXIST);
		assert_string_equal(contents(), "old");
		unlink("file");
		assert_int_equal(replace(options, 0, unsupported[i]), 0);
		assert_string_equal(contents(), "new text");
		assert_int_equal(count_entries("."), 1);
	}
	unlink("file");
	assert_int_equal(replace(options, 0, "noreplace link rename"), -EINVAL);
	assert_int_equal(count_entries("."), 0);
}

static void modes_and_owners(void **state)
{
	struct file_options like = { .like = "file", .like_mask = 0666 };

	(void)state;
	umask(027);
	assert_int_equal(replace(like, 0, NULL), -ENOENT);
	like.mode = 0604;
	assert_int_equal(replace(like, 0, NULL), 0);
	assert_int_equal(status().st_mode & 07777, 0604);
	put("file", "old", 0);
	assert_int_equal(status().st_mode & 07777, 0640);

	put("file", "old", 0775);
	(void)!chown("file", 12, 34); /* succeeds only for root */
	struct stat old = status();

	assert_int_equal(replace(like, 0, NULL), 0);
	assert_int_equal(status().st_mode & 07777, 0664);
	assert_int_equal(status().st_uid, old.st_uid);
	assert_int_equal(status().st_gid, old.st_gid);
	assert_int_equal(replace(like, 0, "chgrp chown"), 0);
	assert_int_equal(status().st_mode & 07777, 0644);
}

static void a_leftover_link_is_not_followed(void **state)
{
	(void)state;
	assert_int_equal(symlink("other", "next"), 0);
	assert_int_equal(replace((struct file_options) { .temporary = "next" }, 0, NULL), 0);
	assert_string_equal(contents(), "new text");
	assert_int_equal(count_entries("."), 1);
}

static void readers(void **state)
{
	char text[8] = "stale";

	(void)state;
	assert_int_equal(file_read_text("file", text, sizeof(text)), -ENOENT);
	assert_string_equal(text, "");
	assert_int_equal(file_read_text(".", text, sizeof(text)), -EISDIR);
	put("file", "", 0600);
	assert_false(file_read_line("file", text, sizeof(text)));
	put("file", "one\ntwo\nthree\n", 0600);
	assert_int_equal(file_read_text("file", text, sizeof(text)), 7);
	assert_string_equal(text, "one\ntwo");
	assert_true(file_read_line("file", text, sizeof(text)));
	assert_string_equal(text, "one");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_failure_at_each_call, clear),
		cmocka_unit_test_teardown(exclusive_on_any_file_system, clear),
		cmocka_unit_test_teardown(modes_and_owners, clear),
		cmocka_unit_test_teardown(a_leftover_link_is_not_followed, clear),
		cmocka_unit_test_teardown(readers, clear),
	};
	int rc;

	if (!mkdtemp(directory) || chdir(directory) < 0)
		return 1;
	rc = cmocka_run_group_tests(tests, NULL, NULL);
	rmdir(directory);
	return rc;
}
