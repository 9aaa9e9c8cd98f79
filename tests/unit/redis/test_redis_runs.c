/* SPDX-License-Identifier: Apache-2.0 */
/* Runs of pipelined reads, which share one admission and one direct read. */
#include "tests/unit/redis/redis_fixture.h"

static int set_up_keys(void **state)
{
	set_up(state);
	rig->direct_percent = 100;
	talk(&a, "mset a 1 b 2 c 3;hset h f v;set timed 4 ex 100", "+OK;:1;+OK");
	return 0;
}

static void expect_runs(const char *commands, const char *replies, uint32_t runs)
{
	uint32_t before = rig->count.runs;

	talk(&a, commands, replies);
	assert_int_equal(rig->count.runs - before, runs);
}

static void equal_commands_share_a_read(void **state)
{
	(void)state;
	expect_runs("get a;GET b;get none;get h;get c", "$1 1;$1 2;$-1;-WRONGTYPE;$1 3", 1);
	expect_runs("exists a;exists none;exists h;exists a b", ":1;:0;:1;:2", 1);
	expect_runs("hget h f;hget h g;hget a f;hget h f", "$1 v;$-1;-WRONGTYPE;$1 v", 1);
	expect_runs("hgetall h;hgetall none;hgetall h", "*2 $1 f $1 v;*0;*2 $1 f $1 v", 1);
	expect_runs("hello 3;get a;get none;hgetall h;hgetall h", "%7;$1 1;_;%1;%1", 2);
}

static void a_run_is_counted_like_its_commands(void **state)
{
	const struct gateway *g = &rig->gateway[0];
	const struct gateway_calls *calls =
		&g->count.command[command_index(command_named(text_of("get")))];

	(void)state;
	expect_runs("get a;get b;get none;get h", "$1 1;$1 2;$-1;-WRONGTYPE", 1);
	assert_true(calls->done == 4 && calls->failed == 1);
	assert_true(g->count.hits == 2 && g->count.misses == 1);
	assert_int_equal(g->count.direct[BACKEND_DIRECT_OK], 4);
}

static void a_run_ends_at_any_other_command(void **state)
{
	(void)state;
	talk(&a, "get a;del a;get a;get b;incr b;get b", "$1 1;:1;$-1;$1 2;:3;$1 3");
	talk(&a, "get c;get c c;get c;select 1;get c;get b", "$1 3;-ERR;$1 3;+OK;$-1;$-1");
	talk(&a, "select 0;multi;get b;get c;exec", "+OK;+OK;+QUEUED;+QUEUED;*2");
}

static void replies_keep_their_order_around_a_slow_key(void **state)
{
	(void)state;
	talk(&a, "get a;get b;get timed;get c;get a", "$1 1;$1 2;$1 4;$1 3;$1 1");
	talk(&a, "set a 5;get b;get a", "+OK;$1 2;$1 5");
}

static void each_key_needs_permission(void **state)
{
	(void)state;
	talk(&a, "acl setuser u on >p ~a ~c +get;auth u p", "+OK;+OK");
	talk(&a, "get a;get c;get b;get a", "$1 1;$1 3;-NOPERM;$1 1");
	talk(&a, "strlen a;strlen a;strlen c", "-NOPERM;-NOPERM;-NOPERM");
}

/* Only the key "b" is in the first share. */
static void each_key_must_be_in_the_share(void **state)
{
	(void)state;
	connection_set_share(a.connection, share_make(0, 3, 0));
	talk(&a, "get b;get b;get a;get b", "$1 2;$1 2;-;$1 2");
}

static void suppressed_replies_stay_suppressed(void **state)
{
	(void)state;
	talk(&a, "client reply off;get a;get b;client reply on", "+OK");
	talk(&a, "client reply skip;get a;get b;get c", "$1 2;$1 3");
}

#define GET(key) "*2\r\n$3\r\nget\r\n$1\r\n" key

static void incomplete_and_invalid_commands_end_a_run(void **state)
{
	(void)state;
	assert_true(rig_send(&a, text_of(GET("a\r\n") GET("b\r\n") GET("c\r"))));
	hears(&a, "$1 1;$1 2");
	assert_true(rig_send(&a, text_of("\n" GET("a\r\n") GET("bxy"))));
	hears(&a, "$1 3;$1 1;-ERR Protocol error");
}

static void long_keys_have_the_same_replies(void **state)
{
	(void)state;
	talk(&a, "select 1;set @510 1;set @512 2;set @900 3", "+OK;+OK;+OK;+OK");
	talk(&a, "get a;get @510;get @511;get @512;get @900;get @510",
	     "$-1;$1 1;$-1;$1 2;$1 3;$1 1");
}

static void a_client_that_reads_nothing_is_slowed_down(void **state)
{
	const uint64_t limit = rig->gateway[0].settings.output_bytes;
	const uint32_t count = (uint32_t)(2 * limit / 800);

	(void)state;
	talk(&a, "set a @800", "+OK");
	repeat(&a, GET("a\r\n"), count);
	rig_run(rig, 50);
	assert_false(a.connection->is_killed);
	assert_in_range(a.connection->out.bytes, limit / 2, limit / 2 + 64 * 1024);
	for (uint32_t i = 0; i < count; i++)
		hears(&a, "$800");
}

#define RUN_TEST(name) cmocka_unit_test_setup_teardown(name, set_up_keys, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RUN_TEST(equal_commands_share_a_read),
		RUN_TEST(a_run_is_counted_like_its_commands),
		RUN_TEST(a_run_ends_at_any_other_command),
		RUN_TEST(replies_keep_their_order_around_a_slow_key),
		RUN_TEST(each_key_needs_permission),
		RUN_TEST(each_key_must_be_in_the_share),
		RUN_TEST(suppressed_replies_stay_suppressed),
		RUN_TEST(incomplete_and_invalid_commands_end_a_run),
		RUN_TEST(long_keys_have_the_same_replies),
		RUN_TEST(a_client_that_reads_nothing_is_slowed_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
