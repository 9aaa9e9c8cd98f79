/* SPDX-License-Identifier: Apache-2.0 */
/* test_redis_atomic.c: multi-key commands, their limits, and pipeline order. */
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_talk.h"

#define QUEUED_2   "+OK;+QUEUED;+QUEUED;"
#define OVER_LIMIT "-ERR the command does not fit"
#define DISCARDED  "-EXECABORT Transaction discarded because of: "
#define FIVE_SETS  "set a 1;set b 1;set c 1;set d 1;set e 1"
#define FIVE_OKS   "+OK;+OK;+OK;+OK;+OK"

static struct rig *rig;
static struct gateway *gateway;
static struct rig_client a, b, neighbour; /* only b is at another gateway */
static struct buffer line;

static int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	gateway = &rig->gateway[0];
	rig_open(&a, rig, 0, CONNECTION_OPERATOR);
	rig_open(&neighbour, rig, 0, CONNECTION_OPERATOR);
	rig_open(&b, rig, 1, CONNECTION_OPERATOR);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_close(&a);
	rig_close(&b);
	rig_close(&neighbour);
	rig_free(rig);
	buffer_free(&line);
	return 0;
}

/* Return head, then `format` for each number below count, then tail. */
static const char *repeat(const char *head, const char *format, uint32_t count, const char *tail)
{
	line.bytes = 0;
	buffer_add(&line, text_of(head));
	for (uint32_t i = 0; i < count; i++)
		buffer_printf(&line, format, i);
	buffer_printf(&line, "%s", tail);
	return (const char *)line.data;
}

static void exec_many(const char *format, uint32_t count, const char *reply)
{
	say(&a, repeat("multi;", format, count, "exec"));
	hears(&a, repeat("+OK;", "+QUEUED;", count, reply));
}

static void assert_commits(uint32_t count)
{
	assert_int_equal(rig->count.commits, count);
	rig->count.commits = 0;
}

static void test_exec_on_one_key_is_one_write(void **state)
{
	(void)state;
	talk(&a, "set k 0;watch k;multi;incr k;expire k 9;exec", "+OK;+OK;" QUEUED_2 "*2 :1 :1");
	assert_int_equal(rig->count.updates, 2);
	assert_int_equal(rig->count.commits, 0);
}

static void test_exec_is_one_commit(void **state)
{
	(void)state;
	talk(&a, "multi;set k v ex 9;incr k;move k 1;select 1;publish c m;rename k @600;exec",
	     QUEUED_2
	     "+QUEUED;+QUEUED;+QUEUED;+QUEUED;*6 +OK -ERR value is not an integer or out of range "
	     ":1 +OK :0 +OK");
	talk(&a, "mget k @600;ttl @600;keys *", "*2 $-1 $1 v;:9;*1 $600");
	assert_int_equal(rig->count.commits, 1);
	/* With a TTL, this value needs padding. */
	talk(&a, "set @500 @840;multi;expire @500 9;del k;exec;strlen @500;ttl @500",
	     "+OK;" QUEUED_2 "*2 :1 :0;:840;:9");
}

static void test_many_keys_are_one_commit(void **state)
{
	(void)state;
	talk(&a, repeat("mset", " %u v", 1100, " 0 w"), "+OK");
	assert_commits(1);
	talk(&a, repeat("mget", " %u", 1101, ""), "*1101 $1 w $1 v");
	assert_int_equal(gateway->executor.count.snapshots, 1);
	talk(&a, repeat("del", " %u", 1101, " 0"), ":1100");
	assert_commits(1);
	exec_many("incr %u;", 1100, "*1100 :1");
	assert_commits(1);
	talk(&a, repeat("msetnx", " %u v", 1100, ""), ":0");
	talk(&a, repeat("watch", " %u", 1025, ";multi;exec"), "-ERR a connection;+OK;*-1");
}

static void test_large_values_are_one_commit(void **state)
{
	(void)state;
	talk(&a, "mset a @500000 b @500000 c @500000", "+OK");
	assert_commits(1);
	talk(&a, "mget a b c;mset a 1 b @1048577;strlen a",
	     "*3 $500000;-ERR string exceeds;:500000");
	rig->count.commits = 0;
	exec_many("setrange %u 999999 x;", 8, "*8 :1000000 :1000000");
	assert_commits(1);
}

static void test_a_command_beyond_a_limit_changes_nothing(void **state)
{
	(void)state;
	exec_many("setrange %u 999999 x;", 9, OVER_LIMIT " in one transaction, which has at most");
	gateway->settings.query_bytes = 6u << 20;
	talk(&a, repeat("mset", " %x v", TASK_KEYS_MAX + 1, ""), OVER_LIMIT);
	rig->lacks_lists = true;
	talk(&a, repeat("mset", " %u v", 1025, ""), "-ERR a node");
	rig->record_bytes_max = 5000;
	talk(&a, "mset a @2000 b @2000 c @2000 d @2000;dbsize", OVER_LIMIT ";:0");
	talk(&a, "set a @2000;set b @2000;set c @2000;set d @2000", "+OK;+OK;+OK;+OK");
	gateway->settings.query_bytes = 5000;
	talk(&a, "mset a @3000 b @3000", "-ERR Protocol error: invalid bulk length");
}

static void test_a_walk_is_no_part_of_a_transaction(void **state)
{
	(void)state;
	talk(&a, "set a 1;multi;flushdb;exec", "+OK;+OK;+QUEUED;" DISCARDED "'flushdb' cannot");
	talk(&a, "multi;set b 1;dbsize;exec", QUEUED_2 DISCARDED "'dbsize' cannot");
	talk(&a, "watch a;multi;keys *;exec", "+OK;+OK;+QUEUED;" DISCARDED "'keys' cannot");
	talk(&a, "multi;keys *;dbsize;exec", QUEUED_2 "*2 *1 $1 a :1");
}

static void test_a_bulk_task_delays_no_other(void **state)
{
	(void)state;
	rig->lacks_sequencer = true;
	rig->lock_wait_ns = NSEC_PER_SEC;
	say(&a, repeat("mset", " %u v", 2 * TASK_GROUP_KEYS_MAX, ""));
	rig_run(rig, 5);
	assert_true(gateway->executor.lane[EXECUTOR_BULK].load > 0);
	talk(&neighbour, repeat("mset", " other%u v", 100, ""), "+OK");
	assert_commits(1);
	hears(&a, "+OK");
}

static void test_a_full_store_can_shrink(void **state)
{
	(void)state;
	talk(&a, FIVE_SETS ";hset h f long g 1", FIVE_OKS ";:2");
	rig->is_full = true;
	talk(&a, "mset a 2 x 2;multi;incr a;incr x;exec;mget a x",
	     "-OOM;" QUEUED_2 "-OOM;*2 $1 1 $-1");
	talk(&a, repeat("mset", " %u v", 1025, ""), "-OOM the cluster lacks the space for a");
	talk(&a, "multi;decr a;incr b;exec", QUEUED_2 "*2 :0 :2");
	talk(&a, "multi;hdel h g;expire c 9;exec", QUEUED_2 "*2 :1 :1");
	rig->lacks_reserve = true;
	talk(&a, "multi;decr a;del b;exec;del a b x", QUEUED_2 "-OOM;:2");
	talk(&a, "del d;set x 1;del e;set y 1;dbsize", ":1;-OOM;:1;-OOM;:2");
}

static void test_pipelined_writes_commit_together(void **state)
{
	(void)state;
	talk(&a, "get a;incr a;get b;incr b;mget a b;nonsense;" FIVE_SETS ";get c;incr c;get c",
	     "$-1;:1;$-1;:1;*2 $1 1 $1 1;-ERR unknown;" FIVE_OKS ";$1 1;:2;$1 2");
	assert_int_equal(rig->count.commits, 1);
	talk(&a, FIVE_SETS ";expireat a 1;incr a;ttl a", FIVE_OKS ";:1;:1;:-1");
}

static void test_unlock_follows_the_write(void **state)
{
	(void)state;
	talk(&a, "set lock 1", "+OK");
	rig->backend[0].large_delay_ns = 50 * NSEC_PER_MSEC;
	say(&a, "set value @100000;del lock");
	rig_run(rig, 25);
	talk(&b, "exists lock;exists value", ":1;:0");
	hears(&a, "+OK;:1");
}

static void test_a_timeout_stops_the_pipeline(void **state)
{
	(void)state;
	talk(&a, "set lock 1", "+OK");
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "set value 1;del lock", "-UNKNOWN");
	rig->updates_end = CAIRN_OK;
	hears(&a, "-TRYAGAIN an earlier");
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "mset x 1 y 1;ping;publish c m;multi;del lock;exec;get lock", "-UNKNOWN");
	rig->updates_end = CAIRN_OK;
	hears(&a, "+PONG;-TRYAGAIN;+OK;-TRYAGAIN;-EXECABORT;$1 1");
	talk(&a, "del lock", ":1");
}

static void test_conflicting_tasks_share_a_commit(void **state)
{
	(void)state;
	rig->lacks_sequencer = true;
	talk(&neighbour, "watch a", "+OK");
	say(&a, "mset a 1 b 1");
	talk(&neighbour, "multi;incr b;incr c;exec", QUEUED_2 "*-1");
	say(&a, "mset a 2 b 2");
	talk(&neighbour, "multi;incr b;incr c;exec", QUEUED_2 "*2 :3 :1");
	hears(&a, "+OK;+OK");
	assert_int_equal(rig->count.commits, 2);
	/* A refused task does not fail those that shared its transaction. */
	rig->is_full = true;
	say(&a, "mset a 30 b 30");
	talk(&neighbour, "mget a b", "*2 $1 2 $1 3");
	hears(&a, "-OOM");
}

static void test_transactions_alternate_with_single_writes(void **state)
{
	(void)state;
	say(&neighbour, repeat("", "append a s;ping;", 6, ""));
	say(&a, repeat("", "multi;append a t;incr b;exec;", 6, ""));
	rig_run(rig, 200);
	talk(&b, "get a", "$12 stststststst");
}

static void test_a_locked_key_fails_only_its_own_commands(void **state)
{
	(void)state;
	rig->locked = "x";
	say(&a, "mget x config");
	rig_run(rig, 1);
	uint64_t began_ns = rig->now_ns;

	talk(&neighbour, "set config 1", "+OK");
	assert_in_range(rig->now_ns - began_ns, 0, 150 * NSEC_PER_MSEC);
	hears(&a, "-TRYAGAIN");
	say(&a, "mset x 1 y 1");
	talk(&neighbour, "mset y 2 z 2", "+OK");
	hears(&a, "-TRYAGAIN");
}

static void test_an_undecided_key_fails_no_pipelined_read(void **state)
{
	(void)state;
	talk(&a, "mset y 1 z 2", "+OK");
	rig->in_flight = "x";
	uint64_t began_ns = rig->now_ns;

	say(&a, repeat("", "mget y z;get y;mget x y;get z;", 20, ""));
	hears(&a, repeat("", "*2 $1 1 $1 2;$1 1;-CLUSTERDOWN;$1 2;", 20, ""));
	assert_in_range(rig->now_ns - began_ns, 0, 3 * gateway->queues.timeout_ns);
	talk(&a, "get x;get y", "-CLUSTERDOWN;$1 1");
}

static void test_an_undecided_key_fails_no_queued_read(void **state)
{
	(void)state;
	talk(&a, "mset y 1 z 2", "+OK");
	rig->in_flight = "x";
	uint64_t began_ns = rig->now_ns;

	say(&a, repeat("", "mget x y;", 20, ""));
	talk(&neighbour, "mget y z", "*2 $1 1 $1 2");
	hears(&a, repeat("", "-CLUSTERDOWN;", 20, ""));
	assert_in_range(rig->now_ns - began_ns, 0, 2 * gateway->queues.timeout_ns);
}

/* The client may retry the failed write, which must not be overtaken. */
static void test_a_write_of_an_undecided_key_ends_its_pipeline(void **state)
{
	(void)state;
	rig->in_flight = "x";
	talk(&a, "set v 1;append x 1;set y 1;set z 1;set w 1", "+OK;-CLUSTERDOWN;-;-;-");
	talk(&b, "exists y z w", ":0");
}

static void test_a_busy_connection_recovers_from_a_timeout(void **state)
{
	(void)state;
	talk(&a, "set large @100000", "+OK");
	rig->backend[0].large_delay_ns = 50 * NSEC_PER_MSEC;
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "set k 1;ping;get large", "-UNKNOWN;+PONG");
	rig->updates_end = CAIRN_OK;
	talk(&a, "set k 2", "$100000;+OK");
	/* The input always ends in the middle of a command. */
	rig->updates_end = CAIRN_UNKNOWN;
	rig_send(&a, text_of("incr k\nincr"));
	hears(&a, "-UNKNOWN");
	rig->updates_end = CAIRN_OK;
	rig_run(rig, 1000);
	rig_send(&a, text_of(" k\nincr"));
	rig_send(&a, text_of(" k\nincr"));
	hears(&a, "-TRYAGAIN;:3");
}

static void test_unneeded_values_are_not_read(void **state)
{
	(void)state;
	talk(&a, "mset a @9000 b @9000 c @9000 d @9000 e 1", "+OK");
	talk(&a, "expire a 9;persist a;set b 1 nx;expire c 9;set c 1 xx keepttl;rename e d;ttl c",
	     ":1;:1;$-1;:1;+OK;+OK;:9");
	assert_int_equal(rig->count.commits, 2);
	assert_int_equal(rig->count.large_reads, 0);
}

static void test_mixed_reads_share_a_snapshot(void **state)
{
	(void)state;
	say(&a, repeat("", "get a;mget b %u;", 20, ""));
	hears(&a, repeat("", "$-1;*2;", 20, ""));
	assert_int_equal(gateway->executor.count.snapshots, 1);
}

/* The read of a large value is slower, so a separate one would see the later state. */
static void test_reads_take_effect_in_order(void **state)
{
	(void)state;
	talk(&b, "set version @90000;ping;set document 1", "+OK;+PONG;+OK");
	rig->backend[0].large_delay_ns = 50 * NSEC_PER_MSEC;
	talk(&a, "get version", "$90000");
	gateway->queues.small_reads = UINT32_MAX; /* a small value then needs no buffer */
	say(&a, "get version;get document");
	rig_run(rig, 20);
	talk(&b, "set document 2;ping;set version 2", "+OK;+PONG;+OK");
	hears(&a, "$90000;$1 1");
}

static void test_an_exec_of_reads_is_served_directly(void **state)
{
	(void)state;
	talk(&a, "set a 1;hset h f 2;select 1;set a 3", "+OK;:1;+OK;+OK");
	rig->direct_percent = 100;
	rig->count.reads = 0;
	gateway->executor.count.snapshots = 0;
	talk(&a, "multi;mget a x;strlen a;exec", QUEUED_2 "*2 *2 $1 3 $-1 :1");
	talk(&a, "select 0;multi;get h;hget h f;get a;exec",
	     "+OK;" QUEUED_2
	     "+QUEUED;*3 -WRONGTYPE Operation against a key holding the wrong kind "
	     "of value $1 2 $1 1");
	assert_int_equal(gateway->executor.count.snapshots + rig->count.reads, 0);
	talk(&a, "watch a;set a 2;multi;get a;exec", "+OK;+OK;+OK;+QUEUED;*-1");
}

static void test_a_value_that_grows_between_attempts_is_read(void **state)
{
	(void)state;
	rig->aborts_txns = true;
	talk(&a, "multi;decr a;strlen large;incr b;exec", QUEUED_2 "+QUEUED");
	rig_run(rig, 10);
	talk(&b, "set large @500000", "+OK");
	rig->aborts_txns = false;
	hears(&a, "*3 :-1 :500000 :1");
}

static size_t socket_bytes;

static size_t unread_bytes(const void *owner)
{
	(void)owner;
	return socket_bytes;
}

/* The gateway stops reading at PING, which has to wait, so the unlock stays in the socket. */
static void test_a_timeout_stops_writes_that_are_still_in_the_socket(void **state)
{
	struct text unlock = text_of("del lock\r\n");

	(void)state;
	talk(&a, "set lock 1", "+OK");
	a.connection->unread_bytes = unread_bytes;
	socket_bytes = unlock.bytes;
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "set value 1;ping", "-UNKNOWN;+PONG");
	rig->updates_end = CAIRN_OK;
	socket_bytes = 0;
	rig_send(&a, unlock);
	hears(&a, "-TRYAGAIN an earlier");
	talk(&a, "del lock", ":1");
}

static void test_blind_writes_do_not_wait_for_each_other(void **state)
{
	(void)state;
	for (uint32_t sequenced = 0; sequenced < 2; sequenced++) {
		uint64_t before = gateway->executor.count.transactions;

		rig->lacks_sequencer = !sequenced;
		rig->aborts_txns = true;
		say(&a, "mset a 1 b 1");
		rig_run(rig, 10);
		say(&neighbour, "mset b 2 c 2");
		rig_run(rig, 10);
		assert_int_equal(gateway->executor.count.transactions, before + 1 + sequenced);
		rig->aborts_txns = false;
		hears(&a, "+OK");
		hears(&neighbour, "+OK");
	}
}

static void test_watch_notices_an_absent_key_that_existed_meanwhile(void **state)
{
	static const char *const others[] = { "set lock 1;ping;del lock", "set lock 1;del lock" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		talk(&a, "watch lock", "+OK");
		talk(&b, others[i], i == 0 ? "+OK;+PONG;:1" : "+OK;:1");
		talk(&a, "multi;set x 1;exec;exists x", "+OK;+QUEUED;*-1;:0");
	}
	talk(&a, "watch lock", "+OK");
	talk(&b, "set lock 1;ping;del lock", "+OK;+PONG;:1");
	talk(&a, "multi;set lock 2;exec", "+OK;+QUEUED;*-1");
	talk(&a, "watch lock", "+OK");
	talk(&b, "set other 1;ping;del other;del lock", "+OK;+PONG;:1;:0");
	talk(&a, "multi;set x 1;exec", "+OK;+QUEUED;*1 +OK");
}

static void test_watch_notices_a_key_that_one_operation_creates_and_deletes(void **state)
{
	static const char *const others[][2] = {
		{ "multi;set lock 1;del lock;exec", QUEUED_2 "*2 +OK :1" },
		{ "multi;hset lock f 1;hdel lock f;exec", QUEUED_2 "*2 :1 :1" },
		{ "eval redis.call('set',KEYS[1],1)redis.call('del',KEYS[1]) 1 lock", "$-1" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		talk(&a, "watch lock", "+OK");
		talk(&b, others[i][0], others[i][1]);
		talk(&a, "multi;set x 1;exec;exists x lock", "+OK;+QUEUED;*-1;:0");
	}
}

/* The WATCH finds the key absent, and its second read shares a transaction with the creation. */
static void test_watch_of_a_key_that_is_being_created(void **state)
{
	struct rig_client slow;

	(void)state;
	rig_open(&slow, rig, 0, CONNECTION_OPERATOR);
	rig->lock_wait_ns = 50 * NSEC_PER_MSEC;
	say(&slow, "msetnx draft 1 other 1");
	rig_run(rig, 5);
	say(&neighbour, "rename draft job");
	rig_run(rig, 5);
	talk(&a, "watch job", "+OK");
	hears(&slow, ":1");
	hears(&neighbour, "+OK");
	talk(&a, "get job;multi;set job 2;exec", "$1 1;+OK;+QUEUED;*1 +OK");
	rig_close(&slow);
}

static void test_small_edits_of_large_values_are_atomic(void **state)
{
	(void)state;
	talk(&a, "set 0 @600000;ping;set 1 @600000", "+OK;+PONG;+OK");
	exec_many("setrange %u 8 12345678;", 2, "*2 :600000 :600000");
	assert_int_equal(rig->count.commits, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_exec_on_one_key_is_one_write),
		TEST(test_exec_is_one_commit),
		TEST(test_many_keys_are_one_commit),
		TEST(test_large_values_are_one_commit),
		TEST(test_a_command_beyond_a_limit_changes_nothing),
		TEST(test_a_walk_is_no_part_of_a_transaction),
		TEST(test_a_bulk_task_delays_no_other),
		TEST(test_a_full_store_can_shrink),
		TEST(test_reads_take_effect_in_order),
		TEST(test_an_exec_of_reads_is_served_directly),
		TEST(test_pipelined_writes_commit_together),
		TEST(test_unlock_follows_the_write),
		TEST(test_a_timeout_stops_the_pipeline),
		TEST(test_conflicting_tasks_share_a_commit),
		TEST(test_transactions_alternate_with_single_writes),
		TEST(test_a_locked_key_fails_only_its_own_commands),
		TEST(test_an_undecided_key_fails_no_pipelined_read),
		TEST(test_an_undecided_key_fails_no_queued_read),
		TEST(test_a_write_of_an_undecided_key_ends_its_pipeline),
		TEST(test_a_busy_connection_recovers_from_a_timeout),
		TEST(test_unneeded_values_are_not_read),
		TEST(test_mixed_reads_share_a_snapshot),
		TEST(test_a_value_that_grows_between_attempts_is_read),
		TEST(test_a_timeout_stops_writes_that_are_still_in_the_socket),
		TEST(test_blind_writes_do_not_wait_for_each_other),
		TEST(test_watch_notices_an_absent_key_that_existed_meanwhile),
		TEST(test_watch_notices_a_key_that_one_operation_creates_and_deletes),
		TEST(test_watch_of_a_key_that_is_being_created),
		TEST(test_small_edits_of_large_values_are_atomic),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
