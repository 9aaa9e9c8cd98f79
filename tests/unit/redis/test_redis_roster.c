/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_redis_roster.c: what clients rely on across gateways: messages, Sentinel replies and
 * events, and loaded scripts.
 */
#include <stdio.h>
#include <time.h>

#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_talk.h"

#define SEVEN	 "return(7)"
#define LATE	 "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$4\r\nlate\r\n"
#define SWITCHED "$14 +switch-master "

static struct rig *rig;
static struct rig_client a, b, c; /* at gateways 0, 1 and 2 */
static struct rig_client far;	  /* on another machine; a test opens it */
static struct script_sha seven;

static int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	for (uint32_t i = 0; i < RIG_GATEWAYS; i++)
		rig->gateway[i].settings.script_ms = 60000; /* enough under emulation */
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
	rig_open(&c, rig, 2, CONNECTION_TRUSTED);
	seven = script_sha_of(text_of(SEVEN));
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_close(&a);
	rig_close(&b);
	rig_close(&c);
	rig_close(&far);
	rig_free(rig);
	return 0;
}

static void is_silent(struct rig_client *client, uint64_t ms)
{
	struct text reply;

	rig_run(rig, ms);
	rig_listen(client);
	assert_non_null(client->connection);
	assert_false(rig_reply(client, &reply));
}

/* ---- messages ---- */

/* A gateway before 0.8.0 keeps an empty batch for only five seconds. */
static void shorten_empty_batches(void)
{
	uint64_t latest_ms = (uint64_t)rig->gateway[1].alarms.unix_us / 1000 + 5000;

	for (struct rig_key *k = rig->key; k < rig->key + rig->key_count; k++)
		if (text_begins(buffer_text(&k->name), text_of(".redis/messages/")))
			k->due_ms = min_u64(k->due_ms, latest_ms);
}

/* Delay each of a publisher's operations in turn, until the readers' empty batch has expired. */
static void delay_each_operation(bool is_contended)
{
	uint32_t unknown = 0;

	rig->gateway[0].queues.timeout_ns = 20000 * NSEC_PER_MSEC;
	talk(&b, "subscribe news", "*3");
	for (uint32_t steps = 0; steps < 20 && unknown < 2; steps++) {
		talk(&a, "publish news before", ":1");
		/* After -UNKNOWN, the previous message may have arrived too. */
		if (unknown == 0 || text_equal(rig_await(&b), text_of(LATE)))
			hears(&b, "*3 $7 message $4 news $6 before");
		if (is_contended)
			rig->gateway[0].pubsub.bus.send.contended_ns = UINT64_MAX;
		say(&a, "publish news late");
		for (uint32_t i = 0; i < steps; i++)
			rig_step(rig);
		rig->backend[0].delay_ns = 6500 * NSEC_PER_MSEC;
		rig_run(rig, 20);
		rig->backend[0].delay_ns = 0;
		rig_run(rig, 500);
		shorten_empty_batches();
		struct text reply = rig_await(&a);

		unknown += text_begins(reply, text_of("-UNKNOWN"));
		if (text_begins(reply, text_of(":")))
			hears(&b, "*3 $7 message $4 news $4 late");
	}
	assert_int_equal(unknown, 2);
}

static void test_an_acknowledged_message_arrives(void **state)
{
	(void)state;
	delay_each_operation(false);
}

/* After a race, a publisher increments the counter first, so readers can pass its number. */
static void test_an_acknowledged_message_arrives_after_a_race(void **state)
{
	(void)state;
	delay_each_operation(true);
}

static void test_messages_precede_the_unsubscription(void **state)
{
	(void)state;
	talk(&b, "subscribe news", "*3");
	rig->backend[1].delays_watch = true;
	rig_run(rig, 50);
	rig->backend[1].delay_ns = 20 * NSEC_PER_MSEC;
	talk(&a, "publish news last", ":1");
	talk(&b, "unsubscribe", "*3 $7 message $4 news $4 last;*3 $11 unsubscribe");
	talk(&b, "subscribe x y", "*3;*3");
	rig->is_down = true;
	talk(&b, "unsubscribe x;unsubscribe y", "*3 $11 unsubscribe;*3 $11 unsubscribe");
	rig->is_down = false;
}

/* Return the least CPU time, in ns, of adding and removing one subscription. */
static int64_t subscription_ns(struct rig_client *client, const char *commands)
{
	int64_t least = INT64_MAX;

	for (uint32_t i = 0; i < 20; i++) {
		struct timespec from, to;

		clock_gettime(CLOCK_THREAD_CPUTIME_ID, &from);
		talk(client, commands, "*3;*3");
		clock_gettime(CLOCK_THREAD_CPUTIME_ID, &to);
		least = min_i64(least,
				(to.tv_sec - from.tv_sec) * 1000000000 + to.tv_nsec - from.tv_nsec);
	}
	return least;
}

static void test_subscribing_ignores_the_older_subscriptions(void **state)
{
	static const char *const pairs[] = { "subscribe u:x;unsubscribe u:x",
					     "psubscribe u:y;punsubscribe u:y" };

	(void)state;
	rig->gateway[1].memory.limit = rig->gateway[1].settings.memory_bytes = 64u << 20;
	for (uint32_t first = 0; first < 60000; first += 10000) {
		struct buffer line = { 0 };

		buffer_printf(&line, first < 40000 ? "subscribe" : "psubscribe");
		for (uint32_t i = first; i < first + 10000; i++)
			buffer_printf(&line, " u:%u", i);
		buffer_add(&line, (struct text) { (const uint8_t *)"", 1 });
		say(&b, (const char *)line.data);
		for (uint32_t i = 0; i < 10000; i++)
			hears(&b, "*3");
		buffer_free(&line);
	}
	assert_int_equal(pubsub_count(b.connection), 60000);
	rig_open(&far, rig, 1, CONNECTION_TRUSTED);
	talk(&far, "subscribe other", "*3");
	for (size_t i = 0; i < ARRAY_LEN(pairs); i++)
		assert_in_range(subscription_ns(&b, pairs[i]), 0,
				3 * subscription_ns(&far, pairs[i]));
}

static void test_a_channel_is_revoked_while_subscribe_waits(void **state)
{
	(void)state;
	talk(&a, "acl setuser u on >p &news +@all", "+OK");
	talk(&b, "auth u p", "+OK");
	rig->backend[1].delay_ns = 600 * NSEC_PER_MSEC;
	say(&b, "subscribe news");
	rig_run(rig, 1);
	rig->backend[1].delay_ns = 0;
	talk(&a, "acl setuser u resetchannels", "+OK");
	acl_refresh(&rig->gateway[1]);
	assert_int_equal(rig_await(&b).bytes, 0);
}

/* ---- Sentinel ---- */

/* Connect without credentials, to the address 10.0.0.GATEWAY. */
static void dial(struct rig_client *client, uint32_t gateway)
{
	rig_close(client);
	rig_open(client, rig, gateway, CONNECTION_REMOTE);
	snprintf(client->connection->own_address, CONNECTION_ADDRESS_BYTES, "10.0.0.%u:6379",
		 gateway);
}

/* The commands of JedisSentinelPool.MasterListener. redis-py fails if CLIENT SETINFO does. */
static void jedis_listens(struct rig_client *client, uint32_t gateway)
{
	dial(client, gateway);
	talk(client, "CLIENT SETINFO LIB-NAME jedis;CLIENT SETINFO LIB-VER 5.2.0", "+OK;+OK");
	talk(client, "SENTINEL get-master-addr-by-name shop", "*2 $8 10.0.0.");
	talk(client, "SUBSCRIBE +switch-master", "*3 $9 subscribe " SWITCHED ":1");
}

/* Lettuce's RedisHandshake fails if HELLO does. */
static void lettuce_connects(struct rig_client *client, uint32_t gateway)
{
	dial(client, gateway);
	talk(client, "HELLO 3", "%7 $6 server");
	talk(client, "CLIENT SETINFO lib-name Lettuce;CLIENT SETINFO lib-ver 6.5.0", "+OK;+OK");
}

static void hears_switch(struct rig_client *client, uint32_t gateway)
{
	char wanted[200];
	uint64_t began_ns = rig->now_ns;

	snprintf(wanted, sizeof(wanted),
		 "*3 $7 message " SWITCHED
		 "$32 shop 10.0.0.%u 6379 10.0.0.%u 6379 ;"
		 "*3 $7 message " SWITCHED "$36 mymaster 10.0.0.%u ",
		 gateway, gateway, gateway);
	hears(client, wanted);
	assert_in_range(rig->now_ns - began_ns, 0, 2100 * NSEC_PER_MSEC);
}

static void test_jedis_follows_two_failures(void **state)
{
	(void)state;
	jedis_listens(&c, 2);
	jedis_listens(&b, 1);
	is_silent(&b, 3000);
	rig->is_full = true;
	jedis_listens(&a, 0); /* it fails as soon as it has named itself */
	rig->backend[0].is_cut_off = true;
	hears_switch(&b, 1);
	hears_switch(&c, 2);
	is_silent(&b, 3000);
	/* A gateway that is stopping can still name itself, so it is lost only when it exits. */
	drain_gateway(&rig->gateway[2]);
	is_silent(&b, 3000);
	rig->backend[2].is_cut_off = true;
	hears_switch(&b, 1);
	rig->backend[0].is_cut_off = false;
	is_silent(&b, 3000);
	rig->backend[0].is_cut_off = true;
	hears_switch(&b, 1);
	rig->backend[0].is_cut_off = rig->backend[2].is_cut_off = false;
}

static void test_a_gateway_is_in_the_roster_before_it_names_itself(void **state)
{
	(void)state;
	dial(&far, 0);
	talk(&far, "sentinel get-master-addr-by-name shop", "*2");
	uint64_t version = rig_find(rig, text_of(".redis/sentinels"))->version;

	rig->now_ns +=
		3000 * NSEC_PER_MSEC; /* the other gateways have reported it during this pause */
	/* Delay the overdue heartbeat, so that the lookup's catalog read finishes first. */
	rig->backend[0].delay_ns = 100 * NSEC_PER_MSEC;
	rig_step(rig);
	rig->backend[0].delay_ns = 0;
	rig->gateway[0].acl.asked_ns = rig->now_ns;
	talk(&far, "sentinel get-master-addr-by-name shop", "*2");
	assert_true(rig_find(rig, text_of(".redis/sentinels"))->version > version);
}

static void test_a_read_only_cluster_switches_once(void **state)
{
	(void)state;
	jedis_listens(&a, 0);
	jedis_listens(&b, 1);
	is_silent(&b, 1000);
	rig->backend[0].is_cut_off = true;
	rig->updates_end = CAIRN_NOT_SERVING;
	is_silent(&b, 1000);
	hears_switch(&b, 1);
	dial(&far, 1);
	for (uint32_t i = 0; i < 20; i++) {
		uint64_t began_ns = rig->now_ns;

		talk(&far, "sentinel get-master-addr-by-name shop", "*2");
		assert_in_range(rig->now_ns - began_ns, 0, 50 * NSEC_PER_MSEC);
		is_silent(&b, 170);
	}
	rig->backend[0].is_cut_off = false;
	rig->updates_end = CAIRN_OK;
}

/* The heartbeat that meets the failure cannot commit, so the roster cannot even be read. */
static void test_an_unreadable_roster_switches(void **state)
{
	(void)state;
	jedis_listens(&b, 1);
	rig->is_down = true;
	for (uint32_t i = 0; i < 6; i++) {
		rig->gateway[1].queues.served_ns = rig->now_ns; /* other keys are served */
		rig_run(rig, 500);
	}
	rig->is_down = false;
	hears_switch(&b, 1);
}

static void test_heartbeats_end_without_listeners(void **state)
{
	(void)state;
	dial(&far, 0);
	talk(&far, "sentinel get-master-addr-by-name shop", "*2");
	jedis_listens(&b, 1);
	is_silent(&b, 35000); /* gateway 0 continues for the listener at gateway 1 */
	rig_close(&b);
	rig_run(rig, 32000);
	uint64_t version = rig_find(rig, text_of(".redis/sentinels"))->version;

	rig_run(rig, 2000);
	assert_int_equal(rig_find(rig, text_of(".redis/sentinels"))->version, version);
	dial(&far, 0);
	talk(&far, "sentinel get-master-addr-by-name shop", "*2");
	assert_true(rig_find(rig, text_of(".redis/sentinels"))->version > version);
}

/* SentinelTopologyProvider queries one sentinel. SentinelTopologyRefresh subscribes at all. */
static void test_lettuce_repeats_its_lookup(void **state)
{
	(void)state;
	lettuce_connects(&a, 0);
	talk(&a, "SENTINEL MASTER shop;SENTINEL REPLICAS shop",
	     "%9 $4 name $4 shop $2 ip $8 10.0.0.0 $4 port $4 6379;*0");
	lettuce_connects(&b, 1);
	talk(&b, "PSUBSCRIBE *", ">3 $10 psubscribe $1 * :1");
	rig->backend[0].is_cut_off = true;
	hears(&b, ">4 $8 pmessage $1 * " SWITCHED
		  "$36 mymaster 10.0.0.1 6379 10.0.0.1 6379;"
		  ">4 $8 pmessage $1 * $12 failover-end");
	lettuce_connects(&far, 1);
	talk(&far, "SENTINEL MASTER shop", "%9 $4 name $4 shop $2 ip $8 10.0.0.1");
	rig->backend[0].is_cut_off = false;
}

static void test_a_client_without_a_user_receives_only_events(void **state)
{
	(void)state;
	dial(&far, 1);
	talk(&far, "ping;psubscribe *;subscribe news;subscribe +switch-master news;hello 3;get k",
	     "-NOAUTH;-NOAUTH;-NOAUTH;-NOAUTH;%7;-NOAUTH");
	talk(&far, "psubscribe n*;psubscribe *;subscribe +switch-master;publish +switch-master m",
	     "-NOAUTH;>3;>3;-NOAUTH");
	talk(&b, "subscribe news", "*3");
	talk(&a,
	     "publish news m;publish +switch-master m;pubsub numpat;acl setuser u on >p &* +@all",
	     ":1;:0;:0;+OK");
	is_silent(&far, 1100);
	for (uint32_t i = 0; i < 100; i++)
		talk(&far, "ping", "+PONG");
	talk(&far, "auth u p;hello 3 auth u p;unsubscribe;auth u p", "-ERR;-ERR;>3;-ERR");
	talk(&far, "punsubscribe;auth u p;psubscribe *", ">3;+OK;>3 $10 psubscribe $1 * :1");
	talk(&a, "publish news m", ":2");
	hears(&far, ">4 $8 pmessage $1 * $4 news");
}

static void test_no_events_without_sentinel_clients(void **state)
{
	(void)state;
	dial(&far, 0);
	talk(&far, "sentinel masters", "*1"); /* a load balancer's check */
	snprintf(b.connection->own_address, CONNECTION_ADDRESS_BYTES, "10.0.0.1:6379");
	talk(&a, "psubscribe *", "*3");
	talk(&b, "psubscribe *", "*3");
	rig_run(rig, 1000);
	rig->backend[0].is_cut_off = true;
	is_silent(&b, 3000);
	assert_null(rig_find(rig, text_of(".redis/sentinels")));
	rig->backend[0].is_cut_off = false;
}

static void test_announced_addresses_and_names(void **state)
{
	struct settings *s = &rig->gateway[0].settings;

	(void)state;
	snprintf(s->service_names, sizeof(s->service_names), " shop  cache");
	dial(&far, 0);
	talk(&far, "sentinel masters", "*2 *18 $4 name $4 shop $2 ip $8 10.0.0.0");
	assert_true(announce_parse("[fd00::1]:7000", &s->announce));
	talk(&far, "sentinel get-master-addr-by-name x", "*2 $7 fd00::1 $4 7000");
	far.connection->is_tls = true;
	buffer_add(&far.connection->label[CONNECTION_SERVER_NAME], text_of("node0"));
	talk(&far, "sentinel get-master-addr-by-name x", "*2 $5 node0 $4 6379");
	assert_true(announce_parse("a.example", &s->tls_announce));
	talk(&far, "sentinel get-master-addr-by-name x", "*2 $9 a.example $4 6379");
}

static void store_directly(const char *name, const void *value, size_t bytes)
{
	struct rig_key *k = rig_find(rig, text_of(name));

	if (!k) {
		k = &rig->key[rig->key_count++];
		buffer_add(&k->name, text_of(name));
	}
	k->value.bytes = 0;
	buffer_add(&k->value, (struct text) { value, bytes });
	k->version++;
}

static void announce_owner(uint8_t node, enum hosted_role role)
{
	struct hosted_owner o = {
		.instance = 1u + node, .role = role, .port = 6390, .tls_port = 6391
	};
	uint8_t value[HOSTED_OWNER_BYTES];

	snprintf(o.host, sizeof(o.host), "node%u", node);
	snprintf(o.tls_host, sizeof(o.tls_host), "tls%u", node);
	hosted_owner_encode(&o, value);
	store_directly(".redis/hosted/jobs/owner", value, sizeof(value));
}

/* A client may use every master that it discovers, so they must all lead to its own keys. */
static void test_sentinel_keeps_to_one_key_space(void **state)
{
	struct hosted_definition d = { .name = "jobs", .port = 6390, .phase = HOSTED_READY };

	(void)state;
	dial(&far, 0);
	dial(&b, 1);
	hosted_set_memory(&d, HOSTED_MEMORY_MIN);
	store_directly(HOSTED_CATALOG_KEY, &d, sizeof(d));
	announce_owner(0, HOSTED_ROLE_OWNER);
	talk(&a,
	     "acl setuser web on >p db=1 +@all;acl setuser worker on >q hosted=jobs;"
	     "acl setuser mail on >r hosted=mail",
	     "+OK;+OK;+OK");
	talk(&far, "auth p;sentinel masters;sentinel master jobs;sentinel master hosted:jobs",
	     "+OK;*1 *18 $4 name $8 mymaster;-ERR No such;-ERR No such");
	talk(&far, "auth q;sentinel masters;sentinel master mymaster;sentinel master misspelt",
	     "+OK;*2 *18 $4 name $11 hosted:jobs;-ERR No such;-ERR No such");
	talk(&far, "auth r;sentinel masters;sentinel master jobs", "+OK;*0;-ERR No such");
	talk(&b, "auth p;subscribe +switch-master", "+OK;*3");
	rig_run(rig, 1000);
	announce_owner(2, HOSTED_ROLE_OWNER);
	rig_run(rig, 1000);
	talk(&b, "ping", "*2 $4 pong");
	rig->gateway[0].settings.service_names[0] = 0;
	talk(&far, "reset;sentinel masters;sentinel master mymaster;sentinel master jobs",
	     "+RESET;*2 *18 $4 name $11 hosted:jobs;-ERR No such;*18 $4 name $4 jobs");
}

static void test_sentinel_follows_a_hosted_database(void **state)
{
	struct hosted_definition d = { .name = "jobs", .port = 6390, .phase = HOSTED_READY };

	(void)state;
	dial(&far, 0);
	dial(&b, 1);
	talk(&b, "SUBSCRIBE +switch-master", "*3");
	talk(&far, "sentinel get-master-addr-by-name hosted:jobs;sentinel master hosted:",
	     "*-1;-ERR No such master");
	hosted_set_memory(&d, HOSTED_MEMORY_MIN);
	store_directly(HOSTED_CATALOG_KEY, &d, sizeof(d));
	announce_owner(0, HOSTED_ROLE_OWNER);
	talk(&far, "sentinel masters;sentinel master hosted:jobs",
	     "*3;*18 $4 name $11 hosted:jobs $2 ip $5 node0 $4 port $4 6390");
	is_silent(&b, 3000);
	announce_owner(2, HOSTED_ROLE_CLAIMING);
	is_silent(&b, 500);
	announce_owner(2, HOSTED_ROLE_OWNER);
	hears(&b, "*3 $7 message " SWITCHED "$33 hosted:jobs node0 6390 node2 6390");
	far.connection->is_tls = true;
	talk(&far, "sentinel get-master-addr-by-name hosted:jobs", "*2 $4 tls2 $4 6391");
	d.phase = HOSTED_DELETING;
	store_directly(HOSTED_CATALOG_KEY, &d, sizeof(d));
	talk(&far, "sentinel masters", "*1");
}

static void test_bad_announce_settings(void **state)
{
	static const char *const bad[] = { ":1",  "a:",	   "a:0",     "a:65536",  "a:1x", "a:-1",
					   "a b", "::1",   "[::1",    "[::1]1",	  "[::]", "[]",
					   "[a]", "1.2.3", "0.0.0.0", "redis://a" };
	struct announce announce;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(announce_parse(bad[i], &announce));
	assert_null(announce_check_names("a unhosted:b"));
	assert_non_null(announce_check_names("a hosted:b"));
	assert_non_null(announce_check_names("a,b"));
	assert_null(announce_check_names(" "));
}

/* ---- scripts ---- */

/* Send commands in which # stands for the digest of SEVEN. */
static void with_seven(struct rig_client *client, const char *commands, const char *replies)
{
	struct buffer line = { 0 };

	for (const char *at = commands; *at; at++)
		buffer_add(&line, *at == '#' ? text_of(seven.hex)
					     : (struct text) { (const uint8_t *)at, 1 });
	buffer_add(&line, (struct text) { (const uint8_t *)"", 1 });
	talk(client, (const char *)line.data, replies);
	buffer_free(&line);
}

static void test_a_loaded_script_is_known_everywhere(void **state)
{
	(void)state;
	with_seven(&b, "evalsha # 0;script exists # x", "-NOSCRIPT;*2 :0 :0");
	talk(&a, "script load " SEVEN ";script load return(;dbsize", "$40;-ERR;:0");
	with_seven(&b, "set k v;evalsha # 1 k;evalsha_ro # 1 k;get k", "+OK;:7;:7;$1 v");
	with_seven(&c, "multi;evalsha # 0;exec", "+OK;+QUEUED;*1 :7");
	rig_close(&a);
	rig_run(rig, 10);
	rig_restart(rig, 0);
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	with_seven(&a, "script exists x #;eval " SEVEN " 0;evalsha # 0", "*2 :0 :1;:7;:7");
}

static void test_a_flush_reaches_every_gateway(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		rig->is_full = false;
		talk(&a,
		     i % 2 ? "ping;script load " SEVEN ";ping" : "multi;script load " SEVEN ";exec",
		     i % 2 ? "+PONG;$40;+PONG" : "+OK;+QUEUED;*1 $40");
		with_seven(&b, "evalsha # 0", ":7");
		rig->is_full = i < 2;
		say(&c, "script flush");
		for (struct text reply; rig_listen(&c), !rig_reply(&c, &reply);
		     rig_run(rig, 1 + 7 * i))
			with_seven(&b, "script exists #", "*1"); /* keeps its lease fresh */
		with_seven(&b, "evalsha # 0", "-NOSCRIPT");
		with_seven(&a, "script exists #", "*1 :0");
	}
	/* A flush that the gateway notices late must not remove a newer script. */
	with_seven(&c, "eval " SEVEN " 0;evalsha # 0;script flush;evalsha # 0",
		   ":7;:7;+OK;-NOSCRIPT");
	rig_run(rig, 500);
	with_seven(&b, "eval " SEVEN " 0;evalsha # 0", ":7;:7");
}

static void test_scripts_while_the_cluster_refuses(void **state)
{
	(void)state;
	rig->is_full = true;
	with_seven(&a, "script load " SEVEN ";evalsha # 0", "$40;:7");
	rig->is_full = false;
	rig->updates_end = CAIRN_UNKNOWN;
	talk(&a, "script load " SEVEN, "-TRYAGAIN");
	rig->updates_end = CAIRN_OK;
	talk(&a, "script load " SEVEN, "$40");
	with_seven(&b, "eval return(1) 0", ":1");
	rig->is_down = true;
	with_seven(&b, "evalsha # 0;evalsha # 0", "-NOSCRIPT;-NOSCRIPT");
	rig->is_down = false;
	rig_run(rig, 100);
	with_seven(&b, "evalsha # 0", ":7");
}

static void test_scripts_in_a_read_only_cluster(void **state)
{
	(void)state;
	rig->updates_end = CAIRN_NOT_SERVING;
	say(&a, "script load return(1)");
	rig_run(rig, 300);
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	with_seven(&far, "evalsha # 0", "-NOSCRIPT"); /* its read queues behind the refused write */
	hears(&a, "$40");
	with_seven(&a, "script load " SEVEN ";evalsha # 0;script flush;evalsha # 0",
		   "$40;:7;+OK;-NOSCRIPT");
	rig->updates_end = CAIRN_OK;
	talk(&a, "script load return(1)", "$40");
	rig->updates_end = CAIRN_NOT_SERVING;
	with_seven(&b, "script load " SEVEN ";evalsha # 0", "$40;:7");
	talk(&b, "script flush", "-"); /* it cannot remove the stored script */
	rig->updates_end = CAIRN_OK;
}

static void test_scripts_while_the_library_is_unreadable(void **state)
{
	(void)state;
	with_seven(&a, "script load " SEVEN, "$40");
	rig->updates_end = CAIRN_NOT_SERVING;
	rig->undecided = ".redis/scripts";
	rig_run(rig, 500);
	with_seven(&a, "evalsha # 0;script exists #", ":7;*1 :1");
	uint64_t began_ns = rig->now_ns;

	with_seven(&a, "evalsha # 0", ":7");
	assert_in_range(rig->now_ns - began_ns, 0, 50 * NSEC_PER_MSEC);
	with_seven(&b, "evalsha # 0", "-NOSCRIPT");
	with_seven(&b, "script load " SEVEN ";evalsha # 0", "$40;:7");
	rig->updates_end = CAIRN_OK;
	rig->undecided = NULL;
	talk(&a, "script flush", "+OK");
	rig_run(rig, 3000);
	with_seven(&b, "evalsha # 0", "-NOSCRIPT");
}

static void test_stored_scripts_are_bounded(void **state)
{
	struct buffer line = { 0 };
	struct script_sha last = { 0 };
	size_t bytes = 0;

	(void)state;
	for (uint32_t i = 0; i < 70; i++) { /* 7 MB, of which 1/16 of 64 MiB may remain */
		line.bytes = 0;
		buffer_printf(&line, "script load return(%u)--%0100000d%c", i, 0, 0);
		last = script_sha_of(text_of((const char *)line.data + strlen("script load ")));
		talk(&a, (const char *)line.data, "$40");
	}
	buffer_free(&line);
	for (const struct rig_key *k = rig->key; k < rig->key + rig->key_count; k++)
		bytes += k->name.bytes > 0 ? k->value.bytes : 0;
	assert_in_range(bytes, 2u << 20, 4u << 20);
	seven = last;
	with_seven(&b, "evalsha # 0;script flush", ":69;+OK");
	for (const struct rig_key *k = rig->key; k < rig->key + rig->key_count; k++)
		assert_true(k->name.bytes == 0 || k->value.bytes <= 8);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_an_acknowledged_message_arrives),
		TEST(test_an_acknowledged_message_arrives_after_a_race),
		TEST(test_messages_precede_the_unsubscription),
		TEST(test_subscribing_ignores_the_older_subscriptions),
		TEST(test_a_channel_is_revoked_while_subscribe_waits),
		TEST(test_jedis_follows_two_failures),
		TEST(test_a_gateway_is_in_the_roster_before_it_names_itself),
		TEST(test_a_read_only_cluster_switches_once),
		TEST(test_an_unreadable_roster_switches),
		TEST(test_heartbeats_end_without_listeners),
		TEST(test_lettuce_repeats_its_lookup),
		TEST(test_a_client_without_a_user_receives_only_events),
		TEST(test_no_events_without_sentinel_clients),
		TEST(test_announced_addresses_and_names),
		TEST(test_sentinel_keeps_to_one_key_space),
		TEST(test_sentinel_follows_a_hosted_database),
		cmocka_unit_test(test_bad_announce_settings),
		TEST(test_a_loaded_script_is_known_everywhere),
		TEST(test_a_flush_reaches_every_gateway),
		TEST(test_scripts_while_the_cluster_refuses),
		TEST(test_scripts_in_a_read_only_cluster),
		TEST(test_scripts_while_the_library_is_unreadable),
		TEST(test_stored_scripts_are_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
