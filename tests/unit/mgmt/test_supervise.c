/* SPDX-License-Identifier: Apache-2.0 */
/* test_supervise.c: when a dataplane is started again; real processes, invented time. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/supervision/supervise.h"
#include "mgmt/common/ctl_proto.h"
#include "replication/core/base.h"

#define MS 1000000ull

static char folder[] = "/tmp/cairn-supervise-XXXXXX";
static struct config config;
static struct supervisor s;
static uint64_t now_ns;

static int set_up(void **state)
{
	(void)state;
	return mkdtemp(folder) ? 0 : -1;
}

static int tear_down(void **state)
{
	char command[80];

	(void)state;
	snprintf(command, sizeof(command), "rm -r %s", folder);
	return system(command);
}

/* begin: a dataplane that does this, as a script, beside its folders. */
static void begin(const char *script)
{
	char program[64];

	snprintf(program, sizeof(program), "%s/program", folder);
	FILE *f = fopen(program, "w");
	assert_non_null(f);
	fprintf(f, "#!/bin/sh\ncd %s\n%s\n", folder, script);
	fclose(f);
	assert_int_equal(chmod(program, 0700), 0);
	snprintf(config.node_data, sizeof(config.node_data), "%s", folder);
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", folder);
	snprintf(config.file, sizeof(config.file), "none");
	supervise_init(&s, &config, program);
	now_ns = 1000 * MS;
	assert_int_equal(supervise_start(&s, now_ns), 0);
	assert_int_equal(s.state, SUPERVISOR_RUNNING);
}

/* end: waits for the process itself; on the clock of the test it took `lived_ns`. */
static void end(uint64_t lived_ns)
{
	struct pollfd gone = { .fd = s.pidfd, .events = POLLIN };

	assert_int_equal(poll(&gone, 1, 30000), 1);
	now_ns += lived_ns;
	assert_true(supervise_ended(&s, now_ns));
}

/* Whatever kills it may pass: it is never left alone, and tried ever more slowly. */
static void started_for_ever(void **state)
{
	uint64_t pause_ns, last_ns = 0;

	(void)state;
	begin("kill -KILL $$");
	for (uint32_t i = 0; i < 40; i++) {
		end(5 * MS);
		assert_int_equal(s.state, SUPERVISOR_WAITING);
		assert_int_equal(s.restarts, i);
		assert_non_null(strstr(s.failure.text, "signal 9"));
		assert_non_null(strstr(s.failure.cure, "out of memory"));
		pause_ns = s.deadline_ns - now_ns;
		assert_true(pause_ns == (last_ns == 0
						 ? SUPERVISE_BACKOFF_NS
						 : min_u64(2 * last_ns, SUPERVISE_BACKOFF_MAX_NS)));
		last_ns = pause_ns;
		supervise_tick(&s, s.deadline_ns - 1);
		assert_int_equal(s.state, SUPERVISOR_WAITING);
		now_ns = s.deadline_ns;
		supervise_tick(&s, now_ns);
		assert_int_equal(s.state, SUPERVISOR_RUNNING);
	}
	end(SUPERVISE_QUICK_NS); /* it held for a while: from the beginning */
	assert_true(s.deadline_ns - now_ns == SUPERVISE_BACKOFF_NS);
}

static void a_good_start_is_forgiven(void **state)
{
	(void)state;
	begin("[ -e again ] && exec sleep 60; touch again; exit 1");
	end(5 * MS);
	now_ns = s.deadline_ns;
	supervise_tick(&s, now_ns);
	supervise_tick(&s, now_ns + SUPERVISE_HOLDS_NS - 1);
	assert_int_equal(s.failure.id, PROBLEM_DATAPLANE_RESTARTED);
	supervise_tick(&s, now_ns + SUPERVISE_HOLDS_NS);
	assert_int_equal(s.failure.id, PROBLEM_NONE);
	assert_int_equal(s.state, SUPERVISOR_RUNNING);
	assert_int_equal(s.restarts, 1);
	supervise_stop(&s, now_ns);
	end(5 * MS);
	assert_int_equal(s.state, SUPERVISOR_STOPPED);
}

/* Reasons that it leaves behind: most may pass, some cannot. */
static void reasons(void **state)
{
	static const struct {
		enum problem_id id;
		int exit_code;
		enum supervisor_state state;
	} cases[] = {
		{ PROBLEM_NIC_UNUSABLE, 1, SUPERVISOR_WAITING },
		{ PROBLEM_NO_MEMORY, 1, SUPERVISOR_WAITING },
		{ PROBLEM_DISK_ERROR, 1, SUPERVISOR_WAITING },
		{ PROBLEM_DATA_UNUSABLE, 1, SUPERVISOR_WAITING },
		{ PROBLEM_NOT_FORMATTED, 1, SUPERVISOR_FAILED },
		{ PROBLEM_LOG_ROT, 1, SUPERVISOR_FAILED },
		{ PROBLEM_FORMAT_OLDER, 1, SUPERVISOR_FAILED },
		{ PROBLEM_CONFIG_OUT_OF_RANGE, 2, SUPERVISOR_FAILED },
	};
	char script[160], code[16];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		snprintf(script, sizeof(script),
			 "printf '%s\\tthe reason\\tthe cure\\n' > " CTL_FILE_ERROR "; exit %d",
			 problem_code(cases[i].id, code), cases[i].exit_code);
		begin(script);
		end(5 * MS);
		assert_int_equal(s.state, cases[i].state);
		assert_int_equal(s.failure.id, cases[i].id);
		assert_string_equal(s.failure.cure, "the cure");
	}
}

/* A program that is not there, as in the midst of an upgrade, is tried again, too. */
static void without_program(void **state)
{
	(void)state;
	begin("exit 1");
	end(5 * MS);
	snprintf(s.program, sizeof(s.program), "%s/none", folder);
	now_ns = s.deadline_ns;
	supervise_tick(&s, now_ns);
	assert_int_equal(s.state, SUPERVISOR_WAITING);
	assert_int_equal(s.failure.id, PROBLEM_PROGRAM_MISSING);
	snprintf(s.program, sizeof(s.program), "%s/program", folder);
	now_ns = s.deadline_ns;
	supervise_tick(&s, now_ns);
	assert_int_equal(s.state, SUPERVISOR_RUNNING);
	end(5 * MS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(started_for_ever),
		cmocka_unit_test(a_good_start_is_forgiven),
		cmocka_unit_test(reasons),
		cmocka_unit_test(without_program),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
