/* SPDX-License-Identifier: Apache-2.0 */
/* Cluster ports, the slot map, sharded channels and the choice of announced addresses. */
#include "mgmt/redis/gateway/admin/slot_map.h"
#include "tests/unit/redis/redis_fixture.h"

#define SHARES	 3u
#define DATABASE 15u

/* The keys "b", "c" and "a" have the slots 3300, 7365 and 15495, one in each share. */
static struct rig_client port[SHARES]; /* all at gateway 0 */
static struct gateway_table table;
static bool is_table_stale;

static bool read_table(struct gateway *g, struct gateway_table *ret_table)
{
	*ret_table = table;
	ret_table->written_ns = g->alarms.now_ns - (is_table_stale ? GATEWAY_STALE_NS : 0);
	return true;
}

static void open_port(struct rig_client *c, uint32_t gateway, uint32_t share, uint8_t db)
{
	rig_open(c, rig, gateway, CONNECTION_TRUSTED);
	connection_set_share(c->connection, share_make(share, SHARES, db));
	rig->gateway[gateway].settings.cluster_masters = SHARES;
	rig->gateway[gateway].read_table = read_table;
}

static int set_up_ports(void **state)
{
	set_up(state);
	table = (struct gateway_table) { .node = { { 6379, 0, GATEWAY_READY, "zero" },
						   { 6379, 0, GATEWAY_READY, "one" },
						   { 6379, 0, GATEWAY_READY, "two" } } };
	is_table_stale = false;
	for (uint32_t i = 0; i < SHARES; i++) {
		table.extra[i] = (struct gateway_extra) { 7000, 7100, SHARES, DATABASE, 0, 0 };
		open_port(&port[i], 0, i, DATABASE);
	}
	return 0;
}

static int tear_down_ports(void **state)
{
	for (uint32_t i = 0; i < SHARES; i++)
		rig_close(&port[i]);
	return tear_down(state);
}

static void expect_match(struct rig_client *c, const char *command, const char *pattern)
{
	say(c, command);
	struct text reply = rig_await(c);

	if (!text_matches(text_of(pattern), reply))
		fail_msg("%s: %.*s", command, (int)reply.bytes, (const char *)reply.data);
}

static void write_one_key_per_share(void)
{
	talk(&port[0], "set b 0", "+OK");
	talk(&port[1], "set c 1", "+OK");
	talk(&port[2], "set a 2", "+OK");
}

static void shares_cover_every_slot_once(void **state)
{
	(void)state;
	for (uint32_t count = 1; count <= SHARE_COUNT_MAX; count++) {
		uint32_t next = 0;

		for (uint32_t i = 0; i < count; i++) {
			assert_int_equal(share_make(i, count, 0).first, next);
			next = share_make(i, count, 0).end;
		}
		assert_int_equal(next, SLOT_COUNT);
	}
	assert_int_equal(share_make(1, 3, 0).first, 5461);
	assert_int_equal(share_make(1, 3, 0).end, 10923);
}

static void every_set_of_nodes_is_loaded_evenly(void **state)
{
	uint8_t master[SHARE_COUNT_MAX];

	(void)state;
	for (uint32_t count = 2; count <= SHARE_COUNT_MAX; count++) {
		for (uint8_t nodes = 1; nodes < 1u << NODES_MAX; nodes++) {
			uint32_t load[NODES_MAX] = { 0 };
			uint32_t node_count = (uint32_t)__builtin_popcount(nodes);

			slot_map_assign(nodes, count, master);
			for (uint32_t share = 0; share < count; share++) {
				assert_true(nodes >> master[share] & 1);
				assert_true(!(nodes >> share & 1) || master[share] == share);
				assert_in_range(++load[master[share]], 1,
						(count + node_count - 1) / node_count);
			}
		}
	}
}

static void other_slots_are_redirected(void **state)
{
	(void)state;
	talk(&port[0], "set b 1;get c;set a 1;watch a;eval return 1 c;spublish c m;ssubscribe a",
	     "+OK;-MOVED 7365 one:7001;-MOVED 15495 two:7002;-MOVED;-MOVED;-MOVED;-MOVED");
	talk(&port[0], "mget b {b}x;mget b c;ssubscribe b c", "*2;-CROSSSLOT;-CROSSSLOT");
	talk(&port[0], "multi;set b 2;set c 2;exec", "+OK;+QUEUED;-MOVED;-EXECABORT");
	talk(&port[0], "multi;set b 2;set f 2;exec;get b", "+OK;+QUEUED;+QUEUED;-CROSSSLOT;$1 1");
	port[0].connection->is_tls = true;
	talk(&port[0], "get c", "-MOVED 7365 one:7101");
}

/* The client repeats the WATCH at another port, and later reuses this connection. */
static void a_redirected_watch_does_not_abort_the_next_transaction(void **state)
{
	(void)state;
	talk(&port[0], "watch c;multi;set b 1;exec", "-MOVED;+OK;+QUEUED;*1 +OK");
	talk(&port[0], "watch b f;multi;set b 2;exec", "-CROSSSLOT;+OK;+QUEUED;*-1");
}

static void a_lost_share_moves_and_its_ports_keep_their_slots(void **state)
{
	(void)state;
	write_one_key_per_share();
	expect_match(&port[1], "cluster nodes",
		     "*zero:7000@0 master * 0-5460\n*one:7001@0 master * 5461-10922\n"
		     "*zero:7001@0 myself,slave *two:7002@0 master * 10923-16383\n*");
	table.node[2].flags = 0;
	talk(&port[0], "get a;get c;keys *", "-MOVED 15495 zero:7002;-MOVED 7365 one:7001;*1 $1 b");
	expect_match(&port[0], "cluster info", "*known_nodes:6\r\ncluster_size:3*");
	table.node[2].flags = GATEWAY_READY;
	talk(&port[2], "get a;keys *;dbsize", "$1 2;*1 $1 a;:1"); /* a client with the old map */
}

static void a_node_with_other_shares_is_not_listed(void **state)
{
	(void)state;
	table.extra[1].masters = 5;
	table.extra[2] = (struct gateway_extra) { 0 }; /* an earlier release */
	talk(&port[0], "get c;get a", "-MOVED 7365 zero:7001;-MOVED 15495 zero:7002");
	table.extra[1].masters = SHARES;
	table.extra[1].database = 0;
	talk(&port[0], "get c", "-MOVED 7365 zero:7001");
	table.extra[0].masters = 5;
	talk(&port[0], "get c;cluster slots;get b", "-CLUSTERDOWN;-CLUSTERDOWN;$-1");
}

static void a_gateway_without_a_current_table_names_itself(void **state)
{
	(void)state;
	table.node[0].flags = 0;
	expect_match(&port[0], "cluster nodes", "*one:7000@0 master*zero:7000@0 myself,slave*");
	is_table_stale = true;
	talk(&port[0], "get c", "-MOVED 7365 zero:7001");
}

static void scans_and_flushes_cover_one_share(void **state)
{
	(void)state;
	write_one_key_per_share();
	talk(&port[1], "keys *;scan 0 count 1000;dbsize;randomkey",
	     "*1 $1 c;*2 $1 0 *1 $1 c;:1;$1 c");
	talk(&port[1], "eval return(redis.call('keys','*')) 0", "*1 $1 c");
	talk(&port[1],
	     "cluster countkeysinslot 7365;cluster countkeysinslot 3300;"
	     "cluster getkeysinslot 7365 5;cluster getkeysinslot 7365 0;"
	     "cluster countkeysinslot 16384",
	     ":1;:0;*1 $1 c;*0;-ERR Invalid slot");
	talk(&port[1], "flushdb;dbsize", "+OK;:0");
	talk(&a, "select 15;mget a b c", "+OK;*3 $1 2 $1 0 $-1");
}

static void a_scan_stops_after_its_client_has_left(void **state)
{
	(void)state;
	write_one_key_per_share();
	open_port(&far, 0, 1, DATABASE);
	say(&far, "dbsize");
	connection_input(far.connection, text_of(""));
	hears(&far, ":1"); /* a quick scan still serves a client such as nc */
	rig_close(&far);
	rig_run(rig, 2000);

	open_port(&far, 0, 1, DATABASE);
	say(&far, "dbsize");
	say(&b, "keys *");
	say(&port[1], "dbsize");
	connection_input(far.connection, text_of(""));
	connection_input(b.connection, text_of(""));
	/* As if the scans had already run for a second. */
	far.connection->received_ns -= 1000000000;
	b.connection->received_ns -= 1000000000;
	port[1].connection->received_ns -= 1000000000;
	hears(&far, "-ERR the scan was cancelled");
	hears(&port[1], ":1");
	hears(&b, "*0"); /* an ordinary listener waits for any such client */
}

static void a_gateway_that_defers_keeps_its_share(void **state)
{
	(void)state;
	table.node[1].flags = GATEWAY_DEFERS;
	talk(&port[0], "get c", "-MOVED 7365 one:7001");
}

/* The stored name of a long key has another slot than the key. */
static void long_keys_belong_to_their_own_slots(void **state)
{
	const struct share last = share_make(2, SHARES, DATABASE);
	char key[600], command[32];
	uint32_t bytes = 550;

	(void)state;
	memset(key, 'x', sizeof(key));
	while (!share_has_key(&last, (struct text) { (uint8_t *)key, bytes }))
		bytes++;
	snprintf(command, sizeof(command), "set @%u 1", bytes);
	talk(&port[2], command, "+OK");
	for (uint32_t i = 0; i < 2; i++)
		talk(&port[i], "dbsize;keys *;flushdb", ":0;*0;+OK");
	talk(&port[2], "dbsize;keys *;flushdb;dbsize", ":1;*1;+OK;:0");
}

/* Waiting flushes of one user and database are merged only if their shares are equal too. */
static void concurrent_flushes_of_all_shares_delete_everything(void **state)
{
	(void)state;
	write_one_key_per_share();
	for (uint32_t i = 0; i < SHARES; i++)
		say(&port[i], "flushdb");
	for (uint32_t i = 0; i < SHARES; i++)
		hears(&port[i], "+OK");
	talk(&a, "select 15;dbsize", "+OK;:0");
}

static void other_databases_are_out_of_reach(void **state)
{
	(void)state;
	talk(&a, "set b native;select 1;set b other;select 0", "+OK;+OK;+OK;+OK");
	talk(&port[0], "get b;select 0;get b;select 1;reset;get b",
	     "$-1;+OK;$-1;-ERR SELECT is not allowed;+RESET;$-1");
	talk(&port[0], "set b 1;move b 0;copy b {b}x db 1;copy b {b}x db 0;get {b}x",
	     "+OK;-ERR MOVE is not allowed;-ERR Copying;:1;$1 1");
	talk(&port[0], "multi;select 0;get b;select 1;del b;exec",
	     "+OK;+QUEUED;+QUEUED;+QUEUED;+QUEUED;*4 +OK $1 1 -ERR");
	talk(&port[0],
	     "eval redis.call('select',0)return(redis.call('get','b')) 0;"
	     "eval return(redis.call('flushall')) 0;flushall;multi;flushall;exec",
	     "$-1;+OK;+OK;+OK;+QUEUED;-EXECABORT");
	expect_match(&port[0], "client info", "* db=0 *");
	talk(&a, "keys *;get b;select 1;get b", "*1;$6 native;+OK;$5 other");
}

static void a_port_can_serve_the_native_keys_on_request(void **state)
{
	(void)state;
	open_port(&far, 0, 0, 0);
	talk(&a, "mset b 1 c 2;select 1;set b 3", "+OK;+OK;+OK");
	talk(&far, "dbsize;get b;flushall", ":1;$1 1;+OK");
	talk(&a, "get b;select 0;keys *", "$1 3;+OK;*1 $1 c");
}

static void only_cluster_ports_report_cluster_mode(void **state)
{
	(void)state;
	expect_match(&port[0], "info", "*redis_mode:cluster*cluster_enabled:1*");
	expect_match(&port[0], "hello", "*mode\r\n$7\r\ncluster*");
	expect_match(&a, "info", "*redis_mode:standalone*cluster_enabled:0*");
	talk(&a, "cluster slots;cluster countkeysinslot 1", "-ERR This;-ERR This");
}

static void each_port_reports_its_role_in_the_map(void **state)
{
	(void)state;
	talk(&port[0], "role", "*3 $6 master");
	expect_match(&port[0], "info replication", "*role:master*");
	talk(&port[1], "role;set c 1", "*5 $5 slave $3 one :7001 $9 connected;+OK");
	expect_match(&port[1], "info replication", "*role:slave*host:one*port:7001*status:up*");
	expect_match(&port[1], "hello", "*role*replica*");
	table.node[1].flags = table.node[2].flags = 0;
	expect_match(&port[1], "hello", "*role*master*");
}

static void sentinel_lists_the_other_working_gateways(void **state)
{
	(void)state;
	snprintf(a.connection->own_address, CONNECTION_ADDRESS_BYTES, "10.0.0.1:6379");
	expect_match(&a, "sentinel sentinels mymaster", "?2\r*ip*one*6379*sentinel*ip*two*6379*");
	table.node[1].flags = 0;
	expect_match(&a, "sentinel sentinels mymaster", "?1\r*ip*two*");
	expect_match(&a, "sentinel master mymaster", "*num-other-sentinels\r\n$1\r\n1\r*");
	talk(&a, "sentinel ckquorum mymaster;sentinel ckquorum hosted:absent",
	     "+OK 2 usable Sentinels.;-ERR No such master");
	a.connection->is_tls = true;
	talk(&a, "sentinel sentinels mymaster", "*0");
	a.connection->is_tls = false;
	is_table_stale = true;
	talk(&a, "sentinel sentinels mymaster", "*0");
}

static void each_port_counts_its_own_subscribers(void **state)
{
	(void)state;
	open_port(&far, 0, 1, DATABASE);
	talk(&far, "subscribe news;psubscribe n*;ssubscribe c", "*3;*3;*3 $10 ssubscribe $1 c :1");
	talk(&b, "subscribe news", "*3");
	talk(&port[1],
	     "pubsub numsub news;pubsub channels;pubsub numpat;pubsub shardnumsub c;"
	     "pubsub shardchannels",
	     "*2 $4 news :1;*1 $4 news;:1;*2 $1 c :1;*1 $1 c");
	talk(&port[0], "pubsub numsub news;pubsub channels;pubsub numpat;pubsub shardchannels",
	     "*2 $4 news :0;*0;:0;*0");
	talk(&a, "pubsub numsub news c;pubsub shardnumsub c", "*4 $4 news :2 $1 c :0;*2 $1 c :1");
	talk(&far, "unsubscribe;sunsubscribe",
	     "*3 $11 unsubscribe $4 news :1;*3 $12 sunsubscribe $1 c :0");
	talk(&port[1], "pubsub numsub news", "*2 $4 news :0");
}

static void sharded_channels_are_separate_and_keep_the_order(void **state)
{
	(void)state;
	talk(&b, "ssubscribe c;psubscribe *", "*3;*3");
	talk(&port[1],
	     "spublish c 1;publish c 2;spublish c 3;spublish d 4;publish d 5;spublish c 6",
	     ":1;:1;:1;-MOVED;:1;:1");
	talk(&port[1], "eval return(redis.call('spublish','c',7)) 0", ":1");
	hears(&b,
	      "*3 $8 smessage $1 c $1 1;*4 $8 pmessage $1 * $1 c $1 2;*3 $8 smessage $1 c $1 3;"
	      "*4 $8 pmessage $1 * $1 d $1 5;*3 $8 smessage $1 c $1 6;*3 $8 smessage $1 c $1 7");
}

/* Those releases deliver each pair of fields as an ordinary message. */
static void earlier_releases_see_no_sharded_message(void **state)
{
	struct buffer seen = { 0 };
	char name[32];

	(void)state;
	talk(&a, "spublish c 1;publish d 2;spublish c 3;publish e 4", ":0;:0;:0;:0");
	for (uint32_t number = 1; number <= 4; number++) {
		snprintf(name, sizeof(name), ".redis/messages/%u", number);
		const struct rig_key *key = rig_find(rig, text_of(name));
		struct text rest = key ? buffer_text(&key->value) : text_of(""), channel, message;

		while (buffer_take_field(&rest, &channel) && buffer_take_field(&rest, &message))
			buffer_add(&seen, channel);
	}
	assert_true(text_is(buffer_text(&seen), "de"));
	buffer_free(&seen);
}

static void sharded_channels_follow_the_acl(void **state)
{
	(void)state;
	talk(&a, "acl setuser u on >p &ok +@all;auth u p", "+OK;+OK");
	talk(&a, "spublish no m;ssubscribe no;spublish ok m", "-NOPERM;-NOPERM;:0");
	rig_open(&far, rig, 0, CONNECTION_REMOTE);
	talk(&far, "ssubscribe +switch-master", "-NOAUTH");
}

static void expect_announced(const struct config *c, struct config_endpoint at, bool tls,
			     const char *host, uint16_t port_number)
{
	const struct announce chosen = announce_choose(c, at, tls);

	assert_string_equal(chosen.host, host);
	assert_int_equal(chosen.port, port_number);
	assert_int_equal(chosen.is_automatic, host[0] == '1');
}

static void announced_addresses_follow_the_settings(void **state)
{
	static struct config c = { .redis_listen = { .ip = 0x0a000001, .port = 6379 },
				   .redis_tls_listen = { .port = 6380 },
				   .control_listen = { .ip = 0x0a000002, .port = 7390 } };

	(void)state;
	expect_announced(&c, c.redis_listen, false, "10.0.0.1", 6379);
	expect_announced(&c, c.redis_tls_listen, true, "10.0.0.2", 6380);
	snprintf(c.redis_announce, sizeof(c.redis_announce), "plain:30379");
	expect_announced(&c, c.redis_listen, false, "plain", 30379);
	expect_announced(&c, c.redis_tls_listen, true, "plain", 6380);
	c.redis_listen.port = 0;
	expect_announced(&c, c.redis_tls_listen, true, "plain", 30379);
	snprintf(c.redis_tls_announce, sizeof(c.redis_tls_announce), "secure");
	expect_announced(&c, c.redis_tls_listen, true, "secure", 6380);
}

static void each_listener_announces_its_own_host(void **state)
{
	static struct config c = { .redis_listen = { .ip = 0x0a000001, .port = 6379 },
				   .redis_tls_listen = { .ip = 0x0a000002, .port = 6380 } };

	(void)state;
	table.node[1] = (struct gateway_entry) { .flags = GATEWAY_READY };
	assert_true(gateway_table_set_hosts(&c, &table.node[1]));
	assert_string_equal(table.node[1].host, "10.0.0.2"); /* what a node of 0.7.0 reads */
	talk(&port[0], "get c;get a", "-MOVED 7365 10.0.0.1:7001;-MOVED 15495 two:7002");
	port[0].connection->is_tls = true;
	talk(&port[0], "get c;get a", "-MOVED 7365 10.0.0.2:7101;-MOVED 15495 two:7102");
	c.redis_tls_listen.ip = 0;
	table.node[1] = (struct gateway_entry) { .flags = GATEWAY_READY };
	assert_true(gateway_table_set_hosts(&c, &table.node[1]));
	assert_string_equal(table.node[1].host, "10.0.0.1");
	memset(c.redis_tls_announce, 'x', 57 - strlen("10.0.0.1"));
	assert_true(gateway_table_set_hosts(&c, &(struct gateway_entry) { 0 }));
	memset(c.redis_tls_announce, 'x', 58 - strlen("10.0.0.1"));
	assert_false(gateway_table_set_hosts(&c, &(struct gateway_entry) { 0 }));
}

#define PORT_TEST(name) cmocka_unit_test_setup_teardown(name, set_up_ports, tear_down_ports)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shares_cover_every_slot_once),
		cmocka_unit_test(every_set_of_nodes_is_loaded_evenly),
		PORT_TEST(other_slots_are_redirected),
		PORT_TEST(each_listener_announces_its_own_host),
		PORT_TEST(a_redirected_watch_does_not_abort_the_next_transaction),
		PORT_TEST(a_lost_share_moves_and_its_ports_keep_their_slots),
		PORT_TEST(a_node_with_other_shares_is_not_listed),
		PORT_TEST(a_gateway_without_a_current_table_names_itself),
		PORT_TEST(scans_and_flushes_cover_one_share),
		PORT_TEST(a_scan_stops_after_its_client_has_left),
		PORT_TEST(a_gateway_that_defers_keeps_its_share),
		PORT_TEST(long_keys_belong_to_their_own_slots),
		PORT_TEST(concurrent_flushes_of_all_shares_delete_everything),
		PORT_TEST(other_databases_are_out_of_reach),
		PORT_TEST(a_port_can_serve_the_native_keys_on_request),
		PORT_TEST(only_cluster_ports_report_cluster_mode),
		PORT_TEST(each_port_reports_its_role_in_the_map),
		PORT_TEST(sentinel_lists_the_other_working_gateways),
		PORT_TEST(each_port_counts_its_own_subscribers),
		PORT_TEST(sharded_channels_are_separate_and_keep_the_order),
		PORT_TEST(earlier_releases_see_no_sharded_message),
		PORT_TEST(sharded_channels_follow_the_acl),
		cmocka_unit_test(announced_addresses_follow_the_settings),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
