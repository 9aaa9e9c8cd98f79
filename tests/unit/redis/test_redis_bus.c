/* SPDX-License-Identifier: Apache-2.0 */
/* The writes that PUBLISH and SUBSCRIBE need, and the races of publishers. */
#include "tests/unit/redis/redis_fixture.h"

#define COUNTER	 ".redis/messages"
#define ROUND_MS 50

static uint64_t elapsed_ms(struct rig_client *c, const char *commands, const char *replies)
{
	const uint64_t began_ns = rig->now_ns;

	talk(c, commands, replies);
	return (rig->now_ns - began_ns) / NSEC_PER_MSEC;
}

static void a_message_takes_one_round_of_writes(void **state)
{
	(void)state;
	talk(&b, "subscribe c", "*3");
	talk(&a, "publish c 1", ":1");
	rig->update_delay_ns = ROUND_MS * NSEC_PER_MSEC;
	assert_in_range(elapsed_ms(&a, "publish c 2", ":1"), ROUND_MS, 2 * ROUND_MS - 1);
	hears(&b, "*3 $7 message $1 c $1 1;*3 $7 message $1 c $1 2");
}

static void busy_publishers_share_their_batches(void **state)
{
	struct rig_client all[4];
	uint32_t replies = 0;
	struct text reply;

	(void)state;
	rig->update_delay_ns = 10 * NSEC_PER_MSEC;
	rig->direct_percent = 100;
	for (uint32_t i = 0; i < ARRAY_LEN(all); i++) {
		rig_open(&all[i], rig, 0, CONNECTION_TRUSTED);
		say(&all[i], "publish c m");
		rig_run(rig, 2);
	}
	for (; replies < 100; rig_step(rig)) {
		for (uint32_t i = 0; i < ARRAY_LEN(all); i++) {
			rig_listen(&all[i]);
			if (rig_reply(&all[i], &reply) && ++replies < 100)
				say(&all[i], "publish c m");
		}
	}
	assert_in_range(rig->gateway[0].pubsub.bus.send.number, 25, 30);
	for (uint32_t i = 0; i < ARRAY_LEN(all); i++)
		rig_close(&all[i]);
}

static void racing_publishers_lose_no_message(void **state)
{
	(void)state;
	rig_open(&far, rig, 2, CONNECTION_TRUSTED);
	talk(&far, "subscribe c", "*3");
	for (uint32_t i = 0; i < 50; i++) {
		say(&a, "publish c m");
		for (uint32_t step = 0; step < i % 10; step++)
			rig_step(rig);
		talk(&b, "publish c m", ":1");
		hears(&a, ":1");
		talk(&a, "publish c end", ":1");
		hears(&far,
		      "*3 $7 message $1 c $1 m;*3 $7 message $1 c $1 m;"
		      "*3 $7 message $1 c $3 end");
		rig_run(rig, i % 2 ? 0 : 150);
	}
}

/* Starts a PUBLISH, and runs until its batch is stored while the counter's update still waits. */
static void publish_before_the_counter(void)
{
	talk(&b, "subscribe c", "*3");
	rig->slow_key = COUNTER;
	rig->update_delay_ns = 100 * NSEC_PER_MSEC;
	say(&a, "publish c early");
	while (!rig_find(rig, text_of(COUNTER "/1")))
		rig_step(rig);
	assert_null(rig_find(rig, text_of(COUNTER)));
	rig->update_delay_ns = 0;
}

/* The batch expires before any reader learns of its number, which the publisher's clock hides. */
static void a_batch_that_ages_before_its_number_is_not_acknowledged(void **state)
{
	(void)state;
	publish_before_the_counter();
	rig->backend[0].is_paused = true;
	rig_run(rig, 7000);
	rig->backend[0].is_paused = false;
	hears(&a, "-UNKNOWN");
}

static void a_batch_without_its_number_keeps_its_place(void **state)
{
	(void)state;
	publish_before_the_counter();
	rig->updates_end = CAIRN_NO_SPACE;
	hears(&a, "-UNKNOWN");
	rig->updates_end = CAIRN_OK;
	talk(&a, "publish c later", ":1");
	hears(&b, "*3 $7 message $1 c $5 early;*3 $7 message $1 c $5 later");
}

/* Returns the bytes that the store has received for that many pipelined subscriptions. */
static uint64_t subscribe(const char *format, uint32_t count)
{
	const uint64_t before = rig->count.written_bytes;

	repeat(&b, format, count);
	for (uint32_t i = 0; i < count; i++)
		hears(&b, "*3");
	return rig->count.written_bytes - before;
}

static void subscriptions_do_not_rewrite_each_other(void **state)
{
	const uint64_t entry_bytes = 20;

	(void)state;
	assert_in_range(subscribe("subscribe old:%u\n", 5000), 0, 5000 * entry_bytes * 40);
	assert_in_range(subscribe("subscribe new:%u\n", 100), 0, 5000 * entry_bytes);
	talk(&a, "pubsub numsub old:0 old:4999 new:99",
	     "*6 $5 old:0 :1 $8 old:4999 :1 $6 new:99 :1");
	rig_close(&b);
	rig_run(rig, 200);
	talk(&a, "publish old:0 m", ":0");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_message_takes_one_round_of_writes),
		TEST(busy_publishers_share_their_batches),
		TEST(racing_publishers_lose_no_message),
		TEST(a_batch_that_ages_before_its_number_is_not_acknowledged),
		TEST(a_batch_without_its_number_keeps_its_place),
		TEST(subscriptions_do_not_rewrite_each_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
