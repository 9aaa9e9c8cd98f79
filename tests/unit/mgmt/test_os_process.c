/* SPDX-License-Identifier: Apache-2.0 */
/* Child processes: streams, descriptors, lifetime, failures to start, capture and deadlines. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/os/process.h"
#include "mgmt/os/waiter.h"

#define SHELL(script) ((const char *[]) { "sh", "-c", script, NULL })

static const int quiet[] = { PROCESS_NULL, PROCESS_NULL, PROCESS_NULL };
static const struct process_options plain;

static int run(const char *const *argv, const int stdio[3], struct process_options options)
{
	pid_t pid = process_start(argv, stdio, options);

	return pid < 0 ? pid : process_wait(pid);
}

static void expect_contents(int fd, const char *expected)
{
	char text[32] = "";

	assert_true(pread(fd, text, sizeof(text) - 1, 0) >= 0);
	assert_string_equal(text, expected);
	close(fd);
}

static void exit_codes(void **state)
{
	(void)state;
	assert_int_equal(run(SHELL("exit 3"), quiet, plain), 3);
	assert_int_equal(run((const char *[]) { "other", "-c", "[ $0 = other ]", NULL }, quiet,
			     (struct process_options) { .program = "/bin/sh" }),
			 0);
	signal(SIGPIPE, SIG_IGN);
	assert_int_equal(run(SHELL("kill -PIPE $$"), quiet, plain), 128 + SIGPIPE);
}

static int refuse(const void *context)
{
	return *(const int *)context;
}

static void a_failed_start_leaves_no_child(void **state)
{
	const struct process_options refused = { .prepare = refuse, .context = &(int) { -EPERM } };
	const char *absent[] = { "/absent/program", NULL };

	(void)state;
	assert_int_equal(run(absent, quiet, plain), -ENOENT);
	assert_int_equal(run(absent, quiet, (struct process_options) { .detached = true }),
			 -ENOENT);
	assert_int_equal(run(SHELL("true"), quiet, refused), -EPERM);
	assert_int_equal(run(SHELL("true"), (int[]) { 0, 999, 2 }, plain), -EBADF);
	assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

/* The caller has no standard input or output, so its files take those numbers, in swapped roles. */
static void streams_with_low_descriptors(void **state)
{
	int input = memfd_create("input", MFD_CLOEXEC),
	    output = memfd_create("output", MFD_CLOEXEC);

	(void)state;
	assert_int_equal(pwrite(input, "text", 4, 0), 4);
	pid_t caller = fork();

	if (caller == 0) {
		close(0);
		close(1);
		if (run((const char *[]) { "/absent/program", NULL }, quiet, plain) != -ENOENT ||
		    run(SHELL("true"), (int[]) { 0, 1, 2 }, plain) != 0)
			_exit(1);
		dup3(output, 0, O_CLOEXEC);
		dup3(input, 1, O_CLOEXEC);
		_exit(run(SHELL("cat"), (int[]) { 1, 0, 2 }, plain));
	}
	assert_int_equal(process_wait(caller), 0);
	expect_contents(output, "text");
	close(input);
}

static void a_detached_child_inherits_nothing(void **state)
{
	const struct process_options detached = { .detached = true };
	const char *const *has_file = SHELL("[ -e /proc/$$/fd/99 ]");
	const char *const *leads = SHELL("read -r _ _ _ _ _ s _ < /proc/$$/stat; [ $s = $$ ]");

	(void)state;
	assert_int_equal(dup2(STDERR_FILENO, 99), 99);
	assert_int_equal(run(has_file, quiet, plain), 0);
	assert_int_equal(run(has_file, quiet, detached), 1);
	assert_int_equal(run(leads, quiet, plain), 1);
	assert_int_equal(run(leads, quiet, detached), 0);
	close(99);
}

static void a_child_can_end_with_its_parent(void **state)
{
	const struct process_options bound = { .death_signal = SIGKILL };
	int ends[2];
	char byte;

	(void)state;
	assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
	pid_t parent = fork();

	if (parent == 0)
		_exit(process_start(SHELL("exec sleep 600"), (int[]) { 0, ends[1], 2 }, bound) < 0);
	close(ends[1]);
	assert_int_equal(process_wait(parent), 0);
	assert_int_equal(read(ends[0], &byte, 1), 0);
	close(ends[0]);
}

static void output_is_captured(void **state)
{
	struct process p = { .input = "in\n\n" };

	(void)state;
	assert_int_equal(process_capture(&p, SHELL("cat; echo bad >&2; exit 3")), 3);
	assert_string_equal(p.output, "in");
	assert_string_equal(p.errors, "bad");
	assert_int_equal(p.error, 0);
	process_release(&p);

	p.timeout_ms = 600000;
	assert_int_equal(process_capture(&p, SHELL("head -c 9000000 /dev/zero | tr '\\0' x")), 0);
	assert_int_equal(strlen(p.output), 9000000);
	process_release(&p);

	p.stdio = (const int[]) { PROCESS_CAPTURE, PROCESS_NULL, PROCESS_CAPTURE };
	assert_int_equal(process_capture(&p, SHELL("echo lost; cat >&2")), 0);
	assert_string_equal(p.output, "");
	assert_string_equal(p.errors, "in");
	process_release(&p);
}

static void a_failed_launch_is_reported_at_the_end(void **state)
{
	struct process p = { 0 };

	(void)state;
	process_launch(&p, (const char *[]) { "/nonexistent", NULL });
	assert_false(process_is_running(&p));
	process_signal(&p, SIGKILL);
	assert_int_equal(process_finish(&p), PROCESS_NOT_STARTED);
	assert_int_equal(p.error, ENOENT);
	assert_non_null(strstr(p.errors, "cannot run /nonexistent"));
	process_release(&p);
}

static void the_deadline_kills(void **state)
{
	struct process p = { .timeout_ms = 30 };

	(void)state;
	assert_int_equal(process_capture(&p, SHELL("trap '' TERM; exec sleep 600")), 128 + SIGKILL);
	assert_int_equal(p.error, ETIMEDOUT);
	assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
	process_release(&p);
}

static int print_and_stay(const void *context)
{
	dprintf(STDOUT_FILENO, "%s", (const char *)context);
	return pause();
}

static void a_running_child_can_be_read(void **state)
{
	struct process p = { .options = { .function = print_and_stay, .context = "ready" } };
	struct waiter waiter = waiter_start(60000, WAITER_BACKOFF);
	char text[16] = "";

	(void)state;
	process_launch(&p, NULL);
	while (!text[0] && waiter_pause(&waiter))
		process_peek(&p, text, sizeof(text));
	assert_string_equal(text, "ready");
	assert_true(process_is_running(&p));
	process_signal(&p, SIGTERM);
	while (process_is_running(&p))
		assert_true(waiter_pause(&waiter));
	assert_int_equal(process_finish(&p), 128 + SIGTERM);
	assert_int_equal(p.error, 0);
	assert_string_equal(p.output, "ready");
	process_release(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(exit_codes),
		cmocka_unit_test(a_failed_start_leaves_no_child),
		cmocka_unit_test(streams_with_low_descriptors),
		cmocka_unit_test(a_detached_child_inherits_nothing),
		cmocka_unit_test(a_child_can_end_with_its_parent),
		cmocka_unit_test(output_is_captured),
		cmocka_unit_test(a_failed_launch_is_reported_at_the_end),
		cmocka_unit_test(the_deadline_kills),
		cmocka_unit_test(a_running_child_can_be_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
