/* SPDX-License-Identifier: Apache-2.0 */
/* What keeps the gateway apart from hosted databases and from the cluster's other clients. */
#include <stdio.h>

#include "mgmt/common/gateway_table.h"
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_talk.h"

#define LOOKUP "sentinel get-master-addr-by-name "

static struct rig *rig;
static struct rig_client a, b; /* at gateways 0 and 1 */

static int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	rig->gateway[0].settings.script_ms = 60000; /* enough under emulation */
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
	snprintf(a.connection->own_address, sizeof(a.connection->own_address), "127.0.0.1:6379");
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_close(&a);
	rig_close(&b);
	rig_free(rig);
	return 0;
}

static void refusals_name_hosted_databases(void **state)
{
	static const char *const commands[] = {
		"llen a",
		"hexpire h 1 fields 1 f",
		"hsetex h fields 1 f v",
		"hset h f @1048576",
		"setrange a 2000000 x",
		"client tracking on",
		"function list",
		"object freq a",
		"dump a",
		"swapdb 0 1",
		"latency latest",
		"eval return(cmsgpack) 0",
		"eval redis.call('vadd') 0",
		"config set maxmemory-policy allkeys-lru",
		"config set notify-keyspace-events Ex",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
		say(&a, commands[i]);
		struct text reply = rig_await(&a);

		if (!text_matches(text_of("-* use a hosted database*"), reply))
			fail_msg("%s: %.*s", commands[i], TEXT_SHOWN(reply));
	}
}

static void maxmemory_belongs_to_the_cluster(void **state)
{
	(void)state;
	talk(&b, "set k 1", "+OK");
	talk(&a, "config set maxmemory 500;acl setuser u on;acl users", "+OK;+OK;*2");
	talk(&b, "set k 2;config set maxmemory 0 port 1", "-OOM;-ERR");
	rig_close(&b);
	rig_run(rig, 100);
	rig->gateway[1].settings.maxmemory = 0;
	rig_restart(rig, 1);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
	talk(&b, "set k 2;config get maxmemory;config set maxmemory 0",
	     "-OOM;*2 $9 maxmemory $3 500;+OK");
	talk(&a, "set k 2;acl users", "+OK;*2");
}

static void users_of_0_5_0_with_maxmemory_are_readable(void **state)
{
	static const char stored[] =
		"user u on nopass ~* &* +@all\n"
		"maxmemory=5368709120\n"
		"user v on nopass ~* &* +@all\n";
	struct rig_key *key;

	(void)state;
	talk(&a, "acl setuser replaced", "+OK");
	key = rig_find(rig, text_of(".redis/users"));
	assert_non_null(key);
	key->value.bytes = 0;
	buffer_add(&key->value, text_of(stored));
	key->version = ++rig->last_version;
	rig_run(rig, 2 * ACL_LEASE_NS / NSEC_PER_MSEC);
	talk(&b, "acl users;auth u any;auth v any", "*3 $7 default $1 u $1 v;+OK;+OK");
	talk(&b, "config get maxmemory", "*2 $9 maxmemory $10 5368709120");
}

static void set_free(enum resource resource, uint64_t amount)
{
	rig->space = (struct backend_space) { { { 1u << 30, 1u << 30, 1u << 30 } },
					      { { 1000, 1000, 1000 } },
					      .gateways = RIG_GATEWAYS };
	rig->space.free.of[resource] = amount;
	rig_run(rig, 10);
}

static void only_growth_stops_at_the_margin(void **state)
{
	(void)state;
	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		set_free(r, 5000);
		talk(&a, "mset s abc n 9 t x;hset h f 1 g 2", "+OK;:");
		set_free(r, 1000);
		talk(&a, "set new 1;incr new;append s d;hset h new 1;mset x 1 y 1;publish c m",
		     "-OOM;-OOM;-OOM;-OOM;-OOM;-OOM");
		talk(&a, "set s xyz;incr n;expire s 100;hdel h f;acl setuser u off;exists new x y",
		     "+OK;:10;:1;:1;+OK;:0");
		talk(&a, "mset n 11 t y", "+OK");
		rig->space.gateways = 0; /* the local node has stopped */
		rig_run(rig, 100);
		talk(&a, "set new 1", "-OOM");
		set_free(r, 200);
		talk(&a, "expire s 200;expire t 100;del s n",
		     r == RESOURCE_KEYS ? ":1;:1;:2" : ":1;-OOM;:2");
	}
}

static void writes_in_flight_share_the_free_space(void **state)
{
	struct margin_claim claims[1000], late = margin_new_key(1);
	struct margin m = { 0 };
	size_t count = 0;

	(void)state;
	set_free(RESOURCE_KEYS, 1100);
	for (; count < ARRAY_LEN(claims); count++) {
		claims[count] = late;
		if (margin_request(&m, rig->backend, rig->now_ns, &claims[count]) != MARGIN_GRANTED)
			break;
	}
	assert_int_equal(count, (1100 - 1000 / 2) / RIG_GATEWAYS);
	while (count > 0)
		margin_release(&m, &claims[--count]);
	for (uint64_t i = 0; i <= ARRAY_LEN(m.ended); i++)
		assert_int_equal(
			margin_request(&m, rig->backend, rig->now_ns + i * BACKEND_SPACE_NS, &late),
			i < ARRAY_LEN(m.ended) ? MARGIN_WAIT : MARGIN_GRANTED);
	set_free(RESOURCE_MEMORY, 1100);
	for (int i = 0; i < 3; i++) {
		talk(&a, "mset x @100 y @100", "+OK");
		talk(&a, "append z @300", ":");
	}
}

static void a_name_is_claimed_once_the_cluster_accepts_it(void **state)
{
	(void)state;
	rig->updates_end = CAIRN_NO_SPACE;
	talk(&a, LOOKUP "app;" LOOKUP "shop;" LOOKUP "No.Database", "*2;*2;*2");
	rig->updates_end = CAIRN_OK;
	rig_run(rig, 2000);
	struct rig_key *names = rig_find(rig, text_of(SERVICE_NAMES_KEY));

	assert_true(text_equal(buffer_text(&names->value), text_of("g app\ng shop\n")));
	names->value.data[0] = SERVICE_HOSTED;
	talk(&a, LOOKUP "app;" LOOKUP "shop", "*-1;*2");
}

static void the_record_of_names_is_bounded(void **state)
{
	static const char stored[] = "h jobs\n\nx other\ng Bad\ng app\ng cut";
	char name[HOSTED_NAME_BYTES], value[SERVICE_NAMES_BYTES + 1];
	struct service_names names;

	(void)state;
	service_names_decode(stored, strlen(stored), &names);
	assert_int_equal(names.count, 2);
	assert_int_equal(service_names_find(&names, "jobs"), SERVICE_HOSTED);
	assert_int_equal(service_names_find(&names, "unknown"), SERVICE_NONE);
	for (uint8_t i = 0; i < 200; i++) {
		snprintf(name, sizeof(name), "n%030u", i);
		service_names_set(&names, name, i % 2 ? SERVICE_HOSTED : SERVICE_GATEWAY);
	}
	assert_int_equal(service_names_encode(&names, value), SERVICE_NAMES_BYTES);
	assert_int_equal(service_names_find(&names, "unknown"), SERVICE_GATEWAY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(refusals_name_hosted_databases),
		TEST(users_of_0_5_0_with_maxmemory_are_readable),
		TEST(maxmemory_belongs_to_the_cluster),
		TEST(only_growth_stops_at_the_margin),
		TEST(writes_in_flight_share_the_free_space),
		TEST(a_name_is_claimed_once_the_cluster_accepts_it),
		cmocka_unit_test(the_record_of_names_is_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
