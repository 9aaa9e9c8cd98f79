/* SPDX-License-Identifier: Apache-2.0 */
/* Retries at nodes that have evicted sessions, by clients whose clocks may stop. */
#include "dataplane/client/core/core.h"
#include "replication/core/session/mark.h"
#include "tests/unit/dataplane/service_rig.h"

#define CLIENT_PORT 50000u
#define TABLE_SIZE  16u
#define ALL_NODES   7u

struct client {
	struct client_core *core;
	uint64_t lag_ns; /* how long its clock has stood still */
	uint16_t port;
	uint8_t deaf_to; /* bitmap of the nodes whose replies are lost */
	struct client_completion done;
};

static struct client subject, visitor;
static uint16_t clients_made;

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	uint16_t port = (uint16_t)(payload[-6] << 8 | payload[-5]);
	struct client *c = port == subject.port ? &subject : &visitor;

	if (c->core && c->port == port && !(c->deaf_to >> from & 1))
		client_core_input(c->core, from, payload, bytes, rig.now_ns - c->lag_ns);
}

static void connect_client(struct client *c)
{
	const struct client_core_config config = { .seed = ++clients_made,
						   .cluster = CLUSTER,
						   .shard_count = SHARDS,
						   .retransmit_ns = 2 * MS,
						   .failover_ns = 20 * MS,
						   .timeout_ns = 1000 * MS,
						   .ops_max = 4,
						   .server_count = 3 };
	void *memory = aligned_alloc(64, round_up(client_core_size(&config), 64));

	free(c->core);
	*c = (struct client) { .core = client_core_init(memory, &config),
			       .port = (uint16_t)(CLIENT_PORT + clients_made) };
}

static void poll_client(struct client *c)
{
	const struct frame_addr source = { { 2, 0, 0, 0, 0, 0xff }, c->port, 0x0a0000ffu };
	uint8_t frame[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(c->core, rig.now_ns - c->lag_ns);
	while ((bytes = client_core_output(c->core, frame + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns - c->lag_ns)) != 0) {
		const struct frame_addr target = { { 2, 0, 0, 0, 0, node },
						   (uint16_t)(PORT + shard),
						   0x0a000000u + node };
		const struct netdev_buf buf = {
			.data = frame, .bytes = frame_udp_finish(frame, bytes, &source, &target)
		};

		to_node(node, 0xff, &buf);
	}
	turn(TURN_NS);
}

/* All requests use one key, and therefore one shard. */
static void submit(struct client *c, enum wire_type type, uint8_t node, int64_t delta)
{
	const struct client_op op = { .type = type,
				      .server = node,
				      .any = true,
				      .starts_there = true,
				      .key = (const uint8_t *)"n",
				      .key_bytes = 1,
				      .delta = delta };

	assert_int_equal(client_core_submit(c->core, &op, rig.now_ns - c->lag_ns), STATUS_OK);
}

static enum status finish(struct client *c)
{
	while (!client_core_complete(c->core, &c->done))
		poll_client(c);
	return c->done.status;
}

static enum status increment(struct client *c, uint8_t node, int64_t delta)
{
	submit(c, WIRE_INCR, node, delta);
	return finish(c);
}

/* A new client reads the counter. */
static int64_t counter(uint8_t node)
{
	connect_client(&visitor);
	assert_int_equal(increment(&visitor, node, 0), STATUS_OK);
	return visitor.done.number;
}

/* Makes every node evict all present sessions. */
static void evict_all(void)
{
	for (uint32_t i = 0; i < 4 * TABLE_SIZE; i++) {
		counter((uint8_t)(i % 3));
		turn(MS);
	}
}

static void begin(void *const *state, bool confirmed)
{
	static struct confirm_board boards[NODES];

	memset(boards, 0, sizeof(boards));
	make_rig_of(*state ? ENGINE_RAFT : ENGINE_HERMES, 3, 0, 1, false);
	for (uint8_t n = 0; n < rig.count; n++) {
		rig.node[n].config.clients_max = TABLE_SIZE;
		rig.node[n].config.wall_ms = wall_ms;
		rig.node[n].config.confirm = confirmed ? &boards[n] : NULL;
	}
	start_all(3);
	await(ALL_NODES);
	turn(100 * MS); /* for the shards' elections */
	rig.to_client = receive;
	connect_client(&subject);
}

static int end(void **state)
{
	(void)state;
	free(subject.core);
	free(visitor.core);
	subject.core = visitor.core = NULL;
	end_rig();
	return 0;
}

static void paused_client_increments_once(void **state)
{
	uint64_t paused_ns;

	begin(state, false);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	subject.deaf_to = ALL_NODES;
	submit(&subject, WIRE_INCR, 0, 1);
	poll_client(&subject);
	paused_ns = rig.now_ns;
	turn(10 * MS);
	evict_all();
	turn(100 * MS);
	subject.lag_ns = rig.now_ns - paused_ns;
	subject.deaf_to = 0;
	assert_int_equal(finish(&subject), STATUS_EVICTED);
	assert_int_equal(counter(0), 2);
}

/* The marks that the client receives after its pause must not vouch for the update. */
static void paused_client_fails_over_and_increments_once(void **state)
{
	uint64_t paused_ns;

	begin(state, false);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	subject.deaf_to = ALL_NODES;
	submit(&subject, WIRE_INCR, 0, 1);
	poll_client(&subject);
	paused_ns = rig.now_ns;
	turn(10 * MS);
	evict_all();
	stop(0);
	turn(200 * MS);
	subject.lag_ns = rig.now_ns - paused_ns;
	subject.deaf_to = 0;
	assert_int_equal(finish(&subject), STATUS_EVICTED);
	assert_int_equal(counter(1), 2);
}

/* The client has contacted only node 0, and its first mark is older than every horizon. */
static void fail_over(void **state, bool confirmed)
{
	begin(state, confirmed);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	evict_all();
	turn(1000 * MS);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	stop(0);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	assert_int_equal(counter(1), 3);
}

static void failover_is_not_evicted(void **state)
{
	fail_over(state, false);
}

static void confirmed_failover_is_not_evicted(void **state)
{
	fail_over(state, true);
}

static void idle_client_avoids_a_dead_node(void **state)
{
	begin(state, false);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	evict_all();
	stop(0);
	turn(1000 * MS);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	assert_int_equal(counter(1), 2);
}

static void idle_client_repeats_a_lost_open(void **state)
{
	begin(state, false);
	assert_int_equal(increment(&subject, 0, 1), STATUS_OK);
	turn(1000 * MS);
	subject.deaf_to = ALL_NODES;
	submit(&subject, WIRE_INCR, 0, 1);
	for (uint64_t end_ns = rig.now_ns + MS; rig.now_ns < end_ns;)
		poll_client(&subject);
	subject.deaf_to = 0;
	assert_int_equal(finish(&subject), STATUS_OK);
	assert_int_equal(subject.done.node, 0);
	assert_int_equal(counter(0), 2);
}

static void only_an_echo_orders_the_marks_of_two_nodes(void **state)
{
	struct mark_history history = { 0 };
	const uint64_t theirs = mark_make(3, 900), ours = mark_make(5, 20);

	(void)state;
	assert_false(mark_history_follows(&history, theirs + 1, ours - 1));
	mark_history_add(&history, (struct mark_echo) { theirs, ours });
	assert_true(mark_history_follows(&history, theirs + 1, ours - 1));
	assert_false(mark_history_follows(&history, theirs, ours - 1));
	assert_false(mark_history_follows(&history, theirs + 1, ours));
	assert_false(mark_history_follows(&history, mark_make(4, 901), ours - 1));
	assert_false(mark_history_follows(&history, theirs + 1, mark_make(4, 19)));
}

static void history_covers_old_marks(void **state)
{
	struct mark_history history = { 0 };

	(void)state;
	for (uint64_t ms = 1; ms <= 100000; ms++)
		mark_history_add(&history,
				 (struct mark_echo) { mark_make(1, ms), mark_make(1, ms) });
	for (uint64_t age = 1; age < 8000; age++)
		assert_true(mark_history_follows(&history, mark_make(1, 100000 - age),
						 mark_make(1, 100000 - 5 * age - 5)));
}

/* clang-format off */
#define BOTH_ENGINES(test)                         \
	{ #test "_with_hermes", test, NULL, end, NULL }, \
	{ #test "_with_raft", test, NULL, end, (void *)&rig }
/* clang-format on */

int main(void)
{
	const struct CMUnitTest tests[] = {
		BOTH_ENGINES(paused_client_increments_once),
		BOTH_ENGINES(paused_client_fails_over_and_increments_once),
		BOTH_ENGINES(failover_is_not_evicted),
		BOTH_ENGINES(confirmed_failover_is_not_evicted),
		BOTH_ENGINES(idle_client_avoids_a_dead_node),
		BOTH_ENGINES(idle_client_repeats_a_lost_open),
		cmocka_unit_test(only_an_echo_orders_the_marks_of_two_nodes),
		cmocka_unit_test(history_covers_old_marks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
