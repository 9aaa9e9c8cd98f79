/* SPDX-License-Identifier: Apache-2.0 */
/* A gateway whose machine is paused, and whose clock stands still meanwhile. */
#include "tests/unit/redis/redis_talk.h"

static struct rig *rig;
static struct rig_client running, paused; /* at gateways 0 and 1 */

static int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	rig->backend[1].clock_may_stop = true;
	rig_open(&running, rig, 0, CONNECTION_TRUSTED);
	rig_open(&paused, rig, 1, CONNECTION_TRUSTED);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig->backend[1].is_paused = false;
	rig_close(&running);
	rig_close(&paused);
	rig_free(rig);
	return 0;
}

static void set_paused(bool is_paused)
{
	rig->backend[1].is_paused = is_paused;
}

/* Leaves gateway 1 with a cache whose lease has only just started. */
static void log_in_and_pause(const char *commands, const char *replies)
{
	talk(&running, "acl setuser u on >p ~* &* +@all", "+OK");
	talk(&paused, "auth u p", "+OK");
	talk(&paused, commands, replies);
	rig_run(rig, 5);
	set_paused(true);
}

static void refuse_revoked_commands(void)
{
	log_in_and_pause("set k 1;get k", "+OK;$1 1");
	talk(&running, "acl setuser u -set -get", "+OK");
	set_paused(false);
	talk(&paused, "set k 2;get k", "-NOPERM;-NOPERM");
}

static void revocation_applies_after_a_pause(void **state)
{
	(void)state;
	refuse_revoked_commands();
}

static void revocation_applies_with_direct_reads(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	refuse_revoked_commands();
}

static void direct_check_needs_no_request(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	talk(&paused, "set k 1", "+OK");
	rig_run(rig, 5);
	uint32_t reads = rig->count.reads;

	for (int i = 0; i < 10; i++)
		talk(&paused, "get k", "$1 1");
	assert_int_equal(rig->count.reads, reads);
}

#define SHA "930269f31393d0be681588b6ab08dccee7d6bb67" /* of "return(1)" */

static void load_script(void)
{
	talk(&running, "script load return(1)", "$40");
}

static void refuse_flushed_script(void)
{
	load_script();
	log_in_and_pause("evalsha " SHA " 0", ":1");
	talk(&running, "script flush", "+OK");
	set_paused(false);
	talk(&paused, "evalsha " SHA " 0", "-NOSCRIPT");
}

/* The barrier of the ACL check does not suffice, because an ordinary read can pass that check. */
static void direct_read_follows_a_barrier_after_its_input(void **state)
{
	struct backend *b = &rig->backend[1];

	(void)state;
	rig->direct_percent = 100;
	talk(&paused, "set k 1;get k", "+OK;$1 1");
	b->ended_barrier++;
	talk(&paused, "get k", "$1 1");
	assert_int_equal(b->direct_barrier, b->ended_barrier + 1);
}

static void script_flush_applies_after_a_pause(void **state)
{
	(void)state;
	refuse_flushed_script();
}

static void script_flush_applies_with_direct_reads(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	refuse_flushed_script();
}

static void cached_script_needs_no_request(void **state)
{
	(void)state;
	rig->direct_percent = 100;
	load_script();
	talk(&paused, "evalsha " SHA " 0", ":1");
	rig_run(rig, 5);
	uint32_t reads = rig->count.reads;

	for (int i = 0; i < 10; i++)
		talk(&paused, "evalsha " SHA " 0", ":1");
	assert_int_equal(rig->count.reads, reads);
}

static void expect_disconnection(void)
{
	assert_int_equal(rig_await(&paused).bytes, 0);
}

static void revoked_subscriber_gets_no_message(void **state)
{
	(void)state;
	log_in_and_pause("subscribe c", "*3");
	talk(&running, "acl setuser u resetchannels;publish c secret", "+OK;:");
	set_paused(false);
	expect_disconnection();
}

static void subscribe_and_receive(void)
{
	talk(&paused, "subscribe c", "*3");
	for (int i = 0; i < 2; i++) {
		talk(&running, "publish c early", ":1");
		hears(&paused, "*3 $7 message $1 c $5 early");
	}
}

static void subscriber_learns_of_expired_messages(void **state)
{
	(void)state;
	subscribe_and_receive();
	set_paused(true);
	talk(&running, "publish c lost", ":1");
	rig_run(rig, 6000);
	talk(&running, "publish c late", ":");
	set_paused(false);
	expect_disconnection();
}

/* Takes a sequence number, as a publisher does that fails afterwards. */
static void leave_gap(void)
{
	struct rig_key *counter = rig_find(rig, text_of(".redis/messages"));

	assert_int_equal(counter->value.bytes, 1);
	counter->value.data[0]++;
	counter->version = ++rig->last_version;
}

static void failed_publisher_disconnects_no_subscriber(void **state)
{
	(void)state;
	subscribe_and_receive();
	leave_gap();
	talk(&running, "publish c next", ":1");
	hears(&paused, "*3 $7 message $1 c $4 next");
}

static void paused_publisher_loses_no_message(void **state)
{
	(void)state;
	talk(&running, "subscribe c", "*3");
	paused.connection->gateway->pubsub.bus.send.contended_ns = UINT64_MAX; /* it increments */
	say(&paused, "publish c m");
	while (!rig_find(rig, text_of(".redis/messages")))
		rig_step(rig);
	set_paused(true);
	rig_run(rig, 6000);
	set_paused(false);
	hears(&paused, ":1");
	hears(&running, "*3 $7 message $1 c $1 m");
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(revocation_applies_after_a_pause),
		CASE(revocation_applies_with_direct_reads),
		CASE(direct_check_needs_no_request),
		CASE(direct_read_follows_a_barrier_after_its_input),
		CASE(script_flush_applies_after_a_pause),
		CASE(script_flush_applies_with_direct_reads),
		CASE(cached_script_needs_no_request),
		CASE(revoked_subscriber_gets_no_message),
		CASE(subscriber_learns_of_expired_messages),
		CASE(failed_publisher_disconnects_no_subscriber),
		CASE(paused_publisher_loses_no_message),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
