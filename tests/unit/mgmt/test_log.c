/* SPDX-License-Identifier: Apache-2.0 */
/* The log never waits for its reader, and no value can change the fields of a line. */
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/log.h"
#include "mgmt/common/log_fields.h"
#include "mgmt/os/quote.h"

__attribute__((format(printf, 1, 2))) static const char *fields(const char *format, ...)
{
	static char line[LOG_QUEUE_LINE_BYTES];
	va_list args;

	line[0] = '\0';
	va_start(args, format);
	log_fields_append(line, sizeof(line), format, args);
	va_end(args);
	return line;
}

static void values_stay_in_their_fields(void **state)
{
	(void)state;
	assert_string_equal(fields("a=%d text=\"%s!\" b=%s", 1, "x\" b=\\\n", "y"),
			    " a=1 text=\"x\\\" b=\\\\\\u000a!\" b=y");
	assert_string_equal(fields("user=%.*s %s=%02x", 5, "a b=cd", "mask", 7u),
			    " user=\"a b=c\" mask=07");
	assert_string_equal(fields("a=%s b=\"%s\" c=100%%", "", ""), " b=\"\" c=100%");
	assert_string_equal(fields("%s", ""), "");
}

static void a_long_value_keeps_the_later_fields(void **state)
{
	char value[5000] = "";

	(void)state;
	memset(value, '"', sizeof(value) - 1);
	const char *line = fields("text=\"%s\" count=%d", value, 3), *end = "\\\"...\" count=3";

	assert_string_equal(line + strlen(line) - strlen(end), end);
}

static void quoting_ends_between_characters(void **state)
{
	char out[12];

	(void)state;
	assert_string_equal(quote_string("a\u00e4\u00e4\u00e4\u00e4", out, sizeof(out)),
			    "\"a\u00e4\u00e4...\"");
	assert_string_equal(QUOTE_WORD("it's"), "'it'\\''s'");
	assert_string_equal(QUOTE_WORD(""), "''");
	assert_string_equal(QUOTE_WORD("s3:bucket/a"), "s3:bucket/a");
	assert_string_equal(QUOTE_PATTERN("a[1]*"), "a\\[1\\]\\*");
}

/* Runs `body` in a child whose standard error is `fd`. */
static pid_t start(void (*body)(void), int fd)
{
	fflush(NULL);
	pid_t pid = fork();

	if (pid == 0) {
		setrlimit(RLIMIT_CORE, &(struct rlimit) { 0 });
		dup2(fd, STDERR_FILENO);
		body();
		_exit(0);
	}
	close(fd);
	return pid;
}

static int status_of(pid_t pid)
{
	int status;

	assert_int_equal(waitpid(pid, &status, 0), pid);
	return status;
}

/* Stops itself once the queue is full, so that the reader can start. */
static void log_until_full(void)
{
	uint32_t last = 0;

	while (log_record(&last, "line", "text=\"%0500d\"", 0))
		continue;
	if (log_queue_is_stored(last))
		_exit(1);
	raise(SIGSTOP);
	while (!log_queue_is_stored(last))
		log_queue_flush();
	log_event(LOG_LEVEL_INFO, "resumed", "%s", "");
	log_queue_flush();
}

static void a_stalled_reader_costs_only_lines(void **state)
{
	char line[LOG_QUEUE_LINE_BYTES] = "", filler[4096] = "";
	int ends[2], status;

	(void)state;
	assert_int_equal(pipe(ends), 0);
	memset(filler, '\n', sizeof(filler));
	assert_int_equal(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
	while (write(ends[1], filler, sizeof(filler)) > 0)
		continue;
	assert_int_equal(fcntl(ends[1], F_SETFL, 0), 0);
	pid_t pid = start(log_until_full, ends[1]);
	FILE *log = fdopen(ends[0], "r");
	unsigned count = 0;

	assert_int_equal(waitpid(pid, &status, WUNTRACED), pid);
	assert_true(WIFSTOPPED(status));
	kill(pid, SIGCONT);
	while (fgets(line, sizeof(line), log) && !strstr(line, "resumed"))
		count += strstr(line, " line text=") != NULL;
	assert_int_equal(count, LOG_QUEUE_LINES);
	assert_non_null(strstr(line, " resumed suppressed=1\n"));
	assert_int_equal(status_of(pid), 0);
	fclose(log);
}

static void record_on_a_full_disk(void)
{
	uint32_t record;

	if (!log_record(&record, "line", "a=%d", 1))
		_exit(1);
	while (log_queue_take_failures() == 0)
		log_queue_flush();
	log_queue_flush();
	_exit(log_queue_is_stored(record));
}

static void a_failed_record_is_not_stored(void **state)
{
	(void)state;
	assert_int_equal(status_of(start(record_on_a_full_disk, open("/dev/full", O_WRONLY))), 0);
}

static void log_and_abort(void)
{
	log_event(LOG_LEVEL_ERROR, "last_words", "a=%d", 1);
	abort();
}

static void the_last_line_survives_an_abort(void **state)
{
	char text[256] = "";
	int ends[2];

	(void)state;
	assert_int_equal(pipe(ends), 0);
	assert_int_equal(WTERMSIG(status_of(start(log_and_abort, ends[1]))), SIGABRT);
	assert_true(read(ends[0], text, sizeof(text) - 1) > 0);
	assert_non_null(strstr(text, " last_words a=1\n"));
	close(ends[0]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_stay_in_their_fields),
		cmocka_unit_test(a_long_value_keeps_the_later_fields),
		cmocka_unit_test(quoting_ends_between_characters),
		cmocka_unit_test(a_stalled_reader_costs_only_lines),
		cmocka_unit_test(a_failed_record_is_not_stored),
		cmocka_unit_test(the_last_line_survives_an_abort),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
