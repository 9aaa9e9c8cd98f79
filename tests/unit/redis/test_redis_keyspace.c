/* SPDX-License-Identifier: Apache-2.0 */
/* SCAN, DBSIZE, FLUSHDB and FLUSHALL. */
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_fixture.h"

static void test_a_scan_outlives_its_node(void **state)
{
	bool seen[200] = { false };
	char command[64], cursor[24] = "0";
	uint32_t calls = 0;

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(seen); i++) {
		snprintf(command, sizeof(command), "set k%u v", i);
		talk(&a, command, "+OK");
	}
	do {
		struct rig_client *c = calls % 2 ? &a : &b;

		rig->life += ++calls == 3 || calls == 14;
		snprintf(command, sizeof(command), "scan %s", cursor);
		say(c, command);
		struct text rest = rig_await(c);

		for (uint32_t i = 0; rest.bytes > 0; i++) {
			struct text line = text_split(&rest, '\n');

			if (i == 2)
				snprintf(cursor, sizeof(cursor), "%.*s", (int)line.bytes - 1,
					 line.data);
			if (line.data[0] == 'k')
				seen[strtoul((const char *)line.data + 1, NULL, 10)] = true;
		}
		assert_true(strtoull(cursor, NULL, 10) < 1ull << 53 && calls < 100);
	} while (strcmp(cursor, "0") != 0);
	for (uint32_t i = 0; i < ARRAY_LEN(seen); i++)
		assert_true(seen[i]);
	say(&a, "keys *;dbsize");
	rig_run(rig, 12);
	rig->life++;
	hears(&a, "*200 ;:200 ");
	talk(&a, "scan 9223372036854775807;flushdb;dbsize;randomkey", "*2 $1 0 *0;+OK;:0;$-1");
}

static void test_dbsize_counts_one_database(void **state)
{
	(void)state;
	talk(&a, "mset k 1 .redis/k 2 @600 3;select 1;mset k 1 l 2;dbsize", "+OK;+OK;+OK;:2 ");
	talk(&b, "dbsize", ":3 ");
}

/* Enough keys for a large flush. */
static void fill(void)
{
	char command[80];

	for (uint32_t i = 0; i < 300; i++) {
		snprintf(command, sizeof(command), "mset a%u 1 b%u 1 c%u 1 d%u 1", i, i, i, i);
		talk(&a, command, "+OK");
	}
}

static void await_first_delete(void)
{
	uint32_t updates = rig->count.updates;

	for (uint32_t i = 0; rig->count.updates < updates + 20; i++) {
		assert_true(i < 100000);
		rig_step(rig);
	}
}

/* Leaves a's flush in the middle of its deletes for about a second. */
static void begin_slow_flush(void)
{
	say(&a, "flushdb async");
	await_first_delete();
	rig->backend[0].delay_ns = 5 * NSEC_PER_MSEC;
}

static struct rig_key *marker(void)
{
	return rig_find(rig, text_of(FLUSH_MARKER_KEY));
}

static void test_a_small_flush_waits_for_no_timer(void **state)
{
	(void)state;
	talk(&a, "mset k 1 .redis/k 2 @600 3;select 1;set k 1", "+OK;+OK;+OK");
	uint64_t began_ns = rig->now_ns;

	talk(&b, "flushall", "+OK");
	assert_true(rig->now_ns - began_ns < FLUSH_CACHE_NS / 2);
	talk(&b, "dbsize;select 1;dbsize", ":0 ;+OK;:0 ");
}

/* The rig has too few shards to use all operations, so the test takes them. */
static void test_a_flush_sleeps_while_its_deletes_wait(void **state)
{
	struct gateway *g = &rig->gateway[0];

	(void)state;
	fill();
	say(&a, "flushdb");
	await_first_delete();
	g->flush_queues.active += BACKEND_OPERATIONS_MAX;
	rig_run(rig, 50);
	assert_false(list_is_empty(&g->flush_queues.ready));
	assert_true(gateway_due_ns(g) > g->alarms.now_ns);
	g->flush_queues.active -= BACKEND_OPERATIONS_MAX;
	talk(&a, "dbsize", "+OK;:0 ");
}

static void test_a_flush_on_a_slow_disk_gives_notice(void **state)
{
	(void)state;
	talk(&a, "set k 1", "+OK");
	rig->backend[0].delay_ns = 250 * NSEC_PER_MSEC;
	say(&a, "flushdb");
	for (uint32_t i = 0; !marker(); i++) {
		assert_true(i < 100000);
		rig_step(rig);
	}
	rig->backend[0].delay_ns = 0;
	uint64_t began_ns = rig->now_ns;

	talk(&a, "dbsize", "+OK;:0 ");
	assert_true(rig->now_ns - began_ns > FLUSH_CACHE_NS);
}

/* The edit starts at each step of the flush in turn, and at either gateway. */
static void test_no_rename_or_copy_survives_a_flush(void **state)
{
	static const char *const edits[] = { "rename k new", "copy k new", "expire k 99" };

	(void)state;
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	for (uint32_t turn = 0; turn < 600; turn++) {
		struct rig_client *c = turn % 2 ? &b : &far;

		talk(c, "set k old", "+OK");
		say(&a, "flushdb");
		for (uint32_t step = 0; step < turn / 3; step++)
			rig_step(rig);
		say(c, edits[turn % 3]);
		assert_false(text_begins(rig_await(c), text_of("-TRYAGAIN")));
		talk(&a, "exists k new", "+OK;:0");
	}
}

/* Changes a key as a native client would, at a node that does not enforce the marker. */
static struct rig_key *edit_any_key(void)
{
	struct rig_key *k = rig->key + 1100;

	while (k->name.bytes == 0)
		k--;
	k->version = ++rig->last_version;
	return k;
}

static void test_a_flush_waits_for_a_lagging_node(void **state)
{
	(void)state;
	fill();
	rig->ignores_flush = true;
	say(&a, "flushdb");
	for (uint32_t i = 0; i < 200; i++) {
		edit_any_key();
		rig_run(rig, 10);
	}
	talk(&b, "dbsize", ":1200 ");
	rig->ignores_flush = false;
	talk(&a, "dbsize", "+OK;:0 ");
	rig->ignores_flush = true;
	talk(&a, "set k 1;flushdb", "+OK;-TRYAGAIN");
	talk(&b, "incr k", ":2");
}

static void test_a_flush_reports_an_edit_that_has_passed(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	edit_any_key();
	rig->flush_period++;
	talk(&a, "dbsize", "-UNKNOWN;:1 ");
}

static void test_a_flush_reports_the_edit_of_a_failed_node(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	edit_any_key()->is_stray = true;
	hears(&a, "-UNKNOWN");
	talk(&b, "flushdb;dbsize", "+OK;:0 ");
}

static void test_a_flush_that_leaves_no_key_outlives_its_node(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	rig->life++;
	talk(&a, "dbsize", "+OK;:0 ");
}

static void test_a_flush_keeps_the_permissions_that_it_started_with(void **state)
{
	(void)state;
	fill();
	talk(&a, "acl setuser u on nopass ~* +@all;auth u x", "+OK;+OK");
	begin_slow_flush();
	rig->backend[0].delay_ns = 100 * NSEC_PER_MSEC;
	talk(&b, "acl setuser u resetkeys ~a*", "+OK");
	rig_run(rig, 3000);
	rig->backend[0].delay_ns = 0;
	hears(&a, "+OK");
	talk(&b, "dbsize", ":0 ");
}

static void test_a_flush_repeats_deletes_that_time_out(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	talk(&b, "set new 1", "+OK");
	rig->backend[0].is_cut_off = true;
	rig_run(rig, 1000);
	rig->backend[0].is_cut_off = false;
	talk(&a, "dbsize", "+OK;:1 ");
}

static void test_equal_flushes_share_one_run(void **state)
{
	struct rig_client clients[50];

	(void)state;
	talk(&a, "set k 1;select 1;set k 1;select 2;set k 1", "+OK;+OK;+OK;+OK;+OK");
	rig->count.updates = 0;
	for (uint32_t i = 0; i < ARRAY_LEN(clients); i++) {
		rig_open(&clients[i], rig, 0, CONNECTION_TRUSTED);
		say(&clients[i], i % 2 ? "select 1;flushdb;get k" : "select 0;flushdb;get k");
	}
	for (uint32_t i = 0; i < ARRAY_LEN(clients); i++) {
		hears(&clients[i], "+OK;+OK;$-1");
		rig_close(&clients[i]);
	}
	assert_int_equal(rig->count.updates, 6);
	talk(&a, "dbsize", ":1 ");
}

static void test_a_flush_needs_neither_transactions_nor_space(void **state)
{
	(void)state;
	talk(&a, "mset k 1 l 2;select 1;mset k 1 l 2", "+OK;+OK;+OK");
	rig->is_full = true;
	talk(&b, "flushdb;dbsize", "+OK;:0 ");
	rig->is_full = false;
	talk(&a, "flushdb;dbsize", "+OK;:0 ");
}

static void test_edits_at_every_gateway_wait_for_a_flush(void **state)
{
	static const char *const edits[][2] = {
		{ "incr d299", ":1" },
		{ "hset h new 1;hlen h", ":1;:1" },
		{ "expire c299 100", ":0" },
		{ "set b299 2 xx", "$-1" },
		{ "set b298 2 nx ex 99", "+OK" },
		{ "multi;append a299 x;exec", "+OK;+QUEUED;*1 :1" },
		{ "copy a298 copy", ":0" },
	};
	struct rig_client clients[ARRAY_LEN(edits)];

	(void)state;
	fill();
	talk(&b, "hset h old 1", ":1");
	begin_slow_flush();
	for (uint32_t i = 0; i < ARRAY_LEN(edits); i++) {
		rig_open(&clients[i], rig, i % RIG_GATEWAYS, CONNECTION_TRUSTED);
		say(&clients[i], edits[i][0]);
	}
	for (uint32_t i = 0; i < ARRAY_LEN(edits); i++) {
		hears(&clients[i], edits[i][1]);
		rig_close(&clients[i]);
	}
	talk(&a, "dbsize", "+OK;:4 ");
}

static void test_a_flush_keeps_later_writes_and_does_not_delay_them(void **state)
{
	char command[80];

	(void)state;
	fill();
	begin_slow_flush();
	uint32_t commits = rig->count.commits;

	for (uint32_t i = 0; i < 300; i += 30) {
		snprintf(command, sizeof(command), "set a%u 2;setex b%u 99 2;set n%u 2 ex 99", i, i,
			 i);
		talk(&b, command, "+OK;+OK;+OK");
	}
	talk(&b, "select 1;incr other", "+OK;:1");
	assert_non_null(marker());
	assert_int_equal(rig->count.commits, commits);
	talk(&a, "dbsize", "+OK;:30 ");
	assert_null(marker());
}

static void test_a_flush_delays_only_the_keys_of_its_user(void **state)
{
	(void)state;
	fill();
	talk(&a, "acl setuser u on nopass ~a* ~b* ~c* ~d* %R~* +@all;auth u x", "+OK;+OK");
	begin_slow_flush();
	talk(&b, "incr lock;multi;incr lock;exec;eval return(1) 1 lock", ":1;+OK;+QUEUED;*1 :2;:1");
	assert_non_null(marker());
	talk(&b, "incr d299;dbsize", ":1;:2 ");
	hears(&a, "+OK");
}

static void test_the_marker_ends_with_its_gateway(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	rig->backend[0].is_cut_off = true;
	hears(&a, "-UNKNOWN a flush");
	assert_non_null(marker());
	talk(&b, "incr new;flushdb;dbsize", ":1;+OK;:0 ");
}

static void test_a_long_flush_renews_its_marker(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	rig->backend[0].delay_ns = 100 * NSEC_PER_MSEC;
	rig_run(rig, 7000);
	assert_non_null(marker());
	rig->backend[0].delay_ns = 0;
	talk(&a, "dbsize", "+OK;:0 ");
}

static void test_a_flush_that_loses_its_marker_reports_kept_keys(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	marker()->due_ms = 1;
	talk(&b, "incr a299;incr b299;incr c299;incr d299", ":;:;:;:");
	hears(&a, "-UNKNOWN");
}

static void test_an_abandoned_retry_deletes_nothing(void **state)
{
	(void)state;
	fill();
	begin_slow_flush();
	talk(&b, "set new 1", "+OK");
	say(&b, "flushall");
	rig_close(&b);
	hears(&a, "+OK");
	rig_run(rig, 1000);
	talk(&a, "incr new", ":2");
}

static void test_concurrent_flushes_take_turns(void **state)
{
	(void)state;
	fill();
	talk(&a, "select 1", "+OK");
	fill();
	say(&a, "flushdb;dbsize");
	talk(&b, "flushdb;dbsize", "+OK;:0 ");
	hears(&a, "+OK;:0 ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_scan_outlives_its_node),
		TEST(test_dbsize_counts_one_database),
		TEST(test_a_small_flush_waits_for_no_timer),
		TEST(test_a_flush_sleeps_while_its_deletes_wait),
		TEST(test_a_flush_on_a_slow_disk_gives_notice),
		TEST(test_no_rename_or_copy_survives_a_flush),
		TEST(test_a_flush_waits_for_a_lagging_node),
		TEST(test_a_flush_reports_an_edit_that_has_passed),
		TEST(test_a_flush_reports_the_edit_of_a_failed_node),
		TEST(test_a_flush_that_leaves_no_key_outlives_its_node),
		TEST(test_a_flush_keeps_the_permissions_that_it_started_with),
		TEST(test_a_flush_repeats_deletes_that_time_out),
		TEST(test_equal_flushes_share_one_run),
		TEST(test_a_flush_needs_neither_transactions_nor_space),
		TEST(test_edits_at_every_gateway_wait_for_a_flush),
		TEST(test_a_flush_keeps_later_writes_and_does_not_delay_them),
		TEST(test_a_flush_delays_only_the_keys_of_its_user),
		TEST(test_the_marker_ends_with_its_gateway),
		TEST(test_a_long_flush_renews_its_marker),
		TEST(test_a_flush_that_loses_its_marker_reports_kept_keys),
		TEST(test_an_abandoned_retry_deletes_nothing),
		TEST(test_concurrent_flushes_take_turns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
