/* SPDX-License-Identifier: Apache-2.0 */
/* The requests that commands send to the store, and what their replies guarantee. */
#include "mgmt/redis/gateway/admin/command_info.h"
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_fixture.h"

/* Checks the number of the store's reads and updates, apart from the gateway's caches. */
static void costs(const char *commands, const char *replies, uint32_t reads, uint32_t updates)
{
	struct rig_client c;

	rig_open(&c, rig, 2, CONNECTION_OPERATOR);
	talk(&c, "del absent", ":0"); /* refreshes the flush marker */
	rig_run(rig, 5);
	memset(&rig->count, 0, sizeof(rig->count));
	talk(&c, commands, replies);
	rig_close(&c);
	assert_int_equal(rig->count.reads, reads);
	assert_int_equal(rig->count.updates, updates);
}

static void test_only_what_is_needed_is_read(void **state)
{
	(void)state;
	costs("set k v", "+OK", 0, 1);
	costs("set k w nx px 9000", "$-1", 0, 1);
	costs("get k", "$1 v", 1, 0);
	costs("setrange page 8191 x", ":8192", 1, 1);
	costs("getrange page -1 -1", "$1 x", 1, 0);
	costs("del k", ":1", 0, 1);
	costs("del k", ":0", 0, 1);
	costs("set k 1 nx", "+OK", 0, 1);
	costs("incrby k 5", ":6", 0, 1);
	costs("append k 0", ":2", 1, 1);
	costs("set k @100000", "+OK", 0, 1);
	costs("expire k 10", ":1", 0, 1);
	costs("ttl k;exists k", ":10;:1", 1, 0);
	assert_int_equal(rig->count.large_reads, 0);
}

static void test_a_hot_key_is_written_once(void **state)
{
	(void)state;
	costs("set k 1;incr k;get k;set k 7 ex 5;ttl k", "+OK;:2;$1 2;+OK;:5", 0, 1);
	costs("incr k;incrby k 2;incr k", ":8;:10;:11", 0, 1);
	costs("get k;get k;decr k;get k", "$2 11;$2 11;:10;$2 10", 1, 1);
	costs("ttl k", ":5", 1, 0);
	/* Its date has passed: what comes behind it finds no key. */
	talk(&a, "expireat k 1;incr k;ttl k", ":1;:1;:-1");
	talk(&a, "multi;expireat k 1;incr k;exec;ttl k", "+OK;+QUEUED;+QUEUED;*2 :1 :1;:-1");
	/* The sum of all would fit, that of the first does not. */
	talk(&a, "set k 9223372036854775806;ping;incrby k 5;incrby k -5;incr k",
	     "+OK;+PONG;-ERR increment;:9223372036854775801;:9223372036854775802");
	talk(&a, "incrby k 5;incr k;incr k", ":9223372036854775807;-ERR increment;-ERR increment");
}

static void test_long_work_lets_others_in(void **state)
{
	(void)state;
	talk(&a, "set k @2000;hset h @30000 1", "+OK;:1");
	/* Each batch reads the value once. */
	costs("lcs k k len;lcs k k len;lcs k k len;lcs k k len", ":2000;:2000;:2000;:2000", 2, 0);
	talk(&a, "hscan h 0 match @4000", "-ERR a pattern");
}

static void test_each_command_draws_its_own_lot(void **state)
{
	bool seen[2] = { false };

	(void)state;
	talk(&a, "hset h a 1 b 2;multi", ":2;+OK");
	for (uint32_t i = 0; i < 40; i++)
		talk(&a, "hrandfield h", "+QUEUED");
	say(&a, "exec");
	struct text all = rig_await(&a);

	for (uint32_t i = 0; i < 2; i++)
		seen[i] = memchr(all.data, "ab"[i], all.bytes) != NULL;
	assert_true(seen[0] && seen[1]);
}

static void test_keys_and_values_of_all_shapes(void **state)
{
	(void)state;
	talk(&a, "set @1024 long;set @1025 longer;set @512 full;set  empty;set .redis/users mine",
	     "+OK;+OK;+OK;+OK;+OK");
	talk(&b,
	     "get @1024;get @1025;get @512;get @513;get ;get .redis/users;incr @2000;incr @2000",
	     "$4 long;$6 longer;$4 full;$-1;-ERR wrong number;$4 mine;:1;:2");
	talk(&b, "dbsize;keys x*;keys .*;select 3;dbsize;keys *",
	     ":6;*4 $;*1 $12 .redis/users;+OK;:0;*0");
	assert_null(rig_find(rig, text_of(".redis/users")));
	assert_non_null(rig_find(rig, text_of(".redis/0/")));
	talk(&a, "set @65537 v;set k @1048577;set k @1048576;append k x;strlen k",
	     "-ERR a key has;-ERR string exceeds;+OK;-ERR string exceeds;:1048576");
	/* With a deadline these have no room as they are. */
	talk(&a, "set @500 @840;ping;expire @500 9;ping;set @501 @848 ex 9",
	     "+OK;+PONG;:1;+PONG;+OK");
	talk(&a, "strlen @500;ttl @500;strlen @501", ":840;:9;:848");
	talk(&a, "set m \xff\xfeRedish12345678", "+OK");
	talk(&b, "select 0;type m;strlen m", "+OK;+string;:16");
	talk(&a, "hset h f @1048551;hset h g x;ping;incr h;hlen h",
	     ":1;-ERR hash exceeds;+PONG;-WRONGTYPE;:1");
}

/* A refused SELECT used to let the following FLUSHDB empty database 0. */
static void test_select_takes_effect_while_loading(void **state)
{
	(void)state;
	talk(&b, "set k 0;select 1;set k 1", "+OK;+OK;+OK");
	rig->is_down = true;
	talk(&a, "select 1;select;get k", "+OK;-LOADING;-LOADING");
	rig->is_down = false;
	rig_run(rig, 1000);
	talk(&a, "flushdb", "+OK");
	talk(&b, "get k;select 0;get k", "$-1;+OK;$1 0");
}

static void test_discard_and_client_reply_take_effect_while_loading(void **state)
{
	(void)state;
	rig->is_down = true;
	talk(&a, "multi;set k 0;discard;client reply skip", "+OK;-LOADING;+OK");
	rig->is_down = false;
	rig_run(rig, 1000);
	talk(&a, "set k 1;get k", "$1 1");
}

static void test_a_login_that_cannot_be_checked_ends_the_connection(void **state)
{
	(void)state;
	talk(&b, "ping", "+PONG");
	rig->is_down = true;
	rig_run(rig, 1000);
	talk(&a, "auth reader secret", "-LOADING");
	talk(&b, "hello 3 auth reader secret", "-CLUSTERDOWN");
	assert_true(!a.connection || connection_is_over(a.connection));
	assert_true(!b.connection || connection_is_over(b.connection));
	rig->is_down = false;
}

static void test_loading_ends_when_the_cluster_returns(void **state)
{
	(void)state;
	rig->is_down = true;
	talk(&a, "ping", "-LOADING");
	rig->is_down = false;
	rig_run(rig, 1000);
	talk(&a, "ping", "+PONG");
}

static void test_an_acl_change_outlasts_a_failed_refresh(void **state)
{
	struct gateway *g = &rig->gateway[0];
	struct rig_client admin;

	(void)state;
	rig->is_down = true;
	rig_step(rig);
	acl_refresh(g);
	rig_run(rig, g->queues.timeout_ns / 2 / NSEC_PER_MSEC);
	rig_open(&admin, rig, 0, CONNECTION_OPERATOR);
	assert_true(rig_send(&admin, text_of("acl setuser shop on\r\n")));
	assert_int_equal(g->acl.failed_ns, 0);
	while (g->acl.failed_ns == 0)
		rig_step(rig);
	rig->is_down = false;
	assert_true(text_equal(rig_await(&admin), text_of("+OK\r\n")));
	rig_close(&admin);
}

static void test_select_while_loading_is_authorized_later(void **state)
{
	(void)state;
	talk(&b, "select 1;set k 1;acl setuser default -select", "+OK;+OK;+OK");
	rig->is_down = true;
	talk(&a, "select 1", "+OK");
	rig->is_down = false;
	rig_run(rig, 1000);
	talk(&a, "del k;del k", "-NOPERM");
	rig_run(rig, 1000);
	talk(&b, "get k", "$1 1");
}

static void test_replies_tell_what_was_done(void **state)
{
	(void)state;
	rig->is_down = true;
	talk(&a, "multi;set k v;exec;ping", "+OK;-LOADING;-LOADING;-LOADING");
	rig->is_down = false;
	rig_run(rig, 1000);
	talk(&a, "set k 1", "+OK");
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "incr k;get k;ping", "-UNKNOWN;-TRYAGAIN;+PONG");
	talk(&a, "mset x 1 y 2;get x;rename k l", "-UNKNOWN;-TRYAGAIN;-UNKNOWN");
	rig->updates_end = CAIRN_NO_SPACE;
	talk(&a, "set k 2;get k", "-OOM;$1 1");
	rig->updates_end = CAIRN_NOT_SERVING;
	uint64_t began_ns = rig->now_ns;

	talk(&a, "set k 2;set l 2", "-CLUSTERDOWN;-TRYAGAIN");
	assert_in_range(rig->now_ns - began_ns, 500 * NSEC_PER_MSEC, 900 * NSEC_PER_MSEC);
	talk(&a, "multi;get k;set l 2;exec", "+OK;+QUEUED;+QUEUED;-CLUSTERDOWN");
	/* The commit precedes the PUBLISH, so a retry would increment the key twice. */
	rig->updates_end = CAIRN_OK;
	say(&a, "multi;incr n;publish c m;exec");
	while (!rig_find(rig, text_of("n")))
		rig_step(rig);
	rig->updates_end = CAIRN_NOT_SERVING;
	hears(&a, "+OK;+QUEUED;+QUEUED;-UNKNOWN");
	rig->updates_end = CAIRN_OK;
	talk(&a, "set k 3;wait 2 0;waitaof 1 2 0", "+OK;:2;*2 :1 :2");
}

static void test_watch(void **state)
{
	(void)state;
	talk(&a, "set k 1;watch k", "+OK;+OK");
	talk(&b, "set k 1", "+OK");
	talk(&a, "multi;incr k;publish c m;exec;get k", "+OK;+QUEUED;+QUEUED;*-1;$1 1");
	talk(&a, "watch k;multi;publish c m;incr k;exec", "+OK;+OK;+QUEUED;+QUEUED;*2 :0 :2");
	talk(&a, "watch k;multi;incr other;exec", "+OK;+OK;+QUEUED;*1 :1");
	talk(&a, "watch k;watch l k;multi;incr k;exec", "+OK;+OK;+OK;+QUEUED;*1 :3");
	talk(&a, "watch k;set k 2;watch l k;multi;incr l;exec;get l",
	     "+OK;+OK;+OK;+OK;+QUEUED;*-1;$-1");
	talk(&a, "watch k l;set l 1;multi;exec", "+OK;+OK;+OK;*-1");
}

static void test_rights_hold_everywhere_at_once(void **state)
{
	(void)state;
	rig_open(&far, rig, 1, CONNECTION_REMOTE);
	talk(&far, "get k;auth anything", "-NOAUTH;-WRONGPASS");
	talk(&a, "mset u:1 1 v:1 1 r:1 1;acl setuser u on >secret ~u:* %R~r:* &c +@all -@admin",
	     "+OK;+OK");
	talk(&far,
	     "auth u secret;get u:1;get v:1;get r:1;set r:1 2;rename u:1 v:2;acl list;publish d m",
	     "+OK;$1 1;-NOPERM;$1 1;-NOPERM;-NOPERM;-NOPERM;-NOPERM");
	talk(&far, "keys *;flushall;dbsize", "*2;+OK;:2");
	for (uint32_t i = 0; i < 20; i++) {
		rig_run(rig, 13 * i);
		talk(&far, "get u:1", i % 2 ? "-NOPERM" : "$-1");
		talk(&a, i % 2 ? "acl setuser u +get" : "acl setuser u -get", "+OK");
	}
	talk(&far, "subscribe c", "*3 $9 subscribe");
	talk(&a, "acl setuser u resetchannels", "+OK");
	assert_int_equal(rig_await(&far).bytes, 0);
	rig_close(&far);
	/* Its gateway hears of nothing in between. */
	rig_open(&far, rig, 2, CONNECTION_REMOTE);
	talk(&far, "auth u secret", "+OK");
	talk(&a, "acl deluser u;acl setuser u on >other ~* +@all -@write", ":1;+OK");
	say(&far, "get r:1");
	assert_int_equal(rig_await(&far).bytes, 0);
	rig_close(&far);
	talk(&a, "acl setuser default off;get k", "+OK;-NOAUTH");
	talk(&b, "get k;auth u other;get u:1;set r:1 1", "-NOAUTH;+OK;$-1;-NOPERM");
}

/* Clients recognise a command that an older server lacks by ERR, and phpredis hides that error. */
static void test_missing_types_have_their_own_error(void **state)
{
	(void)state;
	talk(&a, "lpush k 1;hexpire k 1 fields 1 f", "-UNSUPPORTED unknown;-ERR unknown");
}

static void test_loopback_follows_the_key_file(void **state)
{
	(void)state;
	rig_open(&far, rig, 1, CONNECTION_LOOPBACK);
	talk(&far, "set k 1", "+OK");
	rig->requires_credentials = true;
	rig_run(rig, 2 * ACL_LEASE_NS / NSEC_PER_MSEC);
	talk(&far, "get k;auth anything", "-NOAUTH;-WRONGPASS");
	talk(&a, "acl setuser u on >secret ~* +@all;acl setuser v on nopass ~* +@all", "+OK;+OK");
	talk(&far, "auth v anything;auth u secret;get k;reset;get k",
	     "-WRONGPASS;+OK;$1 1;+RESET;-NOAUTH");
	rig->requires_credentials = false;
	rig_run(rig, 2 * ACL_LEASE_NS / NSEC_PER_MSEC);
	talk(&far, "get k;subscribe c", "$1 1;*3 $9 subscribe");
	rig->requires_credentials = true;
	rig_run(rig, 2 * ACL_LEASE_NS / NSEC_PER_MSEC);
	talk(&a, "publish c secret", ":");
	assert_int_equal(rig_await(&far).bytes, 0);
}

static void test_messages_pass_a_sender_that_has_died(void **state)
{
	(void)state;
	talk(&a, "publish c early", ":0");
	talk(&b, "subscribe c;psubscribe c*", "*3;*3");
	struct rig_key *counter = rig_find(rig, text_of(".redis/messages"));

	counter->value.data[0]++; /* a number is drawn, and never used */
	talk(&a, "publish c 1;publish d 2;publish c 3", ":2;:0;:2");
	hears(&b, "*3 $7 message $1 c $1 1;*4 $8 pmessage;*3 $7 message $1 c $1 3;*4");
	talk(&a, "dbsize", ":0");
	/* They have expired before its gateway may look. */
	rig->gateway[1].acl.reading_ns = 1;
	rig_run(rig, 300);
	talk(&a, "publish c 4", ":2");
	rig_run(rig, 11000);
	rig->gateway[1].acl.reading_ns = 0;
	assert_int_equal(rig_await(&b).bytes, 0);
}

static uint32_t idle_reads_per_second(void)
{
	rig_run(rig, 1100);
	uint32_t before = rig->count.reads;

	rig_run(rig, 1000);
	return rig->count.reads - before;
}

/* Return the time from the reply to PUBLISH until the subscriber has the message. */
static uint64_t delivery_ms(void)
{
	talk(&a, "publish c m", ":1");
	uint64_t published_ns = rig->now_ns;

	hears(&b, "*3 $7 message $1 c $1 m");
	return (rig->now_ns - published_ns) / NSEC_PER_MSEC;
}

static void test_subscribers_poll_only_without_a_watch(void **state)
{
	(void)state;
	talk(&b, "subscribe c", "*3");
	assert_in_range(idle_reads_per_second(), 1, 8);
	assert_in_range(delivery_ms(), 0, 4);

	rig->backend[1].refuses_watch = true;
	assert_in_range(idle_reads_per_second(), 50, 120);
	assert_in_range(delivery_ms(), 0, 15);
	rig->backend[1].refuses_watch = false;
	assert_in_range(idle_reads_per_second(), 1, 8);

	rig->backend[1].delays_watch = true;
	assert_in_range(delivery_ms(), 0, 1005);
	assert_in_range(delivery_ms(), 0, 5);
	rig->backend[1].delays_watch = false;
	assert_in_range(idle_reads_per_second(), 1, 8);

	talk(&b, "unsubscribe", "*3");
	rig_run(rig, 1100);
	assert_null(rig->backend[1].watcher);
}

static void test_messages_leave_the_store_to_the_data(void **state)
{
	(void)state;
	rig_run(rig, 2000);
	talk(&a, "publish c @1000000;publish c @1000000;publish c m", ":0;:0;-TRYAGAIN");
}

static void test_a_message_is_stored_once(void **state)
{
	struct rig_client many[50];

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(many); i++) {
		rig_open(&many[i], rig, 0, CONNECTION_TRUSTED);
		talk(&many[i], i % 2 ? "hello 3;subscribe c" : "ping;subscribe c",
		     i % 2 ? "%7;>3" : "+PONG;*3");
	}
	talk(&a, "publish c @100000;publish c m", ":50;:50");
	assert_in_range(rig->gateway[0].memory.bytes, 100000, 150000);
	for (uint32_t i = 0; i < ARRAY_LEN(many); i++) {
		talk(&many[i], "ping",
		     i % 2 ? ">3 $7 message $1 c $100000 x;>3;+PONG"
			   : "*3 $7 message $1 c $100000 x;*3;*2");
		rig_close(&many[i]);
	}
}

static void test_a_reply_precedes_its_own_messages(void **state)
{
	(void)state;
	talk(&b, "hello 3;subscribe c", "%7;>3");
	talk(&b, "publish c m", ":1;>3 $7 message $1 c $1 m");
	talk(&b, "multi;publish c 1;publish c 2;exec",
	     "+OK;+QUEUED;+QUEUED;*2 :1 :1;>3 $7 message $1 c $1 1;>3 $7 message $1 c $1 2");
	talk(&b, "eval return(redis.call('publish','c','s')) 0", ":1;>3 $7 message $1 c $1 s");
	talk(&b, "publish c m;unsubscribe", ":1;>3 $7 message;>3 $11 unsubscribe");
}

static void test_bit_ranges_are_checked_before_the_key(void **state)
{
	(void)state;
	talk(&a, "bitcount k a b;bitcount k 0;bitcount k 0 1 x;bitpos k 1 a;bitpos k 1 0 1 x",
	     "-ERR value is not an integer;-ERR syntax;-ERR syntax;-ERR value is not;-ERR syntax");
	talk(&a, "bitcount k;bitcount k 0 -1 bit;bitpos k 0 3;bitpos k 1", ":0;:0;:0;:-1");
	talk(&a, "hset k f v;bitcount k a b;bitcount k 0 1", ":1;-ERR value is not;-WRONGTYPE");
}

static void test_a_password_that_no_user_has_is_refused(void **state)
{
	(void)state;
	talk(&a, "auth wrong;auth default wrong;hello 2 auth default wrong",
	     "-ERR AUTH <password> called without any password;+OK;*14");
}

static void test_keyspace_notifications_are_refused(void **state)
{
	(void)state;
	talk(&b, "subscribe c __keyevent@0__:expired;psubscribe __keyspace*:a;psubscribe __key*",
	     "-UNSUPPORTED the gateway sends no keyspace;-UNSUPPORTED;-UNSUPPORTED");
	talk(&b, "get k;subscribe __key", "$-1;*3 $9 subscribe $5 __key :1");
}

static void test_subscribers_are_counted_at_every_gateway(void **state)
{
	(void)state;
	rig_open(&far, rig, 2, CONNECTION_TRUSTED);
	talk(&far, "subscribe c d;psubscribe c*", "*3;*3;*3");
	talk(&b, "hello 3;psubscribe c*;subscribe c", "%7;>3;>3");
	talk(&a, "pubsub numsub c d e;pubsub numpat", "*6 $1 c :2 $1 d :1 $1 e :0;:1");
	talk(&b, "pubsub channels;pubsub numpat", "*2;:1");
	rig->is_full = true;
	rig_run(rig, 7000);
	rig->is_full = false;
	talk(&a, "publish c m", ":4");
	rig_close(&b);
	rig_run(rig, 20);
	talk(&a, "publish c m", ":2");
	rig->backend[2].is_cut_off = true;
	rig_run(rig, 5100);
	talk(&a, "pubsub channels;publish c m", "*0;:0");
	rig->backend[2].is_cut_off = false;
}

static void test_a_large_acl_does_not_wait_for_large_values(void **state)
{
	(void)state;
	repeat(&b, "acl setuser u%0200u on >a >b >c >d >e >f >g >h >i >j >k >l >m\n", 12);
	repeat(&b, "setrange k%u 999999 x\n", 12);
	for (uint32_t i = 0; i < 24; i++)
		hears(&b, i < 12 ? "+OK" : ":1000000");
	assert_true(rig_find(rig, text_of(".redis/users"))->value.bytes > BACKEND_SHORT_BYTES);
	rig->backend[0].large_delay_ns = 500 * NSEC_PER_MSEC;
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	repeat(&far, "strlen k%u\n", 12);
	rig_run(rig, 300);
	uint64_t began_ns = rig->now_ns;

	talk(&a, "get small", "$-1");
	assert_in_range(rig->now_ns - began_ns, 0, 20 * NSEC_PER_MSEC);
}

/* Three gateways increment one field. If `change` is set, the first also runs it once. */
static void compete_for_a_hash(const char *change)
{
	struct rig_client *clients[] = { &a, &b, &far };
	uint32_t done[3] = { 0 };
	struct text reply;

	rig_open(&far, rig, 2, CONNECTION_TRUSTED);
	rig->backend[2].delay_ns = 5 * NSEC_PER_MSEC;
	for (uint32_t i = 0; i < 3; i++)
		say(clients[i], "hincrby h n 1");
	for (; rig->now_ns < 4000 * NSEC_PER_MSEC; rig_step(rig)) {
		for (uint32_t i = 0; i < 3; i++) {
			rig_listen(clients[i]);
			if (!rig_reply(clients[i], &reply))
				continue;
			assert_int_equal(reply.data[0], ':');
			done[i]++;
			say(clients[i],
			    change && i == 0 && done[i] == 100 ? change : "hincrby h n 1");
		}
	}
	/* Lost races must not even double the time that the distance takes. */
	for (uint32_t i = 0; i < 3; i++)
		assert_in_range(done[i], 400, UINT32_MAX);
}

static void test_a_distant_gateway_gets_its_turn(void **state)
{
	(void)state;
	compete_for_a_hash(NULL);
}

static void test_a_distant_gateway_gets_its_turn_on_a_large_value(void **state)
{
	(void)state;
	talk(&a, "hset h rest @20000", ":1");
	compete_for_a_hash(NULL);
}

static void test_a_distant_gateway_gets_its_turn_on_a_growing_value(void **state)
{
	(void)state;
	compete_for_a_hash("hset h rest @30000");
}

static void test_waiting_for_other_gateways_extends_the_timeout(void **state)
{
	(void)state;
	rig->lock_wait_ns = 950 * NSEC_PER_MSEC;
	compete_for_a_hash(NULL);
	assert_int_equal(rig->lock_wait_ns, 0);
}

/* The conditional update of `far` takes `ms`, and another gateway changes the key meanwhile. */
static void lose_a_race_in(uint64_t ms, uint32_t commits)
{
	const uint64_t *reads = &rig->gateway[2].queues.count.reads;

	rig_run(rig, 200); /* the key is no longer contended */
	talk(&far, "hset h n 0", ":");
	rig_run(rig, 20);
	rig->count.commits = 0;
	say(&far, "hincrby h n 1");
	for (uint64_t before = *reads; *reads == before;)
		rig_step(rig);
	rig->backend[2].delay_ns = ms * NSEC_PER_MSEC;
	rig_run(rig, 20);
	rig->backend[2].delay_ns = 0;
	talk(&a, "hincrby h n 1", ":1");
	hears(&far, ":2");
	assert_int_equal(rig->count.commits, commits);
}

static void test_a_slowly_lost_race_is_followed_by_a_transaction(void **state)
{
	(void)state;
	rig_open(&far, rig, 2, CONNECTION_TRUSTED);
	lose_a_race_in(850, 1);
	lose_a_race_in(500, 1);
	lose_a_race_in(300, 0);
	rig->is_full = rig->lacks_reserve = true;
	lose_a_race_in(850, 0);
}

static void test_a_full_store_accepts_what_frees_space(void **state)
{
	(void)state;
	talk(&a, "set k v;hset h f 1 g 2", "+OK;:2");
	rig->is_full = true;
	talk(&a,
	     "set l v;expire k 9;hset h i @99;hdel h f;acl setuser u off;acl deluser u;subscribe c",
	     "-OOM;:1;-OOM;:1;+OK;:1;*3");
}

static void test_a_large_value_after_many_small_ones(void **state)
{
	(void)state;
	talk(&a, "mset k v l @5000", "+OK");
	rig_open(&far, rig, 2, CONNECTION_OPERATOR);
	for (uint32_t i = 0; i < 1100; i++)
		talk(&far, "get k", "$1 v");
	costs("get l", "$5000 xxx", 2, 0);
	costs("get l", "$5000 xxx", 1, 0);
}

static void test_reads_allocate_nothing(void **state)
{
	const struct pool *pool = &rig->gateway[0].queues.pool;
	uint64_t warm = 0;

	(void)state;
	talk(&a, "mset k v l @5000;hset h f 1", "+OK;:1");
	for (uint32_t round = 0; round < 600; round++) {
		warm = round == 500 ? pool->allocations : warm;
		talk(&a, "get k;get x;get h;mget x k h k l",
		     "$1 v;$-1;-WRONGTYPE;*5 $-1 $1 v $-1 $1 v $5000");
	}
	assert_true(warm > 0 && (pool->allocations == warm || !POOL_ENABLED));
	talk(&a, "get k;set k w;mget k x;del k;get k", "$1 v;+OK;*2 $1 w $-1;:1;$-1");
}

/* Make the gateways of `a` and `b` two threads of one process. */
static void test_the_manual_has_the_table(void **state)
{
	static char page[65536];
	struct buffer table = { 0 };
	FILE *f = fopen(SOURCE_ROOT "/docs/reference/redis-commands.md", "r");

	(void)state;
	assert_non_null(f);
	size_t bytes = fread(page, 1, sizeof(page), f);

	fclose(f);
	command_info_manual(&table);
	if (!memmem(page, bytes, table.data, table.bytes))
		fail_msg("redis-commands.md lacks what cairn-redis --commands prints");
	buffer_free(&table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_only_what_is_needed_is_read),
		TEST(test_a_hot_key_is_written_once),
		TEST(test_long_work_lets_others_in),
		TEST(test_each_command_draws_its_own_lot),
		TEST(test_keys_and_values_of_all_shapes),
		TEST(test_select_takes_effect_while_loading),
		TEST(test_discard_and_client_reply_take_effect_while_loading),
		TEST(test_a_login_that_cannot_be_checked_ends_the_connection),
		TEST(test_loading_ends_when_the_cluster_returns),
		TEST(test_an_acl_change_outlasts_a_failed_refresh),
		TEST(test_select_while_loading_is_authorized_later),
		TEST(test_replies_tell_what_was_done),
		TEST(test_watch),
		TEST(test_rights_hold_everywhere_at_once),
		TEST(test_missing_types_have_their_own_error),
		TEST(test_loopback_follows_the_key_file),
		TEST(test_messages_pass_a_sender_that_has_died),
		TEST(test_subscribers_poll_only_without_a_watch),
		TEST(test_messages_leave_the_store_to_the_data),
		TEST(test_a_message_is_stored_once),
		TEST(test_a_reply_precedes_its_own_messages),
		TEST(test_bit_ranges_are_checked_before_the_key),
		TEST(test_a_password_that_no_user_has_is_refused),
		TEST(test_keyspace_notifications_are_refused),
		TEST(test_subscribers_are_counted_at_every_gateway),
		TEST(test_a_large_acl_does_not_wait_for_large_values),
		TEST(test_a_distant_gateway_gets_its_turn),
		TEST(test_a_distant_gateway_gets_its_turn_on_a_large_value),
		TEST(test_a_distant_gateway_gets_its_turn_on_a_growing_value),
		TEST(test_waiting_for_other_gateways_extends_the_timeout),
		TEST(test_a_slowly_lost_race_is_followed_by_a_transaction),
		TEST(test_a_full_store_accepts_what_frees_space),
		TEST(test_a_large_value_after_many_small_ones),
		TEST(test_reads_allocate_nothing),
		TEST(test_the_manual_has_the_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
