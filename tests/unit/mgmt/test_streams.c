/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_streams.c: a node gets logs for another number of workers. It dies before each change that
 * it makes to the folder, and its next start before each of its own: there are all new logs in the
 * end, and no others. Before the word that makes them count there are all old ones.
 */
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
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/streams.h"

#define DIED 9

static char folder[] = "/tmp/cairn-streams-XXXXXX";
static uint32_t steps; /* changes left until this process dies; 0: it lives */

static void step(void)
{
	if (steps != 0 && --steps == 0)
		_exit(DIED);
}

/* In place of the C library's: where the process may die. */
int rename(const char *from, const char *to)
{
	step();
	return (int)syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
}

int unlink(const char *path)
{
	step();
	return (int)syscall(SYS_unlinkat, AT_FDCWD, path, 0);
}

int fsync(int fd)
{
	(void)fd;
	step();
	return 0; /* the machine lives on */
}

static void write_file(const char *path, const char *what, uint32_t number)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	fprintf(f, "%s %u", what, number);
	assert_int_equal(fclose(f), 0);
}

static void expect_file(const char *path, const char *what, uint32_t number)
{
	char wanted[32], found[32] = "";
	FILE *f = fopen(path, "re");

	snprintf(wanted, sizeof(wanted), "%s %u", what, number);
	assert_non_null(f);
	assert_non_null(fgets(found, sizeof(found), f));
	fclose(f);
	assert_string_equal(found, wanted);
}

static uint32_t files(void)
{
	DIR *d = opendir(folder);
	const struct dirent *e;
	uint32_t n = 0;

	while ((e = readdir(d)))
		n += e->d_name[0] != '.';
	closedir(d);
	return n;
}

static void expect_logs(const char *what, uint32_t count)
{
	char path[STREAMS_PATH_BYTES];

	for (uint32_t i = 0; i < count; i++) {
		streams_path(folder, i, path);
		expect_file(path, what, i);
	}
}

/* make: `before` old logs, and new ones beside them. */
static void make(uint32_t before, uint32_t after)
{
	char path[STREAMS_PATH_BYTES];

	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		snprintf(path, sizeof(path), "%s/stream-%u.wal", folder, i);
		unlink(path);
		if (i < before)
			write_file(path, "old", i);
		streams_next_path(folder, i, path);
		if (i < after)
			write_file(path, "new", i);
	}
}

/* dies: in another process: an exchange, or a start (count 0), that ends before change `at`. */
static bool dies(uint32_t count, uint32_t at)
{
	pid_t child = fork();
	int status;

	assert_true(child >= 0);
	if (child == 0) {
		steps = at;
		_exit(count != 0 ? -streams_exchange(folder, count) : -streams_settle(folder));
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	assert_true(WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == DIED);
	return WEXITSTATUS(status) == DIED;
}

static void all_old_or_all_new(void **state)
{
	static const struct {
		uint32_t before, after;
	} cases[] = { { 3, 2 }, { 1, 3 }, { 3, 1 }, { 2, WORKERS_MAX } };

	(void)state;
	for (size_t c = 0; c < ARRAY_LEN(cases); c++) {
		uint32_t before = cases[c].before, after = cases[c].after;
		bool died = true, died_again;

		for (uint32_t at = 1; died; at++) {
			for (uint32_t again = 1, more = 1; more; again += 1 + again / 4) {
				make(before, after);
				died = dies(after, at);
				expect_logs("new", after);
				died_again = dies(0, again);
				expect_logs("new", after);
				assert_int_equal(streams_settle(folder), 0);
				expect_logs("new", after);
				assert_int_equal(files(), after);
				more = died_again && c == 0; /* elsewhere once will do */
			}
		}
	}
}

static void new_logs_without_a_word(void **state)
{
	(void)state;
	make(2, 3);
	expect_logs("old", 2);
	assert_int_equal(files(), 5);
	assert_int_equal(streams_settle(folder), 0);
	expect_logs("old", 2);
	assert_int_equal(files(), 2);
	assert_int_equal(streams_settle(folder), 0);
	assert_int_equal(files(), 2);
}

static void a_folder_that_is_gone(void **state)
{
	(void)state;
	assert_int_equal(streams_settle("/nonexistent/cairn"), 0);
	assert_int_equal(streams_exchange("/nonexistent/cairn", 2), -ENOENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_old_or_all_new),
		cmocka_unit_test(new_logs_without_a_word),
		cmocka_unit_test(a_folder_that_is_gone),
	};
	int rc;

	if (!mkdtemp(folder))
		return 1;
	rc = cmocka_run_group_tests(tests, NULL, NULL);
	make(0, 0);
	rmdir(folder);
	return rc;
}
