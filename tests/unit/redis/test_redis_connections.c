/* SPDX-License-Identifier: Apache-2.0 */
/* The limits and the end of connections, and gateways with several threads. */
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_fixture.h"

static void test_unread_output_is_bounded(void **state)
{
	struct rig_client deaf[12];
	size_t most = 0;

	(void)state;
	talk(&a, "set big @1000000", "+OK");
	for (uint32_t i = 0; i < ARRAY_LEN(deaf); i++) {
		rig_open(&deaf[i], rig, 0, CONNECTION_TRUSTED);
		say(&deaf[i],
		    i % 2 ? "get big;get big;get big" : "mget big big big big big big big big k");
	}
	for (uint32_t i = 0; i < 500; i++) {
		rig_step(rig);
		most = max_u64(most, rig->gateway[0].memory.bytes);
	}
	assert_in_range(most, 8 * MIB, 28 * MIB);
	assert_in_range(rig->gateway[0].memory.bytes, 0, 16 * MIB);
	talk(&a, "strlen big", ":1000000");
	for (uint32_t i = 0; i < ARRAY_LEN(deaf); i++)
		rig_close(&deaf[i]);
}

static void test_unauthenticated_clients_are_closed(void **state)
{
	(void)state;
	rig_open(&far, rig, 0, CONNECTION_REMOTE);
	for (uint32_t i = 0; i < 1000 && connection_wants_input(far.connection);
	     i++, rig_run(rig, 2))
		connection_input(far.connection, text_of("x\n"));
	assert_in_range(connection_output(far.connection).bytes, 1000, 10000);
	assert_false(connection_is_over(far.connection));
	rig_run(rig, 6000);
	assert_true(connection_is_over(far.connection));
	rig_close(&far);
}

static void test_commands_split_at_every_byte(void **state)
{
	struct text all =
		text_of("*3\r\n$3\r\nSET\r\n$2\r\n\r\n\r\n$0\r\n\r\n\r\n*0\r\nstrlen \"\\r\\x0a\"\n"
			"ECHO 'it\\'s'\r\n*1\r\n$4\r\nPING\r\n*1\r\n:1\r\n");

	(void)state;
	for (size_t i = 0; i < all.bytes; i++)
		rig_send(&a, (struct text) { all.data + i, 1 });
	hears(&a, "+OK;:0;$4 it's;+PONG;-ERR Protocol error: expected '$', got ':'");
	assert_int_equal(rig_await(&a).bytes, 0);
	/* What came before the end of the input is still done. */
	say(&b, "set k v;ping;get k");
	rig_send(&b, text_of(""));
	hears(&b, "+OK;+PONG;$1 v");
	assert_int_equal(rig_await(&b).bytes, 0);
}

static void test_a_cut_off_gateway_sends_its_clients_away(void **state)
{
	(void)state;
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	talk(&far, "subscribe c", "*3");
	rig->backend[0].is_cut_off = true;
	rig_run(rig, 300);
	talk(&a, "ping;role;sentinel masters", "-CLUSTERDOWN;-CLUSTERDOWN;-LOADING");
	/* A short outage closes nothing. */
	rig->backend[0].is_cut_off = false;
	rig_run(rig, 3000);
	talk(&a, "ping", "+PONG");
	rig->backend[0].is_cut_off = true;
	repeat(&a, "incr n\nwait 0 0\n", 50);
	rig_run(rig, 3000);
	assert_false(gateway_is_listening(&rig->gateway[0]));
	assert_true(a.connection->is_ending);
	for (uint32_t i = 0; i < 100; i++)
		assert_int_not_equal(rig_await(&a).bytes, 0);
	assert_int_equal(rig_await(&a).bytes + rig_await(&far).bytes, 0);
	rig->backend[0].is_cut_off = false;
	rig_run(rig, 100);
	assert_true(gateway_is_listening(&rig->gateway[0]));
}

static void test_sentinel_names_the_address_that_was_dialled(void **state)
{
	(void)state;
	rig_open(&far, rig, 0, CONNECTION_REMOTE);
	snprintf(far.connection->own_address, CONNECTION_ADDRESS_BYTES, "[::1]:6379");
	talk(&far, "sentinel get-master-addr-by-name any;sentinel masters;sentinel replicas any",
	     "*2 $3 ::1 $4 6379;*1 *18 $4 name $8 mymaster $2 ip $3 ::1;*0");
	talk(&a, "sentinel masters;acl setuser u on >p +@all", "-ERR SENTINEL needs;+OK");
	talk(&far, "auth u p;publish +switch-master m;subscribe c;subscribe +switch-master;ping",
	     "+OK;-NOPERM;-NOPERM;*3;*2");
}

static void test_commands_run_after_a_disconnect(void **state)
{
	(void)state;
	say(&a, "select 1;set k x;publish c k;get k;expire k 600;multi;del k");
	rig_close(&a);
	rig_run(rig, 100);
	talk(&b, "select 1;ttl k", "+OK;:600");
}

static void test_a_stop_finishes_exec_and_serves_others_meanwhile(void **state)
{
	(void)state;
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	rig->backend[0].delay_ns = 50 * NSEC_PER_MSEC;
	talk(&a, "multi", "+OK");
	repeat(&a, "set k%u v\n", 100);
	say(&a, "exec;incr n");
	drain_gateway(&rig->gateway[0]);
	rig_run(rig, 4000);
	talk(&far, "get k0", "$1 v");
	for (uint32_t i = 0; i < 100; i++)
		hears(&a, "+QUEUED");
	hears(&a, "*100 +OK;:1");
	assert_int_equal(rig_await(&a).bytes, 0);
	assert_int_equal(rig_await(&far).bytes, 0);
	rig_step(rig);
	assert_true(drain_is_complete(&rig->gateway[0]));
}

/* Write without reading. Returns how many commands were accepted before the connection ended. */
static uint32_t write_blindly(struct rig_client *c, uint32_t count)
{
	uint32_t sent = 0;

	for (uint32_t ms = 0; sent < count && !connection_is_over(c->connection); ms++) {
		assert_true(ms < 20000);
		if (connection_wants_input(c->connection)) {
			repeat(c, "get k\n", 100);
			sent += 100;
		}
		rig_run(rig, 1);
	}
	return sent;
}

static void test_a_pipeline_that_is_written_before_reading(void **state)
{
	(void)state;
	rig->gateway[0].settings.output_bytes = 64u << 10;
	rig->gateway[0].settings.commands_max = 100;
	talk(&a, "set k @100", "+OK");
	assert_int_equal(write_blindly(&a, 5000), 5000);
	for (uint32_t i = 0; i < 5000; i++)
		hears(&a, "$100");
	assert_in_range(write_blindly(&a, 50000), 10000, 12000);
}

static void test_stalled_readers_do_not_serialize_other_clients(void **state)
{
	struct rig_client stalled[4];

	(void)state;
	talk(&a, "set big @1000000", "+OK");
	for (uint32_t i = 0; i < ARRAY_LEN(stalled); i++) {
		rig_open(&stalled[i], rig, 0, CONNECTION_TRUSTED);
		say(&stalled[i], "get big;get big;get big");
		rig_run(rig, 10);
	}
	assert_true(rig->gateway[0].memory.bytes > 8 * MIB);
	repeat(&a, "set k%u v\n", 500);
	assert_int_equal(a.connection->in_flight, 500);
	for (uint32_t i = 0; i < ARRAY_LEN(stalled); i++)
		rig_close(&stalled[i]);
}

static void test_multi_accepts_query_bytes(void **state)
{
	static const char incr[] = "*2\r\n$4\r\nincr\r\n$1\r\nn\r\n";
	const uint32_t count = 10000;

	(void)state;
	rig->gateway[0].settings.query_bytes = count * strlen(incr);
	for (uint32_t extra = 0; extra < 2; extra++) {
		talk(&a, "multi", "+OK");
		repeat(&a, incr, count + extra);
		for (uint32_t i = 0; i < count; i++)
			hears(&a, "+QUEUED");
		assert_true(a.connection->account.bytes < 2 * count * strlen(incr));
		talk(&a, "exec",
		     extra ? "-ERR the transaction exceeds;-EXECABORT" : "*10000 :1 :2");
	}
}

static void test_both_stages_of_a_stop_end_within_a_minute(void **state)
{
	struct gateway *g = &rig->gateway[0];

	(void)state;
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	talk(&a, "set k @100000", "+OK");
	g->settings.commands_max = 1;
	repeat(&a, "get k\n", 100);
	drain_gateway(g);
	repeat(&far, "get k\n", 100);
	while (!drain_is_complete(g)) {
		assert_true(rig->now_ns - g->drain.began_ns < 55000 * NSEC_PER_MSEC);
		rig->now_ns += 10 * NSEC_PER_MSEC;
		rig_step(rig);
		rig_read(&a, 1);
		rig_read(&far, 1);
	}
}

static void join_threads(void)
{
	static struct group group;

	group = (struct group) { 0 };
	rig_close(&a);
	rig_close(&b);
	rig_step(rig);
	rig->backend[1].thread = BACKEND_THREADS_MAX - 1;
	rig_restart(rig, 1);
	group_join(&group, &rig->gateway[0]);
	group_join(&group, &rig->gateway[1]);
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	assert_ptr_equal(group_admit(&rig->gateway[0], 0), &rig->gateway[1]);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
}

static void test_threads_appear_as_one_server(void **state)
{
	(void)state;
	join_threads();
	talk(&a, "client id;config set save 1", ":1;+OK");
	talk(&b, "client id;config get save;subscribe c", ":2;*2 $4 save $1 1;*3");
	rig->gateway[0].settings.connections_max = 2;
	assert_null(group_admit(&rig->gateway[0], 0));
	for (uint32_t i = 0; i < 15000; i++) { /* longer than any TTL of the census */
		rig->now_ns += 10 * NSEC_PER_MSEC;
		rig_step(rig);
	}
	talk(&a, "publish c m", ":1");
	hears(&b, "*3 $7 message");
	talk(&a, "client kill type pubsub", ":1");
	assert_int_equal(rig_await(&b).bytes, 0);
	rig_run(rig, 50);
	talk(&a, "publish c m", ":0");
}

static void test_threads_share_the_memory_limit(void **state)
{
	(void)state;
	join_threads();
	rig->gateway[0].settings.memory_bytes = rig->gateway[1].settings.memory_bytes = MIB;
	talk(&a, "multi", "+OK");
	for (uint32_t i = 0; i < 6; i++)
		talk(&a, "set k @100000", "+QUEUED");
	rig_run(rig, 1);
	assert_false(connection_is_over(a.connection));
	talk(&b, "multi", "+OK");
	for (uint32_t i = 0; i < 4; i++)
		talk(&b, "set k @100000", "+QUEUED");
	rig_run(rig, 1);
	assert_true(connection_is_over(a.connection));
	talk(&b, "exec", "*4 +OK");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_unread_output_is_bounded),
		TEST(test_unauthenticated_clients_are_closed),
		TEST(test_commands_split_at_every_byte),
		TEST(test_a_cut_off_gateway_sends_its_clients_away),
		TEST(test_sentinel_names_the_address_that_was_dialled),
		TEST(test_commands_run_after_a_disconnect),
		TEST(test_a_stop_finishes_exec_and_serves_others_meanwhile),
		TEST(test_a_pipeline_that_is_written_before_reading),
		TEST(test_stalled_readers_do_not_serialize_other_clients),
		TEST(test_multi_accepts_query_bytes),
		TEST(test_both_stages_of_a_stop_end_within_a_minute),
		TEST(test_threads_appear_as_one_server),
		TEST(test_threads_share_the_memory_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
