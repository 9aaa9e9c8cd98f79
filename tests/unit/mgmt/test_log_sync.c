/* SPDX-License-Identifier: Apache-2.0 */
/* test_log_keep.c: nothing counts as kept before a journal that is played here has said so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/monitoring/log_sync.h"

static char path[64];
static int journal;
static const uint32_t one = 1, two = 2, three = 3; /* records */

static void listen_here(void)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };

	snprintf(at.sun_path, sizeof(at.sun_path), "%s", path);
	unlink(path);
	journal = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(journal, (struct sockaddr *)&at, sizeof(at)), 0);
	assert_int_equal(listen(journal, 4), 0);
}

/* hears: the next question; -1: none was asked. */
static int hears(void)
{
	char text[200] = "";
	int fd = accept(journal, NULL, NULL);

	if (fd < 0)
		return -1;
	ssize_t n = recv(fd, text, sizeof(text), 0);
	assert_true(n > 0 && text[n - 1] == 0); /* varlink: a zero byte ends it */
	assert_non_null(strstr(text, "\"io.systemd.Journal.Synchronize\""));
	return fd;
}

/* As systemd starts it, with the journal behind standard error. */
static int begin(void **state)
{
	char stream[64];
	struct stat st;

	(void)state;
	snprintf(path, sizeof(path), "/tmp/cairn-journal-%d", (int)getpid());
	assert_int_equal(fstat(STDERR_FILENO, &st), 0);
	snprintf(stream, sizeof(stream), "%llu:%llu", (unsigned long long)st.st_dev,
		 (unsigned long long)st.st_ino);
	assert_int_equal(setenv("JOURNAL_STREAM", stream, 1), 0);
	listen_here();
	return 0;
}

static int end(void **state)
{
	(void)state;
	close(journal);
	unlink(path);
	return 0;
}

/* Of three changes the second and the third come while the journal is at work for the first. */
static void only_what_was_asked_for(void **state)
{
	struct log_sync keep;

	(void)state;
	log_sync_init(&keep, path);
	assert_false(log_sync_done(&keep, one));
	int first = hears();

	assert_false(log_sync_done(&keep, three));
	assert_false(log_sync_done(&keep, two));
	assert_int_equal(hears(), -1);
	assert_false(log_sync_done(&keep, one));
	assert_int_equal(send(first, "{}", 2, 0), 2);
	assert_false(log_sync_done(&keep, one)); /* not all of the answer */
	assert_int_equal(send(first, "", 1, 0), 1);
	assert_true(log_sync_done(&keep, one));
	assert_false(log_sync_done(&keep, two));
	close(first);

	int second = hears();
	assert_false(log_sync_done(&keep, three));
	assert_int_equal(send(second, "{}", 3, 0), 3);
	assert_true(log_sync_done(&keep, three));
	assert_true(log_sync_done(&keep, two));
	assert_int_equal(hears(), -1);
	close(second);
}

static void a_journal_that_restarts(void **state)
{
	struct log_sync keep;

	(void)state;
	log_sync_init(&keep, path);
	assert_false(log_sync_done(&keep, one));
	close(hears());
	assert_false(log_sync_done(&keep, one));
	int again = hears();
	assert_int_equal(send(again, "{}", 3, 0), 3);
	assert_true(log_sync_done(&keep, one));
	close(again);
	assert_false(log_sync_done(&keep, two));
	close(hears());
	close(journal);
	assert_true(log_sync_done(&keep, 2)); /* nobody is there, so nobody can say */
	assert_true(log_sync_done(&keep, three));
	listen_here();
}

/* A file, as in a lab, or a stream that was left behind: the journal is not asked. */
static void another_log(void **state)
{
	struct log_sync keep;

	(void)state;
	setenv("JOURNAL_STREAM", "1:2", 1);
	log_sync_init(&keep, path);
	assert_true(log_sync_done(&keep, three));
	assert_int_equal(hears(), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(only_what_was_asked_for, begin, end),
		cmocka_unit_test_setup_teardown(a_journal_that_restarts, begin, end),
		cmocka_unit_test_setup_teardown(another_log, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
