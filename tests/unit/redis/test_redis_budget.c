/* SPDX-License-Identifier: Apache-2.0 */
/* The work of commands: what needs no request, what yields, and what is refused. */
#include "tests/unit/redis/redis_fixture.h"

#define LCS_BYTES "800" /* small enough for a direct read, and a millisecond of estimated work */

static uint64_t calls_of(const char *name)
{
	return rig->gateway[0].count.command[command_index(command_named(text_of(name)))].done;
}

static void commands_on_one_key_read_directly(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	talk(&a, "set k v;hset h f 1;eval return(1) 0;strlen k", "+OK;:1;:1;:1");
	const uint32_t reads = rig->count.reads;

	talk(&a, "eval return(redis.call('get',KEYS[1])) 1 k", "$1 v");
	talk(&a, "ttl k;ttl h;ttl none;bitpos k 1", ":-1;:-1;:-2;:1");
	talk(&a, "hincrby h f 1", ":2");
	assert_int_equal(rig->count.reads, reads);
}

static void expect_yields(const char *command, const char *name, const char *reply)
{
	const uint32_t count = 1000;

	repeat(&a, command, count);
	rig_step(rig);
	assert_in_range(calls_of(name), 0, count / 2);
	for (uint32_t i = 0; i < count; i++)
		hears(&a, reply);
}

static void a_pipeline_of_scans_yields(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	talk(&a, "hset h f @700", ":1");
	expect_yields("hscan h 0 match nothing-matches-this-pattern\n", "hscan", "*2");
}

static void a_queue_that_reads_directly_yields(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	talk(&a, "set k @" LCS_BYTES, "+OK");
	expect_yields("lcs k k len\n", "lcs", ":" LCS_BYTES);
}

static void run_exec(struct rig_client *c, const char *first, uint32_t scans, const char *reply)
{
	talk(c, "multi", "+OK");
	talk(c, first, "+QUEUED");
	repeat(c, "bitcount k\n", scans);
	for (uint32_t i = 0; i < scans; i++)
		hears(c, "+QUEUED");
	talk(c, "exec", reply);
}

static void an_exec_that_scans_too_much_changes_nothing(void **state)
{
	(void)state;
	rig->gateway[0].settings.script_ms = 10;
	talk(&a, "set k @1000000", "+OK");
	run_exec(&a, "append k y", 100, "-ERR the commands of this transaction");
	run_exec(&a, "set other 1", 100, "-ERR the commands of this transaction");
	talk(&a, "strlen k;exists other", ":1000000;:0");
	run_exec(&a, "append k y", 20, "*21 :1000001");
	run_exec(&a, "set other 1", 20, "*21 +OK");
	talk(&a, "strlen k;exists other", ":1000001;:1");
}

/* The throttle stops the first run after its trial, and that run must leave no change. */
static void a_throttled_exec_runs_once(void **state)
{
	static const char *const writes[] = { "append k y", "incr other" };

	(void)state;
	talk(&a, "set k @1000000", "+OK");
	for (size_t i = 0; i < ARRAY_LEN(writes); i++) {
		rig->gateway[0].throttle.spent_ns = 200 * NSEC_PER_MSEC;
		run_exec(&a, writes[i], 100, "*101 :1");
		assert_int_equal(rig->gateway[0].throttle.last_ticket, i + 1);
	}
	talk(&a, "strlen k;get other", ":1000001;$1 1");
}

/* Gateways keep the users whose lines have not changed, and edit the lines in place. */
static void an_acl_change_affects_only_its_user(void **state)
{
	(void)state;
	talk(&a,
	     "acl setuser u on >p ~* +get;acl setuser u1 on >p ~* +get;acl setuser v on >p +get",
	     "+OK;+OK;+OK");
	talk(&b, "auth u1 p;get k;auth v p;get k", "+OK;$-1;+OK;-NOPERM");
	talk(&a, "acl deluser u none;acl setuser v ~*;acl setuser u1 -get;acl users",
	     ":1;+OK;+OK;*3 $7 default $1 v $2 u1");
	talk(&b, "get k;auth u p;auth u1 p;get k", "$-1;-WRONGPASS;+OK;-NOPERM");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(commands_on_one_key_read_directly),
		TEST(a_pipeline_of_scans_yields),
		TEST(a_queue_that_reads_directly_yields),
		TEST(an_exec_that_scans_too_much_changes_nothing),
		TEST(a_throttled_exec_runs_once),
		TEST(an_acl_change_affects_only_its_user),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
