/* SPDX-License-Identifier: Apache-2.0 */
/* Small changes to large values. The rig checks every splice against the value that it replaces. */
#include "tests/unit/redis/redis_fixture.h"

static void expect_splice(const char *commands, const char *replies, uint32_t bytes_max)
{
	memset(&rig->count, 0, sizeof(rig->count));
	talk(&a, commands, replies);
	assert_true(rig->count.splices != 0 && rig->count.splices == rig->count.updates);
	assert_in_range(rig->count.spliced_bytes, 0, bytes_max);
}

static void fill_hash(uint32_t fields)
{
	char commands[64];

	for (uint32_t i = 0; i < fields; i++) {
		snprintf(commands, sizeof(commands), "hset h f%u 9", i);
		talk(&a, commands, ":1");
	}
}

static void string_commands_send_only_their_change(void **state)
{
	(void)state;
	talk(&a, "set k @100000", "+OK");
	expect_splice("append k end", ":100003", 3);
	expect_splice("setrange k 50000 middle", ":100003", 6);
	expect_splice("setrange k 100010 gap", ":100013", 10);
	expect_splice("setbit k 8 1", ":0", 1);
	expect_splice("bitfield k set u16 804 65535", "*1", 3);
	expect_splice("setrange k 9 a;append k b;setrange k 99999 cd", ":100013;:100014;:100014",
		      4);
	expect_splice("append k @5000", ":105014", 5000);
	talk(&b, "getrange k 50000 50006;getrange k 99998 100002", "$7 middlex;$5 xcdnd");
}

static void hash_commands_send_only_their_change(void **state)
{
	(void)state;
	fill_hash(500);
	expect_splice("hincrby h f250 1", ":10", 32);
	expect_splice("hset h f7 seven new value", ":1", 64);
	expect_splice("hdel h f100", ":1", 16);
	expect_splice("hincrby h f499 1;hdel h f0;hincrby h f1 -9", ":10;:1;:0", 48);
	talk(&b, "hmget h f250 f7 new f100 f1;hlen h", "*5 $2 10 $5 seven $5 value $-1 $1 0;:499");
}

/* A string that starts with the mark gets an envelope, and loses it again. */
static void the_envelope_may_change(void **state)
{
	(void)state;
	talk(&a, "set k @9000", "+OK");
	expect_splice("setrange k 0 \xff\xfeRedis", ":9000", 32);
	expect_splice("append k y", ":9001", 32);
	expect_splice("setrange k 0 z", ":9001", 1);
	talk(&a, "set @2000 @9000", "+OK");
	expect_splice("append @2000 y", ":9001", 2100);
	expect_splice("append @2000 z", ":9002", 2100);
	talk(&b, "strlen k;getrange @2000 -3 -1", ":9001;$3 xyz");
}

static void the_next_change_reads_no_value(void **state)
{
	(void)state;
	talk(&a, "set k @100000 ex 100;append k a", "+OK;:100001");
	talk(&a, "append k b", ":100002");
	expect_splice("append k c", ":100003", 1);
	assert_int_equal(rig->count.large_reads, 0);
	talk(&b, "ttl k", ":100");
}

static void a_copy_is_not_used_after_another_write(void **state)
{
	(void)state;
	talk(&a, "set k @9000", "+OK");
	talk(&a, "append k a", ":9001");
	talk(&b, "append k b", ":9002");
	talk(&a, "append k c", ":9003");
	talk(&b, "getrange k -4 -1;del k", "$4 xabc;:1");
	talk(&a, "append k d", ":1");
}

static void a_failed_write_leaves_no_copy(void **state)
{
	(void)state;
	talk(&a, "set k @9000", "+OK");
	talk(&a, "append k a", ":9001");
	rig->updates_end = CAIRN_NO_SPACE;
	talk(&a, "append k b", "-OOM");
	rig->updates_end = CAIRN_OK;
	talk(&a, "append k c;getrange k -3 -1", ":9002;$3 xac");
}

static void a_hash_grows_to_the_size_of_a_string(void **state)
{
	(void)state;
	talk(&a, "hset h big @1048000", ":1");
	talk(&a, "hset h f @540", ":1");
	talk(&a, "hset h g x", "-ERR hash exceeds");
	expect_splice("hset h f @540", ":0", 560);
	talk(&b, "hstrlen h big;hlen h", ":1048000;:2");
}

static void an_unused_copy_returns_its_memory(void **state)
{
	(void)state;
	talk(&a, "set k @100000", "+OK");
	expect_splice("append k end", ":100003", 3);
	assert_true(rig->backend[0].shared_cache_bytes > 100000);
	rig_run(rig, 2100);
	assert_int_equal(rig->backend[0].shared_cache_bytes, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(string_commands_send_only_their_change),
		TEST(hash_commands_send_only_their_change),
		TEST(the_envelope_may_change),
		TEST(the_next_change_reads_no_value),
		TEST(a_copy_is_not_used_after_another_write),
		TEST(a_failed_write_leaves_no_copy),
		TEST(an_unused_copy_returns_its_memory),
		TEST(a_hash_grows_to_the_size_of_a_string),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
